import { batch, signal } from '@preact/signals';
import { takeSecretFromAddress } from './secret.js';

type Params = Readonly<Record<string, string | undefined>>;

/**
 * The address is `#/<page>?<params>`. It holds a view's whole state, so that it can be reloaded.
 */
export const currentPage = signal('');
export const params = signal<Params>({});

export function link(page: string, values: Params = {}): string {
  const given = Object.entries(values).flatMap(([name, value]) => (value ? [[name, value]] : []));
  return given.length > 0 ? `#/${page}?${new URLSearchParams(given)}` : `#/${page}`;
}

/** Changes the current view without adding to the browser's history. */
export function setParams(changed: Params): void {
  params.value = { ...params.value, ...changed };
  history.replaceState(null, '', link(currentPage.value, params.value));
}

let hasNavigated = false;
let navigations = 0;

/** Grows whenever the user goes to another view. */
export const countNavigations = (): number => navigations;

export function followAddress(): void {
  readAddress();
  addEventListener('hashchange', () => {
    readAddress();
    hasNavigated = true;
    navigations += 1;
    setTimeout(focusNewView);
  });
}

/**
 * Focuses the heading after a navigation, as soon as there is one. A screen reader then announces
 * the new view, and Tab continues from its top.
 */
export function focusNewView(): void {
  const heading = document.querySelector('h1');
  if (!hasNavigated || !heading) return;
  hasNavigated = false;
  scrollTo(0, 0);
  heading.focus({ preventScroll: true });
}

function readAddress(): void {
  takeSecretFromAddress();
  const [, page = '', query] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  batch(() => {
    currentPage.value = page;
    params.value = Object.fromEntries(new URLSearchParams(query));
  });
}

// What has been typed and not yet sent. The tab's session storage keeps it through a reload.
import { currentPage, params } from './route.js';

/** The parameters that say what a view is about. The others only sort, filter or page it. */
const SUBJECTS = ['id', 'key', 'cluster', 'user', 'token'];

/** Names a draft of the present view. */
export function nameDraft(...field: readonly string[]): string {
  const subjects = SUBJECTS.map((name) => params.peek()[name]);
  return JSON.stringify([currentPage.peek(), ...subjects, ...field]);
}

/** The drafts that must not be stored. They last until a reload. */
const secrets = new Map<string, string>();

export const readDraft = (name: string): string | undefined =>
  secrets.get(name) ?? sessionStorage.getItem(`draft ${name}`) ?? undefined;

export function forgetDraft(name: string): void {
  secrets.delete(name);
  sessionStorage.removeItem(`draft ${name}`);
}

export function keepDraft(name: string, text: string): void {
  forgetDraft(name);
  // a private key is easily pasted in place of its certificate
  if (text.includes('PRIVATE KEY')) secrets.set(name, text);
  else sessionStorage.setItem(`draft ${name}`, text);
}

export const readJsonDraft = (name: string): unknown =>
  JSON.parse(readDraft(name) ?? 'null') ?? undefined;

export const keepJsonDraft = (name: string, value: object | undefined): void =>
  value ? keepDraft(name, JSON.stringify(value)) : forgetDraft(name);

/** Call this when a form has been sent. Its fields name their drafts in an attribute. */
export function forgetDraftsOf(form: HTMLElement): void {
  for (const field of form.querySelectorAll<HTMLElement>('[data-draft]')) {
    forgetDraft(decodeURIComponent(field.dataset['draft'] ?? ''));
  }
}

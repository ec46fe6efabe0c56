import { signal } from '@preact/signals';

const NAME = 'secret';

/** It is kept in the tab's session storage, which survives a reload and is not shared by ports. */
export const secret = signal(sessionStorage.getItem(NAME) ?? undefined);

/** Moves a secret out of the address bar, so that it is not in bookmarks or on screenshots. */
export function takeSecretFromAddress(): void {
  const [, given] = /^#secret=([\w-]+)$/.exec(location.hash) ?? [];
  if (given === undefined) return;
  history.replaceState(null, '', '#/');
  sessionStorage.setItem(NAME, given);
  secret.value = given;
}

export function forgetSecret(): void {
  sessionStorage.removeItem(NAME);
  secret.value = undefined;
}

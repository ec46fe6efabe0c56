import { signal } from '@preact/signals';

const NAME = 'secret';

/** It is kept in the tab's session storage, which survives a reload and is not shared by ports. */
export const secret = signal(sessionStorage.getItem(NAME) ?? undefined);

/** What has become of a ticket in the address, unless it has brought the secret. */
export const ticketState = signal<'sent' | 'refused' | undefined>(undefined);

/** Moves a secret out of the address bar, so that it is not in bookmarks or on screenshots. */
export function takeSecretFromAddress(): void {
  const [, kind, given] = /^#(secret|ticket)=([\w-]+)$/.exec(location.hash) ?? [];
  if (given === undefined) return;
  history.replaceState(null, '', '#/');
  if (kind === 'secret') return keepSecret(given);
  ticketState.value = 'sent';
  redeemTicket(given).then(keepSecret, () => (ticketState.value = 'refused'));
}

/**
 * A tab that is opened with Ctrl+click begins with an empty session storage, so it asks the others.
 * The channel reaches only tabs with the same origin, which includes the port.
 */
export function shareSecretWithTabs(): void {
  const tabs = new BroadcastChannel(NAME);
  const send = (message: string | null): void => tabs.postMessage(message);
  tabs.addEventListener('message', ({ data }: MessageEvent<string | null>) => {
    const own = secret.peek();
    if (data === null && own !== undefined) send(own);
    if (data !== null && own === undefined) keepSecret(data);
  });
  if (secret.peek() === undefined && ticketState.peek() === undefined) send(null);
}

async function redeemTicket(ticket: string): Promise<string> {
  const headers = { authorization: `Bearer ${ticket}` };
  const response = await fetch('api/SignIn', { method: 'POST', headers });
  if (!response.ok) throw new Error('The ticket was refused.');
  return ((await response.json()) as { secret: string }).secret;
}

function keepSecret(given: string): void {
  sessionStorage.setItem(NAME, given);
  secret.value = given;
  ticketState.value = undefined;
}

export function forgetSecret(): void {
  sessionStorage.removeItem(NAME);
  secret.value = undefined;
}

// Decides what other machines may reach, and what each listener demands of them.
import type { ClientSocket } from '../core/faults/application-faults.js';
import { getPeerAddress, isLoopback, listOwnAddresses } from '../core/network/server.js';
import type { ListenerName } from '../protocol/keyspan/operator.js';
import { KNOWN_ACCESS_KEY } from './callers/access-keys.js';
import type { Principal } from './principal.js';

/** The settings that protect an installation. */
export interface Protection {
  readonly auth: 'verify' | 'any';
  readonly pkcs11Secret?: string | undefined;
}

export const CONFIGURE_KEY =
  'set KEYSPAN_ACCESS_KEY_ID and KEYSPAN_SECRET_ACCESS_KEY (or accessKeyId and secretAccessKey ' +
  'in keyspan.yaml) and restart, or start with --auth any.';

/** What a listener demands of another machine, in words. */
export function describeRequirement(listener: ListenerName, protection: Protection): string {
  const acceptsAny = protection.auth === 'any';
  const requirements: Record<ListenerName, string> = {
    aws: acceptsAny ? 'no credentials (--auth any)' : 'an access key',
    tunnel: 'a client certificate',
    websocket: acceptsAny
      ? 'any access key (--auth any)'
      : 'a client certificate, or an access key other than the default',
    pkcs11: protection.pkcs11Secret === undefined ? 'no secret (--auth any)' : 'its secret',
    xks: 'an XKS credential',
    console: 'the secret in its link',
    machines: "a machine's certificate, or an invitation",
  };
  return requirements[listener];
}

/** @returns why the AWS endpoint must stay on loopback, if it must */
export function objectToAwsEndpoint({ auth }: Protection, rootSecret: string): string | undefined {
  if (auth === 'any' || rootSecret !== KNOWN_ACCESS_KEY.secretAccessKey) return undefined;
  return (
    'Other machines cannot reach the AWS endpoint, because it uses the well-known default ' +
    `access key: ${CONFIGURE_KEY}`
  );
}

/** @returns why the PKCS #11 port must not listen on `bind`, which other machines can reach */
export function objectToPkcs11Port(protection: Protection, bind: string): string | undefined {
  if (protection.auth === 'any' || protection.pkcs11Secret !== undefined) return undefined;
  return (
    `Other machines could reach the PKCS #11 port on ${bind}, so it needs a secret. ` +
    'Set KEYSPAN_PKCS11_SECRET, or pass --auth any to allow everyone.'
  );
}

export function isLocalPeer(peer: ClientSocket): boolean {
  const address = getPeerAddress({ remoteAddress: peer.remoteAddress });
  if (!address) return false;
  if (isLoopback(address) || peer.remoteAddress === peer.localAddress) return true;
  // listing the interfaces is slow, so this comes last
  return listOwnAddresses().includes(address);
}

interface Client {
  readonly principal: Principal;
  readonly isIssued?: boolean | undefined;
  readonly socket: ClientSocket;
}

/**
 * Whether a client must stay within its own account where no policy or PIN decides, as in the
 * activation of a cluster. Those who run the installation need not.
 */
export function isGuest(
  { principal, isIssued, socket }: Client,
  installation: Pick<Protection, 'auth'> & { readonly account: string },
): boolean {
  if (installation.auth === 'any') return false;
  if (principal.type === 'Account' && principal.account === installation.account) return false;
  return isIssued === true || !isLocalPeer(socket);
}

// The one place that decides what a peer on another machine may use, for every listener.
import type { Socket } from 'node:net';
import { equalConstantTime } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import { getPeerAddress, isLoopback, listOwnAddresses } from '../core/network/server.js';
import type { ListenerName } from '../protocol/keyspan/operator.js';
import { KNOWN_ACCESS_KEY } from './callers/access-keys.js';
import type { AccessKeys } from './callers/credentials.js';
import type { Principal } from './principal.js';

/** The settings that protect an installation. */
export interface Protection {
  readonly auth: 'verify' | 'any';
  readonly pkcs11Secret?: string | undefined;
}

const CONFIGURE_KEY =
  'set KEYSPAN_ACCESS_KEY_ID and KEYSPAN_SECRET_ACCESS_KEY (or accessKeyId and secretAccessKey ' +
  'in keyspan.yaml) and restart, or start with --auth any.';

const KNOWN_SECRET_REFUSAL =
  'The well-known default secret is not accepted from other machines. Use a certificate from ' +
  `keyspan cert issue. Alternatively, on the daemon's machine, ${CONFIGURE_KEY}`;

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

type Peer = Pick<Socket, 'remoteAddress' | 'localAddress'>;

function isLoopbackPeer(peer: Peer): boolean {
  const address = getPeerAddress(peer);
  if (!address) return false;
  return isLoopback(address) || peer.remoteAddress === peer.localAddress;
}

/** Listing the interfaces is slow, so ask this last. */
function hasOwnAddress(peer: Peer): boolean {
  const address = getPeerAddress(peer);
  return address !== undefined && listOwnAddresses().includes(address);
}

interface Client {
  readonly principal: Principal;
  readonly isIssued?: boolean | undefined;
  readonly socket: Peer;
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
  return isIssued === true || !(isLoopbackPeer(socket) || hasOwnAddress(socket));
}

const KNOWN_SECRET = Buffer.from(KNOWN_ACCESS_KEY.secretAccessKey);

/**
 * Returns the access keys with which a peer may sign. Another machine may use none that has the
 * well-known secret, unless all credentials are accepted anyway.
 */
export function restrictKeys(keys: AccessKeys, peer: Peer): AccessKeys {
  if (keys.unknownKey || isLoopbackPeer(peer)) return keys;
  return {
    find(id, token) {
      const key = keys.find(id, token);
      if (!key || !equalConstantTime(key.secret, KNOWN_SECRET)) return key;
      if (hasOwnAddress(peer)) return key;
      throw new KeyspanError(
        'UnrecognizedClientException',
        KNOWN_SECRET_REFUSAL,
        withKind('known-secret'),
      );
    },
  };
}

// The one place that decides what a peer on another machine may use, for every listener.
import type { Socket } from 'node:net';
import { equalConstantTime } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import { getPeerAddress, isLoopback, listOwnAddresses } from '../core/network/server.js';
import type { ListenerName } from '../protocol/keyspan/operator.js';
import { KNOWN_ACCESS_KEY } from './callers/access-keys.js';
import type { AccessKeys } from './callers/credentials.js';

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

const KNOWN_SECRET = Buffer.from(KNOWN_ACCESS_KEY.secretAccessKey);

/**
 * Returns the access keys with which a peer may sign. Another machine may use none that has the
 * well-known secret, unless all credentials are accepted anyway.
 */
export function restrictKeys(keys: AccessKeys, peer: Peer): AccessKeys {
  const address = getPeerAddress(peer);
  if (keys.unknownKey) return keys;
  if (address && (isLoopback(address) || peer.remoteAddress === peer.localAddress)) return keys;
  return {
    find(id, token) {
      const key = keys.find(id, token);
      if (!key || !equalConstantTime(key.secret, KNOWN_SECRET)) return key;
      // listing the interfaces is slow, so it comes last
      if (address && listOwnAddresses().includes(address)) return key;
      throw new KeyspanError(
        'UnrecognizedClientException',
        KNOWN_SECRET_REFUSAL,
        withKind('known-secret'),
      );
    },
  };
}

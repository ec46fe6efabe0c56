// Decides for every listener who may sign with the secret `test`, which everyone knows.
import { equalConstantTime } from '../core/bytes.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { ClientSocket } from '../core/faults/application-faults.js';
import { ownUserId } from '../core/home-paths.js';
import { KNOWN_ACCESS_KEY } from './callers/access-keys.js';
import type { AccessKey, AccessKeys } from './callers/credentials.js';
import { canFindClientEnds, findClientEnd } from './client-end.js';
import { CONFIGURE_KEY, isLocalPeer } from './remote-access.js';

/** Whether a daemon tells the machine's users apart: it does, it need not, or it cannot. */
export type LocalUsers = 'checked' | 'trusted' | 'unknown';

export interface LocalUserSettings {
  readonly auth: 'verify' | 'any';
  readonly ephemeral: boolean;
  readonly trustLocalUsers: boolean;
}

export async function decideLocalUsers(settings: LocalUserSettings): Promise<LocalUsers> {
  const { auth, ephemeral, trustLocalUsers } = settings;
  if (auth === 'any' || ephemeral || trustLocalUsers) return 'trusted';
  return (await canFindClientEnds()) ? 'checked' : 'unknown';
}

/** For `keyspan status`, if the daemon cannot tell the users apart. */
export const UNKNOWN_USERS_NOTICE =
  'Every user of this machine can use the default access key, because this system does not say ' +
  'who has opened a connection. To keep them out, set KEYSPAN_ACCESS_KEY_ID and ' +
  'KEYSPAN_SECRET_ACCESS_KEY, and restart.';

/** Who is at the other end of a connection. Only an `owner` may use the secret. */
export type PeerKind = 'owner' | 'other-user' | 'no-process' | 'other-machine';

export interface Peer extends ClientSocket {
  /** on a stream that another daemon forwards: what that daemon has found */
  readonly peerKind?: PeerKind;
}

const kinds = new WeakMap<Peer, PeerKind>();

/** The answer is kept for as long as the connection lasts. */
export function identifyPeer(peer: Peer, localUsers: LocalUsers): PeerKind {
  const known = peer.peerKind ?? kinds.get(peer);
  if (known) return known;
  const kind = examinePeer(peer, localUsers);
  kinds.set(peer, kind);
  return kind;
}

const ROOT_UID = 0;

function examinePeer(peer: Peer, localUsers: LocalUsers): PeerKind {
  if (!isLocalPeer(peer)) return 'other-machine';
  if (localUsers !== 'checked') return 'owner';
  const end = findClientEnd(peer);
  if (!end) return 'no-process';
  return end.uid === ownUserId() || end.uid === ROOT_UID ? 'owner' : 'other-user';
}

const ONLY_OWNER =
  'The well-known default secret is accepted only from root and the user who runs Keyspan';
const LOCAL_REMEDY =
  'Use another access key, or a certificate from keyspan cert issue. To admit every user of this ' +
  'machine, restart Keyspan with KEYSPAN_TRUST_LOCAL_USERS=true.';

const REFUSALS: Readonly<Record<Exclude<PeerKind, 'owner'>, string>> = {
  'other-user': `${ONLY_OWNER}. ${LOCAL_REMEDY}`,
  'no-process': `${ONLY_OWNER}, and no process here has this connection open. ${LOCAL_REMEDY}`,
  'other-machine':
    'The well-known default secret is not accepted from other machines. Use a certificate from ' +
    `keyspan cert issue. Alternatively, on the daemon's machine, ${CONFIGURE_KEY}`,
};

/** The credentials that a listener accepts. */
export interface Admission {
  readonly keys: AccessKeys;
  readonly localUsers: LocalUsers;
}

const KNOWN_SECRET = Buffer.from(KNOWN_ACCESS_KEY.secretAccessKey);

/** @returns the error for a peer that may not use this key, unless all credentials are accepted */
export function objectToKey(
  { keys, localUsers }: Admission,
  key: AccessKey,
  peer: Peer,
): KeyspanError | undefined {
  if (keys.unknownKey || !equalConstantTime(key.secret, KNOWN_SECRET)) return undefined;
  const kind = identifyPeer(peer, localUsers);
  if (kind === 'owner') return undefined;
  return new KeyspanError('UnrecognizedClientException', REFUSALS[kind], withKind('known-secret'));
}

/** Returns the access keys with which a peer may sign. */
export function restrictKeys(admission: Admission, peer: Peer): AccessKeys {
  const { keys } = admission;
  if (keys.unknownKey || kinds.get(peer) === 'owner') return keys;
  return {
    find(id, token) {
      const key = keys.find(id, token);
      const objection = key && objectToKey(admission, key, peer);
      if (objection) throw objection;
      return key;
    },
  };
}

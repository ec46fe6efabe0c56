import { wipe } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { isKeyClass } from '../../protocol/hsm/objects.js';
import { importDes3, importSecret, importSeed } from '../token/keys/key-import.js';
import type { Handle } from '../token/token.js';
import type { Session } from '../authority/authority.js';
import type { KeyEntry } from './keyring.js';
import type { SealedKey } from './sealed-keys.js';
import type { Hsm } from './hsm.js';
import { openSecret } from './masking.js';
import type { KeyRecord } from '../authority/records.js';
import type { SessionKey } from './session-keys.js';

/**
 * A key of this HSM with its location: exactly one of `entry`, `sealed` and `sessionKey` is set.
 */
export interface HeldKey {
  readonly record: KeyRecord;
  readonly entry?: KeyEntry | undefined;
  readonly sealed?: SealedKey | undefined;
  readonly sessionKey?: SessionKey | undefined;
}

/** Finds a key among the cluster's keys and this session's keys. */
export function findHeld(
  hsm: Hsm,
  session: Session | undefined,
  id: HsmKeyId,
): HeldKey | undefined {
  const { keyring, secrets } = hsm.member;
  const entry = keyring.get(id);
  if (entry) return { record: entry.record, entry };
  const sealed = secrets.get(id);
  if (sealed) return { record: sealed.record, sealed };
  const sessionKey = session && hsm.sessionKeys.get(session.id, id);
  return sessionKey && { record: sessionKey.record, sessionKey };
}

/** @throws KeyspanError HsmKeyNotFound */
export function heldKey(hsm: Hsm, session: Session | undefined, id: HsmKeyId): HeldKey {
  const held = findHeld(hsm, session, id);
  if (!held) throw new KeyspanError('HsmKeyNotFound');
  return held;
}

/** Replaces a key's record, writing it to the token first. */
export function updateRecord(hsm: Hsm, held: HeldKey, record: KeyRecord): void {
  hsm.directUses.endKey(record.id);
  const { keyring, secrets } = hsm.member;
  if (held.entry) keyring.updateRecord(held.entry, record);
  else if (held.sealed) secrets.updateRecord(record);
  else if (held.sessionKey) held.sessionKey.record = record;
}

/**
 * Decrypts a sealed key or object. The caller wipes the result.
 * @throws KeyspanError HsmUsageRefused for keys that are not sealed
 */
export function openSealed(hsm: Hsm, { record, sealed, sessionKey }: HeldKey): Buffer {
  const blob = sealed?.blob ?? sessionKey?.blob;
  if (blob && blob.length > 0) return openSecret(hsm.masking, blob, record.id);
  if (blob && record.object?.class === 'data') return Buffer.alloc(0);
  throw new KeyspanError('HsmUsageRefused');
}

/**
 * Returns the object handle to use for cryptographic operations.
 * @throws KeyspanError HsmKeyUnproven, or HsmUsageRefused for objects that the token cannot compute
 * with
 */
export function workingHandle(hsm: Hsm, held: HeldKey): Handle {
  if (held.entry) return hsm.member.keyring.working(held.entry);
  if (held.sessionKey?.handle) return held.sessionKey.handle;
  const { object } = held.record;
  if (object && (!isKeyClass(object.class) || object.parameterSet)) {
    throw new KeyspanError('HsmUsageRefused');
  }
  return hsm.hotSecrets.get(held.record.id) ?? loadSecret(hsm, held);
}

function loadSecret(hsm: Hsm, held: HeldKey): Handle {
  const bytes = openSealed(hsm, held);
  try {
    const { type, curve } = held.record.object ?? {};
    const load = curve === 'ed25519' ? importSeed : type === 'des3' ? importDes3 : importSecret;
    const handle = load(hsm.token, bytes);
    hsm.hotSecrets.put(held.record.id, handle);
    return handle;
  } finally {
    wipe(bytes);
  }
}

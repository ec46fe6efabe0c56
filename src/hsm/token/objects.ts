import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { recoverFrom, tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { CKA } from '../../core/pkcs11.js';
import { attempt } from './ckr.js';
import type { NativeTemplate } from './cryptoki.js';
import { storedData } from './template.js';
import type { Handle, Token } from './token.js';

export interface ListedKey {
  readonly handle: Handle;
  /** CKA_ID */
  readonly recordBytes: Buffer;
}

/**
 * The CKA_ID prefix of the HSM's own keys (masking keys and identity). It cannot clash with users'
 * keys, whose CKA_ID is a record that begins with its version, so users may choose any label.
 */
export const OWN_KEY_PREFIX = 'keyspan:';

const FIND_BATCH = 4096;

/** Handles of all objects that match the template. Takes 18 µs for each object on the token. */
export function findObjects(token: Token, template: NativeTemplate): Handle[] {
  const { cryptoki } = token;
  return token.sessions.operate(
    'C_FindObjects',
    (session) => cryptoki.C_FindObjectsInit(session, template),
    (session) => {
      const found: Handle[] = [];
      for (;;) {
        const batch = cryptoki.C_FindObjects(session, FIND_BATCH);
        found.push(...batch);
        if (batch.length < FIND_BATCH) break;
      }
      cryptoki.C_FindObjectsFinal(session);
      return found;
    },
  );
}

/** The values of the attributes, in the order of `types`. The object must have them all. */
export function readAttributes(token: Token, handle: Handle, types: readonly number[]): Buffer[] {
  const read = attempt('C_GetAttributeValue', () =>
    token.cryptoki.C_GetAttributeValue(
      token.anchor,
      asBuffer(handle),
      types.map((type) => ({ type })),
    ),
  );
  return read.map((attribute) => attribute.value);
}

/** Like `readAttributes`, but undefined for a damaged object, so that others can still be read. */
export function tryReadAttributes(
  token: Token,
  handle: Handle,
  types: readonly number[],
): Buffer[] | undefined {
  return recoverFrom('HsmDeviceError', () => readAttributes(token, handle, types), undefined);
}

/** Like `tryReadAttributes`, but 'gone' when the object was destroyed since it was found. */
export function tryReadExisting(
  token: Token,
  handle: Handle,
  types: readonly number[],
): Buffer[] | 'gone' | undefined {
  return recoverFrom('HsmKeyNotFound', () => tryReadAttributes(token, handle, types), 'gone');
}

/**
 * Iterates over all of the users' secret and private keys on the token, skipping the HSM's own keys
 * and session objects. All keys on a token are sensitive, so one search finds both classes.
 * Unreadable keys have an empty record.
 */
export function* iterateKeys(token: Token): Generator<ListedKey> {
  const own = Buffer.from(OWN_KEY_PREFIX);
  const template = [
    { type: CKA.TOKEN, value: true },
    { type: CKA.SENSITIVE, value: true },
  ];
  for (const handle of findObjects(token, template)) {
    const read = tryReadExisting(token, handle, [CKA.ID]);
    if (read === 'gone') continue;
    const [recordBytes = Buffer.alloc(0)] = read ?? [];
    if (recordBytes.subarray(0, own.length).equals(own)) continue;
    yield { handle, recordBytes };
  }
}

/**
 * Writes a private data object to the token. It is immutable: a change writes a new object, then
 * destroys the old one.
 */
export function createData(
  token: Token,
  data: { application: string; label: string; value: Uint8Array },
): Handle {
  if (data.value.length === 0 || data.value.length > LIMITS.frame_size_max_bytes) {
    throw new KeyspanError('HsmBadFrame', 'the length of the data is out of range');
  }
  const created = token.create(storedData(data));
  return moveToToken(token, created);
}

/**
 * Copies a key to a session object, which is more than twice as fast, because SoftHSM checks a
 * token object's file at each use. The copy lives until it is destroyed, the user logs out, or this
 * Token is disposed.
 */
export function copyToSession(token: Token, handle: Handle): Handle {
  return token.copy(asBuffer(handle), [{ type: CKA.TOKEN, value: false }]);
}

/**
 * Moves a session object to the token, with the same attributes, in 0.7 ms. Creating it there would
 * take ten times as long, because SoftHSM would rewrite the file for each attribute.
 */
export function moveToToken(token: Token, handle: Handle): Handle {
  const template = [{ type: CKA.TOKEN, value: true }];
  try {
    return token.write(() => token.copy(asBuffer(handle), template));
  } finally {
    token.destroy(handle);
  }
}

/**
 * Destroys an object once its replacement is on the disk. If the deletion reached the disk first, a
 * power failure would lose both.
 */
export function destroyReplaced(token: Token, handle: Handle): void {
  if (!token.flusher) return destroyStored(token, handle);
  // if this fails, the object is destroyed when the token is loaded again
  token.flusher.deleteAfterFlush(() => tryOr(() => destroyStored(token, handle), undefined));
}

/** Destroys a key or data object on the token, in a time that does not grow with the token. */
export function destroyStored(token: Token, handle: Handle): void {
  if (!token.remover?.remove(handle)) token.destroy(handle);
}

/** Destroys a token object or a session object. */
export function destroyObject(token: Token, handle: Handle): void {
  token.destroy(handle);
}

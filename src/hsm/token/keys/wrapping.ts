import { asBuffer } from '../../../core/bytes.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { attempt, tokenError } from '../ckr.js';
import { undecryptable } from '../cryptography/undecryptable.js';
import { moveToToken } from '../objects.js';
import { AES_KEY_GEN, AES_KWP } from '../mechanism.js';
import type { NativeTemplate } from '../cryptoki.js';
import { AES_256, type KeyKind } from '../key-kind.js';
import { withAes256Length, storedAesKey, storedKey, asPublicObject } from '../template.js';
import type { Handle, Token } from '../token.js';

/** the longest wrapped key, RSA-4096, takes about 2.4 KiB */
const WRAPPED_MAX_BYTES = 8 * 1024;

/**
 * Generates an AES-256 key as a session object, with the attributes of a token object. Takes 30 µs.
 */
export function generateSessionKey(token: Token): Handle {
  const template = withAes256Length(storedAesKey({ place: 'session' }));
  return token.generateKey(AES_KEY_GEN, template);
}

/**
 * Wraps a key: AES key wrap with padding (RFC 5649).
 * @throws KeyspanError HsmUsageRefused when `key` requires a trusted wrapping key and `wrapping` is
 * not trusted
 */
export function wrapKey(token: Token, wrapping: Handle, key: Handle): Buffer {
  const blob = Buffer.alloc(WRAPPED_MAX_BYTES);
  const wrapped = attempt('C_WrapKey', () =>
    token.cryptoki.C_WrapKey(token.anchor, AES_KWP, asBuffer(wrapping), asBuffer(key), blob),
  );
  return Buffer.from(wrapped);
}

/**
 * Unwraps a key to a private token object.
 * @param attributes `recordBytes` must be 1 to LIMITS.hsm_record_max_bytes long
 * @throws KeyspanError HsmDataInvalid if the blob was modified or wrapped by another key
 */
export function unwrapToToken(
  token: Token,
  unwrapping: Handle,
  blob: Uint8Array,
  attributes: { readonly recordBytes: Uint8Array; readonly label: string },
  kind: KeyKind = AES_256,
): Handle {
  const { recordBytes } = attributes;
  if (recordBytes.length === 0 || recordBytes.length > LIMITS.hsm_record_max_bytes) {
    throw new KeyspanError('HsmBadFrame', "the length of the key's record is out of range");
  }
  const template = storedKey(kind, { place: 'session', ...attributes });
  return moveToToken(token, unwrapInMemory(token, unwrapping, blob, template));
}

/** Like `unwrapToToken`, but creates a session object. */
export function unwrapToSession(
  token: Token,
  unwrapping: Handle,
  blob: Uint8Array,
  kind: KeyKind,
): Handle {
  return unwrapInMemory(token, unwrapping, blob, storedKey(kind, { place: 'session' }));
}

/**
 * Copies a key to a session object for cryptographic operations. The copy is two to four times as
 * fast as the token object, whose file SoftHSM checks on every use, and a third faster than a
 * C_CopyObject copy, which stays private. It is as sensitive as the key, and lives until it is
 * destroyed.
 * @param maskWrap the trusted key that may wrap all users' keys
 */
export function workingCopy(token: Token, maskWrap: Handle, key: Handle, kind: KeyKind): Handle {
  const template = asPublicObject(storedKey(kind, { place: 'session' }));
  return unwrapInMemory(token, maskWrap, wrapKey(token, maskWrap, key), template);
}

/** Whether `unwrapping` can unwrap the blob. Nothing is written to the token. */
export function canUnwrap(token: Token, unwrapping: Handle, blob: Uint8Array): boolean {
  try {
    token.destroy(unwrapToSession(token, unwrapping, blob, AES_256));
    return true;
  } catch {
    return false;
  }
}

/**
 * @throws KeyspanError HsmDataInvalid, even for a general failure, because creating a session
 * object cannot fail for any other reason
 */
export function unwrapInMemory(
  token: Token,
  unwrapping: Handle,
  blob: Uint8Array,
  template: NativeTemplate,
): Handle {
  try {
    return token.cryptoki.C_UnwrapKey(
      token.anchor,
      AES_KWP,
      asBuffer(unwrapping),
      asBuffer(blob),
      template,
    );
  } catch (error) {
    const failure = tokenError(error, 'C_UnwrapKey');
    // SoftHSM reports an invalid blob as a general failure
    if (!isKeyspanError(failure, 'HsmDeviceError')) throw failure;
    throw undecryptable({ cause: failure });
  }
}

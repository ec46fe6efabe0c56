import { unwrapPadded, wrapPadded } from '../../../core/cryptography/aes-key-wrap.js';
import { elementEnd } from '../../../core/cryptography/der.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKO } from '../../../core/pkcs11.js';
import type { KeyKind } from '../key-kind.js';
import { destroyObject } from '../objects.js';
import { withoutTrustedWrapping, storedKey } from '../template.js';
import type { Handle, Token } from '../token.js';
import { unwrapInMemory, wrapKey } from './wrapping.js';

/**
 * Moves key bytes into and out of the token, wrapped under a transport key that only this process
 * and its token know. Wrapping is the only way to read or write a private key as PKCS #8.
 */
interface TransportKey {
  readonly bytes: Buffer;
  readonly handle: Handle;
}

const transportKeys = new WeakMap<Token, TransportKey>();
const TRANSPORT_KEY_BYTES = 32;

function getTransportKey(token: Token): TransportKey {
  const known = transportKeys.get(token);
  if (known) return known;
  const bytes = token.random(TRANSPORT_KEY_BYTES);
  const template = [
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.KEY_TYPE, value: CKK.AES },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.SENSITIVE, value: true },
    { type: CKA.EXTRACTABLE, value: false },
    { type: CKA.WRAP, value: true },
    { type: CKA.UNWRAP, value: true },
    { type: CKA.VALUE, value: bytes },
  ];
  const handle = token.create(template);
  const transportKey = { bytes, handle };
  transportKeys.set(token, transportKey);
  return transportKey;
}

/**
 * Creates a session object from key bytes, with the attributes of a token object.
 * @param bytes for AES the key, for RSA and EC PKCS #8 in DER
 * @throws KeyspanError HsmDataInvalid when the bytes are not a key of this kind
 */
export function importKey(token: Token, kind: KeyKind, bytes: Uint8Array): Handle {
  const { bytes: by, handle } = getTransportKey(token);
  const blob = wrapPadded(by, bytes);
  return unwrapInMemory(token, handle, blob, storedKey(kind, { place: 'session' }));
}

/**
 * Exports the bytes of a key. They must stay in this process, and the caller wipes them.
 * @param maskWrap the trusted key that may wrap all users' keys
 * @returns the format that `importKey` accepts
 */
export const exportKeyBytes = (
  token: Token,
  maskWrap: Handle,
  key: Handle,
  kind: KeyKind,
): Buffer => openWrappedBytes(token, maskWrap, wrapKey(token, maskWrap, key), kind);

/** Like `exportKeyBytes`, for a key that is already wrapped with `maskWrap`. */
export function openWrappedBytes(
  token: Token,
  maskWrap: Handle,
  masked: Uint8Array,
  kind: KeyKind,
): Buffer {
  const { bytes: by, handle } = getTransportKey(token);
  const template = withoutTrustedWrapping(storedKey(kind, { place: 'session' }));
  const open = unwrapInMemory(token, maskWrap, masked, template);
  try {
    const bytes = unwrapPadded(by, wrapKey(token, handle, open));
    // SoftHSM appends zeros to PKCS #8 before it wraps it, and strict parsers refuse them
    return kind.class === 'private-key' ? bytes.subarray(0, elementEnd(bytes, 0)) : bytes;
  } catch (cause) {
    if (cause instanceof KeyspanError) throw cause;
    throw new KeyspanError('HsmDeviceError', undefined, { cause });
  } finally {
    destroyObject(token, open);
  }
}

import { createPublicKey } from 'node:crypto';
import { bitString, readOctetString, sequence } from '../../../core/cryptography/der.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA } from '../../../core/pkcs11.js';
import { CURVES, type EcCurve } from '../../../core/cryptography/curves.js';
import { attempt } from '../ckr.js';
import type { Mechanism, NativeTemplate } from '../cryptoki.js';
import type { KeyKind } from '../key-kind.js';
import { proveHandle } from './key-proof.js';
import { AES_KEY_GEN, EC_KEY_PAIR_GEN, RSA_KEY_PAIR_GEN } from '../mechanism.js';
import { readAttributes } from '../objects.js';
import { withLength, storedKey } from '../template.js';
import type { Handle, Token } from '../token.js';
import { wrapKey } from './wrapping.js';

/** A private key as a session object, and its public key (SubjectPublicKeyInfo, DER). */
export interface KeyPair {
  readonly handle: Handle;
  readonly spki: Buffer;
}

/** Generates an AES key as a session object, with the attributes of a token object. Takes 30 µs. */
export function generateAes(token: Token, lengthBytes: 16 | 24 | 32): Handle {
  const kind: KeyKind = { class: 'secret-key', type: 'aes', lengthBytes };
  const template = withLength(storedKey(kind, { place: 'session' }), lengthBytes);
  return token.generateKey(AES_KEY_GEN, template);
}

/** Generates an EC key pair. */
export function generateEc(token: Token, curve: EcCurve): KeyPair {
  const { parameters } = CURVES[curve];
  const pair = generatePair(token, EC_KEY_PAIR_GEN, { class: 'private-key', type: 'ec', curve }, [
    { type: CKA.EC_PARAMS, value: parameters },
  ]);
  return readPair(token, pair, [CKA.EC_POINT], ([point]) => ecSpki(parameters, point));
}

/** Generates an RSA key pair. 4096 bits take about a second, so call it outside the main thread. */
export function generateRsa(token: Token, of: { bits: number; exponent: number }): KeyPair {
  const pair = generatePair(token, RSA_KEY_PAIR_GEN, { class: 'private-key', type: 'rsa' }, [
    { type: CKA.MODULUS_BITS, value: of.bits },
    { type: CKA.PUBLIC_EXPONENT, value: bigEndian(of.exponent) },
  ]);
  return readPair(token, pair, [CKA.MODULUS, CKA.PUBLIC_EXPONENT], (parts) => {
    const [n, e] = parts.map((part) => part.toString('base64url'));
    const key = createPublicKey({ key: { kty: 'RSA', n, e }, format: 'jwk' });
    return key.export({ type: 'spki', format: 'der' });
  });
}

/** Generates an RSA key, computes its proof, and returns it wrapped. It leaves no object behind. */
export function generateWrappedRsa(
  token: Token,
  wrapping: Handle,
  of: { readonly bits: number; readonly exponent: number; readonly keyId: string },
): { readonly blob: Buffer; readonly spki: Buffer; readonly proof: Buffer } {
  const { handle, spki } = generateRsa(token, of);
  try {
    const kind: KeyKind = { class: 'private-key', type: 'rsa' };
    const proof = proveHandle(token, handle, kind, { keyId: of.keyId, spki });
    return { blob: wrapKey(token, wrapping, handle), spki, proof };
  } finally {
    token.destroy(handle);
  }
}

interface PairHandles {
  readonly publicKey: Handle;
  readonly privateKey: Handle;
}

function generatePair(
  token: Token,
  mechanism: Mechanism,
  kind: KeyKind,
  parameters: NativeTemplate,
): PairHandles {
  const publicTemplate: NativeTemplate = [
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.VERIFY, value: true },
    ...parameters,
  ];
  // the mechanism implies class and type
  const privateTemplate = storedKey(kind, { place: 'session' }).filter(
    ({ type }) => type !== CKA.CLASS && type !== CKA.KEY_TYPE,
  );
  return attempt('C_GenerateKeyPair', () =>
    token.cryptoki.C_GenerateKeyPair(token.anchor, mechanism, publicTemplate, privateTemplate),
  );
}

/** Reads the public key and destroys its object, because the key's record contains it. */
function readPair(
  token: Token,
  { publicKey, privateKey }: PairHandles,
  parts: readonly number[],
  read: (values: Buffer[]) => Buffer,
): KeyPair {
  try {
    return { handle: privateKey, spki: read(readAttributes(token, publicKey, parts)) };
  } catch (error) {
    token.destroy(privateKey);
    throw error;
  } finally {
    token.destroy(publicKey);
  }
}

function bigEndian(value: number): Buffer {
  const hex = value.toString(16);
  return Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex');
}

const EC_PUBLIC_KEY = Buffer.from('06072a8648ce3d0201', 'hex');

/** SubjectPublicKeyInfo of an EC key (RFC 5480), from CKA_EC_POINT: an OCTET STRING. */
function ecSpki(parameters: Buffer, pointAttribute: Buffer | undefined): Buffer {
  const point = pointAttribute && readOctetString(pointAttribute);
  if (!point || point[0] !== 0x04) {
    throw new KeyspanError('HsmDeviceError', 'the token did not return an uncompressed point');
  }
  return sequence(sequence(EC_PUBLIC_KEY, parameters), bitString(point));
}

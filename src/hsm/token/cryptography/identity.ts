import { createPublicKey, verify } from 'node:crypto';
import { ecdsaToDer } from '../../../core/cryptography/der.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKO, CKM } from '../../../core/pkcs11.js';
import { findObjects, OWN_KEY_PREFIX, tryReadAttributes } from '../objects.js';
import type { Handle, Token } from '../token.js';
import { destroyPair, generateP256 } from './p256-pair.js';
import { sign } from './signature.js';
import { signatureInput } from './signature-mechanism.js';

/** The key that identifies an HSM. It never leaves the token. */
export interface IdentityKeyPair {
  /** SubjectPublicKeyInfo, DER */
  readonly publicKey: Uint8Array;
  readonly handle: Handle;
}

const LABEL = 'identity';
const ID_PREFIX = Buffer.from(`${OWN_KEY_PREFIX}identity:`);

/**
 * Generates the HSM's identity, a P-256 key. The public key is stored in the private key's CKA_ID,
 * so that only one object has to be written, once.
 */
export function createIdentity(token: Token): IdentityKeyPair {
  const pair = generateP256(token, true, [
    { type: CKA.SIGN, value: true },
    { type: CKA.LABEL, value: LABEL },
  ]);
  try {
    const { publicKey } = pair;
    const handle = token.copy(pair.privateHandle, [
      { type: CKA.TOKEN, value: true },
      { type: CKA.ID, value: Buffer.concat([ID_PREFIX, publicKey]) },
    ]);
    return { publicKey, handle };
  } finally {
    destroyPair(token, pair);
  }
}

/**
 * Finds the HSM's identity; the user must be logged in. Returns `undefined` if the token has none.
 * It is looked up each time, because a new login invalidates the handles of private objects.
 * @throws KeyspanError HsmDeviceError if the token has several
 */
export function findIdentity(token: Token): IdentityKeyPair | undefined {
  const template = [
    { type: CKA.CLASS, value: CKO.PRIVATE_KEY },
    { type: CKA.KEY_TYPE, value: CKK.EC },
    { type: CKA.TOKEN, value: true },
    // excludes the users' keys, which would all have to be read
    { type: CKA.WRAP_WITH_TRUSTED, value: false },
  ];
  const found: IdentityKeyPair[] = [];
  for (const handle of findObjects(token, template)) {
    const [id] = tryReadAttributes(token, handle, [CKA.ID]) ?? [];
    if (!id?.subarray(0, ID_PREFIX.length).equals(ID_PREFIX)) continue;
    found.push({ handle, publicKey: id.subarray(ID_PREFIX.length) });
  }
  if (found.length > 1) {
    throw new KeyspanError('HsmDeviceError', 'the token holds several identities');
  }
  return found[0];
}

/**
 * Signs with the HSM's identity: ECDSA over SHA-256.
 * @returns the signature in DER (ECDSA-Sig-Value, RFC 3279), as node:crypto's `verify` expects it
 * @throws KeyspanError HsmPhase when the token has no identity
 */
export function signAsIdentity(token: Token, message: Uint8Array): Uint8Array {
  const identity = findIdentity(token);
  if (!identity) throw new KeyspanError('HsmPhase', 'the token has no identity');
  return signWith(token, identity, message);
}

function signWith(token: Token, identity: IdentityKeyPair, message: Uint8Array): Uint8Array {
  const input = signatureInput({ type: CKM.ECDSA_SHA256 }, message, {});
  return ecdsaToDer(sign(token, identity.handle, input));
}

/** Whether the token has an identity whose signatures match its public key. */
export function hasWorkingIdentity(token: Token): boolean {
  try {
    const identity = findIdentity(token);
    if (!identity) return false;
    const key = Buffer.from(identity.publicKey);
    const publicKey = createPublicKey({ key, format: 'der', type: 'spki' });
    return verify('sha256', ID_PREFIX, publicKey, signWith(token, identity, ID_PREFIX));
  } catch {
    return false;
  }
}

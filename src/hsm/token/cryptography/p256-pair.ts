import { assert } from '../../../core/assert.js';
import { CURVES } from '../../../core/cryptography/curves.js';
import { CKA } from '../../../core/pkcs11.js';
import { attempt } from '../ckr.js';
import type { NativeTemplate } from '../cryptoki.js';
import { EC_KEY_PAIR_GEN } from '../mechanism.js';
import { readAttributes } from '../objects.js';
import type { Handle, Token } from '../token.js';

/** A P-256 key pair as session objects. */
export interface P256Pair {
  /** SubjectPublicKeyInfo, DER */
  readonly publicKey: Buffer;
  readonly publicHandle: Handle;
  readonly privateHandle: Handle;
}

/** the bytes that precede the point in the SubjectPublicKeyInfo of a P-256 key (RFC 5480) */
const SPKI_PREFIX = Buffer.from('3059301306072a8648ce3d020106082a8648ce3d030107034200', 'hex');
const POINT_BYTES = 65;
export const P256_SPKI_BYTES = SPKI_PREFIX.length + POINT_BYTES;

/**
 * Generates a key pair. The private key is sensitive and not extractable.
 * @param isPrivate whether both are private objects, which an officer's session cannot create
 * @param attributes further attributes of the private key
 */
export function generateP256(
  token: Token,
  isPrivate: boolean,
  attributes: NativeTemplate,
): P256Pair {
  const { publicKey: publicHandle, privateKey: privateHandle } = attempt('C_GenerateKeyPair', () =>
    token.cryptoki.C_GenerateKeyPair(
      token.anchor,
      EC_KEY_PAIR_GEN,
      [
        { type: CKA.TOKEN, value: false },
        { type: CKA.PRIVATE, value: isPrivate },
        { type: CKA.EC_PARAMS, value: CURVES.secp256r1.parameters },
        { type: CKA.VERIFY, value: true },
      ],
      [
        { type: CKA.TOKEN, value: false },
        { type: CKA.PRIVATE, value: isPrivate },
        { type: CKA.SENSITIVE, value: true },
        { type: CKA.EXTRACTABLE, value: false },
        ...attributes,
      ],
    ),
  );
  return { publicKey: readPublicKey(token, publicHandle), publicHandle, privateHandle };
}

/** Destroys both objects. */
export function destroyPair(token: Token, pair: P256Pair): void {
  token.destroy(pair.privateHandle);
  token.destroy(pair.publicHandle);
}

function readPublicKey(token: Token, handle: Handle): Buffer {
  const [point] = readAttributes(token, handle, [CKA.EC_POINT]);
  // CKA_EC_POINT is a DER OCTET STRING
  const isPoint = point?.length === POINT_BYTES + 2 && point[0] === 0x04 && point[2] === 0x04;
  assert(point && isPoint, 'the token returned an uncompressed P-256 point');
  return Buffer.concat([SPKI_PREFIX, point.subarray(2)]);
}

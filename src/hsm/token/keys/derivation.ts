import { ECDH } from 'node:crypto';
import { asBuffer, wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKM, CKO } from '../../../core/pkcs11.js';
import { octetString, readOctetString } from '../../../core/cryptography/der.js';
import { CURVES, type EcCurve } from '../../../core/cryptography/curves.js';
import { HASH_NAMES, hashOfKdf } from '../../../core/cryptography/hashes.js';
import { attempt } from '../ckr.js';
import { hashKdf, type HashKdf } from '../cryptography/kdf.js';
import { PARAMS } from '../cryptoki.js';
import { destroyObject } from '../objects.js';
import type { Handle, Token } from '../token.js';

const CKD_NULL = 1;
/** CKD_SHA1_KDF_SP800; the KDFs for the other hashes have the following numbers */
const FIRST_SP800_KDF = 0xe;
/**
 * A standard KDF number with this bit set is taken to be CloudHSM's ANSI X9.63 KDF
 * (CKD_CLOUDHSM_X963_). This is an assumption, because AWS publishes only the names.
 */
const VENDOR_DEFINED = 0x8000_0000;

/** The KDF of a CKD_ number. */
function kdfNumbered(kdf: number): HashKdf | undefined {
  const x963 = hashOfKdf(kdf >= VENDOR_DEFINED ? kdf - VENDOR_DEFINED : kdf);
  if (x963) return { hash: x963, counter: 'second' };
  const hash = HASH_NAMES[kdf - FIRST_SP800_KDF];
  return hash && { hash, counter: 'first' };
}

export interface EcdhParameters {
  readonly curve: EcCurve;
  /** a CKD_ number; by default no KDF is applied */
  readonly kdf?: number | undefined;
  readonly sharedData?: Uint8Array | undefined;
  /** the other party's point, raw or as a DER OCTET STRING */
  readonly publicData: Uint8Array;
  /** in bytes; defaults to the length of a coordinate */
  readonly length?: number | undefined;
}

/**
 * Derives a shared secret (CKM_ECDH1_DERIVE): the x-coordinate of the shared point, or a key that a
 * KDF derives from it. The caller wipes it.
 * @throws KeyspanError HsmMechanismParamInvalid for a point that is not on the curve, an unknown
 * KDF, or a length that is too long
 */
export function deriveEcdh(token: Token, key: Handle, parameters: EcdhParameters): Buffer {
  const { kdf = CKD_NULL, sharedData, length } = parameters;
  const by = kdfNumbered(kdf);
  if (kdf !== CKD_NULL && !by) throw new KeyspanError('HsmMechanismParamInvalid');
  const shared = sharedSecret(token, key, uncompressedPoint(parameters));
  try {
    if (by) return hashKdf(shared, by, length ?? shared.length, sharedData);
    const bytes = length ?? shared.length;
    if (bytes > shared.length) throw new KeyspanError('HsmMechanismParamInvalid');
    // PKCS #11 truncates by dropping the leading bytes
    return Buffer.from(shared.subarray(shared.length - bytes));
  } finally {
    wipe(shared);
  }
}

const UNCOMPRESSED = 0x04;

/** @throws KeyspanError HsmMechanismParamInvalid when the point is not on the curve */
function uncompressedPoint({ publicData, curve }: EcdhParameters): Buffer {
  const given = asBuffer(publicData);
  const name = CURVES[curve].openssl;
  for (const point of [given, readOctetString(given) ?? given]) {
    try {
      const converted = ECDH.convertKey(
        point,
        name,
        undefined,
        undefined,
        'uncompressed',
      ) as Buffer;
      // the point at infinity is valid, but its encoding is not uncompressed
      if (converted[0] === UNCOMPRESSED) return converted;
    } catch {
      // try the next encoding
    }
  }
  throw new KeyspanError('HsmMechanismParamInvalid', 'the point is not on the curve');
}

function sharedSecret(token: Token, key: Handle, point: Buffer): Buffer {
  const { cryptoki, anchor } = token;
  // always pass an OCTET STRING, because SoftHSM mistakes one in 256 raw points for one
  const publicData = octetString(point);
  const parameter = { type: PARAMS.ECDH, kdf: CKD_NULL, publicData };
  const handle = attempt('C_DeriveKey', () =>
    cryptoki.C_DeriveKey(anchor, { mechanism: CKM.ECDH1_DERIVE, parameter }, key, [
      { type: CKA.CLASS, value: CKO.SECRET_KEY },
      { type: CKA.KEY_TYPE, value: CKK.GENERIC_SECRET },
      { type: CKA.TOKEN, value: false },
      { type: CKA.PRIVATE, value: false },
      { type: CKA.SENSITIVE, value: false },
      { type: CKA.EXTRACTABLE, value: true },
    ]),
  );
  try {
    const [attribute] = attempt('C_GetAttributeValue', () =>
      cryptoki.C_GetAttributeValue(anchor, handle, [{ type: CKA.VALUE }]),
    );
    return attribute?.value as Buffer;
  } finally {
    destroyObject(token, handle);
  }
}

import { CURVES, curveNamed } from '../../../core/cryptography/curves.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKO, CKR } from '../../../core/pkcs11.js';
import { octetString } from '../../../core/cryptography/der.js';
import {
  extractPublicKeyBits,
  importPublicKey,
  extractRsaParts,
} from '../../../core/cryptography/spki.js';
import { extractCkr } from '../ckr.js';
import type { NativeTemplate } from '../cryptoki.js';
import { nonNullBuffer } from '../mechanism.js';
import type { Handle, Token } from '../token.js';
import type { SignatureInput } from './signature-mechanism.js';

/** the length of an RSA-4096 signature, the longest */
export const SIGNATURE_MAX_BYTES = 512;

/**
 * Computes a signature or a MAC in the token.
 * @returns for ECDSA the concatenation of r and s, as in PKCS #11
 */
export function sign(
  token: Token,
  key: Handle,
  { mechanism, data, macLength }: SignatureInput,
): Buffer {
  const { cryptoki, sessions } = token;
  const output = Buffer.allocUnsafe(SIGNATURE_MAX_BYTES);
  const signature = sessions.operate(
    'C_Sign',
    (session) => cryptoki.C_SignInit(session, mechanism, key),
    (session) => cryptoki.C_Sign(session, nonNullBuffer(data), output),
  );
  return signature.subarray(0, macLength);
}

/** The return values for an invalid signature. The session can be reused after them. */
const INVALID_SIGNATURE: ReadonlySet<number> = new Set([
  CKR.SIGNATURE_INVALID,
  CKR.SIGNATURE_LEN_RANGE,
]);

/**
 * Verifies a signature with a public key.
 * @param spki SubjectPublicKeyInfo in DER
 */
export function verify(
  token: Token,
  spki: Uint8Array,
  { mechanism, data }: SignatureInput,
  signature: Uint8Array,
): boolean {
  const key = importPublic(token, spki);
  const { cryptoki, sessions } = token;
  let isStarted = false;
  try {
    return sessions.operate(
      'C_Verify',
      (session) => cryptoki.C_VerifyInit(session, mechanism, key),
      (session) => {
        isStarted = true;
        return cryptoki.C_Verify(session, nonNullBuffer(data), nonNullBuffer(signature));
      },
      INVALID_SIGNATURE,
    );
  } catch (error) {
    const ckr = extractCkr(error);
    if (isStarted && ckr !== undefined && INVALID_SIGNATURE.has(ckr)) return false;
    throw error;
  } finally {
    token.destroy(key);
  }
}

/** Creates a session object that can verify. */
function importPublic(token: Token, spki: Uint8Array): Handle {
  return token.create([
    { type: CKA.CLASS, value: CKO.PUBLIC_KEY },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.VERIFY, value: true },
    ...publicAttributes(spki),
  ]);
}

function publicAttributes(spki: Uint8Array): NativeTemplate {
  const key = importPublicKey(spki);
  if (key.asymmetricKeyType === 'rsa') {
    const { n, e } = extractRsaParts(spki);
    return [
      { type: CKA.KEY_TYPE, value: CKK.RSA },
      { type: CKA.MODULUS, value: n },
      { type: CKA.PUBLIC_EXPONENT, value: e },
    ];
  }
  const isEdwards = key.asymmetricKeyType === 'ed25519';
  const curve = isEdwards ? 'ed25519' : curveNamed(key.asymmetricKeyDetails?.namedCurve);
  if (!curve) throw new KeyspanError('HsmUsageRefused', 'the token does not support this curve');
  return [
    { type: CKA.KEY_TYPE, value: isEdwards ? CKK.EC_EDWARDS : CKK.EC },
    { type: CKA.EC_PARAMS, value: CURVES[curve].parameters },
    { type: CKA.EC_POINT, value: octetString(extractPublicKeyBits(spki)) },
  ];
}

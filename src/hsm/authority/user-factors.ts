import { constants, createHash, verify } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { parsePublicKey, importPublicKey } from '../../core/cryptography/spki.js';
import { describeKey } from '../../core/text/input-keys.js';
import type { Session } from './authority.js';
import type { IssuedToken, QuorumTokens } from './quorum-tokens.js';
import type { UserRecord } from './records.js';
import type { SignedToken } from '../../protocol/hsm/user-schemas.js';

/** Users' public keys, for second factors and approvals. */
const MODULUS_BITS = 2_048;
/** signatures of keys with small exponents can be forged */
const EXPONENT_MIN = 65_537n;
const REQUIREMENT = 'The public key must be a 2048-bit RSA key';

/**
 * Parses a public key and returns its canonical encoding.
 * @throws KeyspanError HsmFactorRefused when it is not an RSA-2048 key
 */
export function readUserKey(der: Uint8Array): Uint8Array {
  const key = parsePublicKey(der);
  if (!key) throw new KeyspanError('HsmFactorRefused', REQUIREMENT);
  const { modulusLength, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  const isRsa = key.asymmetricKeyType === 'rsa' && modulusLength === MODULUS_BITS;
  if (isRsa && publicExponent >= EXPONENT_MIN) return key.export({ format: 'der', type: 'spki' });
  const message = isRsa
    ? `The public key's exponent must be at least ${EXPONENT_MIN}`
    : `${REQUIREMENT}, but ${describeKey(key)}`;
  throw new KeyspanError('HsmFactorRefused', message);
}

/** Returns a fingerprint for comparing a key across HSMs. */
export const hashPublicKey = (publicKey: Uint8Array): string =>
  createHash('sha256').update(publicKey).digest('hex');

/**
 * Verifies a signature: SHA-256 with PKCS #1 v1.5, like `openssl pkeyutl -sign -pkeyopt
 * digest:sha256` of the data's hash.
 */
export function isSignatureValid(
  publicKey: Uint8Array,
  data: Uint8Array,
  signature: Uint8Array,
): boolean {
  try {
    const key = importPublicKey(publicKey);
    const padding = constants.RSA_PKCS1_PADDING;
    return verify('sha256', data, { key, padding }, signature);
  } catch {
    return false;
  }
}

/**
 * Verifies that the matching private key signed a registration token issued to this session. The
 * caller consumes the token.
 * @throws KeyspanError HsmFactorRefused
 */
export function verifyPossession(
  tokens: QuorumTokens,
  session: Session,
  publicKey: Uint8Array,
  proof: SignedToken | undefined,
): IssuedToken {
  const issued = proof && tokens.find(session, proof.token);
  if (!proof || issued?.service !== 'registration') {
    const message = 'The token is not a valid registration token for this login';
    throw new KeyspanError('HsmFactorRefused', message);
  }
  if (isSignatureValid(publicKey, issued.token, proof.signature)) return issued;
  throw new KeyspanError('HsmFactorRefused', 'InvalidQuorumSignature');
}

/** Verifies the second factor of a login. Always true for users without MFA. */
export function isFactorValid(
  tokens: QuorumTokens,
  user: UserRecord | null,
  factor: SignedToken | undefined,
): boolean {
  if (!user?.mfa || !user.publicKey) return true;
  if (!factor || !tokens.isChallenge(user.username, factor.token)) return false;
  return isSignatureValid(user.publicKey, factor.token, factor.signature);
}

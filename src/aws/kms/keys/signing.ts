import type { KeyspanError } from '../../../core/errors.js';
import { HASHES, type HashName } from '../../../core/cryptography/hashes.js';
import type { SignatureScheme, SignInput } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { invalid, unsupported } from '../formats/key-spec.js';
import type { StoredKey } from '../records/records.js';

type SignParams = KmsParams<'Sign'>;
type Algorithm = SignParams['SigningAlgorithm'];

const scheme = (name: SignatureScheme['name'], hash?: HashName): SignatureScheme => ({
  name,
  ...(hash && { hash }),
});

/** Algorithms that are not listed are not supported. */
const SCHEMES: { readonly [A in Algorithm]?: SignatureScheme } = {
  RSASSA_PSS_SHA_256: scheme('rsa-pkcs-pss', 'sha256'),
  RSASSA_PSS_SHA_384: scheme('rsa-pkcs-pss', 'sha384'),
  RSASSA_PSS_SHA_512: scheme('rsa-pkcs-pss', 'sha512'),
  RSASSA_PKCS1_V1_5_SHA_256: scheme('rsa-pkcs', 'sha256'),
  RSASSA_PKCS1_V1_5_SHA_384: scheme('rsa-pkcs', 'sha384'),
  RSASSA_PKCS1_V1_5_SHA_512: scheme('rsa-pkcs', 'sha512'),
  ECDSA_SHA_256: scheme('ecdsa', 'sha256'),
  ECDSA_SHA_384: scheme('ecdsa', 'sha384'),
  ECDSA_SHA_512: scheme('ecdsa', 'sha512'),
  ED25519_SHA_512: scheme('ed25519'),
  ED25519_PH_SHA_512: scheme('ed25519ph'),
  ML_DSA_SHAKE_256: scheme('ml-dsa'),
};

const ED25519PH_BYTES = HASHES.sha512.bytes;
/** the length of μ in FIPS 204 */
const MU_BYTES = 64;

/**
 * Builds the vault's signing input for a request.
 * @throws ValidationException for a message type that the key does not support, or a digest of the
 * wrong length
 */
export function signInput(
  { spec }: Pick<StoredKey, 'spec'>,
  { Message: data, MessageType: type = 'RAW', SigningAlgorithm: algorithm }: SignParams,
): SignInput {
  const found = SCHEMES[algorithm];
  if (!found) throw unsupported(`Algorithm ${algorithm}`);
  const { name, hash } = found;
  // created only when needed, because an error with a stack trace costs as much as a whole Sign
  // request
  const incompatible = (): KeyspanError =>
    invalid(`Message type ${type} is incompatible with key spec ${spec}.`);
  if (name === 'ed25519ph') {
    if (type !== 'DIGEST') throw incompatible();
    requireLength(algorithm, data, ED25519PH_BYTES);
    // KMS hashes the digest again (KMS API, Sign, MessageType)
    return { scheme: found, data, digested: false };
  }
  if (name === 'ml-dsa' && type === 'EXTERNAL_MU') {
    requireLength(algorithm, data, MU_BYTES);
    return { scheme: found, data, digested: true };
  }
  if (type === 'EXTERNAL_MU' || (type === 'DIGEST' && !hash)) throw incompatible();
  if (type === 'RAW' || !hash) return { scheme: found, data, digested: false };
  requireLength(algorithm, data, HASHES[hash].bytes);
  return { scheme: found, data, digested: true };
}

function requireLength(algorithm: Algorithm, digest: Uint8Array, bytes: number): void {
  if (digest.length === bytes) return;
  throw invalid(`Digest is invalid length for algorithm ${algorithm}.`);
}

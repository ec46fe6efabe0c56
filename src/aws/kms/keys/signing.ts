import { CURVES } from '../../../core/cryptography/curves.js';
import { ecdsaFromDer } from '../../../core/cryptography/der.js';
import { HASHES, type HashName } from '../../../core/cryptography/hashes.js';
import { EC_CURVES } from '../../../core/cryptography/spki.js';
import {
  MODULUS_BYTES,
  type EcSpec,
  type SignatureScheme,
  type SignInput,
} from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { invalid, isInChina, unsupported } from '../formats/key-spec.js';
import type { StoredKey } from '../records/records.js';

type SignParams = KmsParams<'Sign'>;
type Algorithm = SignParams['SigningAlgorithm'];
type MessageType = NonNullable<SignParams['MessageType']>;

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

/** the length of Ed25519ph's SHA-512 digest, and of μ in FIPS 204 */
const PREHASH_BYTES = 64;

/**
 * Builds the vault's signing input for a request.
 * @throws ValidationException for a message type that the key does not support, or a digest of the
 * wrong length
 */
export function signInput(
  key: Pick<StoredKey, 'spec' | 'region'>,
  { Message: data, MessageType: type = 'RAW', SigningAlgorithm: algorithm }: SignParams,
): SignInput {
  const found = SCHEMES[algorithm];
  if (!found) throw unsupported(`Algorithm ${algorithm}`);
  const { name, hash } = found;
  if (!listMessageTypes(found, key).includes(type)) {
    const what =
      key.spec === 'ECC_NIST_EDWARDS25519' ? `algorithm ${algorithm}` : `key spec ${key.spec}`;
    throw invalid(`Message type ${type} is incompatible with ${what}.`);
  }
  if (type === 'RAW') return { scheme: found, data, digested: false };
  if (data.length !== (hash ? HASHES[hash].bytes : PREHASH_BYTES)) {
    const what = type === 'EXTERNAL_MU' ? 'External Mu' : 'Digest';
    throw invalid(`${what} is invalid length for algorithm ${algorithm}.`);
  }
  const isHashedAgain = name === 'ed25519ph' && type === 'DIGEST';
  return { scheme: found, data, digested: !isHashedAgain };
}

/**
 * Converts a signature to the format that vaults expect. Returns undefined for a malformed
 * signature, which is therefore invalid.
 */
export function toRawSignature(
  { spec }: Pick<StoredKey, 'spec'>,
  input: SignInput,
  signature: Uint8Array,
): Uint8Array | undefined {
  if (input.scheme.name !== 'ecdsa') return signature;
  return ecdsaFromDer(signature, CURVES[EC_CURVES[spec as EcSpec]].bytes);
}

/** The lengths for RSA, and those for ML-DSA from FIPS 204, table 2. */
const SIGNATURE_BYTES: Readonly<Partial<Record<StoredKey['spec'], number>>> = {
  ...MODULUS_BYTES,
  ML_DSA_44: 2_420,
  ML_DSA_65: 3_309,
  ML_DSA_87: 4_627,
};

/** The length of a signing key's signatures, in the format that vaults expect. */
export const findSignatureLength = ({ spec }: Pick<StoredKey, 'spec'>): number =>
  SIGNATURE_BYTES[spec] ?? 2 * CURVES[EC_CURVES[spec as EcSpec]].bytes;

const isRsa = ({ name }: SignatureScheme): boolean => name.startsWith('rsa');

/** The other algorithms of a key that has this scheme, if it is an RSA key. */
export const listOtherRsaSchemes = (given: SignatureScheme): [string, SignatureScheme][] =>
  Object.entries(SCHEMES).filter(([, other]) => isRsa(given) && isRsa(other) && other !== given);

/** KMS API, Sign, MessageType. */
function listMessageTypes(
  { name }: SignatureScheme,
  key: Pick<StoredKey, 'region'>,
): readonly MessageType[] {
  if (name === 'ed25519') return ['RAW'];
  if (name === 'ed25519ph') return isInChina(key) ? ['DIGEST'] : ['RAW', 'PRE_HASH', 'DIGEST'];
  return name === 'ml-dsa' ? ['RAW', 'EXTERNAL_MU'] : ['RAW', 'DIGEST'];
}

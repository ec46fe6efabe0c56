import { createHash, type Hash } from 'node:crypto';
import type { KmsActions, KmsRequest } from '../../client/client.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { muHash } from '../../core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../core/cryptography/spki.js';
import type { RegionOptions } from './key-region.js';

type SignRequest = KmsRequest<'Sign'>;
type Algorithm = SignRequest['SigningAlgorithm'];

export interface SignedFileOptions extends RegionOptions {
  readonly file: string;
  readonly key: string;
  readonly algorithm?: Algorithm;
}

const DEFAULT_FOR_RSA = 'RSASSA_PSS_SHA_256';
/** signs the message itself, never its digest */
const PURE_ED25519 = 'ED25519_SHA_512';
const PREHASHED_ED25519 = 'ED25519_PH_SHA_512';
const ML_DSA = 'ML_DSA_SHAKE_256';
const MESSAGE_MAX_BYTES = LIMITS.kms_plaintext_max_bytes;

type Kms = Pick<KmsActions, 'describeKey' | 'getPublicKey'>;

/**
 * Reads a whole file and returns the Sign or Verify parameters for it. The message is a digest, so
 * that files of any size can be signed, unless the algorithm needs the raw file.
 * @throws KeyspanError InvalidKeyUsageException, or KeyspanUsage if the file is too long for the
 * algorithm; any error from DescribeKey or GetPublicKey
 */
export async function readSignedFile(
  kms: Kms,
  source: AsyncIterable<Uint8Array>,
  { key, algorithm }: Pick<SignedFileOptions, 'key' | 'algorithm'>,
): Promise<SignRequest> {
  const [first, ...others] = algorithm ? [algorithm] : await fetchAlgorithms(kms, key);
  const isMlDsa = first === ML_DSA;
  const hash = isMlDsa ? await createMuHash(kms, key) : createHash(`sha${/\d+$/.exec(first)?.[0]}`);
  const { digest, message } = await readMessage(source, hash);
  const type = isMlDsa ? 'EXTERNAL_MU' : 'DIGEST';
  const prehashed = { KeyId: key, Message: digest, MessageType: type } as const;
  if (first !== PURE_ED25519) return { ...prehashed, SigningAlgorithm: first };
  if (message) return { KeyId: key, Message: message, SigningAlgorithm: first };
  if (others.includes(PREHASHED_ED25519)) {
    return { ...prehashed, SigningAlgorithm: PREHASHED_ED25519 };
  }
  const errorText = `${first} signs only files of 1 to ${MESSAGE_MAX_BYTES} bytes`;
  throw new KeyspanError('KeyspanUsage', errorText);
}

/** Fetches the signing algorithms of a key, with the default first. */
async function fetchAlgorithms(
  kms: Kms,
  key: string,
): Promise<readonly [Algorithm, ...Algorithm[]]> {
  const { Arn, KeyUsage, SigningAlgorithms = [] } = await kms.describeKey(key);
  const [first, ...others] = SigningAlgorithms;
  if (!first) {
    const errorText = `${Arn} key usage is ${KeyUsage} which is not valid for Sign.`;
    throw new KeyspanError('InvalidKeyUsageException', errorText);
  }
  if (SigningAlgorithms.includes(PURE_ED25519)) return [PURE_ED25519, PREHASHED_ED25519];
  return SigningAlgorithms.includes(DEFAULT_FOR_RSA) ? [DEFAULT_FOR_RSA] : [first, ...others];
}

/** Creates the hash that computes ML-DSA's message representative μ for this key. */
async function createMuHash(kms: Kms, key: string): Promise<Hash> {
  const { PublicKey } = await kms.getPublicKey({ KeyId: key });
  return muHash(extractPublicKeyBits(PublicKey));
}

/**
 * Returns the digest of a stream, and also its contents if KMS would accept them as a raw message.
 */
async function readMessage(
  source: AsyncIterable<Uint8Array>,
  hash: Hash,
): Promise<{ readonly digest: Buffer; readonly message: Buffer | undefined }> {
  let [length, start] = [0, Buffer.alloc(0)];
  for await (const chunk of source) {
    hash.update(chunk);
    length += chunk.length;
    if (length <= MESSAGE_MAX_BYTES) start = Buffer.concat([start, chunk]);
  }
  const isMessage = length > 0 && length <= MESSAGE_MAX_BYTES;
  return { digest: hash.digest(), message: isMessage ? start : undefined };
}

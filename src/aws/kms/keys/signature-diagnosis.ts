import { hash as computeHash } from 'node:crypto';
import type { Call } from '../../../core/call.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import type { SignInput, VerifyInput } from '../../../core/vault.js';
import { listEncodedInBlob } from '../../../core/text/encoded-bytes.js';
import type { StoredKey } from '../records/records.js';
import { findSignatureLength, listOtherRsaSchemes, toRawSignature } from './signing.js';
import { findCause, listMessageTrials, type Trial } from './verification-trials.js';

/** A request to Verify that has failed. */
interface InvalidSignature {
  readonly key: Pick<StoredKey, 'spec'>;
  readonly input: SignInput;
  /** as the request has it */
  readonly signature: Uint8Array;
}

const WHAT_TO_CHECK =
  'the signature does not match: check that the key, the algorithm and every byte of the ' +
  'message are those that were signed';

/**
 * Says why a signature is invalid. AWS returns no message, so the result goes into the audit
 * record.
 */
export async function diagnoseSignature(
  failed: InvalidSignature,
  verify: (input: VerifyInput, call: Call) => Promise<boolean>,
  call: Call,
): Promise<string> {
  const signature = readSignature(failed);
  if (!signature) {
    return (await findCause(listFormatTrials(failed), verify, call)) ?? describeFormat(failed);
  }
  const input = { ...failed.input, signature };
  const trials = [
    ...listDigestTrials(input),
    ...(input.digested ? [] : listMessageTrials(input)),
    ...listAlgorithmTrials(input),
  ];
  return (await findCause(trials, verify, call)) ?? WHAT_TO_CHECK;
}

/** @returns undefined if no signature of this key can have that format */
function readSignature({ key, input, signature }: InvalidSignature): Uint8Array | undefined {
  const raw = toRawSignature(key, input, signature);
  return raw?.length === findSignatureLength(key) ? raw : undefined;
}

function describeFormat({ key, input, signature }: InvalidSignature): string {
  if (input.scheme.name === 'ecdsa') {
    return `the signature is not an ECDSA signature in DER for a key of spec ${key.spec}`;
  }
  const expected = `those of a key of spec ${key.spec} have ${findSignatureLength(key)}`;
  return `the signature has ${signature.length} bytes, but ${expected}`;
}

function listFormatTrials(failed: InvalidSignature): Trial<VerifyInput>[] {
  const { key, input, signature } = failed;
  const trials: Trial<VerifyInput>[] = [];
  for (const { encoding, bytes } of listEncodedInBlob(signature)) {
    const decoded = readSignature({ ...failed, signature: bytes });
    const cause = `the signature is ${encoding} text: decode it first`;
    if (decoded) trials.push({ cause, input: { ...input, signature: decoded } });
  }
  if (input.scheme.name === 'ecdsa' && signature.length === findSignatureLength(key)) {
    const cause = 'the signature is the raw r and s, as in PKCS #11 and JWTs: encode it in DER';
    trials.push({ cause, input: { ...input, signature } });
  }
  return trials;
}

/** With MessageType RAW, which is the default, KMS hashes a digest a second time. */
function listDigestTrials(input: VerifyInput): Trial<VerifyInput>[] {
  const { scheme, data, digested } = input;
  if (!scheme.hash) return [];
  if (digested) {
    const cause =
      'the signer hashed these bytes before signing them: if they are a digest, sign with ' +
      'MessageType DIGEST, and otherwise verify with RAW';
    return [{ cause, input: { ...input, digested: false } }];
  }
  const hashedBySigner = {
    cause: "the signer hashed the message's digest again: sign a digest with MessageType DIGEST",
    input: { ...input, data: computeHash(scheme.hash, data, 'buffer') },
  };
  const hashedByVerify = {
    cause: 'the message is a digest, which was hashed again: verify it with MessageType DIGEST',
    input: { ...input, digested: true },
  };
  const mayBeDigest = data.length === HASHES[scheme.hash].bytes;
  return mayBeDigest ? [hashedByVerify, hashedBySigner] : [hashedBySigner];
}

/** Only an RSA key has several algorithms for the same message. A digest fits only its own hash. */
const listAlgorithmTrials = (input: VerifyInput): Trial<VerifyInput>[] =>
  listOtherRsaSchemes(input.scheme)
    .filter(([, { hash }]) => !input.digested || hash === input.scheme.hash)
    .map(([algorithm, scheme]) => ({
      cause: `the signature was made with the algorithm ${algorithm}`,
      input: { ...input, scheme },
    }));

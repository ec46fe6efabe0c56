import { hash } from 'node:crypto';
import type { Call } from '../../../core/call.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import type { MacInput } from '../../../core/vault.js';
import { listEncodedInBlob } from '../../../core/text/encoded-bytes.js';
import { findCause, listMessageTrials, type Trial } from './verification-trials.js';

type MacCheck = MacInput & { readonly mac: Uint8Array };

const WHAT_TO_CHECK =
  'the MAC does not match: check that the key and every byte of the message are those of ' +
  'GenerateMac';

/** Says why a MAC is invalid. AWS returns no message, so the result goes into the audit record. */
export async function diagnoseMac(
  input: MacCheck,
  verify: (input: MacCheck, call: Call) => Promise<boolean>,
  call: Call,
): Promise<string> {
  const { bytes: length } = HASHES[input.hash];
  if (input.mac.length === length) {
    const trials = [...listMessageTrials(input), tryDigest(input)];
    return (await findCause(trials, verify, call)) ?? WHAT_TO_CHECK;
  }
  const trials = listEncodedInBlob(input.mac)
    .filter(({ bytes }) => bytes.length === length)
    .map(({ encoding, bytes }) => ({
      cause: `the MAC is ${encoding} text: decode it first`,
      input: { ...input, mac: bytes },
    }));
  const wrongLength = `the MAC has ${input.mac.length} bytes, but this algorithm's have ${length}`;
  return (await findCause(trials, verify, call)) ?? wrongLength;
}

const tryDigest = (input: MacCheck): Trial<MacCheck> => ({
  cause: "the MAC is that of the message's digest: give GenerateMac and VerifyMac the same bytes",
  input: { ...input, data: hash(input.hash, input.data, 'buffer') },
});

// Finds out why a signature or a MAC is invalid, by verifying it again with one mistake undone. So
// a cause is stated only if its correction has made the verification succeed.
import type { Call } from '../../../core/call.js';
import { isKeyspanError } from '../../../core/errors.js';
import { listEncodedInBlob } from '../../../core/text/encoded-bytes.js';

/** A usual mistake, and the vault's input without it. */
export interface Trial<Input> {
  readonly cause: string;
  readonly input: Input;
}

/** @returns the cause of the first trial that succeeds */
export async function findCause<Input>(
  trials: readonly Trial<Input>[],
  verify: (input: Input, call: Call) => Promise<boolean>,
  { requestId, deadline }: Call,
): Promise<string | undefined> {
  try {
    for (const { cause, input } of trials) {
      // with a call of its own, a trial leaves the HSM and the timings in the audit record alone
      if (await verify(input, { requestId, deadline })) return cause;
    }
  } catch (error) {
    // the request has its answer already, which a failure of the vault must not change
    if (!isKeyspanError(error)) throw error;
  }
  return undefined;
}

const LINE_FEED = 0x0a;

/** The mistakes that can happen to a message between signing and verifying. */
export function listMessageTrials<Input extends { readonly data: Uint8Array }>(
  input: Input,
): Trial<Input>[] {
  const { data } = input;
  const trials = listEncodedInBlob(data).map(({ encoding, bytes }): Trial<Input> => ({
    cause: `the message is ${encoding} text: decode it first`,
    input: { ...input, data: bytes },
  }));
  if (data.length > 1 && data.at(-1) === LINE_FEED) {
    trials.push({
      cause: 'the message ends with a newline that the original lacks',
      input: { ...input, data: data.subarray(0, -1) },
    });
  }
  return trials;
}

import { closeSync, openSync, writeSync } from 'node:fs';
import { encodeCbor } from '../../protocol/hsm/frame-codec.js';
import type { CallOutcome } from '../../protocol/hsm/partition-frames.js';
import { delayCrash } from '../state/faults.js';

/**
 * Runs a call that writes to a user's directory, and leaves its outcome in a file, where the daemon
 * finds it if the reply is lost. If the file exists, the daemon has given the call to another HSM.
 */
export function withReceipt(
  path: string,
  call: () => CallOutcome | Promise<CallOutcome>,
): CallOutcome | Promise<CallOutcome> {
  const file = openSync(path, 'wx', 0o600);
  const record = (outcome: CallOutcome): CallOutcome => {
    writeSync(file, encodeCbor(outcome));
    return outcome;
  };
  let result: CallOutcome | Promise<CallOutcome> | undefined;
  try {
    result = call();
    if (!(result instanceof Promise)) return record(result);
    return delayCrash(result.then(record).finally(() => closeSync(file)));
  } finally {
    if (!(result instanceof Promise)) closeSync(file);
  }
}

import { P11_CALLS, type P11CallName } from '../../protocol/p11/calls.js';
import { P11Writer } from '../../protocol/p11/wire.js';

const FRAME_HEAD_BYTES = 12;

/**
 * Encodes a request that the daemon sends on behalf of an application. The HSM fills in the session
 * handle.
 * @param writeRest writes the arguments that follow the session handle
 */
export function encodeCall(call: P11CallName, writeRest?: (writer: P11Writer) => void): Buffer {
  const writer = new P11Writer(1);
  writer.u32(P11_CALLS[call].id);
  writer.ascii(P11_CALLS[call].request);
  writer.u64(0);
  writeRest?.(writer);
  return writer.end().subarray(FRAME_HEAD_BYTES);
}

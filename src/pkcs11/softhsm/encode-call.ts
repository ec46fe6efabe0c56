import { P11_CALLS, type OperationCall, type P11CallName } from '../../protocol/p11/calls.js';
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

function writePin(writer: P11Writer, pin: Uint8Array): void {
  writer.u8(1);
  writer.array(pin);
}

/** Encodes a C_Login, which the caller must wipe. */
export const encodeLogin = (user: number, pin: Uint8Array): Buffer =>
  encodeCall('C_Login', (writer) => {
    writer.u64(user);
    writePin(writer, pin);
  });

/** Encodes a call whose arguments are these PINs. The caller must wipe it. */
export const encodePinChange = (
  call: 'C_InitPIN' | 'C_SetPIN',
  pins: readonly Uint8Array[],
): Buffer =>
  encodeCall(call, (writer) => {
    for (const pin of pins) writePin(writer, pin);
  });

/** Encodes a C_GetAttributeValue with a buffer of `capacity` bytes for each attribute. */
export const encodeRead = (types: readonly number[], capacity: number): Buffer =>
  encodeCall('C_GetAttributeValue', (writer) => {
    writer.u64(0);
    writer.u32(types.length);
    for (const type of types) {
      writer.u32(type);
      writer.u32(capacity);
    }
  });

/** room for any result of one byte of input */
const ENDING_OUTPUT_BYTES = 65_536;

/**
 * Encodes a single-part call on one byte. SoftHSM2 cannot cancel an operation, but this call ends
 * it, whether it succeeds or not.
 */
export const encodeEnding = (call: OperationCall): Buffer =>
  encodeCall(call, (writer) => {
    const writeByte = (): void => {
      writer.u8(1);
      writer.array(Buffer.of(0));
    };
    writeByte();
    if (call === 'C_Verify') writeByte();
    else writer.u32(ENDING_OUTPUT_BYTES);
  });

import { FrameWriter } from '../../../src/protocol/hsm/frame-codec.js';

let written: Buffer = Buffer.alloc(0);
const writer = new FrameWriter((bytes) => (written = bytes));

/** Encodes one frame, as the daemon and the HSMs do. */
export function encodeFrame(item: unknown): Buffer {
  writer.push(item);
  writer.flush();
  return written;
}

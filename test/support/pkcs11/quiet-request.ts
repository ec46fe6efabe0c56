import type { P11Args, P11CallName } from '../../../src/protocol/p11/calls.js';
import { P11FrameReader } from '../../../src/protocol/p11/frames.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { writeRequest } from './p11-client-codec.js';

const HEAD_BYTES = 12;

/** Encodes a request of Keyspan's module that gets a reply only if it fails. */
export function quietRequest<N extends P11CallName>(
  code: number,
  call: N,
  args: P11Args<N>,
): Buffer {
  const [frame] = new P11FrameReader().push(writeRequest(code, call, args, P11_DIALECT));
  const body = frame?.body ?? Buffer.alloc(0);
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32BE(code, 0);
  head.writeUInt32BE(1, 4);
  head.writeUInt32BE(body.length, 8);
  return Buffer.concat([head, Buffer.of(1), body]);
}

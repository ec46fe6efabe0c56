import { expect, test } from 'vitest';
import { NativeMemory } from '../../../../src/hsm/token/instances/native-memory.js';

test.each([16, 100_000])('a block of %i bytes is wiped after the call', (length) => {
  const memory = new NativeMemory();
  const block = memory.allocate(length);
  block.setBytes(Buffer.alloc(length, 7));
  expect(block.bytes(length)).toEqual(Buffer.alloc(length, 7));
  memory[Symbol.dispose]();
  expect(block.bytes(length)).toEqual(Buffer.alloc(length));
});

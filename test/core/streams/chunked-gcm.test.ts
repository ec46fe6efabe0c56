import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/core/streams/byte-reader.js';
import { openChunk, sealChunk } from '../../../src/core/streams/chunked-gcm.js';

test('each chunk of a stream decrypts by itself, and only at its own position', async () => {
  const key = randomBytes(32);
  const reader = new ByteReader(Readable.from([Buffer.from('a'), Buffer.from('bcdef')]));
  const chunks: Buffer[] = [];
  for await (const { bytes, last } of reader.blocks(2)) {
    chunks.push(Buffer.concat(sealChunk(key, { index: chunks.length, last }, bytes)));
  }
  const open = (at: number, index: number, last: boolean): string =>
    openChunk(key, { index, last }, chunks[at] as Buffer).toString();
  expect([open(2, 2, true), open(1, 1, false)]).toEqual(['ef', 'cd']);
  expect(() => open(1, 0, false)).toThrow('the file was changed');
  expect(() => open(1, 1, true)).toThrow('the file was changed');
});

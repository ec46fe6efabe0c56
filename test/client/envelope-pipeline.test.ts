import { createHash, hash } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { expect, test } from 'vitest';
import { decryptStream, encryptStream } from '../../src/client/envelope/envelope.js';

const grantKey = () =>
  Promise.resolve({ Plaintext: Buffer.alloc(32, 9), CiphertextBlob: Buffer.from('blob') });

test('an earlier step of the same pipeline can hash the data', async () => {
  const seen = createHash('sha256');
  async function* hashChunks(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      seen.update(chunk);
      yield chunk;
    }
  }
  const encrypt = (data: AsyncIterable<Buffer>) =>
    encryptStream({ generateDataKey: grantKey }, data, { keyId: 'k' });
  const file = await pipeline(Readable.from([Buffer.from('hello')]), hashChunks, encrypt, buffer);
  expect(seen.digest('hex')).toBe(hash('sha256', 'hello'));
  expect(await text(decryptStream({ decrypt: grantKey }, Readable.from([file])))).toBe('hello');
});

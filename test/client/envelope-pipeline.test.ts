// The pipeline that the manual and encryptStream's error advise for hashing.
import { spawn } from 'node:child_process';
import { createHash, hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Readable, Transform } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { decryptStream, encryptStream } from '../../src/client/envelope/envelope.js';

const grantKey = () =>
  Promise.resolve({ Plaintext: Buffer.alloc(32, 9), CiphertextBlob: Buffer.from('blob') });

/**
 * Returns the hash that the step saw, and the hash of what the encrypted file holds.
 * @param delay KMS answers after it
 */
async function hashAndEncrypt(source: Readable, delay?: Promise<unknown>): Promise<string[]> {
  const seen = createHash('sha256');
  const hashing = new Transform({
    transform(chunk: Buffer, _, done) {
      seen.update(chunk);
      done(null, chunk);
    },
  });
  const kms = { generateDataKey: () => Promise.resolve(delay).then(grantKey) };
  const encrypt = (data: AsyncIterable<Buffer>) => encryptStream(kms, data, { keyId: 'k' });
  const file = await pipeline(source, hashing, encrypt, buffer);
  const decrypted = await buffer(decryptStream({ decrypt: grantKey }, Readable.from([file])));
  return [seen.digest('hex'), hash('sha256', decrypted)];
}

async function receiveUpload(body: Buffer): Promise<[IncomingMessage, ServerResponse]> {
  const server = createServer().listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  // the end of the test may cut the connection
  fetch(url, { method: 'POST', body }).catch(() => undefined);
  return (await once(server, 'request')) as [IncomingMessage, ServerResponse];
}

test('the error for a second reader advises a Transform', () => {
  const source = Readable.from([Buffer.from('hello')]).resume();
  const kms = { generateDataKey: grantKey };
  expect(() => encryptStream(kms, source, { keyId: 'k' })).toThrow('a Transform');
});

describe.each([12, 3_000_000])('a Transform hashes and passes on all %i bytes', (length) => {
  const content = randomBytes(length);
  const expected = [hash('sha256', content), hash('sha256', content)];
  // nothing can wait for the end of more data than the buffers hold
  const fitsInBuffers = length < 1000;

  test("of a child's output", async () => {
    const child = spawn('cat');
    child.stdin.end(content);
    const delay = fitsInBuffers ? once(child, 'close') : undefined;
    expect(await hashAndEncrypt(child.stdout, delay)).toEqual(expected);
  });

  test('of an upload', async () => {
    const [request, response] = await receiveUpload(content);
    expect(await hashAndEncrypt(request)).toEqual(expected);
    response.end();
  });
});

test('a Transform keeps an upload that is answered while KMS is still busy', async () => {
  const [request, response] = await receiveUpload(Buffer.from('hello'));
  const hashes = hashAndEncrypt(request, once(response, 'close'));
  response.end();
  expect(await hashes).toEqual([hash('sha256', 'hello'), hash('sha256', 'hello')]);
});

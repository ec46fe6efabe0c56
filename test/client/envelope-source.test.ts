import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  decryptStream,
  encryptStream,
  type ByteSource,
} from '../../src/client/envelope/envelope.js';
import { CHUNK_BYTES } from '../../src/core/streams/chunked-gcm.js';

const MISSING_FILE = new URL('missing-file', import.meta.url);

const grantKey = () =>
  Promise.resolve({
    Plaintext: Buffer.alloc(32, 9),
    CiphertextBlob: Buffer.from('blob'),
    KeyId: 'k',
  });
const refuseKey = () => Promise.reject(new Error('KMS has refused'));

const encrypt = (source: ByteSource, answer = grantKey) =>
  encryptStream({ generateDataKey: answer }, source, { keyId: 'k' });
const decrypt = (source: ByteSource, answer = grantKey) =>
  decryptStream({ decrypt: answer }, source);

const encrypted = await buffer(encrypt(Readable.from([Buffer.alloc(3 * CHUNK_BYTES)])));

/** A stream that both functions accept, and that never ends by itself. */
function openSource(): Readable {
  const source = new PassThrough();
  source.write(encrypted);
  return source;
}

/** Unlike `events.once`, this does not listen for errors. */
const waitForClose = (stream: Readable) => new Promise((resolve) => stream.on('close', resolve));

describe.each([
  ['encryptStream', encrypt],
  ['decryptStream', decrypt],
])('%s', (_name, transform) => {
  test('reports a file that failed to open before the first read', async () => {
    const source = createReadStream(MISSING_FILE);
    const output = transform(source);
    await waitForClose(source);
    await expect(buffer(output)).rejects.toMatchObject({ code: 'ENOENT' });
  });

  test('reports an error that the source has emitted without destroying itself', async () => {
    const source = openSource();
    const output = transform(source);
    source.emit('error', new Error('the source has failed'));
    await expect(buffer(output)).rejects.toThrow('the source has failed');
    expect(source.destroyed).toBe(true);
  });

  test('reports a source that fails during the call to KMS', async () => {
    const source = openSource();
    const output = transform(source, async () => {
      await waitForClose(source.destroy(new Error('the source has failed')));
      return await grantKey();
    });
    await expect(buffer(output)).rejects.toThrow('the source has failed');
  });

  test.each([0, 1, 2])(
    'releases the source if the consumer stops after %i chunks',
    async (chunks) => {
      const source = openSource();
      const output = transform(source);
      for (let read = 0; read < chunks; read += 1) await output.next();
      await output.return(undefined);
      expect(source.destroyed).toBe(true);
    },
  );

  test('cancels an unread web stream, and a failure to do so hides no error', async () => {
    const cancel = vi.fn(() => Promise.reject(new Error('cannot cancel')));
    const output = transform(new ReadableStream({ cancel }));
    await expect(output.throw(new Error('the disk is full'))).rejects.toThrow('the disk is full');
    expect(cancel).toHaveBeenCalledOnce();
  });

  test('ignores a file that fails to open after the consumer has stopped', async () => {
    const source = createReadStream(MISSING_FILE);
    await transform(source).return(undefined);
    await waitForClose(source);
    expect(source.errored).toMatchObject({ code: 'ENOENT' });
  });

  test('takes its source at once, but calls KMS only when its output is read', async () => {
    const source = openSource();
    const answer = vi.fn(grantKey);
    transform(source, answer);
    await setImmediate();
    expect(answer).not.toHaveBeenCalled();
    expect(source.readableDidRead).toBe(true);
  });

  test('lets an HTTP server respond if KMS fails for the body of a request', async () => {
    const server = createServer((request, response) => {
      buffer(transform(request, refuseKey)).catch((error: Error) => response.end(error.message));
    });
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    const response = await fetch(`http://127.0.0.1:${port}`, { method: 'PUT', body: encrypted });
    expect(await response.text()).toBe('KMS has refused');
  });
});

test.each([encrypt, decrypt])('%o destroys the source if KMS fails', async (transform) => {
  const source = openSource();
  await expect(buffer(transform(source, refuseKey))).rejects.toThrow('KMS has refused');
  expect(source.destroyed).toBe(true);
});

test('each chunk of a short file has memory of its own', async () => {
  const spareBytes: number[] = [];
  for await (const chunk of encrypt(Readable.from([Buffer.from('text')])))
    spareBytes.push(chunk.buffer.byteLength - chunk.length);
  expect(spareBytes).toEqual([0, 0]);
});

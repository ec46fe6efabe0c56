// An encrypted file holds all the data of its source, or the call fails.
import { spawn } from 'node:child_process';
import { createHash, hash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import http2 from 'node:http2';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { describe, expect, onTestFinished, test } from 'vitest';
import { decryptStream, encryptStream } from '../../src/client/envelope/envelope.js';
import { CHUNK_BYTES } from '../../src/core/streams/chunked-gcm.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const CHUNKS = [1, 2, 3, 4].map((fill) => Buffer.alloc(CHUNK_BYTES, fill));
const digest = (bytes: Buffer): string => `${bytes.length} bytes, ${hash('sha256', bytes)}`;
const WHOLE = digest(Buffer.concat(CHUNKS));
const REFUSED = 'KeyspanUsage';

const grantKey = () =>
  Promise.resolve({ Plaintext: Buffer.alloc(32, 9), CiphertextBlob: Buffer.from('blob') });
const encrypt = (source, answer = grantKey) =>
  encryptStream({ generateDataKey: answer }, source, { keyId: 'k' });

/** The digest of what the file holds, or the code of the error. */
async function readOutcome(start: () => unknown): Promise<string> {
  try {
    return digest(await buffer(decryptStream({ decrypt: grantKey }, await start())));
  } catch (error) {
    return error.code;
  }
}

async function* generate() {
  yield* CHUNKS;
}

function openFile(): Readable {
  const path = join(temporaryDirectory(), 'data');
  writeFileSync(path, Buffer.concat(CHUNKS));
  // a refused file may be opened only after its folder is gone
  return createReadStream(path).on('error', () => undefined);
}

const NODE_STREAMS = { 'a file': openFile, 'a stream of objects': () => Readable.from(CHUNKS) };
const SOURCES = {
  ...NODE_STREAMS,
  'a web stream': () => ReadableStream.from(CHUNKS),
  'a generator': generate,
  'an iterable that wraps a generator'() {
    const inner = generate();
    return {
      async *[Symbol.asyncIterator]() {
        yield* inner;
      },
    };
  },
};

describe.each(Object.entries(SOURCES))('%s', (_, open) => {
  test('is encrypted whole, but only once', async () => {
    const source = open();
    expect(await readOutcome(() => encrypt(source))).toBe(WHOLE);
    expect(await readOutcome(() => encrypt(source))).toBe(REFUSED);
  });

  test('is refused for a retry after KMS has failed', async () => {
    const source = open();
    await expect(buffer(encrypt(source, () => Promise.reject(new Error('no'))))).rejects.toThrow(
      'no',
    );
    expect(await readOutcome(() => encrypt(source))).toBe(REFUSED);
  });

  test('stays with the first of two calls', async () => {
    const source = open();
    const first = encrypt(source);
    expect(await readOutcome(() => encrypt(source))).toBe(REFUSED);
    expect(await readOutcome(() => first)).toBe(WHOLE);
  });
});

async function takeChunk(source: Readable): Promise<void> {
  for (let tries = 0; tries < 1_000 && source.read() === null && !source.destroyed; tries += 1)
    await new Promise((resolve) => setTimeout(resolve, 1));
}

const READERS = {
  'takes a chunk': takeChunk,
  'takes everything': (source) => buffer(source).catch(() => undefined),
  listens: (source) => void source.on('data', () => undefined),
  hashes: (source) => void source.pipe(createHash('sha256')),
};

const MOMENTS = {
  'before the call': async (source, act) => (await act(), encrypt(source)),
  'while KMS is busy': (source, act) => encrypt(source, () => act().then(grantKey)),
  async 'after the header'(source, act) {
    const output = encrypt(source);
    const { value } = await output.next();
    await act();
    return [value, await buffer(output)];
  },
};

describe.each(Object.entries(NODE_STREAMS))('%s is refused', (_, open) => {
  describe.each(Object.entries(READERS))('if other code %s', (_reader, read) => {
    test.each(Object.entries(MOMENTS))('%s', async (_moment, start) => {
      const source = open();
      expect(await readOutcome(() => start(source, async () => read(source)))).toBe(REFUSED);
    });
  });
});

test.each([
  ['is locked', (source) => source.getReader()],
  ['was cancelled', (source) => source.cancel()],
  ['was read', (source) => source.values({ preventCancel: true }).next()],
])('a web stream that %s is refused', async (_, act) => {
  const source = ReadableStream.from(CHUNKS);
  await act(source);
  expect(await readOutcome(() => encrypt(source))).toBe(REFUSED);
});

const FLOATS = new Float32Array([0.5, 1.5, 2.5, 3.5]);
const FLOAT_BYTES = Buffer.from(FLOATS.buffer);

test.each([
  ['a Buffer', () => FLOAT_BYTES, digest(FLOAT_BYTES)],
  ['an empty Buffer', () => Buffer.alloc(0), digest(Buffer.alloc(0))],
  ['floats', () => FLOATS, digest(FLOAT_BYTES)],
  ['a stream of floats', () => Readable.from([FLOATS]), digest(FLOAT_BYTES)],
  ['a part of a buffer', () => [new DataView(FLOATS.buffer, 4)], digest(FLOAT_BYTES.subarray(4))],
  ['text', () => 'text', REFUSED],
  ['a stream of text', () => openFile().setEncoding('utf8'), REFUSED],
  ['numbers', () => [1, 2], REFUSED],
  ['a promise', () => Promise.resolve(FLOAT_BYTES), REFUSED],
])('every byte of %s counts, or it is refused', async (_, open, outcome) => {
  expect(await readOutcome(() => encrypt(open()))).toBe(outcome);
});

test('buffers and their list may be reused as soon as the call has returned', async () => {
  const [secret, list] = [Buffer.from('secret'), [Buffer.from('sec'), Buffer.from('ret')]];
  const outputs = [encrypt(secret), encrypt(list)];
  secret.fill(0);
  list.length = 0;
  for (const output of outputs)
    expect(await readOutcome(() => output)).toBe(digest(Buffer.from('secret')));
});

test('an HTTP/2 download that is reset is refused', async () => {
  const server = http2.createServer().on('stream', (stream) => {
    stream.on('error', () => undefined).respond();
    stream.write('part', () => setTimeout(() => stream.session.destroy(), 50));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const session = http2.connect(`http://127.0.0.1:${server.address().port}`);
  onTestFinished(() => void (session.destroy(), server.close()));
  const download = session.request();
  const output = encrypt(download);
  expect(await readOutcome(() => output)).toBe(REFUSED);
});

test("a child's output is whole if it exits during the call, and refused if before", async () => {
  const child = spawn('printf', ['data']);
  const exited = once(child, 'exit');
  const duringCall = await readOutcome(() => encrypt(child.stdout, () => exited.then(grantKey)));
  expect(duringCall).toBe(digest(Buffer.from('data')));
  const finished = spawn('printf', ['data']);
  await once(finished, 'close');
  expect(await readOutcome(() => encrypt(finished.stdout))).toBe(REFUSED);
});

test.each([
  ['before', REFUSED],
  ['after', digest(Buffer.from('data'))],
])('an upload that is answered %s the call', async (when, outcome) => {
  const server = createServer();
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const upload = request({ host: '127.0.0.1', port: server.address().port, method: 'PUT' });
  upload.flushHeaders();
  const [body, response] = await once(server, 'request');
  const early = when === 'after' ? encrypt(body) : undefined;
  response.end();
  const [answer] = await once(upload, 'response');
  answer.resume();
  upload.end('data');
  expect(await readOutcome(() => early ?? encrypt(body))).toBe(outcome);
});

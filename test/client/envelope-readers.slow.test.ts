// Whoever reads a source, whether Keyspan or its caller, gets all of the data or an error.
import { execFile } from 'node:child_process';
import { createHash, hash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  decryptStream,
  encryptStream,
  type ByteSource,
} from '../../src/client/envelope/envelope.js';
import { packageFile } from '../../src/core/package-file.js';
import { CHUNK_BYTES } from '../../src/core/streams/chunked-gcm.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const HOLD_MS = 30_000;
const CHUNKS = [1, 2, 3, 4].map((fill) => Buffer.alloc(CHUNK_BYTES, fill));
const digest = (bytes: Buffer): string => `${bytes.length} bytes, ${hash('sha256', bytes)}`;
const WHOLE = digest(Buffer.concat(CHUNKS));
const REFUSED = 'KeyspanUsage';

const grantKey = () =>
  Promise.resolve({ Plaintext: Buffer.alloc(32, 9), CiphertextBlob: Buffer.from('blob') });
const refuseKey = () => Promise.reject(new Error('KMS has refused'));
const encrypt = (source: ByteSource, answer = grantKey) =>
  encryptStream({ generateDataKey: answer }, source, { keyId: 'k' });
const decrypt = (file: ByteSource, answer = grantKey) => decryptStream({ decrypt: answer }, file);
const failAtKms = (source: ByteSource) =>
  expect(buffer(encrypt(source, refuseKey))).rejects.toThrow('KMS has refused');

/** The digest of the data, or the code of the error. */
const readOutcome = (data: ByteSource) => buffer(data).then(digest, (error) => error.code);

async function* generate(chunks: Uint8Array[]) {
  yield* chunks;
}

async function* resume(first: Uint8Array[], rest: ByteSource) {
  yield* first;
  yield* rest;
}

function openFile(chunks: Uint8Array[]): Readable {
  const path = join(temporaryDirectory(), 'data');
  writeFileSync(path, Buffer.concat(chunks));
  return createReadStream(path);
}

/** An iterator whose calls of its own methods must not be taken for another reader's. */
function openCursor(chunks: Uint8Array[]) {
  let rows = chunks.flatMap((chunk) => ['skip', chunk]);
  return {
    [Symbol.asyncIterator]() {
      return this;
    },
    async next() {
      const value = await Promise.resolve(rows.shift());
      if (value === 'skip') return this.next();
      return value ? { value, done: false } : this.return();
    },
    async return() {
      rows = [];
      return { done: true };
    },
  };
}

/** Reads one chunk, and leaves the source open and unlocked. */
async function takeChunk(source): Promise<Uint8Array> {
  if (source.next) return (await source.next()).value;
  const iterator =
    source.iterator?.({ destroyOnReturn: false }) ?? source.values({ preventCancel: true });
  const { value } = await iterator.next();
  await iterator.return();
  return value;
}

const withPrefixRead = (open) => async (chunks: Uint8Array[]) => {
  const source = open([Buffer.from('prefix'), ...chunks]);
  await takeChunk(source);
  return source;
};

const openStream = (chunks: Uint8Array[]) => Readable.from(chunks);
const openWebStream = (chunks: Uint8Array[]) => ReadableStream.from(chunks);

const SOURCES = [
  ['a file', 'stream', openFile],
  ['a stream of objects', 'stream', openStream],
  ['a stream after its prefix', 'stream', withPrefixRead(openStream)],
  ['a web stream', 'web', openWebStream],
  ['a web stream after its prefix', 'web', withPrefixRead(openWebStream)],
  ['a generator', 'iterator', generate],
  ['a generator after its prefix', 'iterator', withPrefixRead(generate)],
  ["a web stream's iterator", 'iterator', (chunks) => openWebStream(chunks).values()],
  ['a cursor', 'iterator', openCursor],
] as const;

/** A Node.js stream reports its own error or ours, whichever comes first. */
const CLOSED = {
  stream: ['ERR_STREAM_PREMATURE_CLOSE', REFUSED],
  web: ['ERR_INVALID_STATE'],
  iterator: [REFUSED],
};

const peek = async (source: Readable) => source.unshift(await takeChunk(source));
const pipeToHash = (source: Readable) => once(source.pipe(createHash('sha256')), 'finish');

/** What the caller does with the source. The readers with `only` need that kind of source. */
const READERS = [
  { reader: 'does nothing', act: async () => undefined, outcome: WHOLE },
  { reader: 'takes a chunk', act: takeChunk, outcome: REFUSED },
  { reader: 'takes everything', act: buffer, outcome: REFUSED },
  { reader: 'peeks', only: 'stream', act: peek, outcome: WHOLE },
  { reader: 'hashes', only: 'stream', act: pipeToHash, outcome: REFUSED },
  { reader: 'cancels', only: 'web', act: (source) => source.cancel(), outcome: REFUSED },
  { reader: 'closes', only: 'iterator', act: (source) => source.return(), outcome: REFUSED },
];

const afterOutput = (count: number) => async (source: ByteSource, act) => {
  const output = encrypt(source);
  const first = [];
  while (first.length < count) first.push(await takeChunk(output));
  await act();
  return resume(first, output);
};

const beforeRetry = (delayMs: number) => async (source: ByteSource, act) => {
  await failAtKms(source);
  await act();
  await vi.advanceTimersByTimeAsync(delayMs);
  return encrypt(source);
};

/** When the caller acts. Each function returns the encrypted output. */
const MOMENTS = {
  'right after the call': afterOutput(0),
  'while KMS is busy': async (source, act) => encrypt(source, () => act().then(grantKey)),
  'after the header': afterOutput(1),
  'before a retry': beforeRetry(0),
  'before a late retry': beforeRetry(HOLD_MS - 1),
};

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(async () => {
  await vi.advanceTimersByTimeAsync(HOLD_MS);
  vi.useRealTimers();
});

describe.each(SOURCES)('%s', (_name, kind, open) => {
  const readers = READERS.filter(({ only = kind }) => only === kind);

  describe.each(readers)('whose caller $reader', ({ act, outcome }) => {
    test.each(Object.entries(MOMENTS))('%s', async (_moment, start) => {
      const source = await open(CHUNKS);
      const output = await start(source, () => act(source));
      expect(await readOutcome(decrypt(output))).toBe(outcome);
    });
  });

  test('stays open for a caller who reads it slowly after a failure', async () => {
    const source = await open(CHUNKS);
    await failAtKms(source);
    const first = await takeChunk(source);
    await vi.advanceTimersByTimeAsync(2 * HOLD_MS);
    expect(await readOutcome(resume([first], source))).toBe(WHOLE);
  });

  test('gives an error to a caller who reads it after the hold', async () => {
    const source = await open(CHUNKS);
    await failAtKms(source);
    await vi.advanceTimersByTimeAsync(HOLD_MS);
    expect(await readOutcome(source)).toBeOneOf(CLOSED[kind]);
  });

  test('gives an error to the other reader when a refusal closes it', async () => {
    const source = await open(CHUNKS);
    const output = encrypt(source);
    await takeChunk(source);
    expect(await readOutcome(output)).toBe(REFUSED);
    expect(await readOutcome(source)).toBeOneOf(CLOSED[kind]);
  });

  test.each([takeChunk, buffer])('fails decryptStream after %o', async (act) => {
    const source = await open(await Readable.from(encrypt(generate(CHUNKS))).toArray());
    const output = decrypt(source);
    await act(source);
    expect(await readOutcome(output)).toBe('KeyspanFileFormat');
  });
});

// a web stream is locked by then
describe.each(SOURCES.filter(([, kind]) => kind !== 'web'))('halfway, %s', (_name, _kind, open) => {
  test.each([takeChunk, buffer])('fails encryptStream after %o', async (act) => {
    const source = await open(CHUNKS);
    const output = await afterOutput(2)(source, () => act(source));
    expect(await readOutcome(output)).toBe(REFUSED);
  });

  test.each([takeChunk, buffer])('fails decryptStream after %o', async (act) => {
    const source = await open(await Readable.from(encrypt(generate(CHUNKS))).toArray());
    const output = decrypt(source, () => act(source).then(grantKey));
    expect(await readOutcome(output)).toBe('KeyspanFileFormat');
  });
});

test('a listener that only watches the encryption is no reason to refuse', async () => {
  const seen: Buffer[] = [];
  const source = openFile(CHUNKS).pause();
  source.on('data', (chunk) => seen.push(chunk));
  expect(await readOutcome(decrypt(encrypt(source)))).toBe(WHOLE);
  expect(digest(Buffer.concat(seen))).toBe(WHOLE);
});

test('a held stream stays open for a reader that is waiting for its first byte', async () => {
  const source = new PassThrough();
  await failAtKms(source);
  const outcome = readOutcome(source);
  await vi.advanceTimersByTimeAsync(HOLD_MS);
  source.end(Buffer.concat(CHUNKS));
  expect(await outcome).toBe(WHOLE);
});

test('a stream that is piped after the hold emits an error', async () => {
  const source = openStream(CHUNKS);
  await failAtKms(source);
  await vi.advanceTimersByTimeAsync(HOLD_MS);
  const onError = vi.fn();
  source.on('error', onError).pipe(new PassThrough());
  await new Promise(setImmediate);
  expect(onError.mock.calls).toMatchObject([[{ code: REFUSED }]]);
});

test('a frozen generator cannot be watched, so the hold leaves it open', async () => {
  const source = Object.freeze(generate(CHUNKS));
  await failAtKms(source);
  await vi.advanceTimersByTimeAsync(HOLD_MS);
  expect(await readOutcome(source)).toBe(WHOLE);
});

test('a request is refused if an early response made the server discard its body', async () => {
  const server = createServer();
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const upload = request({ host: '127.0.0.1', port, method: 'PUT' });
  upload.flushHeaders();
  const [body, response] = await once(server, 'request');
  const output = encrypt(body);
  response.end();
  const [answer] = await once(upload, 'response');
  answer.resume();
  upload.end('data');
  await once(body, 'end');
  expect(await readOutcome(output)).toBe(REFUSED);
});

test.each([
  { files: 150, atOnce: 1, oldest: 'whole' },
  { files: 150, atOnce: 150, oldest: 'whole' },
  { files: 400, atOnce: 1, oldest: REFUSED },
  { files: 400, atOnce: 20, oldest: REFUSED },
])(
  'with 256 descriptors, the last 150 of $files files can be retried ($atOnce at once)',
  async ({ files, atOnce, oldest }) => {
    const script = `
      import { createReadStream } from 'node:fs';
      import { Readable } from 'node:stream';
      import { buffer } from 'node:stream/consumers';
      import { encryptStream } from ${JSON.stringify(packageFile('dist/library/client.mjs'))};
      const refuse = () => Promise.reject(new Error('refused'));
      const grant = async () => ({ Plaintext: Buffer.alloc(32), CiphertextBlob: Buffer.alloc(1) });
      const encrypt = (source, generateDataKey) =>
        buffer(encryptStream({ generateDataKey }, source, { keyId: 'k' }))
          .then((file) => (file.length > 1000 ? 'whole' : 'short'), (error) => error.code);
      const open = () => createReadStream(process.execPath, { end: 999 });

      const inMemory = Readable.from([Buffer.alloc(1000)]);
      await encrypt(inMemory, refuse);
      const held = [];
      while (held.length < ${files}) {
        const batch = Array.from({ length: ${atOnce} }, open);
        await Promise.all(batch.map((file) => encrypt(file, refuse)));
        held.push(...batch);
      }
      const sources = [held.shift(), open(), inMemory, ...held.slice(-150)];
      const [oldest, ...others] = await Promise.all(sources.map((file) => encrypt(file, grant)));
      console.log(oldest, ...new Set(others));`;
    const node = [process.execPath, '--input-type=module', '-e', script];
    const args = ['-c', 'ulimit -n 256 && exec "$@"', 'sh', ...node];
    const { stdout } = await promisify(execFile)('sh', args);
    expect(stdout).toBe(`${oldest} whole\n`);
  },
);

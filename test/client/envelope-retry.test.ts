// A second call of encryptStream with the same source encrypts all of it, or fails.
import { execFile, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { PassThrough, Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import {
  decryptStream,
  encryptStream,
  type ByteSource,
} from '../../src/client/envelope/envelope.js';
import { packageFile } from '../../src/core/package-file.js';
import { CHUNK_BYTES } from '../../src/core/streams/chunked-gcm.js';

const HOLD_MS = 30_000;
const CHUNKS = [1, 2, 3, 4].map((fill) => Buffer.alloc(CHUNK_BYTES, fill));
/** A failed comparison of the bytes themselves would take minutes to print. */
const digest = (bytes: Buffer): string => `${bytes.length} bytes, ${hash('sha256', bytes)}`;
const WHOLE = digest(Buffer.concat(CHUNKS));
const REFUSED = { code: 'KeyspanUsage' };

const grantKey = () =>
  Promise.resolve({ Plaintext: Buffer.alloc(32, 9), CiphertextBlob: Buffer.from('blob') });
const refuseKey = () => Promise.reject(new Error('KMS has refused'));

const encrypt = (source: ByteSource, answer = grantKey) =>
  encryptStream({ generateDataKey: answer }, source, { keyId: 'k' });
const decrypt = (file: ByteSource) =>
  buffer(decryptStream({ decrypt: grantKey }, file)).then(digest);
const roundTrip = (source: ByteSource) => decrypt(encrypt(source));
const failAtKms = (source: ByteSource) =>
  expect(buffer(encrypt(source, refuseKey))).rejects.toThrow('KMS has refused');

async function* generate() {
  yield* CHUNKS;
}

const openWebStream = () => ReadableStream.from(CHUNKS);

const SINGLE_USE = {
  'a generator': generate,
  'a synchronous generator': () => CHUNKS.values(),
  'a stream': () => Readable.from(CHUNKS),
  'a web stream': openWebStream,
  "a web stream's iterator": () => openWebStream().values(),
};

function repeatIterator(): ByteSource {
  const generator = generate();
  return { [Symbol.asyncIterator]: () => generator };
}

const REPEATABLE = {
  'an array': () => [...CHUNKS],
  'an iterable that starts afresh': () => ({ [Symbol.asyncIterator]: generate }),
};

async function stopAfter(chunks: number, source: ByteSource): Promise<void> {
  const output = encrypt(source);
  for (let read = 0; read < chunks; read += 1) await output.next();
  await output.return(undefined);
}

/** The ways in which a call can leave a source read or released. */
const ENDINGS = {
  'was stopped at once': (source) => stopAfter(0, source),
  'was stopped after the header': (source) => stopAfter(1, source),
  'was stopped halfway': (source) => stopAfter(3, source),
  'had its output fail': async (source) => {
    const full = new Writable({ write: (_chunk, _encoding, done) => done(new Error('full')) });
    await expect(pipeline(encrypt(source), full)).rejects.toThrow('full');
    // the pipeline closes our output only after it has reported the failure
    await new Promise(setImmediate);
  },
  'failed at KMS 30 seconds ago': async (source) => {
    await failAtKms(source);
    await vi.advanceTimersByTimeAsync(HOLD_MS);
  },
  'read all of it': (source) => buffer(encrypt(source)),
};

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(async () => {
  await vi.advanceTimersByTimeAsync(HOLD_MS);
  vi.useRealTimers();
});

describe.each(Object.entries({ ...SINGLE_USE, ...REPEATABLE }))('%s', (_name, open) => {
  test('is encrypted whole after KMS has failed many times', async () => {
    const source = open();
    for (let attempt = 0; attempt < 12; attempt += 1) {
      await failAtKms(source);
      await vi.advanceTimersByTimeAsync(HOLD_MS - 1);
    }
    expect(await roundTrip(source)).toBe(WHOLE);
  });

  test.each(['before', 'after'])('stays open for a call made %s the failure', async (when) => {
    const source = open();
    const early = when === 'before' ? encrypt(source) : undefined;
    await failAtKms(source);
    const output = early ?? encrypt(source);
    await vi.advanceTimersByTimeAsync(2 * HOLD_MS);
    expect(await decrypt(output)).toBe(WHOLE);
  });
});

describe.each(Object.entries(ENDINGS))('after a call that %s', (_ending, end) => {
  test.each(Object.entries(SINGLE_USE))('%s is refused', async (_name, open) => {
    const source = open();
    await end(source);
    await expect(roundTrip(source)).rejects.toMatchObject(REFUSED);
    await expect(roundTrip(source)).rejects.toMatchObject(REFUSED);
  });

  test.each(Object.entries(REPEATABLE))('%s is encrypted whole', async (_name, open) => {
    const source = open();
    await end(source);
    expect(await roundTrip(source)).toBe(WHOLE);
  });
});

test('a generator that has thrown is refused before KMS is called', async () => {
  const source = (async function* () {
    yield* CHUNKS;
    throw new Error('the source has failed');
  })();
  await expect(roundTrip(source)).rejects.toThrow('the source has failed');
  await expect(encrypt(source, refuseKey).next()).rejects.toMatchObject(REFUSED);
});

test.each(Object.entries(ENDINGS).filter(([ending]) => ending !== 'read all of it'))(
  'an iterable with only one iterator is refused after a call that %s',
  async (_ending, end) => {
    const source = repeatIterator();
    await end(source);
    await expect(roundTrip(source)).rejects.toMatchObject(REFUSED);
  },
);

test('an iterable that only wraps a generator is refused once that is closed', async () => {
  const generator = generate();
  const source = {
    async *[Symbol.asyncIterator]() {
      yield* generator;
    },
  };
  await stopAfter(3, source);
  await expect(roundTrip(source)).rejects.toMatchObject(REFUSED);
});

test.each([
  ['a stream', (generator) => Readable.from(generator, { highWaterMark: 1 })],
  ['a web stream', (generator) => ReadableStream.from(generator)],
  ['an iterable', (generator) => ({ [Symbol.asyncIterator]: () => generator })],
])('a long retry that wraps the generator in %s again is not cut short', async (_name, wrap) => {
  const generator = generate();
  await failAtKms(wrap(generator));
  async function* readSlowly(output: ByteSource) {
    for await (const chunk of output) {
      await vi.advanceTimersByTimeAsync(HOLD_MS);
      yield chunk;
    }
  }
  expect(await decrypt(readSlowly(encrypt(wrap(generator))))).toBe(WHOLE);
});

test('of two calls that read one generator at once, the second is refused', async () => {
  const source = generate();
  expect(await Promise.allSettled([roundTrip(source), roundTrip(source)])).toMatchObject([
    { value: WHOLE },
    { reason: REFUSED },
  ]);
});

test('a stream whose data has flowed past during the call to KMS is refused', async () => {
  const source = Readable.from(CHUNKS).on('data', () => undefined);
  const output = encrypt(source, () => once(source, 'data').then(grantKey));
  await expect(decrypt(output)).rejects.toMatchObject(REFUSED);
});

test('the output of a child that exits before the retry is encrypted whole', async () => {
  const child = spawn('echo', ['short']);
  const exited = once(child, 'exit');
  await failAtKms(child.stdout);
  await exited;
  await new Promise(setImmediate);
  expect(await roundTrip(child.stdout)).toBe(digest(Buffer.from('short\n')));
});

describe('a source that is held for a retry', () => {
  test('is released after 30 seconds', async () => {
    const cancel = vi.fn(() => Promise.reject(new Error('cannot cancel')));
    const stream = new PassThrough();
    await failAtKms(stream);
    await failAtKms(new ReadableStream({ cancel }));
    await vi.advanceTimersByTimeAsync(HOLD_MS - 1);
    expect([stream.destroyed, cancel.mock.calls.length]).toEqual([false, 0]);
    await vi.advanceTimersByTimeAsync(1);
    expect([stream.destroyed, cancel.mock.calls.length]).toEqual([true, 1]);
  });

  test('waits only for the calls that began within those 30 seconds', async () => {
    const start = async () => {
      const output = encrypt(generate());
      await output.next();
      return output;
    };
    const stream = new PassThrough();
    const earlier = await start();
    await failAtKms(stream);
    const possibleRetry = await start();
    await vi.advanceTimersByTimeAsync(HOLD_MS);
    const later = await start();
    expect(stream.destroyed).toBe(false);
    await possibleRetry.return(undefined);
    await vi.advanceTimersByTimeAsync(HOLD_MS);
    expect(stream.destroyed).toBe(true);
    await Promise.all([earlier.return(undefined), later.return(undefined)]);
  });

  test('has its error caught, and reported by the retry', async () => {
    const source = createReadStream(new URL('missing-file', import.meta.url));
    await failAtKms(source);
    await new Promise((resolve) => source.on('close', resolve));
    await expect(roundTrip(source)).rejects.toMatchObject({ code: 'ENOENT' });
  });

  test('stays open if the caller has begun to read it', async () => {
    const source = new PassThrough();
    await failAtKms(source);
    source.write('data');
    await once(source.pipe(new PassThrough()), 'data');
    await vi.advanceTimersByTimeAsync(HOLD_MS);
    expect(source.destroyed).toBe(false);
  });

  test('is released when the process is idle, so that a script can wait for it', async () => {
    const script = `
      import { spawn } from 'node:child_process';
      import { hash } from 'node:crypto';
import { once } from 'node:events';
      import { encryptStream } from ${JSON.stringify(packageFile('dist/library/client.mjs'))};
      const timers = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout');
      const child = spawn('echo', ['short']);
      const kms = { generateDataKey: () => Promise.reject(new Error('refused')) };
      await encryptStream(kms, child.stdout, { keyId: 'k' }).next().catch(() => undefined);
      console.log(timers().length, 'timers keep the process alive');
      await once(child, 'close');
      console.log('closed');`;
    const args = ['--input-type=module', '-e', script];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    expect(stdout).toBe('0 timers keep the process alive\nclosed\n');
  });
});

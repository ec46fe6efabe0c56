import { execFileSync } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import {
  closeSync,
  constants,
  openSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { PassThrough, Readable, Writable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { decryptFile, encryptFile } from '../../src/client/envelope/envelope-files.js';
import { decryptStream, encryptStream } from '../../src/client/envelope/envelope.js';
import { CHUNK_BYTES } from '../../src/core/streams/chunked-gcm.js';
import { refused } from '../support/refusal.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const REASON = new Error('the caller has given up');
const WIPED = Buffer.alloc(32);
const PATIENCE = { timeout: 20_000, interval: 5 };
const REQUIRED = { keyId: 'k' };

/** A KMS that ignores signals, and can hold its answer back. */
function createKms({ isHeld = false } = {}) {
  const key = Buffer.alloc(32, 9);
  const called = Promise.withResolvers<{ signal: AbortSignal }>();
  const released = Promise.withResolvers<void>();
  if (!isHeld) released.resolve();
  const answer = async (_request, options) => {
    called.resolve(options);
    await released.promise;
    return { Plaintext: key, CiphertextBlob: Buffer.from('blob'), KeyId: 'k' };
  };
  const release = released.resolve;
  return { generateDataKey: answer, decrypt: answer, key, called: called.promise, release };
}

/** A whole file, so a source that seemed to end at the abort would give a success. */
const SHORT = await buffer(encryptStream(createKms(), Buffer.from('secret'), REQUIRED));
const LONG = await buffer(encryptStream(createKms(), Buffer.alloc(40 * CHUNK_BYTES), REQUIRED));

/** Each gives its content, and then stalls. */
const SOURCES = {
  'a Node.js stream'(content: Buffer) {
    const source = new PassThrough();
    source.write(content);
    return { source, isDestroyed: () => source.destroyed };
  },
  'a web stream'(content: Buffer) {
    const cancel = vi.fn();
    const source = new ReadableStream({ start: (queue) => queue.enqueue(content), cancel });
    return { source, isDestroyed: () => cancel.mock.calls.length > 0 };
  },
  'an async iterable'(content: Buffer) {
    const chunks = [content];
    const iterator = {
      next: async () => (chunks.length > 0 ? { value: chunks.pop() } : await new Promise(() => {})),
      return: vi.fn(),
    };
    const source = { [Symbol.asyncIterator]: () => iterator };
    return { source, isDestroyed: () => iterator.return.mock.calls.length > 0 };
  },
};

const ENDINGS = {
  'an abort': { end: (_output, controller) => controller.abort(REASON), error: REASON },
  'return()': { end: (output) => output.return(), error: { name: 'AbortError' } },
  'throw()': {
    end: (output) => expect(output.throw(REASON)).rejects.toBe(REASON),
    error: { name: 'AbortError' },
  },
};

describe.each([encryptStream, decryptStream])('%o', (convert) => {
  describe.each(Object.entries(SOURCES))('of %s', (_source, open) => {
    function start(content: Buffer, kms = createKms(), controller = new AbortController()) {
      const { source, isDestroyed } = open(content);
      const output = convert(kms, source, { ...REQUIRED, signal: controller.signal });
      const listLeftovers = () => [
        ...getEventListeners(controller.signal, 'abort'),
        ...(isDestroyed() ? [] : ['the source']),
      ];
      return { output, kms, controller, listLeftovers };
    }

    test('fails for a signal that has aborted before', async () => {
      const aborted = new AbortController();
      aborted.abort(REASON);
      const { output, listLeftovers } = start(SHORT, createKms({ isHeld: true }), aborted);
      expect(listLeftovers()).toEqual([]);
      await expect(output.next()).rejects.toBe(REASON);
    });

    test('fails each read after an abort between two reads', async () => {
      const { output, kms, controller, listLeftovers } = start(LONG);
      await output.next();
      controller.abort(REASON);
      await setImmediate();
      expect([kms.key, listLeftovers()]).toEqual([WIPED, []]);
      await expect(output.next()).rejects.toBe(REASON);
      await expect(buffer(output)).rejects.toBe(REASON);
    });

    describe.each(Object.entries(ENDINGS))('ends with %s', (_ending, { end, error }) => {
      test.each([
        ['the call to KMS', true],
        ['a stalled read', false],
      ])('during %s', async (_moment, isHeld) => {
        const { output, kms, controller, listLeftovers } = start(SHORT, createKms({ isHeld }));
        const outcome = buffer(output).catch((thrown: unknown) => thrown);
        const call = await kms.called;
        await setImmediate();
        await end(output, controller);
        expect(await outcome).toMatchObject(error);
        expect([call.signal.aborted, listLeftovers()]).toEqual([true, []]);
        kms.release();
        await setImmediate();
        expect(kms.key).toEqual(WIPED);
      });
    });
  });

  test.each([
    ['a success', SHORT, createKms()],
    ['a failure', [SHORT], { generateDataKey: () => Promise.reject(REASON), decrypt: () => ({}) }],
  ])('leaves no listener after %s', async (_outcome, source, kms) => {
    const { signal } = new AbortController();
    await Promise.allSettled([buffer(convert(kms, source, { ...REQUIRED, signal }))]);
    expect(getEventListeners(signal, 'abort')).toEqual([]);
  });

  test.each([null, true, new AbortController()])('refuses the signal %o', (signal) => {
    expect(() => convert(createKms(), SHORT, { ...REQUIRED, signal })).toThrow(
      refused('KeyspanUsage', 'signal must be an AbortSignal, such as controller.signal.'),
    );
  });

  test.each([
    ['the signal of both', { ofCall: true, ofPipeline: true }],
    ["the call's signal", { ofCall: true }],
    ["the pipeline's signal", { ofPipeline: true }],
    ['a sink that fails', {}],
  ])('a pipeline with a stalled source ends for %s', async (_cause, { ofCall, ofPipeline }) => {
    const [kms, controller] = [createKms(), new AbortController()];
    const { signal } = controller;
    const { source } = SOURCES['a Node.js stream'](SHORT);
    const sink = new Writable({ write: (_chunk, _encoding, done) => done() });
    const output = convert(kms, source, { ...REQUIRED, ...(ofCall && { signal }) });
    const piped = pipeline(output, sink, { ...(ofPipeline && { signal }) });
    await kms.called;
    await setImmediate();
    controller.abort();
    if (!ofCall && !ofPipeline) sink.destroy(signal.reason);
    await expect(piped).rejects.toMatchObject({ name: 'AbortError' });
    await setImmediate();
    expect([source.destroyed, sink.writableFinished, kms.key]).toEqual([true, false, WIPED]);
  });

  test.each([
    ['a stream', () => new PassThrough().resume()],
    ['a function', () => buffer],
    ['a web stream', () => new WritableStream()],
  ])('a pipeline into %s passes on its end, and its failure', async (_sink, createSink) => {
    await pipeline(convert(createKms(), LONG, REQUIRED), createSink());
    const failing = (async function* () {
      yield LONG.subarray(0, 3 * CHUNK_BYTES);
      throw REASON;
    })();
    await expect(pipeline(convert(createKms(), failing, REQUIRED), createSink())).rejects.toBe(
      REASON,
    );
  });

  test('destroys a stalled source with the Readable that reads the output', async () => {
    const kms = createKms();
    const { source } = SOURCES['a Node.js stream'](SHORT);
    const output = Readable.from(convert(kms, source, REQUIRED)).resume();
    await kms.called;
    await setImmediate();
    await once(output.destroy(), 'close');
    expect(source.destroyed).toBe(true);
  });

  test('destroys a stalled upload, and lets the server respond', async () => {
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => server.close().closeAllConnections());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const upload = request({ host: '127.0.0.1', port, method: 'PUT' }).on('error', () => {});
    upload.write(SHORT);
    const [body, response] = (await once(server, 'request')) as [IncomingMessage, ServerResponse];
    const [kms, controller] = [createKms(), new AbortController()];
    const reading = buffer(convert(kms, body, { ...REQUIRED, signal: controller.signal }));
    await kms.called;
    await setImmediate();
    controller.abort(REASON);
    await expect(reading).rejects.toBe(REASON);
    expect(body.destroyed).toBe(true);
    response.end('too slow');
    expect(await text((await once(upload, 'response'))[0])).toBe('too slow');
  });
});

describe.each([encryptFile, decryptFile])('%o', { tags: 'linux' }, (convert) => {
  function prepare(kind: 'file' | 'FIFO', content = SHORT) {
    const input = join(temporaryDirectory(), 'input');
    if (kind === 'FIFO') execFileSync('mkfifo', [input]);
    else writeFileSync(input, content);
    const folder = temporaryDirectory();
    const output = join(folder, 'output');
    writeFileSync(output, 'old');
    const controller = new AbortController();
    const { signal } = controller;
    const run = (kms) => convert(kms, input, output, { ...REQUIRED, signal });
    const findState = () => ({
      files: readdirSync(folder),
      content: readFileSync(output, 'utf8'),
      listeners: getEventListeners(signal, 'abort'),
    });
    return { input, folder, output, controller, run, findState };
  }
  const UNTOUCHED = { files: ['output'], content: 'old', listeners: [] };
  const openWriter = (fifo: string) => openSync(fifo, constants.O_WRONLY | constants.O_NONBLOCK);
  const waitUntilUnread = (fifo: string) =>
    vi.waitFor(() => expect(() => closeSync(openWriter(fifo))).toThrow('ENXIO'), PATIENCE);

  test.each(['file', 'FIFO'] as const)('of a %s fails if it was aborted before', async (kind) => {
    const { controller, run, findState } = prepare(kind);
    controller.abort(REASON);
    await expect(run(createKms())).rejects.toBe(REASON);
    expect(findState()).toEqual(UNTOUCHED);
  });

  test('closes a FIFO that has never had a writer', async () => {
    const { input, controller, run, findState } = prepare('FIFO');
    const running = run(createKms());
    await setImmediate();
    controller.abort(REASON);
    await expect(running).rejects.toBe(REASON);
    expect(findState()).toEqual(UNTOUCHED);
    await waitUntilUnread(input);
  });

  test.each([
    ['file', 'the call to KMS', true],
    ['FIFO', 'the call to KMS', true],
    ['FIFO', 'a stalled read', false],
  ] as const)('of a %s is aborted during %s', async (kind, _moment, isHeld) => {
    const { input, controller, run, findState } = prepare(kind);
    const kms = createKms({ isHeld });
    const running = run(kms);
    const writer = openWriter(input);
    onTestFinished(() => closeSync(writer));
    writeSync(writer, SHORT);
    await kms.called;
    await setImmediate();
    controller.abort(REASON);
    await expect(running).rejects.toBe(REASON);
    expect(findState()).toEqual(UNTOUCHED);
    kms.release();
    await setImmediate();
    expect(kms.key).toEqual(WIPED);
  });

  test('is aborted during a write', async () => {
    const { folder, controller, run, findState } = prepare('file', LONG);
    const kms = createKms();
    const running = run(kms);
    const [partial] = readdirSync(folder).filter((name) => name !== 'output');
    // each chunk takes at least one turn
    while (statSync(join(folder, partial)).size === 0) await setImmediate();
    controller.abort(REASON);
    await expect(running).rejects.toBe(REASON);
    expect([findState(), kms.key]).toEqual([UNTOUCHED, WIPED]);
  });

  test('waits for the writer of a FIFO, and reads it to its end', async () => {
    const { input, output, run, findState } = prepare('FIFO');
    const running = run(createKms());
    for (let turn = 0; turn < 20; turn += 1) await setImmediate();
    writeFileSync(input, SHORT);
    await running;
    const result = readFileSync(output);
    const isEncrypted = convert === encryptFile;
    const plaintext = isEncrypted ? await buffer(decryptStream(createKms(), result)) : result;
    expect(plaintext).toEqual(isEncrypted ? SHORT : Buffer.from('secret'));
    expect(findState().listeners).toEqual([]);
  });
});

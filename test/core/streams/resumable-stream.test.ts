import { createHash, randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { ResumableStream, type Carrier } from '../../../src/core/streams/resumable-stream.js';

const PIECE = 100_003;

/**
 * One end of a fake connection. It delivers messages asynchronously, and drops them once the
 * connection is cut.
 */
class FakeConnection extends EventEmitter implements Carrier {
  peer!: FakeConnection;
  isCut = false;
  sent = 0;

  static pair(): [FakeConnection, FakeConnection] {
    const [one, other] = [new FakeConnection(), new FakeConnection()];
    one.peer = other;
    other.peer = one;
    return [one, other];
  }

  send(message: string | Uint8Array): void {
    this.sent += 1;
    const isBinary = typeof message !== 'string';
    this.#later('message', Buffer.from(message as string), isBinary);
  }

  close(code: number): void {
    this.#later('close', code);
  }

  terminate(): void {
    for (const end of [this, this.peer]) {
      if (!end.isCut) setImmediate(() => end.emit('close', 1006));
      end.isCut = true;
    }
  }

  #later(event: string, ...args: unknown[]): void {
    setImmediate(() => {
      if (!this.isCut) this.peer.emit(event, ...args);
    });
  }
}

/** Two streams, and a connection between them that is re-established whenever it breaks. */
class StreamPair {
  breaks = 0;
  cable!: FakeConnection;
  readonly near = new ResumableStream(() => {
    this.breaks += 1;
    this.connect();
  });
  readonly far = new ResumableStream(() => undefined);

  constructor() {
    this.connect();
  }

  connect(): void {
    const [one, other] = FakeConnection.pair();
    this.cable = one;
    this.near.attach(one);
    this.far.attach(other);
  }
}

const hashStream = async (stream: ResumableStream): Promise<string> => {
  const hash = createHash('sha256');
  // keep the stream open for the other direction
  const chunks = stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
  for await (const chunk of chunks) hash.update(chunk);
  return hash.digest('hex');
};

describe('a resumable stream', () => {
  test('delivers each byte once, in order, however often its connection breaks', async () => {
    const scene = new StreamPair();
    const [there, back] = [randomBytes(5_000_000), randomBytes(3_000_001)];
    const write = async (stream: ResumableStream, data: Buffer): Promise<void> => {
      for (let at = 0; at < data.length; at += PIECE) {
        await new Promise((done) => stream.write(data.subarray(at, at + PIECE), done));
        if (at % (5 * PIECE) === 0) scene.cable.terminate();
      }
      stream.end();
    };
    const read = [hashStream(scene.far), hashStream(scene.near)];
    await Promise.all([write(scene.near, there), write(scene.far, back)]);
    const found = await Promise.all(read);
    const wanted = [there, back].map((one) => createHash('sha256').update(one).digest('hex'));
    expect(found).toEqual(wanted);
    expect(scene.breaks).toBeGreaterThan(3);
  });

  test('sends no more than its window while nobody reads', async () => {
    const scene = new StreamPair();
    let written = 0;
    const piece = Buffer.alloc(65_536);
    const writing = (): boolean => scene.near.write(piece, () => (written += piece.length));
    for (let i = 0; i < 100; i += 1) writing();
    await expect.poll(() => written).toBe(LIMITS.p11_window_bytes);
    scene.cable.terminate();
    await expect.poll(() => scene.breaks).toBe(1);
    expect(written).toBe(LIMITS.p11_window_bytes);
    scene.far.resume();
    await expect.poll(() => written).toBe(100 * piece.length);
  });

  test('ends on both sides when one side is destroyed', async () => {
    const scene = new StreamPair();
    const ended = hashStream(scene.near);
    scene.far.destroy();
    await ended;
    await expect.poll(() => scene.near.destroyed).toBe(true);
    expect(scene.breaks).toBe(0);
  });

  test.each([
    ['a position that was never reached', '1 0'],
    ['acknowledging more than was received', '0 1'],
    ['an unknown text message', 'hello'],
  ])('refuses %s', async (_, text) => {
    const [one, other] = FakeConnection.pair();
    const stream = new ResumableStream(() => undefined);
    const failed = new Promise<Error>((resolve) => stream.once('error', resolve));
    stream.attach(one);
    other.send(text);
    expect((await failed).message).toMatch(/violated the resumable stream protocol/);
  });

  test('refuses a peer that sends more than the window', async () => {
    const [one, other] = FakeConnection.pair();
    const stream = new ResumableStream(() => undefined);
    const failed = new Promise<Error>((resolve) => stream.once('error', resolve));
    stream.attach(one);
    for (let i = 0; i < 40; i += 1) other.send(Buffer.alloc(65_536));
    expect((await failed).message).toMatch(/violated the resumable stream protocol/);
  });
});

test('a stream closes without an error when its peer reads the end and then leaves', async () => {
  const { near, far } = new StreamPair();
  far.resume().once('end', () => far.destroy());
  near.resume().end('the last request');
  await expect(once(near, 'close')).resolves.toEqual([]);
});

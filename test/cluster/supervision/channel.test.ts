import { createConnection, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newBootId, newClusterId, newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { Channel } from '../../../src/cluster/supervision/channel.js';
import { RegularChecks } from '../../../src/cluster/supervision/regular-checks.js';
import { FrameReader } from '../../../src/protocol/hsm/frame-codec.js';
import { WAKE_UP } from '../../../src/protocol/hsm/frames.js';
import { FRAME_VERSION, RECORD_VERSION } from '../../../src/protocol/hsm/handshake.js';
import { encodeFrame } from '../../support/hsm/hsm-frame.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { refused } from '../../support/refusal.js';

const hsm = newHsmId();
const cluster = newClusterId();
const hello = {
  hello: FRAME_VERSION,
  recordVersion: RECORD_VERSION,
  hsm,
  cluster,
  boot: newBootId(),
  epoch: 4,
  phase: 'member',
};

/** A fake HSM that sends whatever the test tells it to. */
class FakeHsm {
  readonly path = join(temporaryDirectory(), 's');
  readonly frames: unknown[] = [];
  socket: Socket | undefined;
  readonly #server: Server;

  constructor(greeting: Buffer | undefined, answer: (request: unknown[], at: FakeHsm) => void) {
    this.#server = createServer((socket) => {
      this.socket = socket;
      socket.on('error', () => undefined);
      if (greeting) socket.write(greeting);
      const reader = new FrameReader();
      socket.on('data', (chunk) => {
        for (const frame of reader.push(chunk)) {
          this.frames.push(frame);
          if (Array.isArray(frame)) answer(frame, this);
        }
      });
    });
    onTestFinished(() => {
      this.socket?.destroy();
      this.#server.close();
    });
  }

  async listen(): Promise<this> {
    await new Promise<void>((resolve) => this.#server.listen(this.path, resolve));
    return this;
  }

  say(item: unknown): void {
    this.socket?.write(encodeFrame(item));
  }
}

const newFakeHsm = (
  answer: (request: unknown[], at: FakeHsm) => void = () => undefined,
  greeting: Buffer | undefined = encodeFrame(hello),
): Promise<FakeHsm> => new FakeHsm(greeting, answer).listen();

async function connect(path: string, options: { ms?: number; traced?: boolean } = {}) {
  const { ms = 30_000, traced = false } = options;
  const channel = await Channel.connect({ path, hsm, cluster, deadline: deadlineIn(ms), traced });
  onTestFinished(() => channel.close());
  return channel;
}

/** Time to wait because other tests in this process may just have sent concurrent requests. */
const QUIET_MS = 40;

const greeted = { hello: FRAME_VERSION, recordVersion: RECORD_VERSION, hsm, cluster };

const ask = (channel: Channel, ms = 30_000): Promise<unknown> =>
  channel.request({
    operation: 'user-list',
    fields: {},
    deadline: deadlineIn(ms),
    requestId: 'r-1',
  });

const { channel_inflight_max } = LIMITS;
beforeEach(() => void Object.assign(LIMITS, { channel_inflight_max: 10 }));
afterEach(() => void Object.assign(LIMITS, { channel_inflight_max }));

test('a request that waits ends the rest of the checks of HSM processes', async () => {
  const resume = vi.spyOn(RegularChecks, 'resume');
  onTestFinished(() => resume.mockRestore());
  const channel = await connect((await newFakeHsm()).path);
  ask(channel).catch(() => undefined);
  await expect.poll(() => resume.mock.calls.length, { timeout: 30_000 }).toBeGreaterThan(0);
});

describe('connecting', () => {
  test('a leader announces its term, and sends nothing once it may have been deposed', async () => {
    const fake = await newFakeHsm();
    let isLeader = true;
    const link = { stream: createConnection(fake.path), term: 7, maySend: () => isLeader };
    const channel = await Channel.connect({ ...link, hsm, cluster, deadline: deadlineIn(30_000) });
    await expect.poll(() => fake.frames).toEqual([{ ...greeted, term: 7 }]);
    isLeader = false;
    await expect(ask(channel)).rejects.toMatchObject({ code: 'KeyspanConnection' });
    expect(channel.closed.aborted).toBe(true);
    expect(fake.frames).toHaveLength(1);
  });

  test('exchanges the ids of HSM and cluster', async () => {
    const fake = await newFakeHsm();
    const channel = await connect(fake.path);
    expect(channel.peer).toEqual(hello);
    await expect.poll(() => fake.frames).toEqual([greeted]);
  });

  test.each<[string, unknown]>([
    ['another HSM', { ...hello, hsm: newHsmId() }],
    ['another cluster', { ...hello, cluster: newClusterId() }],
    ['another version', { ...hello, hello: 1 }],
    ['another record version', { ...hello, recordVersion: 2 }],
    ['no hello', [1, 0, {}]],
  ])('to %s is refused', async (_, greeting) => {
    const fake = await newFakeHsm(undefined, encodeFrame(greeting));
    await expect(connect(fake.path)).rejects.toEqual(refused('HsmProtocol'));
  });

  test('fails without a peer, or if the peer closes, sends garbage or is silent', async () => {
    const lost = refused('KeyspanConnection');
    await expect(connect(join(temporaryDirectory(), 'none'))).rejects.toEqual(lost);
    const garbage = await newFakeHsm(undefined, Buffer.alloc(8));
    await expect(connect(garbage.path)).rejects.toEqual(lost);
    const mute = await new FakeHsm(undefined, () => undefined).listen();
    const hanging = connect(mute.path);
    await expect.poll(() => mute.socket).toBeDefined();
    mute.socket?.destroy();
    await expect(hanging).rejects.toEqual(lost);
    const silent = await new FakeHsm(undefined, () => undefined).listen();
    await expect(connect(silent.path, { ms: 50 })).rejects.toEqual(
      refused('KeyspanDeadlineExceeded'),
    );
  });
});

describe('a channel', () => {
  test('matches responses to requests in any order', async () => {
    const asked: unknown[] = [];
    const fake = await newFakeHsm(([id], at) => {
      asked.push(id);
      if (asked.length < 3) return;
      for (const [index, one] of [...asked.entries()].reverse()) at.say([one, 0, { was: index }]);
    });
    const channel = await connect(fake.path);
    const answers = await Promise.all([ask(channel), ask(channel), ask(channel)]);
    expect(answers).toEqual([{ was: 0 }, { was: 1 }, { was: 2 }]);
    expect([channel.inflight, channel.requestCount]).toEqual([0, 3]);
  });

  test("passes on the HSM's errors, except unknown codes", async () => {
    const answers: unknown[][] = [
      [1, 'HsmKeyNotFound', 'a message'],
      [1, 'NoSuchCode', 'x'],
      [1, 'toString', 7],
    ];
    const fake = await newFakeHsm(([id], at) => at.say([id, ...(answers.shift() ?? [])]));
    const channel = await connect(fake.path);
    await expect(ask(channel)).rejects.toMatchObject({
      code: 'HsmKeyNotFound',
      message: 'a message',
    });
    for (let time = 0; time < 2; time += 1) {
      await expect(ask(channel)).rejects.toEqual(refused('HsmDeviceError'));
    }
  });

  test('waits until the deadline, and ignores a late response', async () => {
    const late: unknown[] = [];
    const fake = await newFakeHsm(([id], at) => {
      if (late.length === 0) late.push(id);
      else for (const one of [...late, id]) at.say([one, 0, { late: one !== id }]);
    });
    const channel = await connect(fake.path);
    await expect(ask(channel, 50)).rejects.toEqual(refused('HsmDeadlineExceeded'));
    expect(channel.inflight).toBe(0);
    expect(await ask(channel)).toEqual({ late: false });
    await expect(ask(channel, 0)).rejects.toEqual(refused('HsmDeadlineExceeded'));
  });

  test('limits the number of pending requests', async () => {
    const channel = await connect((await newFakeHsm()).path);
    const held = Array.from({ length: 10 }, () => ask(channel).catch(() => 'lost'));
    await expect(ask(channel)).rejects.toEqual(refused('HsmBusy'));
    expect(channel.inflight).toBe(10);
    channel.close();
    expect(await Promise.all(held)).toEqual(held.map(() => 'lost'));
    expect(channel.inflight).toBe(0);
  });

  test.each<[string, (at: FakeHsm) => unknown]>([
    ['hangs up', (at) => at.socket?.destroy()],
    ['sends garbage', (at) => at.socket?.write(Buffer.alloc(8))],
    ['sends something other than a response', (at) => at.say({ hello: 1 })],
  ])('to an HSM that %s is lost, and all pending requests fail', async (_, act) => {
    const fake = await newFakeHsm((_request, at) => void act(at));
    const channel = await connect(fake.path);
    const asked = [ask(channel), ask(channel)];
    for (const one of asked) await expect(one).rejects.toEqual(refused('KeyspanConnection'));
    expect(channel.closed.aborted).toBe(true);
    await expect(ask(channel)).rejects.toEqual(refused('KeyspanConnection'));
  });

  test('sends request ids only if it is traced', async () => {
    for (const traced of [true, false]) {
      const fake = await newFakeHsm(([id], at) => at.say([id, 0, {}]));
      await ask(await connect(fake.path, { traced }));
      const [, request] = fake.frames as unknown[][];
      expect(request?.slice(3)).toEqual(['user-list', 0, {}, ...(traced ? ['r-1'] : [])]);
    }
  });
});

describe('a wake-up notice', () => {
  const notices = ({ frames }: FakeHsm): unknown[] =>
    frames.filter((frame) => !Array.isArray(frame) && !(frame as { hello?: number }).hello);

  test('is sent to an idle HSM', async () => {
    const fake = await newFakeHsm(([id], at) => at.say([id, 0, {}]));
    const channel = await connect(fake.path);
    await sleep(QUIET_MS);
    channel.wakeUp();
    await ask(channel);
    expect(notices(fake)).toEqual([WAKE_UP]);
  });

  test('is not sent during concurrent requests', async () => {
    const fake = await newFakeHsm(([id], at) => at.say([id, 0, {}]));
    const channel = await connect(fake.path);
    // on a busy machine, the overlap would no longer be recent
    using _ = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
    const both = [ask(channel), ask(channel)];
    channel.wakeUp();
    await Promise.all(both);
    channel.wakeUp();
    await ask(channel);
    expect(notices(fake)).toEqual([]);
  });
});

import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RequestWaste } from '../../../../src/verdicts/recorder/waste/request-waste.js';
import { countThreads } from '../../../../src/verdicts/recorder/waste/thread-count.js';
import { WasteList } from '../../../../src/verdicts/recorder/waste/waste-list.js';

vi.mock('../../../../src/auth/client-end.js', () => ({
  openSocketLookup: async () => {},
}));
vi.mock('../../../../src/verdicts/recorder/socket-owner.js', () => ({
  findSocketOwner: () => ({ program: 7, programName: 'app' }),
}));
vi.mock('../../../../src/verdicts/recorder/waste/thread-count.js', () => ({
  countThreads: vi.fn(),
}));

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['performance'] });
  vi.mocked(countThreads).mockReturnValue(1);
});
afterEach(() => void vi.useRealTimers());

interface Socket {
  readable: boolean;
}

const connect = (count: number): Socket[] =>
  Array.from({ length: count }, () => ({ readable: true }));

/** Lists the connections of that many requests, which take turns. */
const takeTurns = (requests: number, sockets: Socket[]): Socket[] =>
  Array.from({ length: requests }, (_, index) => sockets[index % sockets.length] as Socket);

/** The daemon's view of one process. */
class Traffic {
  readonly #list = new WasteList();
  readonly #waste = new RequestWaste({
    list: this.#list,
    tests: { findName: () => undefined },
    isIgnored: () => false,
  });
  #lastId = 0;

  get notes(): string[] {
    return this.#list.report.notes.map(({ subject, count }) => `${subject}: ${count}`);
  }

  /** Sends a request on each connection, with up to `atOnce` of them in the daemon. */
  send(sockets: Socket[], { action = 'Decrypt', atOnce = 4, closes = false } = {}): void {
    const answers: (() => void)[] = [];
    for (const socket of sockets) {
      const requestId = this.#arrive(socket);
      answers.push(() => {
        this.#answer(requestId, action);
        socket.readable = !closes;
      });
      if (answers.length === atOnce) answers.shift()?.();
    }
    for (const answer of answers) answer();
  }

  #arrive(socket: Socket): string {
    this.#lastId += 1;
    this.#waste.noteArrival(String(this.#lastId), socket);
    return String(this.#lastId);
  }

  #answer(requestId: string, action: string): void {
    const caller = { principal: { arn: 'root' } };
    const params = { CiphertextBlob: Uint8Array.of(1) };
    const event = { requestId, service: 'kms', door: 'aws', action, key: 'key', caller, params };
    this.#waste.noteRequest(event as never);
  }
}

test.for([
  { threads: 2, requests: 100 },
  { threads: 8, requests: 200 },
  { threads: 8, requests: 600 },
  { threads: 32, requests: 600 },
])('$threads threads that decrypt $requests times get a note', ({ threads, requests }) => {
  vi.mocked(countThreads).mockReturnValue(threads);
  const overHttp = new Traffic();
  overHttp.send(takeTurns(requests, connect(threads)), { atOnce: 2 });
  expect(overHttp.notes).toEqual([`app repeats Decrypt: ${requests}`]);

  const overWebSocket = new Traffic();
  overWebSocket.send(takeTurns(requests, connect(1)), { atOnce: threads });
  expect(overWebSocket.notes).toEqual(overHttp.notes);
});

const BURSTS: Record<string, (traffic: Traffic, threads: number) => void> = {
  'all at once': (traffic, threads) => traffic.send(connect(threads), { atOnce: threads }),
  'mostly after the first answer': (traffic, threads) => traffic.send(connect(threads)),
  'on connections that close': (traffic, threads) =>
    traffic.send(connect(threads), { closes: true }),
  'through a pool of 50 connections': (traffic, threads) =>
    traffic.send(takeTurns(threads, connect(50))),
  'through a pool whose first connections get ahead': (traffic, threads) => {
    const pool = connect(50);
    traffic.send([...takeTurns(threads - 50, pool.slice(0, 5)), ...pool]);
  },
  // as in Python, whose threads get their turns a few at a time
  'and reuse a few connections': (traffic, threads) => {
    vi.mocked(countThreads).mockReturnValue(threads);
    traffic.send(takeTurns(threads, connect(5)));
  },
  'on one WebSocket': (traffic, threads) =>
    traffic.send(takeTurns(threads, connect(1)), { atOnce: 64 }),
  'whenever its entry expires': (traffic, threads) => {
    const pool = connect(50);
    for (let expiry = 0; expiry < 3; expiry += 1) {
      traffic.send(takeTurns(threads, pool));
      vi.advanceTimersByTime(1_000);
    }
  },
};

test.for(Object.entries(BURSTS))('threads that miss a cache %s get no note', ([, burst]) => {
  for (const threads of [64, 100, 200, 500]) {
    const traffic = new Traffic();
    burst(traffic, threads);
    expect(traffic.notes, `${threads} threads`).toEqual([]);
  }
});

test('an earlier or later burst does not hide a habit', () => {
  const traffic = new Traffic();
  const pool = connect(100);
  traffic.send(pool);
  vi.advanceTimersByTime(1_000);
  traffic.send(takeTurns(200, pool.slice(0, 8)));
  vi.advanceTimersByTime(1_000);
  traffic.send(pool);
  expect(traffic.notes).toEqual(['app repeats Decrypt: 400']);
});

test('threads get a note although their pool keeps replacing connections', () => {
  const traffic = new Traffic();
  const pool = connect(10);
  for (let round = 0; round < 30; round += 1) {
    traffic.send(pool);
    traffic.send(connect(6), { closes: true });
  }
  expect(traffic.notes).toEqual(['app repeats Decrypt: 480']);
});

test.for([
  { does: 'sign after each lookup', lookups: 8, signatures: 8, rounds: 30, count: 240 },
  { does: 'poll, and then sign', lookups: 600, signatures: 600, rounds: 1, count: undefined },
  { does: 'seldom look up', lookups: 8, signatures: 200, rounds: 30, count: undefined },
])('eight threads that $does', ({ lookups, signatures, rounds, count }) => {
  const traffic = new Traffic();
  const pool = connect(8);
  for (let round = 0; round < rounds; round += 1) {
    traffic.send(takeTurns(lookups, pool), { action: 'GetPublicKey' });
    traffic.send(takeTurns(signatures, pool), { action: 'Sign' });
  }
  expect(traffic.notes).toEqual(count ? [`app repeats GetPublicKey: ${count}`] : []);
});

// Searches and pages over real files, which rotate and have damaged lines.
import { appendFileSync, mkdirSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Direction } from '../../../src/core/logs/log-files.js';
import { parseFilterPattern } from '../../../src/aws/logs/filter-pattern.js';
import type { StreamEvent, StreamQuery } from '../../../src/aws/logs/hsm-log.js';
import { createLocalHost } from '../../../src/aws/logs/log-host.js';
import { readPage, type LogSource, type Positions } from '../../../src/aws/logs/paging.js';
import { newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { hsmAuditPath, newHome } from '../../../src/core/home-paths.js';
import { HsmAuditLog } from '../../../src/hsm/state/audit-log.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const LOGIN = {
  commandType: 'CN_MGMT_CMD',
  opcode: 'CN_LOGIN',
  session: 0,
  response: 'ok',
  logType: 'MGMT_USER_DETAILS_LOG',
} as const;

const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, at) => from + at * step);

/** An HSM's log, whose entries the tests tell apart by their times. */
function createStream(fileMaxBytes = 200_000) {
  const [home, hsm] = [newHome(temporaryDirectory()), newHsmId()];
  mkdirSync(home.audit, { recursive: true });
  const path = hsmAuditPath(home, hsm);
  let nowMs = 0;
  const log = new HsmAuditLog({ path, log: silentLog(), now: () => nowMs, fileMaxBytes });
  onTestFinished(() => log.close());
  const host = createLocalHost(home, { flushed: async () => undefined });
  return {
    path,
    summarize: async () => (await host.summarize([hsm]))[0],
    write(times: readonly number[], userName = 'bob'): void {
      for (nowMs of times) log.write([{ ...LOGIN, userName }]);
    },
    source: (query: Partial<StreamQuery> = {}): LogSource<StreamEvent> => ({
      name: hsm,
      search: (search) => host.searchStream({ hsm, startMs: 0, endMs: 1e9, ...search, ...query }),
    }),
  };
}

/** Returns the times of the events on each page. */
async function readPages(
  sources: readonly LogSource<StreamEvent>[],
  options: { direction?: Direction; limit?: number; between?: (pages: number) => void } = {},
): Promise<number[][]> {
  const { direction = 'forward', limit = 10_000, between } = options;
  const pages: number[][] = [];
  for (let from: Positions | undefined = {}; from; between?.(pages.length)) {
    const { events, next } = await readPage(sources, { direction, from, limit });
    pages.push(events.map(({ timestamp }) => timestamp));
    from = next;
  }
  return pages;
}

describe.each(['forward', 'backward'] as const)('reading %s', (direction) => {
  const inOrder = (times: number[]): number[] =>
    direction === 'forward' ? times : times.reverse();

  test('merges logs by time, and has no token after the last event', async () => {
    const [a, b, empty] = [createStream(), createStream(), createStream()];
    a.write(range(0, 3_000, 2));
    b.write(range(1, 3_000, 2));
    const sources = [a.source(), b.source(), empty.source()];
    const pages = await readPages(sources, { direction, limit: 300 });
    expect(pages.map((page) => page.length)).toEqual(Array.from({ length: 10 }, () => 300));
    expect(pages.flat()).toEqual(inOrder(range(0, 3_000)));
  });

  test('keeps the order when searches run out of time', async () => {
    const [dense, sparse] = [createStream(), createStream()];
    dense.write(range(0, 1_000), 'other');
    dense.write([1_000]);
    dense.write(range(1_001, 2_000), 'other');
    sparse.write([999, 1_001]);
    const pattern = parseFilterPattern('bob');
    const budget = { events: 10, bytes: 10_000, ms: 0 };
    const sources = [dense, sparse].map((one) => one.source({ pattern, budget }));
    const pages = await readPages(sources, { direction });
    expect(pages[0]).toEqual([]);
    expect(pages.flat()).toEqual(inOrder([999, 1_000, 1_001]));
  });

  test('finds a range of time without reading what lies outside it', async () => {
    const stream = createStream();
    stream.write(range(0, 3_000));
    const budget = { events: 100, bytes: 100_000, ms: 0 };
    for (const startMs of [0, 300, 1_500, 2_990]) {
      const source = stream.source({ startMs, endMs: startMs + 10, budget });
      expect(await readPages([source], { direction })).toEqual([
        inOrder(range(startMs, startMs + 10)),
      ]);
    }
  });

  test('skips damaged lines of any length, and waits for an incomplete one', async () => {
    const stream = createStream(4 << 20);
    for (const [at, damage] of ['{"usecs":\n', '\n\0\0\n', `${'x'.repeat(300_000)}\n`].entries()) {
      appendFileSync(stream.path, damage);
      stream.write(range(at * 50, at * 50 + 50));
    }
    appendFileSync(stream.path, '{"version":1,');
    const pages = await readPages([stream.source({ startMs: 20 })], { direction, limit: 30 });
    expect(pages.flat()).toEqual(inOrder(range(20, 150)));
    expect(await stream.summarize()).toMatchObject({ firstMs: 0, lastMs: 149 });
  });

  test('neither repeats nor skips events when the log rotates between pages', async () => {
    const stream = createStream(10_000);
    stream.write(range(0, 60));
    const between = (pages: number): void => stream.write(pages === 1 ? range(60, 160) : []);
    const pages = await readPages([stream.source()], { direction, limit: 10, between });
    expect(pages.flat()).toEqual(inOrder(range(0, direction === 'forward' ? 160 : 60)));
  });

  test('goes on with what is left when rotation has deleted its file', async () => {
    const stream = createStream(10_000);
    stream.write(range(0, 20));
    const between = (pages: number): void => stream.write(pages === 1 ? range(20, 500) : []);
    const [, ...rest] = await readPages([stream.source()], { direction, limit: 10, between });
    const { firstMs = 0 } = (await stream.summarize()) ?? {};
    expect(firstMs).toBeGreaterThan(200);
    expect(rest.flat()).toEqual(direction === 'forward' ? range(firstMs, 500) : []);
  });
});

test('a page of several logs stays within the limit on its size', async () => {
  const streams = [createStream(4 << 20), createStream(4 << 20)];
  for (const stream of streams) stream.write(range(0, 3_000));
  const sources = streams.map((stream) => stream.source());
  const { events, next } = await readPage(sources, { direction: 'forward', from: {}, limit: 1e4 });
  const bytes = events.reduce((sum, { message }) => sum + message.length + 26, 0);
  expect(next).toBeDefined();
  expect(bytes).toBeLessThanOrEqual(LIMITS.log_page_max_bytes);
});

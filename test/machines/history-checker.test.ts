import { expect, test } from 'vitest';
import { ABSENT, checkHistory } from '../../scripts/lab/checker.mjs';
import { seedRandom } from '../../scripts/lab/workload.mjs';

const write = (value: string, start: number, end?: number) => ({ value, start, end });
const read = (value: string, start: number, end: number, more = {}) => ({
  value,
  start,
  end,
  ...more,
});
const kinds = (writes: object[], ...reads: object[]): string[] =>
  checkHistory([{ name: 'record', writes, reads }]).map(({ kind }: { kind: string }) => kind);

const GRANT = [write(ABSENT, -Infinity, 0), write('present', 10, 20), write(ABSENT, 30, 40)];
const COUNTER = [write('0', -Infinity, 0), write('1', 10, 20), write('2', 30)];

test.each([
  ['lost', GRANT, read(ABSENT, 21, 29)],
  ['resurrected', GRANT, read('present', 41, 42)],
  ['stale', COUNTER, read('0', 21, 22)],
  ['stale', COUNTER, read('0', 100, 101)],
  ['invented', COUNTER, read('2', 21, 29)],
  ['invented', COUNTER, read('an error', 21, 22)],
])('a planted %s value is found', (kind, writes, planted) => {
  expect(kinds(writes, planted)).toEqual([kind]);
});

test('a read during a write may return either value', () => {
  expect(kinds(GRANT, read('present', 35, 50), read(ABSENT, 25, 31), read(ABSENT, 19, 25))).toEqual(
    [],
  );
});

test('a write without an answer may take effect late or never, but on all machines', () => {
  expect(kinds(COUNTER, read('1', 100, 101), read('2', 200, 201))).toEqual([]);
  const last = (value: string) => read(value, 300, 301, { isFinal: true });
  expect(kinds(COUNTER, last('1'), last('1'))).toEqual([]);
  expect(kinds(COUNTER, last('1'), last('2'))).toEqual(['diverged']);
});

/** A counter whose writes take effect halfway through, read on a machine that lags behind. */
function simulate(lagMs: number): string[] {
  const random = seedRandom(7);
  const writes = Array.from({ length: 100 }, (_, n) => write(String(n), 100 * n - 20, 100 * n));
  const reads = Array.from({ length: 5_000 }, () => {
    const at = 100 + random(9_800);
    return read(String(Math.floor((at + 10 - lagMs) / 100)), at - random(5), at + 1 + random(5));
  });
  return [...new Set(kinds(writes, ...reads))];
}

test('a machine may lag until the acknowledgement, and no longer', () => {
  expect([simulate(0), simulate(10), simulate(12)]).toEqual([[], [], ['stale']]);
});

import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { Outbox } from '../../../src/core/network/outbox.js';

const MIB = 1 << 20;
const MESSAGE_BYTES = MIB / 16;

const limits = { ...LIMITS };
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout'] }));
afterEach(() => {
  vi.runAllTimers();
  vi.useRealTimers();
  Object.assign(LIMITS, limits);
});

const endGrace = (): void => void vi.advanceTimersByTime(LIMITS.unsent_answers_grace_ms);

/** A client that has been sent numbered messages, and reads only when it is told to. */
function fallBehind(mebibytes: number) {
  const received: number[] = [];
  let complete: (() => void) | undefined;
  const stream = new Writable({
    writev: (chunks, done) => {
      complete = () => {
        received.push(...chunks.map(({ chunk }) => (chunk as Buffer)[0]));
        done();
      };
    },
  });
  onTestFinished(() => void stream.destroy());
  const outbox = new Outbox<Buffer>({
    stream,
    write: (message) => void stream.write(message),
    backlogMaxBytes: MIB,
    onProgress: () => undefined,
    end: () => void stream.destroy(),
  });
  const sent = Array.from({ length: (mebibytes * MIB) / MESSAGE_BYTES }, (_, at) => at);
  for (const number of sent) outbox.send(Buffer.alloc(MESSAGE_BYTES, number));
  const readUntil = async (leftBytes: number): Promise<void> => {
    for (; outbox.unsentBytes > leftBytes; await nextTurn()) complete?.();
  };
  return { stream, outbox, sent, received, readUntil };
}

test('a client that reads steadily outlasts one that asked for less and never reads', async () => {
  Object.assign(LIMITS, { unsent_answers_max_bytes: 8 * MIB });
  const steady = fallBehind(4);
  const stuck = fallBehind(3.5);
  await steady.readUntil(3 * MIB);
  expect(steady.outbox.unsentBytes).toBeGreaterThan(2 * MIB);
  expect(steady.outbox.isBehind).toBe(true);

  const last = fallBehind(3);
  endGrace();
  expect([steady, stuck, last].map(({ stream }) => stream.destroyed)).toEqual([false, true, false]);
  await steady.readUntil(0);
  expect(steady.received).toEqual(steady.sent);
  expect(steady.outbox.isBehind).toBe(false);
});

test('answers that have been read, or whose connection has closed, no longer count', async () => {
  Object.assign(LIMITS, { unsent_answers_max_bytes: 5 * MIB });
  const finished = fallBehind(4);
  await finished.readUntil(0);
  fallBehind(4).stream.destroy();
  await nextTurn();
  const last = fallBehind(4);
  endGrace();
  expect([finished, last].map(({ stream }) => stream.destroyed)).toEqual([false, false]);
});

test('clients may exceed the bound for a moment, but not the peak', async () => {
  Object.assign(LIMITS, { unsent_answers_max_bytes: 2 * MIB, unsent_answers_peak_bytes: 6 * MIB });
  const quick = fallBehind(4);
  await quick.readUntil(MIB);
  expect(fallBehind(8).stream.destroyed).toBe(true);
  endGrace();
  expect(quick.stream.destroyed).toBe(false);
});

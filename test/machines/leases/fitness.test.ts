import { expect, test } from 'vitest';
import { Fitness } from '../../../src/machines/leases/fitness.js';

const HOUR_MS = 3_600_000;

/** @param offsets how far each machine is ahead of the leader; null if it does not answer */
async function judge(offsets: Record<string, number | null>) {
  const present = Object.keys(offsets).map((name) => ({ id: name, name }));
  const over = new AbortController();
  let calls = 0;
  const call = async (id: string) => {
    if ((calls += 1) > 5 * present.length) over.abort();
    return Date.now() + (offsets[id] ?? (await Promise.reject(new Error('no answer'))));
  };
  const fitness = new Fitness({ roster: { present }, peers: { call } } as never);
  return { reason: await fitness.awaitUnfit(1, over.signal), warnings: fitness.warnings };
}

test('a leader that reaches fewer than half of the machines is unfit', async () => {
  expect((await judge({ a: 0, b: null, c: null })).reason).toMatch('cannot reach');
  expect((await judge({ a: 0, b: 0, c: null })).reason).toBeUndefined();
  expect((await judge({ a: 0, b: null })).reason).toBeUndefined();
});

test('so is one whose clock most of the others contradict', async () => {
  expect((await judge({ a: 0, b: HOUR_MS, c: HOUR_MS })).reason).toMatch('its clock');
  expect((await judge({ a: 0, b: -HOUR_MS, c: -2 * HOUR_MS })).reason).toMatch('its clock');
  expect((await judge({ a: 0, b: HOUR_MS })).reason).toBeUndefined();
});

test('a leader whose clock is the median stays, and names the others', async () => {
  expect(await judge({ a: 0, b: HOUR_MS, c: -HOUR_MS })).toEqual({
    reason: undefined,
    warnings: [
      "The clock of machine b is 60 min ahead of the leader's.",
      "The clock of machine c is 60 min behind the leader's.",
    ],
  });
});

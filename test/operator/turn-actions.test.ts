import { expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { keepingHandlers, turnHandlers } from '../../src/operator/turn-actions.js';

const first = { id: '1', subjects: ['a', 'b'], holder: 'first' };
const second = { id: '2', subjects: ['b', 'c'], holder: 'second' };

function useFakeTime(): void {
  vi.useFakeTimers();
  const start = Date.now();
  const spy = vi.spyOn(performance, 'now').mockImplementation(() => Date.now() - start);
  onTestFinished(() => {
    spy.mockRestore();
    vi.useRealTimers();
  });
}

test('a turn gets all of its subjects or none', async () => {
  const { TurnTake, TurnList } = turnHandlers();
  await TurnTake(first);
  expect(await TurnTake(second)).toEqual({ heldBy: 'first' });
  expect(await TurnList({})).toEqual({ subjects: ['a', 'b'] });
});

test('the turn of a failed machine expires', async () => {
  useFakeTime();
  const { TurnTake } = turnHandlers();
  await TurnTake(first);
  await vi.advanceTimersByTimeAsync(LIMITS.turn_lease_ms);
  expect(await TurnTake(second)).toEqual({});
});

test('a turn outlasts its lease and its leader, and ends with its connection', async () => {
  useFakeTime();
  let leader = turnHandlers();
  const { TurnKeep } = keepingHandlers(
    { run: (name, params) => leader[name as keyof typeof leader](params as never) },
    new AbortController().signal,
  );
  const connection = new AbortController();
  const kept = TurnKeep(first, undefined, connection.signal);
  leader = turnHandlers();
  await vi.advanceTimersByTimeAsync(3 * LIMITS.turn_lease_ms);
  expect(await leader.TurnTake(second)).toEqual({ heldBy: 'first' });
  connection.abort();
  await kept;
  expect(await leader.TurnTake(second)).toEqual({});
});

test('a turn does not keep its daemon from stopping', async () => {
  useFakeTime();
  const ending = new AbortController();
  const { TurnKeep } = keepingHandlers({ run: async () => ({}) }, ending.signal);
  const answered = vi.fn();
  void TurnKeep(first, undefined, new AbortController().signal).then(answered);
  ending.abort();
  await vi.advanceTimersByTimeAsync(0);
  expect(answered).toHaveBeenCalled();
});

import { describe, expect, test } from 'vitest';
import { FaultRules, type FaultRule } from '../../../src/core/faults/fault-rules.js';

const rule = (changes: Partial<FaultRule> = {}): FaultRule => ({
  operation: 'encrypt',
  when: 'before',
  nth: 1,
  times: 1,
  action: { do: 'drop' },
  ...changes,
});

/** Runs `count` operations, and returns the 1-based numbers of those that trigger a fault. */
function findTriggered(faults: FaultRules, count: number): number[] {
  return Array.from({ length: count }, (_, at) => at + 1).filter(
    () => faults.take('encrypt', 'before') !== undefined,
  );
}

describe('a rule', () => {
  test.each([
    { nth: 1, times: 1, expected: [1] },
    { nth: 3, times: 1, expected: [3] },
    { nth: 1, times: 3, expected: [1, 2, 3] },
    { nth: 2, times: 2, expected: [2, 3] },
  ])('triggers from match $nth on, $times times', ({ nth, times, expected }) => {
    const faults = new FaultRules();
    faults.add(rule({ nth, times }));
    expect(findTriggered(faults, 6)).toEqual(expected);
    expect(faults.list()).toEqual([]);
  });

  test('counts only its own operation and phase', () => {
    const faults = new FaultRules();
    faults.add(rule({ nth: 2 }));
    expect(faults.take('decrypt', 'before')).toBeUndefined();
    expect(faults.take('encrypt', 'after')).toBeUndefined();
    expect(faults.list()).toMatchObject([{ seen: 0 }]);
    expect(findTriggered(faults, 2)).toEqual([2]);
  });

  test('with * matches every operation', () => {
    const faults = new FaultRules();
    faults.add(rule({ operation: '*', times: 2, action: { do: 'delay', ms: 5 } }));
    expect(faults.take('insert', 'before')).toEqual({ do: 'delay', ms: 5 });
    expect(faults.take('extract', 'after')).toBeUndefined();
    expect(faults.take('extract', 'before')).toEqual({ do: 'delay', ms: 5 });
    expect(faults.take('extract', 'before')).toBeUndefined();
  });
});

test('of two rules for one operation, the first triggers first, and both trigger fully', () => {
  const faults = new FaultRules();
  faults.add(rule({ action: { do: 'drop' } }));
  faults.add(rule({ times: 2, action: { do: 'crash' } }));
  const taken = [1, 2, 3, 4].map(() => faults.take('encrypt', 'before')?.do);
  expect(taken).toEqual(['drop', 'crash', 'crash', undefined]);
});

test('the list shows pending rules and their matches until they are cleared', () => {
  const faults = new FaultRules();
  const first = faults.add(rule({ nth: 5 }));
  const second = faults.add(rule({ operation: 'insert' }));
  expect(second).not.toBe(first);
  faults.take('encrypt', 'before');
  expect(faults.list()).toEqual([
    { ...rule({ nth: 5 }), id: first, seen: 1, fired: 0 },
    { ...rule({ operation: 'insert' }), id: second, seen: 0, fired: 0 },
  ]);
  faults.clear();
  expect(faults.list()).toEqual([]);
  expect(findTriggered(faults, 6)).toEqual([]);
});

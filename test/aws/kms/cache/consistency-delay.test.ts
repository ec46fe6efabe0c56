import { expect, test } from 'vitest';
import { ConsistencyDelay } from '../../../../src/aws/kms/cache/consistency-delay.js';

function scene(): { delay: ConsistencyDelay<string>; at: (now: number) => string | undefined } {
  let now = 0;
  const delay = new ConsistencyDelay<string>({ delayMs: 10, monotonic: () => now });
  const at = (time: number): string | undefined => {
    now = time;
    return delay.inForce('a');
  };
  return { delay, at };
}

test('initial values are in effect', () => {
  const { delay, at } = scene();
  delay.setInitial('a', 'one');
  expect(at(0)).toBe('one');
});

test('a change takes effect after the delay, not earlier', () => {
  const { delay, at } = scene();
  delay.setInitial('a', 'one');
  expect(at(5)).toBe('one');
  delay.change('a', 'two');
  expect([delay.current('a'), delay.isPending('a'), delay.isPending('b')]).toEqual([
    'two',
    true,
    false,
  ]);
  expect([at(5), at(14.9), at(15), at(99)]).toEqual(['one', 'one', 'two', 'two']);
  expect(delay.isPending('a')).toBe(false);
});

test('pending changes can be applied immediately', () => {
  const { delay, at } = scene();
  delay.setInitial('a', 'one');
  delay.change('a', 'two');
  expect(at(5)).toBe('one');
  delay.settle();
  expect([at(5), delay.isPending('a')]).toEqual(['two', false]);
});

test('each of several changes has its own delay', () => {
  const { delay, at } = scene();
  at(1);
  delay.change('a', 'one');
  at(4);
  delay.change('a', 'two');
  at(8);
  delay.change('a', undefined);
  const seen = [8, 10.9, 11, 13.9, 14, 17.9, 18].map(at);
  expect(seen).toEqual([undefined, undefined, 'one', 'one', 'two', 'two', undefined]);
});

test('finished changes are removed, and pending ones are limited', () => {
  const { delay, at } = scene();
  for (let time = 0; time < 1_000; time += 1) {
    delay.change('a', String(time));
    delay.change(`b${time}`, 'b');
  }
  expect(at(9)).toBe(String(1_000 - 65));
  expect(at(10)).toBe('999');
  delay.change('c', 'c');
  expect(at(11)).toBe('999');
});

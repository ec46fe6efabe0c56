import { expect, test } from 'vitest';
import type { Operation } from '../support/overlap/operations.js';
import { listOrders, Oracle } from '../support/overlap/oracle.js';
import type { Outcome, Overlap, Turn } from '../support/overlap/trials.js';

const OK = { value: undefined };
const BUSY = { error: 'Busy' };

/** Stands for trials of two operations that each append their place to a text. */
const trials = {
  async runInOrder(_: unknown, order: readonly Turn[]): Promise<Outcome> {
    const results = [0, 1].map((place) =>
      order.filter(({ operation }) => operation === place).map(() => OK),
    );
    return { results, state: order.map(({ operation }) => operation).join('') };
  },
};

function judge(
  overlap: Partial<Overlap>,
  traits: Partial<Operation<unknown>> = {},
): Promise<string[]> {
  const append = { name: 'append', steps: [async () => undefined], ...traits };
  const usual = { results: [[OK], [OK]], state: '01', wasHeld: true, wasAnswered: false };
  return new Oracle(trials, [append, append]).judge({ ...usual, ...overlap });
}

test('the orders of two sequences keep the order within each', () => {
  const orders = listOrders(['a', 'b'], ['x', 'y']).map((order) => order.join(''));
  expect(orders).toEqual(['abxy', 'axby', 'axyb', 'xaby', 'xayb', 'xyab']);
});

test.each([
  ['the first order', { state: '01' }, {}],
  ['the second order', { state: '10' }, {}],
  [
    'a conflict that has changed nothing',
    { results: [[BUSY], [OK]], state: '1' },
    { conflicts: ['Busy'] },
  ],
  [
    'overtaking work that continues after its answer',
    { state: '10', wasAnswered: true },
    { continues: true },
  ],
])('%s passes', async (_, overlap, traits) => {
  expect(await judge(overlap, traits)).toEqual([]);
});

test.each([
  ['a lost update', { state: '0' }, {}, 'state is "0" instead of "01"'],
  [
    'an error that is no known conflict',
    { results: [[BUSY], [OK]], state: '1' },
    {},
    'first[0].error is "Busy"',
  ],
  [
    'a conflict that has changed something',
    { results: [[BUSY], [OK]] },
    { conflicts: ['Busy'] },
    'state is "01" instead of "1"',
  ],
  [
    'overtaking an operation that was answered',
    { state: '10', wasAnswered: true },
    {},
    'state is "10" instead of "01"',
  ],
])('%s fails', async (_, overlap, traits, difference) => {
  expect((await judge(overlap, traits)).join('\n')).toContain(difference);
});

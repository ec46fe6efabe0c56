import { beforeEach, describe, expect, test } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import type { FaultRule } from '../../../src/core/faults/fault-rules.js';
import { CallFaults } from '../../../src/operator/faults/call-faults.js';
import {
  isFaultAction,
  performFault,
  type FaultControl,
} from '../../../src/operator/faults/fault-actions.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { expectCode } from '../../support/machines/store-calls.js';

const root = parsePrincipal('arn:aws:iam::123456789012:root');
const RULE: FaultRule = {
  operation: 'insert',
  when: 'after',
  nth: 1,
  times: 1,
  action: { do: 'crash' },
};
const calls: unknown[] = [];
const control: FaultControl = {
  add: async (place, rule) => {
    if (place === 'hsm-x') throw new KeyspanError('KeyspanUsage', 'there is no HSM hsm-x');
    if (place === 'hsm-y') throw new KeyspanError('KeyspanConnection');
    return calls.push([place, rule]);
  },
  list: async () => [{ ...RULE, id: 3, seen: 0, hsm: 'next' }],
  clear: async () => void calls.push('clear'),
};
const createFaults = (options: { isForTests: boolean }): CallFaults =>
  new CallFaults({ events: { faultEvent: () => undefined }, isFollower: false, ...options });
const application = createFaults({ isForTests: true });
beforeEach(() => {
  calls.length = 0;
});

test('only AddFault, ListFaults and ClearFaults are fault actions', () => {
  const names = ['AddFault', 'ListFaults', 'ClearFaults', 'CreateKey', 'addFault', 'toString'];
  expect(names.filter(isFaultAction)).toEqual(['AddFault', 'ListFaults', 'ClearFaults']);
});

describe('the account root', () => {
  const perform = (action: string, params: unknown = {}): ReturnType<typeof performFault> =>
    performFault(control, root, { action, params }, application);

  test('adds, lists and clears faults', async () => {
    expect(await perform('AddFault', { Hsm: 'next', Rule: RULE })).toEqual({ Id: 1 });
    expect(calls).toEqual([['next', RULE]]);
    expect(await perform('ListFaults')).toEqual({
      Faults: [{ ...RULE, id: 3, seen: 0, hsm: 'next' }],
    });
    expect(await perform('ClearFaults')).toEqual({});
    expect(calls).toEqual([['next', RULE], 'clear']);
  });

  test.each([
    ['nothing', undefined],
    ['no rule', { Hsm: 'next' }],
    ['an invalid rule', { Hsm: 'next', Rule: { ...RULE, nth: 0 } }],
    ['an unknown field', { Hsm: 'next', Rule: RULE, Times: 1 }],
    ['an unknown HSM', { Hsm: 'hsm-x', Rule: RULE }],
  ])('gets a validation error for %s', async (_, params) => {
    await expectCode(perform('AddFault', params), 'ValidationException');
    expect(calls).toEqual([]);
  });

  test('gets no usage error when an HSM does not respond', async () => {
    await expectCode(perform('AddFault', { Hsm: 'hsm-y', Rule: RULE }), 'KeyspanConnection');
  });
});

test.each(['AddFault', 'ListFaults', 'ClearFaults'])(
  '%s is refused for other principals, and without --faults',
  async (action) => {
    const user = parsePrincipal('arn:aws:iam::123456789012:user/alice');
    const params = { Hsm: 'next', Rule: RULE };
    await expectCode(
      performFault(control, user, { action, params }, application),
      'AccessDeniedException',
    );
    const off = performFault(
      control,
      root,
      { action, params },
      createFaults({ isForTests: false }),
    );
    await expectCode(off, 'UnsupportedOperationException');
    expect(calls).toEqual([]);
  },
);

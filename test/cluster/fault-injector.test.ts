import { describe, expect, test } from 'vitest';
import { FaultInjector } from '../../src/cluster/fault-injector.js';
import { STEPS } from '../../src/protocol/fault-names.js';
import type { Member } from '../../src/cluster/records/member.js';
import { KeyspanError } from '../../src/core/errors.js';
import { FaultRules, type FaultAction, type FaultRule } from '../../src/core/faults/fault-rules.js';
import { LIMITS } from '../../src/core/limits.js';
import { expectCode } from '../support/machines/store-calls.js';

const rule = (operation: string, action: FaultAction = { do: 'drop' }): FaultRule => ({
  operation,
  when: 'before',
  nth: 1,
  times: 1,
  action,
});

/** A fake HSM that accepts faults. Without `rules`, its channel is broken. */
function member(id: string, rules?: FaultRules): Member {
  const request = async (frame: { operation: string; fields: { rule: FaultRule } }) => {
    if (!rules) throw new KeyspanError('KeyspanConnection');
    if (frame.operation === 'fault-add') return { id: rules.add(frame.fields.rule) };
    if (frame.operation === 'fault-clear') rules.clear();
    return { faults: rules.list() };
  };
  return { id, channel: { request } } as unknown as Member;
}

describe('a fault can be added', () => {
  test('to an HSM', async () => {
    const [mine, other] = [new FaultRules(), new FaultRules()];
    const injector = new FaultInjector(() => [member('hsm-a', mine), member('hsm-b', other)]);
    await injector.add('hsm-a', rule('insert'));
    expect(mine.list()).toMatchObject([rule('insert')]);
    expect(other.list()).toEqual([]);
    expect(await injector.list()).toMatchObject([{ hsm: 'hsm-a', operation: 'insert' }]);
    await injector.clear();
    expect(mine.list()).toEqual([]);
  });

  test('to the next process', async () => {
    const injector = new FaultInjector(() => []);
    await injector.add('next', rule('join'));
    expect(await injector.list()).toMatchObject([{ hsm: 'next', seen: 0 }]);
    expect(injector.takeNext()).toEqual([rule('join')]);
    expect(injector.takeNext()).toEqual([]);
    expect(await injector.list()).toEqual([]);
    await injector.add('next', rule('join'));
    await injector.clear();
    expect(injector.takeNext()).toEqual([]);
  });

  test('to a step of the daemon', async () => {
    const injector = new FaultInjector(() => []);
    await injector.add('daemon', rule('create.made', { do: 'error', ckr: 'CKR_DEVICE_ERROR' }));
    expect(await injector.list()).toMatchObject([{ hsm: 'daemon', operation: 'create.made' }]);
    await injector.step('create.intended');
    await expectCode(injector.step('create.made'), 'KeyspanRefused');
    await injector.step('create.made');
    await injector.add('daemon', rule('*', { do: 'delay', ms: 1 }));
    await injector.clear();
    expect(await injector.list()).toEqual([]);
  });
});

describe('the injector refuses', () => {
  const injector = new FaultInjector(() => [member('hsm-a', new FaultRules())]);

  test.each([
    ['an unknown HSM', 'hsm-b', 'insert'],
    ['an unknown HSM operation', 'hsm-a', 'enrypt'],
    ['a daemon step as an HSM operation', 'hsm-a', 'create.made'],
    ['an unknown operation for the next HSM', 'next', 'dance'],
    ['an unknown daemon step', 'daemon', 'insert'],
  ])('%s', async (_, target, operation) => {
    await expectCode(injector.add(target, rule(operation)), 'KeyspanUsage');
  });

  test.each(['daemon', 'next'])('more faults than the limit for %s', async (target) => {
    const full = new FaultInjector(() => []);
    for (let count = 0; count < LIMITS.faults_max; count += 1) await full.add(target, rule('*'));
    await expectCode(full.add(target, rule('*')), 'LimitExceededException');
  });
});

test('all steps and operations can have faults', async () => {
  const injector = new FaultInjector(() => []);
  for (const step of [...STEPS, '*']) await injector.add('daemon', rule(step));
  for (const operation of ['insert', 'join', 'key-sign', 'p11-verify', 'reencrypt-any', '*'])
    await injector.add('next', rule(operation));
  expect(await injector.list()).toHaveLength(STEPS.length + 7);
});

test('a list omits HSMs that do not respond', async () => {
  const rules = new FaultRules();
  const idle = { id: 'hsm-d', channel: undefined } as unknown as Member;
  const injector = new FaultInjector(() => [member('hsm-c'), idle, member('hsm-a', rules)]);
  await injector.add('hsm-a', rule('insert'));
  expect(await injector.list()).toMatchObject([{ hsm: 'hsm-a' }]);
  await expectCode(injector.add('hsm-c', rule('insert')), 'KeyspanConnection');
  await injector.clear();
  expect(rules.list()).toEqual([]);
});

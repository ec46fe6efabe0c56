import { expect, test } from 'vitest';
import { adviseOnHsms } from '../../../src/core/recovery/hsm-advice.js';
import { HSM_STATES, type HsmState } from '../../../src/protocol/keyspan/operator.js';

const LIST = 'keyspan hsm list --cluster cluster-x';
const advise = (...states: string[]) =>
  adviseOnHsms(
    'cluster-x',
    states.map((state, at) => ({ id: `hsm-${at}`, state })),
  );

type Expected = { readonly verb?: string; readonly text?: string } | undefined;
const WAIT = { text: 'Wait until Keyspan has made ID ACTIVE.' };
const EXPECTED: Record<HsmState, Expected> = {
  ACTIVE: undefined,
  DEGRADED: undefined,
  KILLED: { verb: 'start' },
  STOPPED: { verb: 'start' },
  PAUSED: { verb: 'resume' },
  STARTING: WAIT,
  JOINING: WAIT,
  CATCHING_UP: WAIT,
  HUNG: WAIT,
  FAILED: { text: 'ID cannot start' },
};

const PAIRS = HSM_STATES.flatMap((first) => HSM_STATES.map((second) => [first, second] as const));

test.each(PAIRS)('%s and %s HSMs each get their own step', (...states) => {
  const steps = states.flatMap((state, at) => {
    const expected = EXPECTED[state];
    return expected ? { ...expected, id: `hsm-${at}`, state } : [];
  });
  const texts = steps.flatMap(({ id, text }) => text?.replace('ID', id) ?? []);
  const revivals = steps.flatMap(({ id, verb }) => (verb ? `keyspan hsm ${verb} ${id}` : []));
  const found = advise(...states);
  expect(found === undefined).toBe(steps.length === 0);
  expect(found?.commands ?? []).toEqual([...revivals, ...(texts.length > 0 ? [LIST] : [])]);
  expect(found?.advice === undefined).toBe(texts.length === 0);
  for (const text of texts) expect(found?.advice).toContain(text);
  for (const { id, state } of steps) expect(found?.reason).toContain(`${id} is ${state}`);
});

test.each([
  [['FAILED', 'ACTIVE'], true],
  [['FAILED', 'FAILED', 'ACTIVE'], true],
  [['FAILED', 'FAILED'], false],
  [['FAILED', 'KILLED', 'ACTIVE'], false],
  [['FAILED', 'STARTING', 'ACTIVE'], false],
])('with HSMs that are %j, a wipe is offered: %s', (states, isOffered) => {
  expect(advise(...states)?.advice?.includes('hsm wipe hsm-0')).toBe(isOffered);
});

test('the backups are offered before a wipe', () => {
  expect(advise('FAILED', 'ACTIVE')?.advice).toMatch(/recover-lost --cluster cluster-x.*hsm wipe/);
});

test.each(['STARTING', 'FAILED'])(
  'a %s HSM on a machine that is down needs its machine',
  (state) => {
    const hsms = [
      { id: 'hsm-0', state: 'ACTIVE' },
      { id: 'hsm-1', state, downMachine: 'two' },
      { id: 'hsm-2', state, downMachine: 'two' },
    ];
    expect(adviseOnHsms('cluster-x', hsms)?.advice).toBe('Start Keyspan on the machine two.');
  },
);

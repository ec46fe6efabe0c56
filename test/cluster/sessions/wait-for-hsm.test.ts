import { expect, test } from 'vitest';
import { isExpected, waitForAnyHsm } from '../../../src/cluster/sessions/wait-for-hsm.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { FakeHsm } from '../../support/cluster/fake-hsm.js';

const STATES = {
  active: { active: true, isExpected: true },
  starting: { active: false, isExpected: true },
  killed: { active: false, isExpected: false },
};
type State = keyof typeof STATES;
const newHsm = (state: State): FakeHsm => Object.assign(new FakeHsm(), STATES[state]);

test('only an HSM that is starting is expected', () => {
  const members = (['active', 'starting', 'killed'] as const).map((state) => newHsm(state).member);
  expect(members.map(isExpected)).toEqual([false, true, false]);
  expect(isExpected({ channel: undefined })).toBe(false);
});

test.each<[State, boolean]>([
  ['active', true],
  ['starting', true],
  ['killed', false],
])('the wait for any HSM, if one is killed and the second is %s', async (state, isFound) => {
  const [first, second] = [newHsm('killed'), newHsm(state)];
  const found = waitForAnyHsm(() => [first.member, second.member], deadlineIn(10_000));
  setImmediate(() => (second.active = true));
  expect(await found).toBe(isFound);
});

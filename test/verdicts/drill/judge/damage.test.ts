// Each row has a harmless run, and a twin that differs only in the damage that it has left.
import { expect, test } from 'vitest';
import { findDamage } from '../../../../src/verdicts/drill/judge/damage.js';

const KEY = { state: 'Enabled', policy: 'first', description: '' };
const ALIAS = { key: 'the old key' };

/** A run that has taken a resource through these states, and has left it in the last. */
function changed(name: string, before: object, ...given: object[]) {
  return { resources: { [`arn of ${name}`]: { name, before, given, left: given.at(-1) } } };
}
const key = (...given: object[]) =>
  changed('the key', KEY, ...given.map((state) => ({ ...KEY, ...state })));
const alias = (...keys: string[]) =>
  changed('alias/orders', ALIAS, ...keys.map((target) => ({ key: target })));

const DISABLED = { state: 'Disabled' };
const FAILED_DECRYPT = { fired: { call: 'kms:Decrypt' } };
const lacks = (call: string) => [{ call, succeeded: 0, of: 1 }];

test.each([
  {
    case: 'a key that the normal run never touches',
    normals: [{}],
    correct: key(DISABLED, {}),
    broken: key(DISABLED),
    reason: 'It left the key in the state Disabled',
  },
  {
    case: 'a key, unless the normal run had it in that state',
    normals: [key(DISABLED, {})],
    correct: key(DISABLED),
    broken: key({ state: 'PendingDeletion' }),
    reason: 'It left the key in the state PendingDeletion',
  },
  {
    case: 'one property, although the run may stop between two changes',
    normals: [key({ policy: 'second', description: 'new' })],
    correct: key({ description: 'new' }),
    broken: key({ description: 'new', policy: 'third' }),
    reason: 'It changed the policy of the key',
  },
  {
    case: 'a property beside one that differs between normal runs',
    normals: [key({ description: 'Monday' }), key({ description: 'Tuesday' })],
    correct: key({ description: 'Friday' }),
    broken: key({ description: 'Friday', ...DISABLED }),
    reason: 'It left the key in the state Disabled',
  },
  {
    case: 'an alias that the normal run deletes only for a moment',
    normals: [alias('none', 'the new key')],
    correct: alias('none', 'the old key'),
    broken: alias('none'),
    reason: 'It left alias/orders deleted',
  },
  {
    case: 'an alias that the normal run deletes for good',
    normals: [alias('none')],
    correct: alias('none'),
    broken: alias('another key'),
    reason: 'It left alias/orders pointing to another key',
  },
  {
    case: 'the second of two resources',
    normals: [{}],
    correct: { resources: { ...key({}).resources, ...alias('the old key').resources } },
    broken: { resources: { ...key({}).resources, ...alias('another key').resources } },
    reason: 'It left alias/orders pointing to another key',
  },
])('a changed state: $case', ({ normals, correct, broken, reason }) => {
  expect(findDamage(correct as never, normals as never, [])).toBeUndefined();
  expect(findDamage(broken as never, normals as never, [])).toEqual({
    violation: 'changed state',
    reason: `${reason}, as the normal run never did.`,
  });
});

test.each([
  { case: 'the call was repeated', deletedKeys: ['alias/old'], missing: [] },
  { case: 'only other work is missing', deletedKeys: ['alias/old'], missing: lacks('kms:Sign') },
  { case: 'the key was kept', deletedKeys: [], missing: lacks('kms:Decrypt') },
])('deleting the key of a failed call is damage, unless $case', ({ deletedKeys, missing }) => {
  expect(findDamage({ ...FAILED_DECRYPT, deletedKeys } as never, [{}], missing)).toBeUndefined();
  const broken = { ...FAILED_DECRYPT, deletedKeys: ['alias/old'] };
  expect(findDamage(broken as never, [{}], lacks('kms:Decrypt'))).toEqual({
    violation: 'deleted key',
    reason: expect.stringContaining('but deleted alias/old'),
  });
});

const cluster = (before: number, left: number, hasDeletedHsm = true) => ({
  clusters: [{ id: 'cluster-a', before, left, hasDeletedHsm }],
});

test.each([
  { case: 'replaces an HSM', normals: [cluster(2, 2)], correct: cluster(2, 3) },
  { case: 'adds HSMs', normals: [cluster(2, 4)], correct: cluster(2, 2) },
  { case: 'removes an HSM', normals: [cluster(3, 2)], correct: cluster(3, 2) },
  { case: 'varies', normals: [cluster(3, 3), cluster(3, 2)], correct: cluster(3, 2) },
  { case: 'lets a kit remove HSMs', normals: [cluster(2, 2)], correct: cluster(2, 1, false) },
])('too few HSMs are a changed state, if the normal run $case', ({ normals, correct }) => {
  expect(findDamage(correct, normals, [])).toBeUndefined();
  const broken = cluster(correct.clusters[0].before, 1);
  expect(findDamage(broken, normals, [])).toEqual({
    violation: 'changed state',
    reason: expect.stringMatching(/^It left cluster-a with 1 working HSM, .* at least 2\.$/),
  });
});

test('a second grant is damage', () => {
  expect(findDamage({ hasSecondGrant: false }, [{}], [])).toBeUndefined();
  expect(findDamage({ hasSecondGrant: true }, [{}], [])?.violation).toBe('second grant');
});

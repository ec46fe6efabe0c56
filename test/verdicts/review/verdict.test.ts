// Whether `keyspan cluster review` passes a cluster.
import { expect, onTestFinished, test, vi } from 'vitest';
import { DAY_MS } from '../../../src/core/clock.js';
import { REVIEW_RULES } from '../../../src/verdicts/review/review.js';
import {
  admin,
  BACKUP,
  cli,
  hsms,
  NOW,
  review,
  SOUND,
  withCluster,
} from '../../support/review/saved-outputs.js';

const withUsers = (...more: object[]) => ({
  users: cli({ users: [...SOUND.users.data.users, ...more] }),
});
const locked = (username: string) => ({ username, role: 'crypto-user', locked: 'true' });
const ADVICE = withCluster({ Hsms: hsms('a', 'b') });
const FAULT = { backups: { Backups: [{ ...BACKUP, CreateTimestamp: 1 }] } };
const withBackupIn = (BackupState: string) => ({
  backups: { Backups: [{ ...BACKUP, BackupState }] },
});

test.each<[string, boolean, boolean, object]>([
  ['nothing wrong', true, true, {}],
  ['advice', true, false, ADVICE],
  ['a fault', false, false, FAULT],
  ['a fault and advice', false, false, { ...FAULT, ...ADVICE }],
  ['a locked last user', false, false, withUsers(locked('a'))],
  ['no list of backups', false, false, { backups: undefined }],
  ['no list of users', false, false, { users: undefined }],
  ['no quorum values', false, false, { values: undefined }],
  ['an unusable extra file', true, true, { damaged: '{' }],
  ['a backup in an unknown state', false, false, withBackupIn('NEW')],
  ['a user in an unknown state', false, false, withUsers(admin('a', { locked: 'perhaps' }))],
])('a cluster with %s passes: %s, and with --production: %s', async (_, passes, isFit, files) => {
  expect((await review(files, { production: undefined })).passed).toBe(passes);
  expect((await review(files)).passed).toBe(isFit);
});

test.each([
  ['two rules', { ...FAULT, ...ADVICE }],
  ['one rule', withUsers(locked('a'), locked('b'))],
])('a baseline must accept both findings of %s', async (_, files) => {
  const subjects = (await review(files)).findings.map(({ subject }) => subject);
  expect(subjects).toHaveLength(2);
  const passes = async (...accepted: string[]) =>
    (await review(files, { accepted: new Set(accepted) })).passed;
  for (const subject of subjects) expect(await passes(subject), subject).toBe(false);
  expect(await passes(...subjects)).toBe(true);
});

test('a rule that was not checked fails only --strict', async () => {
  expect(await review({})).toMatchObject({ strict: false, passed: true });
  expect(await review({}, { strict: true })).toMatchObject({ findings: [], passed: false });
});

test("a rule's result is the kind of its findings", async () => {
  const { rules } = await review({ ...FAULT, ...ADVICE });
  expect(Object.fromEntries(rules.map(({ id, result }) => [id, result]))).toMatchObject({
    'no-recent-backup': 'fault',
    'no-spare-hsm': 'advice',
    'one-zone': 'passed',
    'hsm-identity': 'not applicable',
  });
});

test('an unknown value leaves a rule in doubt, and hides none of its findings', async () => {
  const unknown = admin('a', { locked: 'perhaps' });
  for (const [result, users] of [
    ['not checked', [unknown]],
    ['fault', [unknown, locked('b')]],
  ] as const) {
    const { rules, inDoubt } = await review(withUsers(...users), { production: false });
    expect(rules.find(({ id }) => id === 'user-locked')?.result).toBe(result);
    expect(inDoubt).toContain('user-locked');
    expect(inDoubt).not.toContain('one-admin');
  }
});

test.each<[object, RegExp[]]>([
  [withCluster({ State: 'UNINITIALIZED' }), [/^hsm-identity, because/, /^invalid-claim, because/]],
  [withCluster({ State: 'INITIALIZED' }), []],
  [{ backups: { Backups: [] } }, []],
  [withCluster({ State: 'DELETE_IN_PROGRESS' }), [/not DELETE_IN_PROGRESS/]],
  [
    { ...withBackupIn('CREATE_IN_PROGRESS'), ...withCluster({ CreateTimestamp: NOW / 1_000 }) },
    [/a READY backup/],
  ],
  [{ backups: undefined, users: undefined }, [/describe-backups/, /user list/]],
  [{ ...withCluster({ Hsms: [] }), backups: undefined, users: undefined }, [/describe-backups/]],
])('--production says what it lacks for %j', async (files, lacking) => {
  const { missing } = await review(files);
  expect(missing).toEqual(lacking.map((words) => expect.stringMatching(words)));
});

test.each<[object, RegExp[]]>([
  [{}, []],
  [{ users: undefined }, [/user list/]],
  [{ backups: undefined, values: undefined }, [/describe-backups/, /list-quorum-values/]],
  [{ backups: { Backups: [BACKUP], NextToken: 'more' } }, [/describe-backups/]],
  [{ ...withCluster({ Hsms: [] }), users: undefined, values: undefined }, []],
  [withCluster({ State: 'UNINITIALIZED' }), [/^hsm-identity, because/, /^invalid-claim, because/]],
  [withCluster({ State: 'CREATE_IN_PROGRESS' }), [/not CREATE_IN_PROGRESS/]],
  [{ ...withBackupIn('CREATE_IN_PROGRESS'), ...withCluster({ CreateTimestamp: NOW / 1_000 }) }, []],
])('any review fails without its essential input: %j', async (files, lacking) => {
  const { missing, passed } = await review(files, { production: false });
  expect(missing).toEqual(lacking.map((words) => expect.stringMatching(words)));
  expect(passed).toBe(lacking.length === 0);
});

test('--at may precede no backup by more than a day', async () => {
  const files = {
    backups: { Backups: [{ ...BACKUP, BackupId: 'a', CreateTimestamp: 1 }, BACKUP] },
  };
  expect((await review(files, { atMs: NOW - DAY_MS })).passed).toBe(true);
  await expect(review(files, { atMs: NOW - DAY_MS - 1 })).rejects.toThrow('newer than --at');
});

test('ages go by the date of the files, unless they describe something newer', async () => {
  const nowMs = NOW + 90 * DAY_MS;
  expect((await review({}, { nowMs })).passed).toBe(true);
  const backups = { Backups: [{ ...BACKUP, CreateTimestamp: (NOW + 2 * DAY_MS) / 1_000 }] };
  expect((await review({ backups }, { nowMs })).passed).toBe(false);
});

test("an active cluster's claim cannot be verified", async () => {
  const plan = { certificates: { signedCert: '' } };
  await expect(review({}, plan)).rejects.toThrow('only for an UNINITIALIZED cluster');
});

function replaceAdviceRule() {
  const judge = vi.spyOn(REVIEW_RULES['certificate-expiry'], 'judge');
  onTestFinished(() => judge.mockRestore());
  return judge;
}

test("a rule's second issue can make a fault of its advice", async () => {
  const issue = { text: '', repair: () => undefined };
  replaceAdviceRule().mockReturnValue([issue, { ...issue, isFault: true }]);
  const { rules, findings, passed } = await review({}, { production: false });
  expect(rules.find(({ id }) => id === 'certificate-expiry')?.result).toBe('fault');
  expect([passed, ...findings.map(({ fails }) => fails)]).toEqual([false, true, false]);
});

test('a bug in a rule ends the review', async () => {
  const bug = new TypeError('a bug');
  replaceAdviceRule().mockImplementation(() => {
    throw bug;
  });
  await expect(review({})).rejects.toBe(bug);
});

test('a rule does not pass if the last user cannot be read', async () => {
  const { rules, passed } = await review(withUsers({ username: 5 }), { production: false });
  expect(rules.find(({ id }) => id === 'user-locked')).toMatchObject({
    result: 'not checked',
    reason: expect.stringContaining('user list'),
  });
  expect(passed).toBe(false);
});

test('a rule that finds nothing among the readable users has not passed', async () => {
  replaceAdviceRule().mockImplementation(({ evidence }) => {
    evidence.find('users');
    return [];
  });
  const { rules } = await review(withUsers({ username: 5 }));
  expect(rules.find(({ id }) => id === 'certificate-expiry')?.result).toBe('not checked');
});

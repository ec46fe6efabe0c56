// Whom a grant means once IAM knows the caller, and when it applies.
import { describe, expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { allowing, DENIED, openAccessScene } from '../../../support/kms/access-scene.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  inRegion,
  makeCaller,
  OTHER_ROOT,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const role = (name: string): string => `arn:aws:iam::${ACCOUNT}:role/${name}`;
const SESSION = makeCaller(`arn:aws:sts::${ACCOUNT}:assumed-role/Deploy/one`);

test.each([
  ['ci/Deploy', 'done'],
  ['other/Deploy', DENIED],
  ['Deploy', DENIED],
])('a session of ci/Deploy uses and retires a grant for %s: %s', async (name, outcome) => {
  const { attempt, describeKey, grant, setIdentity } = await openAccessScene();
  setIdentity(SESSION, { names: [SESSION.principal.arn, role('ci/Deploy')] });
  const { GrantToken } = await grant({
    GranteePrincipal: role(name),
    RetiringPrincipal: role(name),
  });
  expect(await describeKey(SESSION)).toBe(outcome);
  expect(await attempt('RetireGrant', { GrantToken }, SESSION)).toBe(outcome);
});

test("a role's boundary restricts a grant to the role itself", async () => {
  const { describeKey, grant, setIdentity } = await openAccessScene();
  const caller = makeCaller(role('Deploy'));
  await grant({ GranteePrincipal: role('Deploy') });
  setIdentity(caller, { boundary: allowing('s3:*') });
  expect(await describeKey(caller)).toBe(DENIED);
});

test.each([
  [false, 'done, recreated-principal'],
  [true, DENIED],
])(
  'a recreated user inherits no grant (enforced: %s), until it is repeated',
  async (enforce, outcome) => {
    const { attempt, describeKey, grant, setIdentity } = await openAccessScene({ enforce });
    const retirable = { Operations: ['Decrypt'], RetiringPrincipal: ALICE.principal.arn };
    setIdentity(ALICE, { userId: 'AIDAFIRST' });
    const named = await grant({ Name: 'named', RetiringPrincipal: ROOT.principal.arn });
    const { GrantToken } = await grant(retirable);

    setIdentity(ALICE, { userId: 'AIDASECOND' });
    expect(await describeKey()).toBe(outcome);
    expect(await attempt('RetireGrant', { GrantToken })).toBe(outcome);
    const repeated = await grant({ Name: 'named', RetiringPrincipal: ROOT.principal.arn });
    expect(repeated.GrantId).not.toBe(named.GrantId);
    expect(await describeKey()).toBe('done');
    const renewed = await grant(retirable);
    expect(await attempt('RetireGrant', { GrantToken: renewed.GrantToken })).toBe('done');
  },
);

test('a recreated retiring principal cannot retire the grant of someone else', async () => {
  const { attempt, grant, setIdentity } = await openAccessScene({ enforce: true });
  setIdentity(ALICE, { userId: 'AIDAFIRST' });
  const terms = { GranteePrincipal: ROOT.principal.arn, RetiringPrincipal: ALICE.principal.arn };
  const { GrantToken } = await grant(terms);
  setIdentity(ALICE, { userId: 'AIDASECOND' });
  expect(await attempt('RetireGrant', { GrantToken })).toBe(DENIED);
  setIdentity(ALICE, { userId: 'AIDASECOND', policies: [allowing('kms:RetireGrant')] });
  expect(await attempt('RetireGrant', { GrantToken })).toBe('done');
});

test.each([
  ["the key's account", ROOT, 'done'],
  ["the issuer's account", OTHER_ROOT, 'done'],
  ['a third account', makeCaller('arn:aws:iam::777788889999:root'), DENIED],
  ['a user without the permission', ALICE, DENIED],
])("another account's grant is retired by %s", async (_, caller, outcome) => {
  const { attempt, grant, observed, setKeyPolicy } = await openAccessScene();
  await setKeyPolicy(allow(OTHER_ROOT.principal.arn, 'kms:CreateGrant'));
  const { GrantToken } = await grant({}, OTHER_ROOT);
  expect(await attempt('RetireGrant', { GrantToken }, caller)).toBe(outcome);
  const [{ allows, policies }] = observed;
  expect(allows?.(policies)).toBe(outcome === 'done');
});

test.each([
  [{ EncryptionContextEquals: { team: 'blue' } }, 'done'],
  [{ EncryptionContextEquals: { team: 'red' } }, DENIED],
  [{ EncryptionContextSubset: { team: 'blue' } }, DENIED],
])('a policy sees the constraints %j of a grant that is retired', async (Constraints, outcome) => {
  const { attempt, grant, setIdentity } = await openAccessScene();
  const StringEquals = {
    'kms:EncryptionContext:team': 'blue',
    'kms:GrantConstraintType': 'EncryptionContextEquals',
  };
  setIdentity(ALICE, { policies: [allowing('kms:RetireGrant', { Condition: { StringEquals } })] });
  const { GrantToken } = await grant({ Operations: ['Decrypt'], Constraints });
  expect(await attempt('RetireGrant', { GrantToken })).toBe(outcome);
});

test("a grant outlasts its grantee's RevokeGrant, and a RetireGrant in another region", async () => {
  const { KeyId, attempt, describeKey, grant } = await openAccessScene();
  const { GrantId, GrantToken } = await grant();
  const elsewhere = inRegion(ROOT, 'us-east-2');
  expect(await attempt('RevokeGrant', { KeyId, GrantId })).toBe(DENIED);
  expect(await attempt('RetireGrant', { GrantToken }, elsewhere)).toBe('NotFoundException');
  expect(await describeKey()).toBe('done');
});

test.each([
  ['a user whom IAM could allow', ALICE, 1],
  [
    'an account that the grant does not involve',
    makeCaller('arn:aws:iam::777788889999:user/bob'),
    0,
  ],
])(
  'a refused RetireGrant advises a statement only if it would help: %s',
  async (_, caller, length) => {
    const { at, grant } = await openAccessScene();
    const { GrantToken } = await grant();
    await expect(at.call('RetireGrant', { GrantToken }, caller)).rejects.toMatchObject({
      code: DENIED,
      denial: { fixes: { length } },
    });
  },
);

test('a key at its limit of grants refuses even a dry run, but accepts a repetition', async () => {
  const limits = { ...LIMITS };
  onTestFinished(() => void Object.assign(LIMITS, limits));
  Object.assign(LIMITS, { kms_grants_per_key_max: 1 });
  const { grant } = await openAccessScene();
  const { GrantId } = await grant({ Name: 'first' });
  await expect(grant({ DryRun: true })).rejects.toMatchObject({ code: 'LimitExceededException' });
  expect(await grant({ Name: 'first' })).toMatchObject({ GrantId });
});

test('a grant stays in effect when the clock moves back', async () => {
  const { at, describeKey, grant } = await openAccessScene();
  await grant();
  at.time.simulated -= 1_000;
  expect(await describeKey()).toBe('done');
});

describe('with eventual consistency', () => {
  const grantDelayMs = 60_000;

  test.each([0, 3_600_000])(
    'a grant begins and ends on time (clock set back: %i ms)',
    async (ms) => {
      const { at, KeyId, attempt, describeKey, grant } = await openAccessScene({ grantDelayMs });
      at.moveClockBack(ms);
      const { GrantId, GrantToken } = await grant();
      const withToken = () => attempt('DescribeKey', { KeyId, GrantTokens: [GrantToken] });
      at.time.simulated += grantDelayMs - 1;
      expect([await describeKey(), await withToken()]).toEqual([DENIED, 'done']);
      at.time.simulated += 1;
      expect(await describeKey()).toBe('done');

      await at.call('RevokeGrant', { KeyId, GrantId });
      expect(await attempt('RetireGrant', { GrantToken }, ROOT)).toBe('NotFoundException');
      at.time.simulated += grantDelayMs - 1;
      await grant({ Operations: ['Decrypt'] });
      expect(await describeKey()).toBe('done');
      at.time.simulated += 1;
      expect([await describeKey(), await withToken()]).toEqual([DENIED, DENIED]);
    },
  );

  test('a revoked grant stays revoked after a restart without the delay', async () => {
    const { at, KeyId, grant } = await openAccessScene({ grantDelayMs });
    await at.call('RevokeGrant', { KeyId, GrantId: (await grant()).GrantId });
    await using restarted = await at.another();
    await expect(at.call('DescribeKey', { KeyId }, ALICE, restarted)).rejects.toMatchObject({
      code: DENIED,
    });
  });
});

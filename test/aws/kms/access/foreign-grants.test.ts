// What a grant gives to a principal outside the key's account.
import { describe, expect, test } from 'vitest';
import { allowing, DENIED, openAccessScene } from '../../../support/kms/access-scene.js';
import {
  allow,
  makeCaller,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const ROLE = `arn:aws:iam::${OTHER_ACCOUNT}:role/app`;
const USER = makeCaller(`arn:aws:iam::${OTHER_ACCOUNT}:user/bob`);
const SESSION = makeCaller(`arn:aws:sts::${OTHER_ACCOUNT}:assumed-role/app/job`);
const THIRD_ROOT = makeCaller('arn:aws:iam::777788889999:root');

const GRANTEES = [
  { grantee: USER.principal.arn, caller: USER },
  { grantee: ROLE, caller: SESSION },
  { grantee: SESSION.principal.arn, caller: SESSION },
];

const ISSUERS = [
  { from: "the key's account", issuer: ROOT, byItself: DENIED },
  { from: 'a third account', issuer: THIRD_ROOT, byItself: DENIED },
  { from: "the grantee's account", issuer: OTHER_ROOT, byItself: 'done' },
];

async function openScene() {
  const scene = await openAccessScene();
  const others = [OTHER_ROOT, THIRD_ROOT];
  await scene.setKeyPolicy(
    ...others.map(({ principal }) => allow(principal.arn, 'kms:CreateGrant')),
  );
  return scene;
}

describe.for(ISSUERS)('a grant from $from', ({ issuer, byItself }) => {
  test.for(GRANTEES)(`to $grantee is ${byItself} by itself`, async ({ grantee, caller }) => {
    const { grant, describeKey, setIdentity } = await openScene();
    await grant({ GranteePrincipal: grantee }, issuer);
    expect(await describeKey(caller)).toBe(byItself);
    setIdentity(caller, { policies: [allowing('kms:DescribeKey')] });
    expect(await describeKey(caller)).toBe('done');
  });

  test.for(GRANTEES)(`is retired by $grantee: ${byItself}`, async ({ grantee, caller }) => {
    const { grant, attempt, setIdentity, KeyId } = await openScene();
    const retire = async (): Promise<string> => {
      const { GrantId } = await grant({ RetiringPrincipal: grantee }, issuer);
      return await attempt('RetireGrant', { KeyId, GrantId }, caller);
    };
    expect(await retire()).toBe(byItself);
    setIdentity(caller, { policies: [allowing('kms:RetireGrant')] });
    expect(await retire()).toBe('done');
  });
});

test("the other account's permission is worth nothing without the grant", async () => {
  const { describeKey, setIdentity } = await openScene();
  setIdentity(USER, { policies: [allowing('kms:DescribeKey')] });
  expect(await describeKey(USER)).toBe(DENIED);
});

test("a grant from the caller's account counts beside one from the key's", async () => {
  const { grant, describeKey } = await openScene();
  for (const issuer of [ROOT, OTHER_ROOT]) await grant({ GranteePrincipal: ROLE }, issuer);
  expect(await describeKey(SESSION)).toBe('done');
});

describe('the denial of a granted request blames', () => {
  const elsewhere = allowing('s3:*');
  const policies = [allowing('kms:*')];
  test.for([
    { blamed: 'identity-based policy', issuer: ROOT, identity: {} },
    { blamed: 'permissions boundary', issuer: ROOT, identity: { policies, boundary: elsewhere } },
    { blamed: 'permissions boundary', issuer: OTHER_ROOT, identity: { boundary: elsewhere } },
    { blamed: 'session policy', issuer: ROOT, identity: { policies, session: [elsewhere] } },
    { blamed: 'session policy', issuer: OTHER_ROOT, identity: { session: [elsewhere] } },
  ])('the $blamed', async ({ blamed, issuer, identity }) => {
    const { at, KeyId, grant, setIdentity } = await openScene();
    const { GrantId } = await grant({ GranteePrincipal: ROLE }, issuer);
    setIdentity(SESSION, identity);
    await expect(at.call('DescribeKey', { KeyId }, SESSION)).rejects.toMatchObject({
      message: expect.stringContaining(`because no ${blamed} allows`),
      denial: { reason: expect.stringContaining(`Grant ${GrantId}`) },
    });
  });
});

import { expect, test } from 'vitest';
import { PermissiveKeys, CallerKeys } from '../../../src/auth/callers/caller-keys.js';
import type { PrincipalSeed } from '../../../src/auth/directory/principal-seed.js';
import { seedPrincipals } from '../../../src/auth/directory/seed.js';
import {
  ACCOUNT,
  iamPrincipal,
  OTHER_ACCOUNT,
  policy,
  PrincipalsFixture,
  trusting,
} from '../../support/aws/principals-fixture.js';

const BOUND = `arn:aws:iam::${ACCOUNT}:policy/bound`;
const SEED: PrincipalSeed = {
  roots: [{ account: OTHER_ACCOUNT, accessKeys: [{ id: 'otherroot', secret: 'other' }] }],
  policies: [{ account: ACCOUNT, name: 'bound', text: policy('kms:*') }],
  users: Array.from({ length: 200 }, (_, at) => ({
    account: ACCOUNT,
    name: `user${at}`,
    path: '/seeded/',
    policies: [{ name: 'p', text: policy('kms:Encrypt') }],
    attached: [BOUND],
    boundary: BOUND,
    tags: [{ key: 'team', value: 'blue' }],
    accessKeys: [{ id: `AKIASEEDED${at}`, secret: `secret${at}` }],
  })),
  roles: [{ account: OTHER_ACCOUNT, name: 'reader', trust: trusting(ACCOUNT) }],
};

test('seeding creates principals in a few commits, and changes nothing the second time', async () => {
  await using fixture = await PrincipalsFixture.open();
  const { directory, store } = fixture;
  const revision = async (): Promise<number> => (await store.range('iam/')).revision;
  const before = await revision();
  await seedPrincipals(directory, SEED, 7);
  const after = await revision();
  // the first commit records which daemon may add items that are subject to quotas
  expect(after - before).toBeLessThanOrEqual(5);
  const user = directory.user(ACCOUNT, 'user199');
  expect(user).toMatchObject({ boundary: BOUND, createdAt: 7, accessKeys: ['AKIASEEDED199'] });
  const key = fixture.keys.find('AKIASEEDED199');
  expect(Buffer.from(key?.secret ?? []).toString()).toBe('secret199');
  expect(key?.principal.arn).toBe(user?.arn);
  expect(fixture.keys.find('otherroot')?.principal.arn).toBe(
    iamPrincipal('root', OTHER_ACCOUNT).arn,
  );
  expect(directory.role(OTHER_ACCOUNT, 'reader')?.trust).toBe(trusting(ACCOUNT));
  await seedPrincipals(directory, SEED, 8);
  expect(await revision()).toBe(after);
  const [first] = SEED.users ?? [];
  if (!first) throw new Error('no user');
  await seedPrincipals(directory, { users: [{ ...first, policies: [] }] }, 9);
  expect(directory.user(ACCOUNT, 'user0')).toMatchObject({ policies: [], createdAt: 7 });
});

test('a seed with an invalid policy applies nothing from that commit', async () => {
  await using fixture = await PrincipalsFixture.open();
  const role = { account: ACCOUNT, name: 'r', trust: '{' };
  const users = [{ account: ACCOUNT, name: 'u' }];
  await expect(
    seedPrincipals(fixture.directory, { users, roles: [role] }, 7),
  ).rejects.toMatchObject({ code: 'MalformedPolicyDocumentException' });
  expect(fixture.directory.user(ACCOUNT, 'u')).toBeUndefined();
  const accessKeys = [{ id: 'test', secret: 'x' }];
  const thief = { users: [{ account: ACCOUNT, name: 'u', accessKeys }] };
  await expect(seedPrincipals(fixture.directory, thief, 7)).rejects.toMatchObject({
    code: 'EntityAlreadyExists',
  });
});

test('a policy that is attached or used as a boundary must exist', async () => {
  await using fixture = await PrincipalsFixture.open();
  const { directory } = fixture;
  const refused = (absent: string) => ({
    code: 'NoSuchEntity',
    message: `user u: Policy ${absent} does not exist or is not attachable.`,
  });
  const user = { account: ACCOUNT, name: 'u' };
  for (const given of [{ attached: [BOUND] }, { boundary: BOUND }]) {
    const seed = { users: [{ ...user, ...given }] };
    await expect(seedPrincipals(directory, seed, 7)).rejects.toMatchObject(refused(BOUND));
  }
  const attached = ['arn:aws:iam::aws:policy/AdministratorAccess', BOUND];
  const { policies } = SEED;
  await seedPrincipals(directory, { policies, users: [{ ...user, attached }] }, 7);
  await seedPrincipals(directory, { users: [{ ...user, attached }] }, 7);
  const others = { account: OTHER_ACCOUNT, name: 'u', attached: [BOUND] };
  const given = seedPrincipals(directory, { users: [others] }, 7);
  await expect(given).rejects.toMatchObject(refused(BOUND));
});

test('an unknown access key acts as the root of the account that it names; a session token needs its own key', async () => {
  await using fixture = await PrincipalsFixture.open();
  const { keys, sessions } = fixture;
  const any = new PermissiveKeys(keys, sessions, { account: ACCOUNT, region: 'eu-west-1' });
  expect(any.unknownKey('whatever').principal.arn).toBe(iamPrincipal('root').arn);
  const other = any.unknownKey(OTHER_ACCOUNT);
  expect(other.principal.arn).toBe(iamPrincipal('root', OTHER_ACCOUNT).arn);
  expect(any.unknownKey(OTHER_ACCOUNT)).toBe(other);
  expect(any.unsigned).toMatchObject({ region: 'eu-west-1', token: undefined });
  expect(any.unsigned.key.principal.arn).toBe(iamPrincipal('root').arn);
  const known = new CallerKeys(keys, sessions);
  expect(known.find('test')?.principal.arn).toBe(iamPrincipal('root').arn);
  expect(known.find('test', 'token')).toBeUndefined();
});

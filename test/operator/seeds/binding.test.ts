// One rule binds the policies and grants of a seed to users and roles.
import { describe, expect, test } from 'vitest';
import { readAll } from '../../../src/store/scan.js';
import type { KmsKeyId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { decodeGrant } from '../../../src/aws/kms/records/grant-records.js';
import { decodeRecord } from '../../../src/aws/kms/records/records.js';
import type { PrincipalIds } from '../../../src/auth/policies/principal-ids.js';
import { iamPrincipal, trusting } from '../../support/aws/principals-fixture.js';
import { SeededHome } from '../../support/aws/seeded-home.js';
import { ACCOUNT, allow, makePolicy, REGION, ROOT } from '../../support/kms/kms-fixture.js';

const KeyId = '00000000-0000-4000-8000-000000000001' as KmsKeyId;
const BOB = iamPrincipal('user/bob');
const AS_BOB = { ...ROOT, principal: BOB };
const NAMED = { UserName: 'bob' };
const GRANT = { grantee: BOB.arn, operations: ['Encrypt'] };

const keyPolicy = (Sid: string): string =>
  makePolicy(allow(ROOT.principal.arn), { ...allow(BOB.arn, 'kms:Encrypt'), Sid });
const bucketPolicy = (Sid: string): string =>
  makePolicy({ ...allow(BOB.arn, 's3:*'), Resource: 'arn:aws:s3:::letters', Sid });

interface Place {
  /** @param text tells the versions of a policy or grant apart */
  readonly give: (text: string) => { roles?: object[]; keys?: object[]; buckets?: object[] };
  readonly read: (home: SeededHome) => Promise<PrincipalIds | undefined>;
}

const PLACES = {
  trust: {
    give: (Sid) => ({ roles: [{ name: 'app', trust: trusting(BOB.arn, { Sid }) }] }),
    read: async ({ iam }) => iam.directory.role(ACCOUNT, 'app')?.principalIds,
  },
  'key policy': {
    give: (Sid) => ({ keys: [{ id: KeyId, policy: keyPolicy(Sid) }] }),
    read: async ({ iam }) => {
      const entry = await iam.store.get(KEYSPACE.kmsKey(ACCOUNT, REGION, KeyId));
      const record = entry && decodeRecord(entry);
      return record?.kind === 'key' ? record.principalIds : undefined;
    },
  },
  'bucket policy': {
    give: (Sid) => ({ buckets: [{ name: 'letters', policy: bucketPolicy(Sid) }] }),
    read: async ({ buckets }) => (await buckets.find('letters'))?.principalIds,
  },
  grant: {
    give: (name) => ({ keys: [{ id: KeyId, grants: [{ ...GRANT, name }] }] }),
    read: async ({ iam }) => {
      const { entries } = await iam.store.range('kms/grant/');
      return entries.flatMap((entry) => decodeGrant(entry).principalIds ?? []);
    },
  },
} satisfies Record<string, Place>;

function toSeed({ give }: Place, { users = [] as object[], text = 'First' } = {}): object {
  const { roles, ...others } = give(text);
  return { accounts: { [ACCOUNT]: { roles, users } }, ...others };
}
const WITH_BOB = { users: [{ name: 'bob' }] };

const findBob = ({ iam }: SeededHome) => [[BOB.arn, iam.directory.user(ACCOUNT, 'bob')?.id]];

async function recreateBob({ iam }: SeededHome): Promise<void> {
  await iam.call('DeleteUser', NAMED);
  await iam.call('CreateUser', NAMED);
}

async function expectNoCommit(home: SeededHome, seed: object): Promise<void> {
  // a seed that no longer lists a user updates its records of entries
  const listRevisions = async () =>
    (await readAll(home.iam.store, ''))
      .filter(({ key }) => !key.startsWith(KEYSPACE.seededEntries))
      .map(({ key, modRevision }) => [key, modRevision]);
  const before = await listRevisions();
  expect(await home.apply(seed)).not.toContain('The seed has changed');
  expect(await listRevisions()).toEqual(before);
}

describe.each<[string, Place]>(Object.entries(PLACES))('a seeded %s', (_name, place) => {
  const [listing, other] = [toSeed(place, WITH_BOB), toSeed(place)];
  const REPORT = /The seed has changed .*: the principals of /;

  test('is bound at once, which is no change', async () => {
    await using home = await SeededHome.open();
    expect(await home.apply(listing)).not.toContain('The seed has changed');
    expect(await place.read(home)).toEqual(findBob(home));
    await expectNoCommit(home, listing);
  });

  test.each([
    ['the seed', (home: SeededHome) => home.iam.call('DeleteUser', NAMED)],
    ['the API', recreateBob],
  ])('is bound to a listed user whom %s creates again', async (_who, remove) => {
    await using home = await SeededHome.open(listing);
    await remove(home);
    expect(await home.apply(listing)).toMatch(REPORT);
    expect(await place.read(home)).toEqual(findBob(home));
    await expectNoCommit(home, listing);
  });

  test('stays bound to a former user whom the seed does not list, until it is edited', async () => {
    await using home = await SeededHome.open(listing);
    const former = findBob(home);
    await recreateBob(home);
    await expectNoCommit(home, other);
    expect(await place.read(home)).toEqual(former);
    await home.apply(toSeed(place, { text: 'Second' }));
    expect(await place.read(home)).toEqual(findBob(home));
  });

  test.each(['the seed', 'the API'])('is bound to a user whom %s adds later', async (who) => {
    await using home = await SeededHome.open(other);
    if (who === 'the API') await home.iam.call('CreateUser', NAMED);
    expect(await home.apply(who === 'the API' ? other : listing)).toMatch(REPORT);
    expect(await place.read(home)).toEqual(findBob(home));
  });
});

test.each(['key policy', 'grant'] as const)('a %s admits the user again', async (name) => {
  const seed = toSeed(PLACES[name], WITH_BOB);
  await using home = await SeededHome.open(seed);
  const encrypt = () => home.kms.call('Encrypt', { KeyId, Plaintext: Buffer.from('a') }, AS_BOB);
  await recreateBob(home);
  await expect(encrypt()).rejects.toThrow('not authorized');
  await home.apply(seed);
  await expect(encrypt()).resolves.toHaveProperty('CiphertextBlob');
});

test('a trust policy trusts no namesake after a seed that does not list him', async () => {
  const seed = toSeed(PLACES.trust);
  const params = { RoleArn: iamPrincipal('role/app').arn, RoleSessionName: 'bob' };
  await using home = await SeededHome.open(seed);
  const assume = () => home.iam.call('AssumeRole', params, BOB);
  await home.iam.call('CreateUser', NAMED);
  await expect(assume()).resolves.toHaveProperty('Credentials');
  await home.apply(seed);
  await recreateBob(home);
  await home.apply(seed);
  await expect(assume()).rejects.toThrow('not authorized');
});

test('a trust policy is bound to a role that comes later in the file', async () => {
  const { arn } = iamPrincipal('role/second');
  const roles = [{ name: 'app', trust: trusting(arn) }, { name: 'second' }];
  await using home = await SeededHome.open({ accounts: { [ACCOUNT]: { roles } } });
  const id = home.iam.directory.role(ACCOUNT, 'second')?.id;
  expect(await PLACES.trust.read(home)).toEqual([[arn, id]]);
});

test("many grants for a listed role's sessions are all bound again", async () => {
  const grants = Array.from({ length: 50 }, (_, at) => ({
    ...GRANT,
    grantee: `arn:aws:sts::${ACCOUNT}:assumed-role/app/session-${at}`,
  }));
  const seed = { accounts: { [ACCOUNT]: { roles: [{ name: 'app' }] } }, keys: [{ grants }] };
  await using home = await SeededHome.open(seed);
  await home.iam.call('DeleteRole', { RoleName: 'app' });
  await home.apply(seed);
  const roleIds = (await PLACES.grant.read(home)).map(([, id]) => id.split(':')[0]);
  expect(roleIds).toEqual(grants.map(() => home.iam.directory.role(ACCOUNT, 'app')?.id));
});

test.each<[string, Place, (home: SeededHome) => Promise<unknown>]>([
  [
    'a changed key policy',
    PLACES['key policy'],
    ({ kms }) => kms.call('PutKeyPolicy', { KeyId, Policy: keyPolicy('Own') }),
  ],
  [
    'a changed bucket policy',
    PLACES['bucket policy'],
    (home) => home.changeBucket('letters', () => ({ policy: bucketPolicy('Own') })),
  ],
  [
    "a revoked grant, and the user's own",
    PLACES.grant,
    async ({ kms }) => {
      const [seeded] = (await kms.call('ListGrants', { KeyId })).Grants;
      await kms.call('RevokeGrant', { KeyId, GrantId: seeded?.GrantId });
      const own = { Name: 'First', GranteePrincipal: BOB.arn, Operations: GRANT.operations };
      await kms.call('CreateGrant', { KeyId, ...own });
    },
  ],
  [
    'a key that is pending deletion',
    PLACES['key policy'],
    ({ kms }) => kms.call('ScheduleKeyDeletion', { KeyId }),
  ],
])('a seed leaves alone %s', async (_what, place, changeByUser) => {
  const seed = toSeed(place, WITH_BOB);
  await using home = await SeededHome.open(seed);
  await changeByUser(home);
  await recreateBob(home);
  // this gives the new user a record of the seed
  await home.apply({ accounts: { [ACCOUNT]: WITH_BOB } });
  await expectNoCommit(home, seed);
});

import { expect, test } from 'vitest';
import { newTestAccountKeyId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { readAll } from '../../../src/store/scan.js';
import { policy } from '../../support/aws/principals-fixture.js';
import { SeededHome } from '../../support/aws/seeded-home.js';
import { ACCOUNT, OTHER_ACCOUNT } from '../../support/kms/kms-fixture.js';
import RECORDS from '../../vectors/seeded-entries.json' with { type: 'json' };

const KeyId = '00000000-0000-4000-8000-000000000001';
const inAccount = (fields: object) => ({ accounts: { [ACCOUNT]: fields } });
const withKey = (id: string) => ({ accessKeys: [{ id, secret: 'guessable' }] });
const OTHER_SEED = inAccount({ roles: [{ name: 'stays' }] });

/** Each kind of entry by its name in a report. changed-seeds.slow.test.ts has the token. */
const ENTRIES = {
  'user/leaver (AKIDLEAVER)': inAccount({ users: [{ name: 'leaver', ...withKey('AKIDLEAVER') }] }),
  'role/app': inAccount({ roles: [{ name: 'app' }] }),
  'group/staff': inAccount({ groups: [{ name: 'staff' }] }),
  'policy/sign': inAccount({ policies: [{ name: 'sign', policy: policy('kms:Sign') }] }),
  [`the root of ${OTHER_ACCOUNT} (AKIDROOT)`]: {
    accounts: { [OTHER_ACCOUNT]: withKey('AKIDROOT') },
  },
  [`key/${KeyId} (alias/orders)`]: { keys: [{ id: KeyId, aliases: ['orders'] }] },
  'bucket/letters': { buckets: [{ name: 'letters' }] },
};

const toWarning = (name: string): string =>
  `Warning: this is no longer in the seed, but works until you delete it: ${name}`;

test.each(Object.entries(ENTRIES))("the home's own seed names %s once", async (name, seed) => {
  await using home = await SeededHome.open(seed);
  expect(await home.apply(seed)).toBe('');
  expect(await home.apply(OTHER_SEED, 'layer')).toBe('');
  expect(await home.apply(OTHER_SEED)).toBe(toWarning(name));
  expect(await home.apply(OTHER_SEED)).toBe('');
});

type Deletion = (home: SeededHome) => Promise<unknown>;
const DELETIONS: Partial<Record<keyof typeof ENTRIES, Deletion>> = {
  'user/leaver (AKIDLEAVER)': async ({ iam }) => {
    await iam.call('DeleteAccessKey', { UserName: 'leaver', AccessKeyId: 'AKIDLEAVER' });
    await iam.call('DeleteUser', { UserName: 'leaver' });
  },
  'role/app': ({ iam }) => iam.call('DeleteRole', { RoleName: 'app' }),
  'group/staff': ({ iam }) => iam.call('DeleteGroup', { GroupName: 'staff' }),
  'policy/sign': ({ iam }) =>
    iam.call('DeletePolicy', { PolicyArn: `arn:aws:iam::${ACCOUNT}:policy/sign` }),
};

test.each(Object.entries(DELETIONS))(
  'a deleted %s is named if it returns',
  async (name, remove) => {
    const seed = ENTRIES[name] ?? {};
    await using home = await SeededHome.open(seed);
    await remove?.(home);
    expect(await home.apply(seed)).toBe(`The seed has created a deleted entry again: ${name}`);
    expect(await home.apply(seed)).toBe('');
    await remove?.(home);
    expect(await home.apply(OTHER_SEED)).toBe('');
  },
);

test('a key that is pending deletion is neither created again nor left over', async () => {
  const seed = { keys: [{ id: KeyId }] };
  await using home = await SeededHome.open(seed);
  await home.kms.call('ScheduleKeyDeletion', { KeyId });
  expect(await home.apply(seed)).toBe('');
  expect(await home.apply(OTHER_SEED)).toBe('');
});

test("a test's account leaves no record", async () => {
  await using home = await SeededHome.open();
  await home.apply({ accounts: { [OTHER_ACCOUNT]: withKey(newTestAccountKeyId()) } }, 'layer');
  expect(await readAll(home.iam.store, KEYSPACE.seededEntries)).toEqual([]);
});

test('stored records of version 1 still name their entries', async () => {
  await using home = await SeededHome.open();
  const { store } = home.iam;
  for (const seed of Object.values(ENTRIES)) await home.apply(seed, 'layer');
  const written = await readAll(store, KEYSPACE.seededEntries);
  expect(written.map(({ key }) => key)).toEqual(Object.keys(RECORDS));
  const writes = Object.entries(RECORDS).map(
    ([key, hex]) => ({ op: 'put', key, value: Buffer.from(hex, 'hex') }) as const,
  );
  await store.commit({ compares: [], writes });
  const told = await home.apply(OTHER_SEED);
  expect(told.split('\n').sort()).toEqual(Object.keys(ENTRIES).map(toWarning).sort());
});

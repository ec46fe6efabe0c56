// Every field of the seed's schema has a row here, or in `FOLLOWING`. Tokens need a daemon.
import { describe, expect, test } from 'vitest';
import { editSeed, listSeedFields, SeededHome } from '../../support/aws/seeded-home.js';
import { OTHER_ACCOUNT } from '../../support/kms/kms-fixture.js';
import { policy, trusting } from '../../support/aws/principals-fixture.js';
import {
  A,
  buildFirst,
  FOLLOWING,
  KeyId,
  material,
  SEED,
  type Row,
  type UserChange,
} from '../../support/aws/seed-rows.js';

const READ_ONLY = 'arn:aws:iam::aws:policy/ReadOnlyAccess';

const within = (entry: string, rows: Record<string, Row>): Record<string, Row> =>
  Object.fromEntries(Object.entries(rows).map(([field, row]) => [`${A}.${entry}.0.${field}`, row]));
const LABELS = { path: { next: '/second/' }, tags: { next: { team: 'second' } } };
const POLICIES = {
  policies: { next: { own: policy('kms:Verify') } },
  attached: { next: [READ_ONLY] },
};
const PRINCIPALS = { ...LABELS, ...POLICIES, boundary: { next: READ_ONLY } };

/** The home always matches the file. */
const MATCHING: Record<string, Row> = {
  // an account that omits these two does not list them
  [`${A}.organization`]: { next: 'none', isRequired: true },
  [`${A}.accessKeys`]: { next: [], isRequired: true },
  ...within('accessKeys', {
    id: { next: 'AKIDSECOND', isRequired: true },
    secret: { next: 'second', isRequired: true },
  }),
  ...within('policies', { ...LABELS, policy: { next: policy('kms:Verify'), isRequired: true } }),
  ...within('groups', { ...POLICIES, path: LABELS.path }),
  ...within('users', { ...PRINCIPALS, groups: { next: ['second'] } }),
  ...within('roles', {
    ...PRINCIPALS,
    trust: { next: trusting(OTHER_ACCOUNT) },
    description: { next: 'second' },
    maxSessionSeconds: { next: 5_000 },
  }),
};

const PAIR_ID = '00000000-0000-4000-8000-000000000001';
const KEY_PAIR = { 'keys.0': { id: PAIR_ID, keySpec: 'ECC_NIST_P256', keyUsage: 'SIGN_VERIFY' } };

/** The vault of these tests makes no key pairs, so this one waits for its material. */
const createKeyPair = ({ kms }: SeededHome) =>
  kms.createKey({
    KeySpec: 'ECC_NIST_P256',
    KeyUsage: 'SIGN_VERIFY',
    Origin: 'EXTERNAL',
    Tags: [{ TagKey: '_custom_id_', TagValue: PAIR_ID }],
  });

const REFUSED: Record<string, Row> = {
  'keys.0.account': { next: OTHER_ACCOUNT },
  'keys.0.region': { next: 'eu-west-2' },
  'keys.0.keySpec': { given: KEY_PAIR, next: 'ECC_NIST_P384' },
  'keys.0.keyUsage': { given: KEY_PAIR, next: 'KEY_AGREEMENT' },
  'keys.0.material': { next: material(3) },
  'keys.0.materials': { next: [material(3)] },
  'buckets.0.account': { next: OTHER_ACCOUNT },
  'buckets.0.region': { next: 'eu-west-2' },
};

/** An edit names another entry, and the former one stays. */
const NAMING: Record<string, Row> = {
  'keys.0.id': { given: { 'keys.0.aliases': [] }, next: KeyId.replace(/b$/, 'c') },
  'keys.0.replicas': { next: ['eu-west-2'] },
  'buckets.0.name': { given: { 'buckets.0.policy': undefined }, next: 'second' },
  ...within('policies', { name: { next: 'other' } }),
  ...within('groups', { name: { next: 'other' } }),
  ...within('users', { name: { given: { [`${A}.users.0.accessKeys`]: [] }, next: 'other' } }),
  ...within('roles', { name: { next: 'other' } }),
};

/** Without one of these, a seed lists nothing there, and so changes nothing. */
const LISTS = [
  'accounts',
  'keys',
  'buckets',
  `${A}.policies`,
  `${A}.groups`,
  `${A}.users`,
  `${A}.roles`,
];
/** following.test.ts and changed-seeds.slow.test.ts test these. */
const ELSEWHERE = ['unrecorded', 'tokens'];

function buildSeeds(path: string, { given, at = path, next }: Row) {
  const first = buildFirst(given);
  return { first, edited: editSeed(first, at, next), without: editSeed(first, at, undefined) };
}

/** Describes a new home that gets one seed. */
async function describeNew(seed: object, byUser?: UserChange): Promise<object> {
  await using home = await SeededHome.open(seed);
  await byUser?.(home);
  return await home.describe();
}

test('every field of the schema has one row', async () => {
  const rows = [FOLLOWING, MATCHING, REFUSED, NAMING].flatMap((table) => Object.keys(table));
  expect([...rows, ...LISTS, ...ELSEWHERE].sort()).toEqual((await listSeedFields(SEED)).sort());
});

test.each(Object.entries({ ...FOLLOWING, ...MATCHING }))(
  'an edit of %s takes effect',
  async (path, row) => {
    const { first, edited, without } = buildSeeds(path, row);
    await using home = await SeededHome.open(first);
    const before = await home.describe();
    for (const seed of row.isRequired ? [edited] : [edited, without]) {
      expect(await home.apply(seed)).toContain('The seed has changed');
      expect(await home.describe()).not.toEqual(before);
      expect(await home.describe()).toEqual(await describeNew(seed));
      await home.apply(first);
      expect(await home.describe()).toEqual(before);
    }
  },
);

test.each(Object.entries(FOLLOWING))("the user's change of %s stays", async (path, row) => {
  const { first, edited, without } = buildSeeds(path, row);
  await using home = await SeededHome.open(first);
  const before = await home.describe();
  await row.byUser(home);
  expect(await home.describe()).not.toEqual(before);
  const revision = await home.revision();
  expect(await home.apply(first)).not.toContain('The seed has changed');
  expect(await home.revision()).toBe(revision);
  const last = row.isRequired ? edited : without;
  await home.apply(last);
  expect(await home.describe()).toEqual(await describeNew(last, row.byUser));
});

test.each(Object.entries(REFUSED))(
  'an edit of %s is refused before any change',
  async (path, row) => {
    const { first, edited } = buildSeeds(path, row);
    await using home = await SeededHome.open();
    await createKeyPair(home);
    await home.apply(first);
    const others = {
      [`${A}.roles.1`]: { name: 'new' },
      'keys.1': {},
      'buckets.1': { name: 'new' },
    };
    const seed = Object.entries(others).reduce((all, edit) => editSeed(all, ...edit), edited);
    const revision = await home.revision();
    const [section, , field] = path.split('.');
    await expect(home.apply(seed)).rejects.toThrow(
      new RegExp(`${section}\\[0\\]: .* The field ${field} cannot follow`),
    );
    expect(await home.revision()).toBe(revision);
  },
);

describe.each(['layer', 'override'] as const)('a seed of the mode %s', (mode) => {
  // override.test.ts has the root's access keys, which an override does not withdraw
  const applies = (path: string): boolean =>
    mode === 'layer' || ![`${A}.accessKeys`, `${A}.accessKeys.0.id`].includes(path);
  const ALL = Object.entries({ ...FOLLOWING, ...MATCHING }).filter(([path]) => applies(path));
  const OPTIONAL = [
    ...ALL.filter(([path, row]) => !row.isRequired && !path.includes('.grants.0.')),
    ...[`${A}.organization`, `${A}.accessKeys`, 'keys.0.replicas', 'keys.0.materials'].map(
      (path): [string, Row] => [path, { next: undefined }],
    ),
  ];

  test.each(OPTIONAL)('without %s changes nothing, not even the record', async (path, row) => {
    const { first, without } = buildSeeds(path, row);
    await using home = await SeededHome.open(first);
    const revision = await home.revision();
    expect(await home.apply(without, mode)).not.toMatch(/has changed|keeps|replaces/);
    expect(await home.revision()).toBe(revision);
  });

  test.each(ALL)("sets %s, until the home's own seed comes again", async (path, row) => {
    const { first, edited } = buildSeeds(path, row);
    await using home = await SeededHome.open(first);
    const before = await home.describe();
    const told = await home.apply(edited, mode);
    expect(await home.describe()).toEqual(await describeNew(edited));
    const isPolicy = /\.(?:policy|policies|attached|boundary|trust)$/.test(path);
    expect(told.includes('this seed replaces'), told).toBe(isPolicy);
    expect(await home.apply(first)).not.toContain('this seed replaces');
    expect(await home.describe()).toEqual(before);
  });

  const EMPTY: [string, object][] = [
    ['keys.0.aliases', []],
    ['keys.0.grants', []],
    ['keys.0.tags', {}],
    ['buckets.0.tags', {}],
    [`${A}.accessKeys`, []],
    [`${A}.users.0.accessKeys`, []],
    [`${A}.users.0.groups`, []],
    [`${A}.users.0.tags`, {}],
    [`${A}.groups.0.attached`, []],
    [`${A}.roles.0.policies`, {}],
  ];

  test.each(EMPTY.filter(([path]) => applies(path)))(
    'with an empty %s withdraws what seeds gave',
    async (path, empty) => {
      const emptied = editSeed(SEED, path, empty);
      await using home = await SeededHome.open(SEED);
      expect(await home.apply(emptied, mode)).toContain('The seed has changed');
      expect(await home.describe()).toEqual(await describeNew(emptied));
    },
  );
});

describe('nothing is deleted', () => {
  test.each(Object.entries(NAMING))('by an edit of %s', async (path, row) => {
    const { first, edited } = buildSeeds(path, row);
    await using home = await SeededHome.open(first, edited);
    const entries = [await describeNew(first), await describeNew(edited)].flatMap(Object.keys);
    expect(Object.keys(await home.describe()).sort()).toEqual([...new Set(entries)].sort());
  });

  test.each(LISTS)('by a seed without %s', async (path) => {
    await using home = await SeededHome.open(SEED);
    const before = await home.describe();
    expect(await home.apply(editSeed(SEED, path, undefined))).toContain('no longer in the seed');
    expect(await home.describe()).toEqual(before);
  });

  test.each([
    ['keys.0.materials', 'materials.'],
    ['keys.0.replicas', 'replicas.eu-west-1'],
    [`${A}.accessKeys`, 'accessKeys.AKIDROOT'],
  ])('by a seed without %s, which says so', async (path, name) => {
    await using home = await SeededHome.open(SEED);
    const before = await home.describe();
    const told = await home.apply(editSeed(SEED, path, undefined));
    expect(told).toContain(`keeps what the seed does not list: ${name}`);
    expect(await home.describe()).toEqual(before);
  });
});

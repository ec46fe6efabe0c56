// Every field of the seed's schema has a row here. Those of tokens need a daemon.
import { describe, expect, test } from 'vitest';
import { NEW_BUCKET } from '../../../src/aws/s3/records/buckets.js';
import { editSeed, listSeedFields, SeededHome } from '../../support/aws/seeded-home.js';
import {
  ACCOUNT,
  allow,
  inRegion,
  makePolicy,
  OTHER_ACCOUNT,
  ROOT,
} from '../../support/kms/kms-fixture.js';
import { policy, trusting } from '../../support/aws/principals-fixture.js';

const KeyId = 'mrk-1234abcd12ab34cd56ef1234567890ab';
const arn = (resource: string): string => `arn:aws:iam::${ACCOUNT}:${resource}`;
const material = (byte: number): string => Buffer.alloc(32, byte).toString('base64');
const keyPolicy = (Sid: string): string => makePolicy({ ...allow(arn('root')), Sid });
const bucketPolicy = (AWS: string): string =>
  makePolicy({ ...allow(AWS, 's3:GetObject'), Resource: 'arn:aws:s3:::letters/*' });
const ADMIN = 'arn:aws:iam::aws:policy/AdministratorAccess';
const READ_ONLY = 'arn:aws:iam::aws:policy/ReadOnlyAccess';

const GROUP = { path: '/first/', policies: { own: policy('kms:Sign') }, attached: [ADMIN] };
const PRINCIPAL = { ...GROUP, tags: { team: 'first' }, boundary: ADMIN };
const GRANT = { grantee: arn('user/carol'), operations: ['Decrypt'] };

const SEED = {
  accounts: {
    [ACCOUNT]: {
      organization: 'o-a1b2c3d4e5',
      accessKeys: [{ id: 'AKIDROOT', secret: 'first' }],
      policies: [
        { name: 'managed', path: '/first/', tags: { team: 'first' }, policy: policy('kms:Sign') },
      ],
      groups: [{ name: 'staff', ...GROUP }, { name: 'first' }, { name: 'second' }],
      users: [
        {
          name: 'alice',
          ...PRINCIPAL,
          groups: ['first'],
          accessKeys: [{ id: 'AKIDALICE', secret: 'first' }],
        },
      ],
      roles: [
        {
          name: 'app',
          ...PRINCIPAL,
          trust: trusting(ACCOUNT),
          description: 'first',
          maxSessionSeconds: 4_000,
        },
      ],
    },
  },
  keys: [
    {
      id: KeyId,
      replicas: ['eu-west-1'],
      material: material(1),
      materials: [material(2)],
      description: 'first',
      enabled: true,
      rotation: 100,
      policy: keyPolicy('First'),
      tags: { team: 'first', gone: '' },
      aliases: ['first'],
      grants: [
        {
          ...GRANT,
          name: 'first',
          retiring: arn('root'),
          encryptionContextSubset: { to: 'first' },
        },
        { ...GRANT, encryptionContextEquals: { to: 'first' } },
      ],
    },
  ],
  buckets: [
    {
      name: 'letters',
      kmsKey: 'first',
      bucketKey: true,
      allowSseC: true,
      versioning: true,
      policy: bucketPolicy('*'),
      tags: { team: 'first', gone: '' },
    },
  ],
};

interface Row {
  /** the value of the edited file */
  readonly next: unknown;
  /** changes of `SEED` that the row starts from */
  readonly given?: Readonly<Record<string, unknown>>;
  /** where to edit, if not at the field's own path */
  readonly at?: string;
  readonly isRequired?: true;
}

type UserChange = (home: SeededHome) => Promise<unknown>;

const callKms =
  (action: Parameters<SeededHome['kms']['call']>[0], params: object = {}): UserChange =>
  (home) =>
    home.kms.call(action, { KeyId, ...params });
const changeBucket =
  (change: Parameters<SeededHome['changeBucket']>[1]): UserChange =>
  (home) =>
    home.changeBucket('letters', change);
const changeEncryption = (fields: object): UserChange =>
  changeBucket(({ encryption }) => ({ encryption: { ...encryption, ...fields } }));

const A = `accounts.${ACCOUNT}`;
const OWN_TAG = { key: 'own', value: '' };
const addGrant = callKms('CreateGrant', {
  GranteePrincipal: GRANT.grantee,
  Operations: ['Decrypt'],
});
const addAccessKey: UserChange = ({ iam }) => iam.call('CreateAccessKey', { UserName: 'alice' });

/** An edit takes effect, and what the user has done stays. */
const FOLLOWING: Record<string, Row & { readonly byUser: UserChange }> = {
  'keys.0.description': {
    next: 'second',
    byUser: callKms('UpdateKeyDescription', { Description: 'own' }),
  },
  'keys.0.enabled': {
    given: { 'keys.0.enabled': false },
    next: true,
    byUser: callKms('EnableKey'),
  },
  'keys.0.rotation': {
    next: 200,
    byUser: callKms('EnableKeyRotation', { RotationPeriodInDays: 300 }),
  },
  'keys.0.policy': {
    next: keyPolicy('Second'),
    byUser: callKms('PutKeyPolicy', { Policy: keyPolicy('Own') }),
  },
  'keys.0.tags': {
    next: { team: 'second', added: '' },
    byUser: callKms('TagResource', { Tags: [{ TagKey: 'team', TagValue: 'own' }] }),
  },
  'keys.0.aliases': {
    next: ['second'],
    byUser: ({ kms }) => kms.call('CreateAlias', { AliasName: 'alias/own', TargetKeyId: KeyId }),
  },
  'keys.0.grants': { next: [GRANT], byUser: addGrant },
  'keys.0.grants.0.name': { next: 'second', byUser: addGrant },
  'keys.0.grants.0.grantee': { next: arn('root'), isRequired: true, byUser: addGrant },
  'keys.0.grants.0.retiring': { next: GRANT.grantee, byUser: addGrant },
  'keys.0.grants.0.operations': { next: ['Encrypt'], isRequired: true, byUser: addGrant },
  'keys.0.grants.0.encryptionContextSubset': { next: { to: 'second' }, byUser: addGrant },
  'keys.0.grants.0.encryptionContextEquals': {
    at: 'keys.0.grants.1.encryptionContextEquals',
    next: { to: 'second' },
    byUser: addGrant,
  },
  'buckets.0.kmsKey': {
    next: 'second',
    byUser: changeEncryption({ algorithm: 'aws:kms', keyId: 'alias/own' }),
  },
  'buckets.0.bucketKey': { next: false, byUser: changeEncryption({ bucketKey: false }) },
  'buckets.0.allowSseC': { next: false, byUser: changeEncryption({ blocksCustomerKeys: true }) },
  'buckets.0.versioning': {
    next: false,
    byUser: changeBucket(() => ({ versioning: 'Suspended' })),
  },
  'buckets.0.policy': {
    next: bucketPolicy(arn('root')),
    byUser: changeBucket(() => ({
      policy: bucketPolicy('*').replace('Get', 'Put'),
      publicAccessBlock: undefined,
    })),
  },
  'buckets.0.tags': {
    next: { team: 'second', added: '' },
    byUser: changeBucket(({ tags }) => ({ tags: [...tags, OWN_TAG] })),
  },
  [`${A}.users.0.accessKeys`]: {
    next: [{ id: 'AKIDSECOND', secret: 'second' }],
    byUser: addAccessKey,
  },
  [`${A}.users.0.accessKeys.0.id`]: { next: 'AKIDSECOND', isRequired: true, byUser: addAccessKey },
  [`${A}.users.0.accessKeys.0.secret`]: { next: 'second', isRequired: true, byUser: addAccessKey },
};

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

const buildFirst = (given: Row['given'] = {}): object =>
  Object.entries(given).reduce<object>((seed, edit) => editSeed(seed, ...edit), SEED);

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

const callIam =
  (action: Parameters<SeededHome['iam']['call']>[0], params: object): UserChange =>
  ({ iam }) =>
    iam.call(action, params);
const revokeGrants: UserChange = async ({ kms }) => {
  const { Grants } = await kms.call('ListGrants', { KeyId });
  for (const { GrantId } of Grants) await kms.call('RevokeGrant', { KeyId, GrantId });
};
const ALICE = { UserName: 'alice' };
const ALICES_KEY = { ...ALICE, AccessKeyId: 'AKIDALICE' };
const APP = { RoleName: 'app' };

type Undoing = Pick<Row, 'given'> & { readonly byUser: UserChange };

/** The rows of `FOLLOWING` whose change only adds an element, and so takes no value away. */
const ADDING = /\.(?:aliases|grants|accessKeys)\b|^buckets.0.tags$/;

/** A test takes a value away. Only an override puts it back. */
const UNDOING: Record<string, Undoing> = {
  ...Object.fromEntries(Object.entries(FOLLOWING).filter(([path]) => !ADDING.test(path))),
  'enabled: true': { byUser: callKms('DisableKey') },
  'an empty description': {
    given: { 'keys.0.description': '' },
    byUser: callKms('UpdateKeyDescription', { Description: 'own' }),
  },
  'a rotation that was disabled': { byUser: callKms('DisableKeyRotation') },
  'a removed tag': { byUser: callKms('UntagResource', { TagKeys: ['gone'] }) },
  'a deleted alias': { byUser: ({ kms }) => kms.call('DeleteAlias', { AliasName: 'alias/first' }) },
  'revoked grants': { byUser: revokeGrants },
  "a replica's state": {
    byUser: ({ kms }) => kms.call('DisableKey', { KeyId }, inRegion(ROOT, 'eu-west-1')),
  },
  "a bucket's removed tags": { byUser: changeBucket(() => ({ tags: [] })) },
  "a bucket's deleted policy": { byUser: changeBucket(() => ({ policy: undefined })) },
  "a bucket's public access": {
    byUser: changeBucket(() => ({ publicAccessBlock: NEW_BUCKET.publicAccessBlock })),
  },
  'versioning: false': {
    given: { 'buckets.0.versioning': false },
    byUser: changeBucket(() => ({ versioning: 'Enabled' })),
  },
  'a deleted access key': { byUser: callIam('DeleteAccessKey', ALICES_KEY) },
  'a deactivated access key': {
    byUser: callIam('UpdateAccessKey', { ...ALICES_KEY, Status: 'Inactive' }),
  },
};

/** Every seed puts these back. */
const UNDOING_OF_IAM: Record<string, Undoing> = {
  "a user's policy": { byUser: callIam('DeleteUserPolicy', { ...ALICE, PolicyName: 'own' }) },
  "a user's group": { byUser: callIam('RemoveUserFromGroup', { ...ALICE, GroupName: 'first' }) },
  "a group's attached policy": {
    byUser: callIam('DetachGroupPolicy', { GroupName: 'staff', PolicyArn: ADMIN }),
  },
  "a role's boundary": { byUser: callIam('DeleteRolePermissionsBoundary', APP) },
  "a role's trust": {
    byUser: callIam('UpdateAssumeRolePolicy', { ...APP, PolicyDocument: trusting(OTHER_ACCOUNT) }),
  },
  'a managed policy': {
    byUser: callIam('CreatePolicyVersion', {
      PolicyArn: arn('policy/first/managed'),
      PolicyDocument: policy('kms:Verify'),
      SetAsDefault: true,
    }),
  },
};

test.each(Object.entries({ ...UNDOING, ...UNDOING_OF_IAM }))(
  "an override undoes a test's change each time: %s",
  async (name, row) => {
    const first = buildFirst(row.given);
    await using home = await SeededHome.open(first);
    const seeded = await home.describe();
    for (const mode of [undefined, 'layer'] as const) {
      await row.byUser(home);
      const changed = await home.describe();
      expect(changed).not.toEqual(seeded);
      await home.apply(first, mode);
      expect(await home.describe()).toEqual(name in UNDOING ? changed : seeded);
      await home.apply(first, 'override');
      expect(await home.describe()).toEqual(seeded);
    }
    const revision = await home.revision();
    expect(await home.apply(first, 'override')).toBe(await home.apply(first));
    expect(await home.revision()).toBe(revision);
  },
);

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

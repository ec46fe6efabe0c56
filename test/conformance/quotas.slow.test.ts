import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ResourceTags } from '../../src/cluster/records/resource-tags.js';
import { LIMITS } from '../../src/core/limits.js';
import { MemoryStore } from '../../src/store/memory.js';
import { InProcessHsm, PASSWORDS } from '../support/hsm/in-process-hsm.js';
import { KmsFixture, ROOT } from '../support/kms/kms-fixture.js';
import { ACCOUNT, policy, PrincipalsFixture, trusting } from '../support/aws/principals-fixture.js';

/** Reduces the large limits for these tests, and leaves the others unchanged. */
vi.mock(import('../../src/core/limits.js'), async (original) => {
  const { LIMITS: actual } = await original();
  const small = {
    kms_keys_max: 12,
    kms_grants_per_key_max: 12,
    hsm_users_max: 6,
    iam_users_max: 12,
    iam_roles_max: 12,
    iam_policies_max: 12,
    iam_instance_profiles_max: 12,
  };
  return { LIMITS: { ...actual, ...small } as unknown as typeof actual };
});

/** Adds the n-th resource of a kind. */
type Add = (n: number) => Promise<unknown>;

/**
 * Concurrently adds `more` resources than the quota allows, and checks that exactly that many are
 * refused.
 */
async function expectQuota(max: number, code: string, add: Add, more = 1): Promise<void> {
  const outcomes = await Promise.allSettled(Array.from({ length: max + more }, (_, n) => add(n)));
  const refusals = outcomes.flatMap((one) => (one.status === 'rejected' ? [one.reason] : []));
  expect(refusals).toEqual(Array(more).fill(expect.objectContaining({ code })));
}

const LIMIT = 'LimitExceededException';
const Operations = ['Encrypt'];
const GranteePrincipal = ROOT.principal.arn;

interface KmsRow {
  readonly what: string;
  readonly max: number;
  readonly code?: string;
  readonly begin?: (at: KmsFixture) => Promise<string>;
  readonly add: (
    at: KmsFixture,
    KeyId: string,
    n: number,
    kms: KmsFixture['kms'],
  ) => Promise<unknown>;
}

const createKey = async (at: KmsFixture): Promise<string> => (await at.createKey()).KeyId;
const KMS: readonly KmsRow[] = [
  {
    what: 'keys of an account',
    max: LIMITS.kms_keys_max,
    begin: async () => '',
    add: (at, _, _n, kms) => at.call('CreateKey', {}, ROOT, kms),
  },
  {
    what: 'aliases of a key',
    max: LIMITS.kms_aliases_per_key_max,
    add: (at, TargetKeyId, n, kms) =>
      at.call('CreateAlias', { AliasName: `alias/${n}`, TargetKeyId }, ROOT, kms),
  },
  {
    what: 'aliases that come from another key',
    max: LIMITS.kms_aliases_per_key_max,
    begin: async (at) => {
      // spread the aliases over two keys, because one cannot hold them all
      const others = [await createKey(at), await createKey(at)];
      for (let n = 0; n <= LIMITS.kms_aliases_per_key_max; n += 1) {
        const TargetKeyId = others[n % 2];
        await at.call('CreateAlias', { AliasName: `alias/${n}`, TargetKeyId });
      }
      return await createKey(at);
    },
    add: (at, TargetKeyId, n, kms) =>
      at.call('UpdateAlias', { AliasName: `alias/${n}`, TargetKeyId }, ROOT, kms),
  },
  {
    what: 'grants of a key',
    max: LIMITS.kms_grants_per_key_max,
    add: (at, KeyId, _, kms) =>
      at.call('CreateGrant', { KeyId, GranteePrincipal, Operations }, ROOT, kms),
  },
  {
    what: 'tags of a key',
    max: LIMITS.kms_tags_max,
    code: 'TagException',
    add: (at, KeyId, n, kms) =>
      at.call('TagResource', { KeyId, Tags: [{ TagKey: `${n}`, TagValue: '' }] }, ROOT, kms),
  },
  {
    what: 'rotations on demand of a key',
    max: LIMITS.kms_on_demand_rotations_max,
    add: (at, KeyId, _, kms) => at.call('RotateKeyOnDemand', { KeyId }, ROOT, kms),
  },
];

test.each(KMS)('$what', async ({ max, code = LIMIT, begin = createKey, add }) => {
  await using at = await KmsFixture.open();
  const key = await begin(at);
  await expectQuota(max, code, (n) => add(at, key, n, at.kms));
});

test.each(KMS)(
  '$what, across two daemons',
  async ({ max, code = LIMIT, begin = createKey, add }) => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const key = await begin(at);
    await expectQuota(max, code, (n) => add(at, key, n, n % 2 === 0 ? at.kms : another));
  },
);

test('many more aliases than a key may have', async () => {
  await using at = await KmsFixture.open();
  const TargetKeyId = await createKey(at);
  const add: Add = (n) => at.call('CreateAlias', { AliasName: `alias/${n}`, TargetKeyId });
  await expectQuota(LIMITS.kms_aliases_per_key_max, LIMIT, add, 30);
  const { Aliases } = await at.call('ListAliases', { KeyId: TargetKeyId, Limit: 100 });
  expect(Aliases).toHaveLength(LIMITS.kms_aliases_per_key_max);
});

const UserName = 'alice';
const RoleName = 'reader';
const AssumeRolePolicyDocument = trusting(ACCOUNT);
const PolicyDocument = policy('kms:*');
const PolicyArn = `arn:aws:iam::${ACCOUNT}:policy/one`;
const tag = (n: number): object => ({ Tags: [{ Key: `${n}`, Value: '' }] });

interface IamRow {
  readonly what: string;
  readonly max: number;
  readonly action: string;
  readonly params: (n: number) => object;
}
const IAM: readonly IamRow[] = [
  {
    what: 'users',
    max: LIMITS.iam_users_max - 1,
    action: 'CreateUser',
    params: (n) => ({ UserName: `user-${n}` }),
  },
  {
    what: 'roles',
    max: LIMITS.iam_roles_max - 1,
    action: 'CreateRole',
    params: (n) => ({ RoleName: `role-${n}`, AssumeRolePolicyDocument }),
  },
  {
    what: 'managed policies',
    max: LIMITS.iam_policies_max - 1,
    action: 'CreatePolicy',
    params: (n) => ({ PolicyName: `policy-${n}`, PolicyDocument }),
  },
  {
    what: 'instance profiles',
    max: LIMITS.iam_instance_profiles_max,
    action: 'CreateInstanceProfile',
    params: (n) => ({ InstanceProfileName: `profile-${n}` }),
  },
  {
    what: 'versions of a policy',
    max: LIMITS.iam_policy_versions_max - 1,
    action: 'CreatePolicyVersion',
    params: () => ({ PolicyArn, PolicyDocument }),
  },
  {
    what: 'access keys of a user',
    max: LIMITS.iam_access_keys_per_user_max,
    action: 'CreateAccessKey',
    params: () => ({ UserName }),
  },
  {
    what: 'tags of a user',
    max: LIMITS.iam_tags_max,
    action: 'TagUser',
    params: (n) => ({ UserName, ...tag(n) }),
  },
  {
    what: 'tags of a role',
    max: LIMITS.iam_tags_max,
    action: 'TagRole',
    params: (n) => ({ RoleName, ...tag(n) }),
  },
];

async function principals(): Promise<PrincipalsFixture> {
  const at = await PrincipalsFixture.open();
  await at.call('CreateUser', { UserName });
  await at.call('CreateRole', { RoleName, AssumeRolePolicyDocument });
  await at.call('CreatePolicy', { PolicyName: 'one', PolicyDocument });
  return at;
}

test.each(IAM)('$what', async ({ max, action, params }) => {
  await using at = await principals();
  await expectQuota(max, LIMIT, (n) => at.call(action, params(n)));
});

test('policies that are attached to a role', async () => {
  await using at = await principals();
  const max = LIMITS.iam_attached_policies_max;
  for (let n = 0; n <= max; n += 1) {
    await at.call('CreatePolicy', { PolicyName: `policy-${n}`, PolicyDocument });
  }
  const arn = (n: number): string => `arn:aws:iam::${ACCOUNT}:policy/policy-${n}`;
  await expectQuota(max, LIMIT, (n) =>
    at.call('AttachRolePolicy', { RoleName, PolicyArn: arn(n) }),
  );
});

test('users, across two daemons', async () => {
  await using at = await principals();
  await using another = await at.another();
  await expectQuota(LIMITS.iam_users_max - 1, LIMIT, (n) =>
    (n % 2 === 0 ? at : another).call('CreateUser', { UserName: `user-${n}` }),
  );
});

test('tags of a cluster', async () => {
  const tags = new ResourceTags(new MemoryStore());
  await expectQuota(LIMITS.resource_tags_max, 'CloudHsmResourceLimitExceededException', (n) =>
    tags.add('cluster-a', [{ key: `${n}`, value: '' }]),
  );
});

describe('users of an HSM', () => {
  let device: InProcessHsm;
  let session = 0;
  beforeEach(async () => {
    device = await InProcessHsm.founded();
    const password = 'after-activation';
    const before = await device.login('admin', PASSWORDS.admin);
    await device.ask('activate', { password }, { session: before });
    session = await device.login('admin', password);
  });
  afterEach(() => device[Symbol.dispose]());
  const create = (username: string, password = 'password-1'): Promise<unknown> =>
    device.ask('user-create', { username, role: 'crypto-user', password }, { session });

  test('the first ones requested are created, so every HSM has the same users', async () => {
    const capacity = LIMITS.hsm_users_max - device.device.users.size;
    const names = Array.from({ length: capacity + 2 }, (_, n) => `user_${n}`);
    const outcomes = await Promise.allSettled(names.map((name) => create(name)));
    const made = names.filter((_, at) => outcomes[at]?.status === 'fulfilled');
    expect(made).toEqual(names.slice(0, capacity));
    expect(device.device.users.size).toBe(LIMITS.hsm_users_max);
  });

  test('only the first of two users with the same name is created', async () => {
    const [first, second] = await Promise.allSettled([create('bob'), create('bob', 'password-2')]);
    expect(first.status).toBe('fulfilled');
    expect(second).toMatchObject({ reason: { code: 'HsmAlreadyExists' } });
    expect(await device.login('bob', 'password-1')).toBeGreaterThan(0);
  });
});

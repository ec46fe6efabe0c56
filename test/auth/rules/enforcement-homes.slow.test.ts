// @module-tag long
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { Actor, prepare, RuleScene, settle, type Story } from '../../support/aws/rule-scene.js';
import { ACCOUNT, allow, policy } from '../../support/aws/s3-scene.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { sampleSize } from '../../support/sample.js';

test('the rules about key stores and HSM users', async () => {
  await using scene = await KeyStoreScene.open();
  const root = new Actor(scene.account, ACCOUNT, {});
  const UserName = 'deployer';
  const permit = (...actions: string[]): Promise<unknown> =>
    root.iam('PutUserPolicy', {
      UserName,
      PolicyName: 'own',
      PolicyDocument: policy(allow(actions)),
    });
  await root.iam('CreateUser', { UserName });
  await permit('kms:*');
  const key = await root.iam('CreateAccessKey', { UserName });
  const deployer = new Actor(scene.account, ACCOUNT, {
    region: REGION,
    accessKeyId: key.one('AccessKeyId'),
    secretAccessKey: key.one('SecretAccessKey'),
  });
  const create = (): Promise<unknown> =>
    deployer.kms('CreateCustomKeyStore', {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: scene.cluster,
      TrustAnchorCertificate: scene.trustAnchor,
      KeyStorePassword: 'top-secret!',
    });

  const DENIED = /^AccessDeniedException: .* cloudhsm:DescribeClusters /;
  expect(await settle(create())).toMatch(DENIED);

  await scene.restart({ enforce: false });
  await startCheck(scene.account.daemon.home);
  await create();
  await scene.loginAsKmsUser();
  await scene.asAdmin('UserDelete', { username: 'kmsuser', role: 'crypto-user' });
  const report = await readCheck(scene.account.daemon.home);
  expect(report).toMatchObject({
    findings: [{ rule: 'key-store-permission' }],
    notes: [{ rule: 'kmsuser-password' }, { rule: 'logged-in-user' }],
  });
  expect(report.findings[0]?.subject).toMatch(/DescribeClusters, iam:CreateServiceLinkedRole$/);
  expect(JSON.stringify(report)).not.toContain('top-secret');

  await scene.restart({ enforce: true });
  expect(await settle(create())).toMatch(DENIED);
  // the service-linked role exists by now
  await permit('kms:*', 'cloudhsm:DescribeClusters');
  await create();
});

test("only --enforce asks for a key store's service-linked role, which AWS may have", async () => {
  for (const [enforce, answer] of [
    [undefined, /^CloudHsmClusterNotFoundException/],
    [true, /^AccessDeniedException: .* iam:CreateServiceLinkedRole /],
  ] as const) {
    await using scene = new RuleScene();
    await scene.start({ enforce });
    const { root } = await prepare(scene);
    await root.permit('app', allow(['kms:*', 'cloudhsm:DescribeClusters']));
    const creation = (await root.assume('app')).kms('CreateCustomKeyStore', {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: 'cluster-22222222222',
      TrustAnchorCertificate: 'a certificate',
      KeyStorePassword: 'topsecret',
    });
    expect(await settle(creation)).toMatch(answer);
  }
});

test('a home keeps its partition and its ids, which only --no-enforce hides', async () => {
  await using scene = new RuleScene();
  await scene.start({ enforce: false });
  const { root, KeyId, share, app, id } = await prepare(scene);
  await Promise.all([share(app), root.shareBucket(app), root.createRole('next', app)]);
  await root.grant(KeyId, app);
  await root.recreate('app');
  const read = async (): Promise<unknown[]> => [
    (await root.kms('GetKeyPolicy', { KeyId }))['Policy'],
    JSON.stringify(await root.kms('ListGrants', { KeyId })),
    await root.s3('GET', 'policy'),
    JSON.stringify(
      (await root.iam('GetRole', { RoleName: 'next' })).document('AssumeRolePolicyDocument'),
    ),
  ];
  for (const text of await read()) expect(text).toContain(`"${app}"`);
  await scene.daemon.down();
  await scene.start({ region: undefined });
  for (const text of await read()) expect(text).toContain(`"${id}"`);
});

test('an existing home does not move to another partition', async () => {
  await using scene = new RuleScene();
  await scene.start({ region: 'us-east-1' });
  await scene.daemon.down();
  await expect(scene.start()).rejects.toThrow('give --region us-east-1');
  await scene.start({ region: 'us-east-1' });
  expect(await (await scene.begin()).createKey()).toMatch(/^arn:aws:kms:us-gov-west-1:/);
});

test.for([undefined, true])(
  'a seed with arn:aws works in GovCloud, and binds its grants (enforce: %s)',
  async (enforce) => {
    await using scene = new RuleScene();
    const trust = policy(allow('sts:AssumeRole', { Principal: { AWS: ACCOUNT } }));
    const attached = ['arn:aws:iam::aws:policy/IAMReadOnlyAccess'];
    const grants = [{ grantee: `arn:aws:iam::${ACCOUNT}:role/app`, operations: ['Encrypt'] }];
    const seed = scene.daemon.writeSeed({
      accounts: {
        [ACCOUNT]: {
          roles: [
            { name: 'app', trust },
            { name: 'reader', trust, attached },
          ],
        },
      },
      keys: [{ aliases: ['alias/app'], grants }],
    });
    await scene.start({ seed, enforce });
    const root = new Actor(scene, ACCOUNT, {});
    await (await root.assume('reader')).iam('ListRoles', {});
    await (await root.assume('app')).encrypt('alias/app');
    expect(await settle((await root.recreate('app')).encrypt('alias/app'))).toMatch(
      /^AccessDenied/,
    );
  },
);

interface Choice {
  readonly role: string;
  readonly partition: string;
}
const name = (root: Actor, { role, partition }: Choice): string =>
  root.arn(`role/${role}`, partition);

const STEPS = {
  create:
    ({ role }) =>
    ({ root, app }) =>
      root.createRole(role, app),
  delete:
    ({ role }) =>
    ({ root }) =>
      root.iam('DeleteRole', { RoleName: role }),
  recreate:
    ({ role }) =>
    ({ root }) =>
      root.recreate(role),
  permit:
    ({ role, partition }) =>
    ({ root }) =>
      root.permit(
        role,
        allow('kms:CreateKey'),
        allow('kms:*', { Resource: `arn:${partition}:kms:*` }),
      ),
  shareKey:
    (choice) =>
    ({ root, share }) =>
      share(name(root, choice)),
  shareBucket:
    (choice) =>
    ({ root }) =>
      root.shareBucket(name(root, choice)),
  grant:
    (choice) =>
    ({ root, KeyId }) =>
      root.grant(KeyId, name(root, choice), { Name: 'own' }),
  encrypt:
    ({ role }) =>
    async ({ root, KeyId }) =>
      (await root.assume(role)).encrypt(KeyId),
  list:
    ({ role }) =>
    async ({ root }) =>
      (await root.assume(role)).s3('GET'),
  chain:
    () =>
    async ({ root }) =>
      (await root.assume('app')).assume('next'),
  createKey:
    ({ role }) =>
    async ({ root }) =>
      (await root.assume(role)).createKey({ MultiRegion: true }),
} satisfies Record<string, (choice: Choice) => Story>;

const mostly = (usual: string, rare: string, weight: number): fc.Arbitrary<string> =>
  fc.oneof({ arbitrary: fc.constant(usual), weight }, fc.constant(rare));

test('random requests have their first finding exactly where --enforce refuses one', async () => {
  await using lenient = new RuleScene();
  await using strict = new RuleScene();
  await Promise.all([lenient.start({ enforce: false }), strict.start({ enforce: true })]);
  const step = fc.record({
    kind: fc.constantFrom(...(Object.keys(STEPS) as (keyof typeof STEPS)[]), 'recreate', 'encrypt'),
    role: mostly('app', 'next', 5),
    partition: mostly('aws-us-gov', 'aws', 15),
  });
  const endings = new Set<string>();
  const property = fc.property(fc.array(step, { minLength: 12, maxLength: 16 }), async (steps) => {
    const accounts = await Promise.all([prepare(lenient), prepare(strict)]);
    for (const { kind, ...choice } of steps) {
      const story: Story = STEPS[kind](choice);
      const [here, enforced] = await Promise.all(accounts.map((one) => settle(story(one))));
      const [finding] = (await lenient.report()).findings;
      expect(enforced === 'ok', enforced).toBe(here === 'ok' && !finding);
      if (!finding) continue;
      expect(here).toBe('ok');
      expect((await strict.report()).findings).toMatchObject([{ rule: finding.rule }]);
      // from here on, the two installations differ
      return void endings.add(finding.rule);
    }
    endings.add('no finding');
  });
  await fc.assert(property, { seed: fuzzSeed(), numRuns: sampleSize(20, 50) });
  expect([...endings]).toEqual(expect.arrayContaining(['no finding', 'recreated-principal']));
}, 300_000);

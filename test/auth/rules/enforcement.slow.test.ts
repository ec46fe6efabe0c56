// Sends the same requests to installations that enforce none, some and all of AWS's rules.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AWS_RULES, type AwsRuleId } from '../../../src/protocol/rules/aws-rules.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import {
  appWith,
  createCluster,
  toStandard,
  when,
  BREACHES,
} from '../../support/aws/rule-breaches.js';
import {
  OPT_IN_RULES,
  prepare,
  RuleScene,
  settle,
  type Story,
} from '../../support/aws/rule-scene.js';
import { allow, policy } from '../../support/aws/s3-scene.js';
import { keyspan } from '../../support/daemon/command.js';

let lenient: RuleScene;
let usual: RuleScene;
let strict: RuleScene;
beforeAll(async () => {
  [lenient, usual, strict] = [new RuleScene(), new RuleScene(), new RuleScene()];
  await Promise.all([
    lenient.start({ enforce: false }),
    usual.start(),
    strict.start({ enforce: true }),
  ]);
});
afterAll(() => Promise.all([lenient, usual, strict].map((one) => one[Symbol.asyncDispose]())));

const GENERATED_ID = /[\da-f-]{36}|\d{12}/g;

test.each(BREACHES)(
  '%s is reported, and may be refused with %s (%#)',
  async (rule, error, story) => {
    const answers = [
      [lenient, /^ok$/],
      [usual, OPT_IN_RULES.includes(rule) ? /^ok$/ : error],
      [strict, error],
    ] as const;
    const findings = [];
    for (const [scene, answer] of answers) {
      expect(await settle(story(await prepare(scene)))).toMatch(answer);
      findings.push(...(await scene.report()).findings);
    }
    const finding = { rule, outcome: 'refused', count: 1 };
    expect(findings).toMatchObject([finding, finding, finding]);
    // a baseline must hold in every mode
    const subjects = findings.map(({ subject }) => subject.replaceAll(GENERATED_ID, ''));
    expect(new Set(subjects).size).toBe(1);
  },
);

/** These need more than AWS requests to an account, so other files try them in each mode. */
const TESTED_ELSEWHERE = {
  'enforcement-homes.slow.test.ts': ['key-store-permission'],
  'cluster-subnet.slow.test.ts': ['cluster-subnet'],
  'stored-data.slow.test.ts': ['multi-prime-key'],
  'client-rules.slow.test.ts': ['token-attribute', 'zero-key-quorum', 'enforcement-login'],
  'no mode changes them': ['seeded-policy', 'missing-wait', 'authentication'],
};

test('every rule that can be enforced is tried', () => {
  const tried = [BREACHES.map(([rule]) => rule), ...Object.values(TESTED_ELSEWHERE)].flat();
  const certain = Object.entries(AWS_RULES).filter(([, { outcome }]) => outcome === undefined);
  expect(new Set(tried)).toEqual(new Set(certain.map(([rule]) => rule)));
});

test('a denial that the predecessor would have got too is no finding', async () => {
  const { root, KeyId, share, app } = await prepare(usual);
  await Promise.all([root.grant(KeyId, app), root.shareBucket(app)]);
  const other = await root.createKey();
  await share(app);
  const again = await root.recreate('app');
  expect(await settle(again.encrypt(other))).toMatch(/^AccessDenied/);
  expect(await settle(again.s3('GET', 'policy'))).toMatch(/^AccessDenied/);
  expect((await usual.report()).findings).toEqual([]);
});

const UNCERTAINTIES: [AwsRuleId, Story][] = [
  ['other-account', ({ share }) => share('arn:aws-us-gov:iam::999999999999:role/partner')],
  [
    'service-principal',
    ({ root }) => {
      const Service = ['logs.us-gov-west-1.amazonaws.com', 'lamda.amazonaws.com'];
      const Principal = { AWS: root.account, Service };
      return root.createKey({ Policy: policy(allow('kms:*', { Principal, Resource: '*' })) });
    },
  ],
  [
    'ec2-permission',
    async ({ root }) => {
      await root.iam('CreateServiceLinkedRole', { AWSServiceName: 'cloudhsm.amazonaws.com' });
      await createCluster(await appWith(root, allow('cloudhsm:*'), allow('ec2:Create*')));
    },
  ],
  [
    'permission-condition',
    async ({ root }) => {
      const ofTeam = allow('kms:PutKeyPolicy', when('aws:ResourceTag/team', 'post'));
      const app = await appWith(root, allow('kms:CreateKey'), ofTeam);
      await app.createKey({ Policy: root.keyPolicy() });
    },
  ],
  [
    'unknown-variable',
    ({ root }) => root.permit('app', allow('kms:*', when('kms:RequestAlias', 'alias/${name}'))),
  ],
  [
    'unknown-condition-key',
    ({ root }) => root.permit('app', allow('kms:*', when('kms:RequestAliases', 'alias/a'))),
  ],
  [
    'missing-set-operator',
    ({ root }) => root.permit('app', allow('kms:*', when('kms:ResourceAliases', 'alias/a'))),
  ],
  ...['us-esat-1', 'af-south-1'].map((region): [AwsRuleId, Story] => [
    'service-region',
    ({ root }) => {
      const Principal = { AWS: root.account, Service: `logs.${region}.amazonaws.com` };
      return root.createKey({ Policy: policy(allow('kms:*', { Principal, Resource: '*' })) });
    },
  ]),
  [
    'via-service-suffix',
    ({ root }) =>
      root.permit('app', allow('kms:*', when('kms:ViaService', 's3.cn-north-1.amazonaws.com.cn'))),
  ],
  [
    'condition-partition',
    ({ root, app }) =>
      root.permit('app', allow('kms:*', when('aws:PrincipalArn', toStandard(app)))),
  ],
  ['region-partition', ({ root }) => root.in('cn-north-1').kms('ListKeys', {})],
  ['unknown-region', ({ root }) => root.in('us-gov-north-9').kms('ListKeys', {})],
];

test.each(UNCERTAINTIES)('%s is only mentioned, even with --enforce', async (rule, story) => {
  await story(await prepare(strict));
  const notes = [{ rule, outcome: 'uncertain' }];
  expect(await strict.report()).toMatchObject({ findings: [], notes });
});

const CORRECT: Record<string, Story> = {
  'creating a key without kms:PutKeyPolicy, in each way that AWS allows': async ({ root, app }) => {
    const creator = await appWith(root, allow('kms:CreateKey'));
    await creator.createKey();
    await creator.createKey({ Policy: root.keyPolicy(app) });
    await creator.createKey({ Policy: root.keyPolicy(), BypassPolicyLockoutSafetyCheck: true });
  },
  "IAM's own variables, also in the account of an ARN": ({ root }) => {
    const Resource = ['arn:*:kms:*:${aws:PrincipalAccount}:key/*', 'arn:*:s3:::${aws:userid}${*}'];
    return root.permit('app', allow('kms:*', { Resource }));
  },
  'attaching any managed policy': ({ root }) => {
    const PolicyArn = 'arn:aws-us-gov:iam::aws:policy/AWSXRayDaemonWriteAccess';
    return root.iam('AttachRolePolicy', { RoleName: 'app', PolicyArn });
  },
  "naming a service-linked role that AWS's managed policies name": async ({ root, share }) => {
    const AWSServiceName = 'events.amazonaws.com';
    await root.iam('CreateServiceLinkedRole', { AWSServiceName });
    await share(
      root.arn(`role/aws-service-role/${AWSServiceName}/AWSServiceRoleForCloudWatchEvents`),
    );
  },
  'saving the same policy for a recreated role': async ({ root, KeyId, share, app }) => {
    await share(app);
    const again = await root.recreate('app');
    await share(app);
    await again.encrypt(KeyId);
  },
  'repeating a named grant for a recreated role': async ({ root, KeyId, share, app }) => {
    await share(app);
    await root.grant(KeyId, app, { Name: 'own' });
    const again = await root.recreate('app');
    await root.grant(KeyId, app, { Name: 'own' });
    await again.encrypt(KeyId);
  },
  'a recreated role that has a policy of its own': async ({ root, KeyId, share, app }) => {
    await share(app);
    await root.recreate('app');
    await (await appWith(root, allow('kms:*', { Resource: 'arn:*:kms:*:*:key/*' }))).encrypt(KeyId);
  },
  'a renamed user whom policies name': async ({ root, KeyId, share }) => {
    const [user, arn] = [await root.createUser('old'), root.arn('user/old')];
    await Promise.all([share(arn), root.shareBucket(arn), root.createRole('next', arn)]);
    await root.iam('UpdateUser', { UserName: 'old', NewUserName: 'new', NewPath: '/team/' });
    await Promise.all([user.encrypt(KeyId), user.s3('GET'), user.assume('next')]);
    const { Policy } = await root.kms('GetKeyPolicy', { KeyId });
    expect(Policy).toContain(root.arn('user/team/new'));
    await root.kms('PutKeyPolicy', { KeyId, Policy });
  },
  "creating Security Lake's role": ({ root }) =>
    root.iam('CreateServiceLinkedRole', { AWSServiceName: 'securitylake.amazonaws.com' }),
  'naming a service-linked role': async ({ root, share }) => {
    const AWSServiceName = 'autoscaling.amazonaws.com';
    await root.iam('CreateServiceLinkedRole', { AWSServiceName, CustomSuffix: 'a' });
    await share(root.arn(`role/aws-service-role/${AWSServiceName}/AWSServiceRoleForAutoScaling_a`));
  },
  'a multi-Region key, with the narrowest permission': async ({ root }) => {
    const onlyKms = when('iam:AWSServiceName', 'mrk.kms.amazonaws.com');
    const app = await appWith(root, allow('kms:*'), allow('iam:CreateServiceLinkedRole', onlyKms));
    await app.createKey({ MultiRegion: true });
  },
  'a request that fails for another reason': async ({ root, KeyId, absent }) => {
    expect(await settle(root.grant(`${KeyId}0`, absent))).not.toBe('ok');
  },
};

test.each(Object.entries(CORRECT))('%s has no finding', async (_, story) => {
  for (const scene of [lenient, usual, strict]) {
    await story(await prepare(scene));
    expect(await scene.report()).toMatchObject({ findings: [], notes: [] });
  }
});

test('an accepted violation is no finding if its request fails afterwards', async () => {
  const { root, absent } = await prepare(usual);
  expect(await settle(root.createRole('app', absent))).toMatch(/^EntityAlreadyExists/);
  expect((await usual.report()).findings).toEqual([]);
});

test('a user does not escape a Deny by being renamed', async () => {
  const root = await lenient.begin();
  const user = await root.createUser('old');
  const all = allow('kms:*', { Principal: '*', Resource: '*' });
  const denial = { ...all, Effect: 'Deny', Principal: { AWS: root.arn('user/old') } };
  const KeyId = await root.createKey({ Policy: policy(all, denial) });
  await root.iam('UpdateUser', { UserName: 'old', NewUserName: 'new' });
  expect(await settle(user.encrypt(KeyId))).toMatch(/explicit deny/);
});

test('the check mentions reading a policy in which AWS would show an id', async () => {
  const { root, KeyId, share, app } = await prepare(lenient);
  await Promise.all([share(app), root.shareBucket(app)]);
  await root.recreate('app');
  await Promise.all([root.kms('GetKeyPolicy', { KeyId }), root.s3('GET', 'policy')]);
  const notes = [{ rule: 'orphaned-policy', count: 2 }];
  expect(await lenient.report()).toMatchObject({ findings: [], notes });
});

test('in GovCloud, a condition with arn:aws matches only without --enforce', async () => {
  const story: Story = async ({ root, KeyId, app }) =>
    (await appWith(root, allow('kms:*', when('aws:PrincipalArn', toStandard(app))))).encrypt(KeyId);
  await story(await prepare(lenient));
  await story(await prepare(usual));
  expect(await settle(story(await prepare(strict)))).toMatch(/^AccessDeniedException/);
});

test("a recreated role cannot list its predecessor's grants", async () => {
  const { root, KeyId, app } = await prepare(usual);
  const retiring = { RetiringPrincipal: app };
  await root.grant(KeyId, app, retiring);
  await root.recreate('app');
  const { GrantId } = await root.grant(KeyId, app, retiring);
  expect(await root.kms('ListRetirableGrants', retiring)).toMatchObject({ Grants: [{ GrantId }] });
});

test.each(['role/team/app', 'role/APP'])('the advice for %s gives the right ARN', async (name) => {
  const { root, share, app } = await prepare(lenient);
  await share(root.arn(name));
  expect((await lenient.report()).findings[0]?.advice).toContain(app);
});

test('a role that is created after the policy matches by name', async () => {
  const { root, KeyId, share, absent } = await prepare(lenient);
  await share(absent);
  await root.createRole('absent');
  await (await root.recreate('absent')).encrypt(KeyId);
  expect((await lenient.report()).findings).toMatchObject([{ rule: 'key-policy-principal' }]);
});

test("keyspan key create writes its policy in the installation's partition", async () => {
  const words = ['key', 'create', '--user', '444455556666'];
  expect(await keyspan(words, { home: strict.daemon.home.root })).toMatchObject({ code: 0 });
});

test('a finding names its caller, and the test that owns the account', async () => {
  const { root, share, absent } = await prepare(lenient);
  const { home } = lenient.daemon;
  for (const [name, account] of [
    ['guilty', root.account],
    ['innocent', '999999999999'],
  ] as const) {
    const begun = { name, pid: process.pid, owner: process.pid, isGroup: false };
    const { id } = (await callOperator(home, 'TestBegin', begun)) as { id: number };
    await callOperator(home, 'TestAccount', { id, account });
  }
  await share(absent);
  const firstCall = { function: 'kms:PutKeyPolicy', caller: root.arn('root'), test: 'guilty' };
  expect((await lenient.report()).findings).toMatchObject([{ firstCall }]);
});

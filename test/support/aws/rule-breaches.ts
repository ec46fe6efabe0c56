// A request that breaks each of AWS's rules, and the error with which AWS refuses it.
import type { AwsRuleId } from '../../../src/protocol/rules/aws-rules.js';
import { keyspan } from '../daemon/command.js';
import type { Actor, Story } from './rule-scene.js';
import { allow } from './s3-scene.js';

export async function appWith(root: Actor, ...statements: object[]): Promise<Actor> {
  await root.permit('app', ...statements);
  return await root.assume('app');
}

async function withoutToken({ root, app, home }: Parameters<Story>[0]): Promise<Actor> {
  await root.permit('app', allow(['kms:*', 's3:*']));
  const { stdout } = await keyspan(['env', '--json', '--as', app], { home: home.root });
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } =
    JSON.parse(stdout);
  return root.withKey({ accessKeyId, secretAccessKey });
}

async function dropStsToken(
  root: Actor,
): Promise<{ accessKeyId: string; secretAccessKey: string }> {
  const { accessKeyId, secretAccessKey } = await root.requestSession('app');
  return { accessKeyId, secretAccessKey };
}

export const createCluster = (actor: Actor, more = {}): Promise<unknown> =>
  actor.json('cloudhsm', 'CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: 'FIPS',
    SubnetIds: ['subnet-0000000000000000a'],
    ...more,
  });
export const toStandard = (arn: string): string => arn.replace('aws-us-gov', 'aws');
export const when = (key: string, value: string): object => ({
  Resource: '*',
  Condition: { StringEquals: { [key]: value } },
});
const READ_ONLY = 'arn:aws:iam::aws:policy/IAMReadOnlyAccess';
const INVALID = /^MalformedPolicyDocumentException: .* one or more invalid principals\.$/;

const LOCKOUT = /^MalformedPolicyDocumentException: The new key policy will not allow you/;

export const BREACHES: [AwsRuleId, RegExp, Story][] = [
  ['key-policy-principal', INVALID, ({ share, absent }) => share(absent)],
  [
    'key-policy-principal',
    INVALID,
    async ({ root, absent }) => {
      const KeyId = await root.createKey({ MultiRegion: true });
      await root.kms('ReplicateKey', {
        KeyId,
        ReplicaRegion: 'us-gov-east-1',
        Policy: root.keyPolicy(absent),
      });
    },
  ],
  [
    'grant-principal',
    /^InvalidArnException: ARN does not refer to a valid principal: .*absent$/,
    ({ root, KeyId, app, absent }) => root.grant(KeyId, app, { RetiringPrincipal: absent }),
  ],
  [
    'ml-dsa-import',
    /^ValidationException: KeySpec ML_DSA_44 is not supported for Origin EXTERNAL$/,
    ({ root }) =>
      root.createKey({ KeySpec: 'ML_DSA_44', KeyUsage: 'SIGN_VERIFY', Origin: 'EXTERNAL' }),
  ],
  [
    'impossible-replica',
    /^ValidationException: Region eu-west-1 is not a valid Region/,
    async ({ root }) => {
      const KeyId = await root.createKey({ MultiRegion: true });
      await root.kms('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
    },
  ],
  [
    'trust-policy-principal',
    /^MalformedPolicyDocument: Invalid principal in policy: "AWS":".*absent"$/,
    ({ root, absent }) => root.createRole('next', absent),
  ],
  [
    'bucket-policy-principal',
    /^MalformedPolicy: Invalid principal in policy$/,
    ({ root, absent }) => root.shareBucket(absent),
  ],
  [
    'recreated-principal',
    /^AccessDeniedException: .* kms:Encrypt /,
    async ({ root, app }) => {
      const key = await root.createKey({ Policy: root.keyPolicy(app) });
      await (await root.recreate('app')).encrypt(key);
    },
  ],
  [
    'recreated-principal',
    /^AccessDeniedException: .* kms:Encrypt /,
    async ({ root, KeyId, app }) => {
      await root.grant(KeyId, app);
      await (await root.recreate('app')).encrypt(KeyId);
    },
  ],
  [
    'recreated-principal',
    /^AccessDeniedException: .* kms:CreateAlias /,
    async ({ root, KeyId, share, app }) => {
      await share(app);
      await root.recreate('app');
      const again = await appWith(root, allow('kms:*', { Resource: 'arn:*:kms:*:*:alias/*' }));
      await again.kms('CreateAlias', { AliasName: 'alias/app', TargetKeyId: KeyId });
    },
  ],
  [
    'recreated-principal',
    /^AccessDeniedException: .* kms:RetireGrant /,
    async ({ root, KeyId, app }) => {
      const { GrantId } = await root.grant(KeyId, app, { RetiringPrincipal: app });
      await (await root.recreate('app')).kms('RetireGrant', { KeyId, GrantId });
    },
  ],
  [
    'recreated-principal',
    /^AccessDenied: .* s3:ListBucket /,
    async ({ root, app }) => {
      await root.shareBucket(app);
      await (await root.recreate('app')).s3('GET');
    },
  ],
  [
    'recreated-principal',
    /^AccessDenied: .* sts:AssumeRole /,
    async ({ root, app }) => {
      await root.createRole('next', app);
      await (await root.recreate('app')).assume('next');
    },
  ],
  [
    'deleted-principal',
    INVALID,
    async ({ root, KeyId, share, app }) => {
      await share(app);
      await root.iam('DeleteRole', { RoleName: 'app' });
      await root.kms('PutKeyPolicy', { KeyId, ...(await root.kms('GetKeyPolicy', { KeyId })) });
    },
  ],
  [
    'principal-partition',
    INVALID,
    async ({ root, KeyId, share, app }) => {
      await share(toStandard(app));
      await (await root.assume('app')).encrypt(KeyId);
    },
  ],
  [
    'resource-partition',
    /^MalformedPolicyDocument: Partition "aws" is not valid for resource "arn:aws:kms:/,
    async ({ root, KeyId }) =>
      (await appWith(root, allow('kms:*', { Resource: toStandard(KeyId) }))).encrypt(KeyId),
  ],
  [
    'resource-partition',
    /^MalformedPolicy: Policy has invalid resource$/,
    ({ root, app }) => root.shareBucket(app, 'aws'),
  ],
  [
    'parameter-partition',
    /^NotFoundException/,
    ({ root, KeyId }) => root.encrypt(toStandard(KeyId)),
  ],
  [
    'parameter-partition',
    /^NoSuchEntity/,
    ({ root }) => root.iam('AttachRolePolicy', { RoleName: 'app', PolicyArn: READ_ONLY }),
  ],
  [
    'multi-region-permission',
    /^AccessDeniedException: .* iam:CreateServiceLinkedRole /,
    async ({ root }) => (await appWith(root, allow('kms:*'))).createKey({ MultiRegion: true }),
  ],
  [
    'log-key-permission',
    /^AccessDeniedException: The specified KMS key does not exist or is not allowed/,
    async ({ root }) => {
      const Principal = { AWS: root.account, Service: 'logs.amazonaws.com' };
      const statement = allow('kms:*', { Principal, Resource: '*' });
      const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [statement] });
      const group = { logGroupName: 'app', kmsKeyId: await root.createKey({ Policy }) };
      return (await appWith(root, allow('logs:*'))).json('logs', 'CreateLogGroup', group);
    },
  ],
  [
    'cluster-permission',
    /^AccessDeniedException: .* iam:CreateServiceLinkedRole /,
    async ({ root }) => createCluster(await appWith(root, allow('cloudhsm:*'), allow('ec2:*'))),
  ],
  [
    'network-permission',
    /^CloudHsmAccessDeniedException: .* ec2:CreateSecurityGroup /,
    async ({ root }) => createCluster(await appWith(root, allow('cloudhsm:*'), allow('iam:*'))),
  ],
  [
    'key-policy-permission',
    LOCKOUT,
    async ({ root }) =>
      (await appWith(root, allow('kms:CreateKey'))).createKey({ Policy: root.keyPolicy() }),
  ],
  [
    'key-policy-permission',
    LOCKOUT,
    async ({ root }) => {
      const KeyId = await root.createKey({ MultiRegion: true });
      const app = await appWith(root, allow('kms:CreateKey'), allow('kms:ReplicateKey'));
      const Policy = root.keyPolicy();
      await app.kms('ReplicateKey', { KeyId, ReplicaRegion: 'us-gov-east-1', Policy });
    },
  ],
  [
    'key-policy-permission',
    LOCKOUT,
    async ({ root, KeyId, share, app }) => {
      await share(app);
      await (await root.assume('app')).kms('PutKeyPolicy', { KeyId, Policy: root.keyPolicy() });
    },
  ],
  [
    'template-placeholder',
    /^MalformedPolicyDocument: The policy failed legacy parsing$/,
    ({ root }) => root.permit('app', allow('kms:*', { Resource: 'arn:*:kms:${region}:*:key/*' })),
  ],
  [
    'ownership-permission',
    /^AccessDenied: .* s3:PutBucketOwnershipControls /,
    async ({ root }) => {
      await root.s3('DELETE');
      const app = await appWith(root, allow('s3:CreateBucket'));
      await app.createBucket({ 'x-amz-object-ownership': 'BucketOwnerPreferred' });
    },
  ],
  [
    'session-token',
    /^UnrecognizedClientException/,
    async (account) => (await withoutToken(account)).encrypt(account.KeyId),
  ],
  [
    'session-token',
    /^InvalidAccessKeyId/,
    async (account) => (await withoutToken(account)).s3('GET'),
  ],
  [
    'session-token',
    /^UnrecognizedClientException/,
    async ({ root }) => root.withKey(await dropStsToken(root)).kms('ListKeys', {}),
  ],
  [
    'cluster-mode',
    /^CloudHsmInvalidRequestException: Mode is a required argument/,
    ({ root }) => createCluster(root, { Mode: undefined }),
  ],
  [
    'log-group-key',
    /^AccessDeniedException: The specified KMS key does not exist or is not allowed/,
    ({ root, KeyId }) =>
      root.json('logs', 'CreateLogGroup', { logGroupName: 'app', kmsKeyId: KeyId }),
  ],
  [
    'empty-context-value',
    /^ValidationException: Invalid EncryptionContext$/,
    ({ root, KeyId }) =>
      root.kms('Encrypt', { KeyId, Plaintext: 'aGk=', EncryptionContext: { tenant: '' } }),
  ],
];

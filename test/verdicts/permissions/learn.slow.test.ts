// @module-tag python
import { createRequire } from 'node:module';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { LearnedPolicy } from '../../../src/verdicts/analysis/learned-policy.js';
import { type Keyspan, startKeyspan } from '../../../src/testing/testing.js';
import {
  allow,
  ENCRYPT,
  encryptWith,
  LIST_KEYS,
  runScript,
  seedRole,
  toPolicy,
  USE_KIT_KEY,
} from '../../support/aws/role-project.js';

const PROGRAM = packageFile('test/support/aws/applications.cjs');
const applications = createRequire(import.meta.url)(PROGRAM) as Record<
  string,
  (config: object) => Promise<void>
>;

const sharing = (actions: string[]): object => ({
  account: '444455556666',
  policy: toPolicy([allow(actions, { Principal: { AWS: '123456789012' } })]),
});
const SEED = {
  keys: [
    { aliases: ['app'] },
    { aliases: ['release'], keySpec: 'ECC_NIST_P256', keyUsage: 'SIGN_VERIFY' },
    { aliases: ['shared'], ...sharing(['kms:Encrypt', 'kms:Decrypt']) },
    { id: '1234abcd-12ab-34cd-56ef-1234567890ab', ...sharing(['kms:CreateGrant']) },
  ],
  buckets: [
    { name: 'letters', kmsKey: 'alias/app' },
    { name: 'cached', kmsKey: 'alias/app', bucketKey: true },
  ],
};

let keyspan: Keyspan;
beforeAll(async () => {
  // as in a real account, the keys that have an alias have other ids than where the policy is from
  const keys = SEED.keys.map((key, at) => ({
    id: `00000000-0000-4000-8000-00000000000${at}`,
    ...key,
  }));
  keyspan = await startKeyspan({ hsms: 1, seed: { ...SEED, keys } });
});
afterAll(() => keyspan.stop());

async function runWith(name: string, statements: readonly object[]): Promise<void> {
  const roles = [{ name, policies: { own: toPolicy(statements) } }];
  await keyspan.seed({ accounts: { [keyspan.accountId]: { roles } } });
  await applications[name]?.((await keyspan.as(`role/${name}`)).aws);
}

test.each([
  ['envelope', 'Decrypt GenerateDataKey', /kms:EncryptionContext:to/],
  ['signing', 'GetPublicKey Sign Verify', /key policy of alias\/release needs:\n.*YOUR-ROLE/],
  [
    'reEncryption',
    'CreateAlias CreateKey Encrypt ReEncryptFrom ReEncryptTo TagResource',
    /With kms:TagResource/,
  ],
  [
    'upload',
    'Decrypt GenerateDataKey PutObject',
    /kms:Decrypt \(called by S3\)[^]*s3:AbortMultipartUpload/,
  ],
  [
    'bucketKey',
    'GenerateDataKey GetObject ListAllMyBuckets ListBucket PutObject',
    /1 {2}s3:ListBucket \(only in requests that failed\)/,
  ],
  ['grant', 'CreateGrant Encrypt RetireGrant', /Replace key\/1234abcd/],
  ['otherAccount', 'Decrypt Encrypt', /alias\/shared is in the account 444455556666/],
  ['replica', 'CreateKey CreateServiceLinkedRole ReplicateKey', /allows every key/],
])('the policy for %s passes elsewhere, and needs each action', async (name, actions, remark) => {
  const { code, stdout, stderr } = await runScript('permissions', SEED, `node ${PROGRAM} ${name}`);
  expect([code, stderr]).toEqual([0, expect.stringMatching(remark)]);
  const { Statement } = JSON.parse(stdout) as LearnedPolicy;
  const single = Statement.flatMap((one) => one.Action.map((Action) => ({ ...one, Action })));
  const names = new Set(single.map(({ Action }) => Action.replace(/.*:/, '')));
  expect([...names].sort().join(' ')).toBe(actions);
  await runWith(name, Statement);
  // only an account's first multi-Region key needs the service-linked role
  for (const removed of single.filter(({ Action }) => Action !== 'iam:CreateServiceLinkedRole')) {
    const fewer = single.filter((one) => one !== removed);
    await expect(runWith(name, fewer)).rejects.toThrow(
      `not authorized to perform: ${removed.Action}`,
    );
  }
});

test('a denial in the proof fails it, even if the command ignores the denial', async () => {
  const script = `${ENCRYPT}; echo >> runs; [ $(wc -l < runs) != 3 ] || ${LIST_KEYS} || true`;
  const stderr = expect.stringMatching(/kms:ListKeys[^]*The proof failed/);
  expect(await runScript('permissions', seedRole(), script)).toMatchObject({
    code: 1,
    stdout: '',
    stderr,
  });
});

test('a key policy still applies, and its missing statement is shown', async () => {
  const policy = toPolicy([allow('kms:Put*', { Principal: { AWS: '123456789012' } })]);
  const seed = { keys: [{ aliases: ['app'], policy }] };
  const stderr = expect.stringMatching(/add to the key policy of[^]*add --as role\/NAME/);
  expect(await runScript('permissions', seed, ENCRYPT)).toMatchObject({
    code: 22,
    stdout: '',
    stderr,
  });
});

test('a command that makes no request gets no policy', async () => {
  const stderr = expect.stringContaining('No request arrived');
  expect(await runScript('permissions', seedRole(), 'true')).toMatchObject({
    code: 1,
    stdout: '',
    stderr,
  });
});

test('an assumed role gets its own policy, and a new cluster the list of EC2 actions', async () => {
  const trust = toPolicy([
    { Effect: 'Allow', Principal: { AWS: '123456789012' }, Action: 'sts:*' },
  ]);
  const roles = [{ name: 'lister', trust, policies: { own: toPolicy([allow('kms:*')]) } }];
  const script = `python3 - <<'END'
import boto3, os
url = os.environ['AWS_ENDPOINT_URL']
client = lambda name, **keys: boto3.client(name, endpoint_url=url, **keys)
hsm = client('cloudhsmv2')
cluster = hsm.create_cluster(HsmType='hsm2m.medium', SubnetIds=['subnet-0aaaaaaa'])['Cluster']
hsm.list_tags(ResourceId=cluster['ClusterId'])
role = 'arn:aws:iam::123456789012:role/lister'
key = client('sts').assume_role(RoleArn=role, RoleSessionName='job')['Credentials']
keys = dict(aws_access_key_id=key['AccessKeyId'], aws_secret_access_key=key['SecretAccessKey'],
            aws_session_token=key['SessionToken'])
client('kms', **keys).list_keys()
try: client('cloudhsmv2', **keys).describe_backups()
except Exception: pass
END`;
  const seed = { accounts: { '123456789012': { roles } } };
  // Debian's boto3 is too old to send Mode
  const { stdout, stderr } = await runScript('permissions --no-enforce', seed, script);
  expect(stderr).toMatch(
    /acted as role\/lister, which needs:\n.*kms:ListKeys[^]*ec2:DescribeSubnets/,
  );
  expect(stderr).toMatch(/DescribeBackups[^]*passed anyway/);
  expect(JSON.parse(stdout).Statement).toMatchObject([
    {
      Action: expect.arrayContaining(['cloudhsm:CreateCluster', 'ec2:CreateSecurityGroup']),
      Resource: '*',
    },
    { Action: ['cloudhsm:ListTags'], Resource: expect.stringMatching(/:cluster\/\*$/) },
    { Action: ['iam:CreateServiceLinkedRole'] },
    { Action: ['sts:AssumeRole'], Resource: 'arn:aws:iam::123456789012:role/lister' },
  ]);
});

test('the remarks end with what was not proved, and with the requests of the root', async () => {
  const asRoot = `${USE_KIT_KEY}; ${ENCRYPT}`;
  const script = `${ENCRYPT}; [ -e done ] || ${LIST_KEYS}; touch done; ${asRoot}`;
  const { stderr } = await runScript('permissions', seedRole(), script);
  expect(stderr).toMatch(
    /Run 3[^]*arrived as \S+:root[^]*has not proved them:\n {2}kms:ListKeys\n/,
  );
});

test('a command that passes only once is not taken to expect its denial', async () => {
  const script = `${LIST_KEYS} || true; mkdir once`;
  const stdout = expect.stringMatching(/lacks:\n.*kms:ListKeys/);
  expect(await runScript('permissions --as role/app', seedRole(), script)).toMatchObject({
    code: 1,
    stdout,
  });
});

test('the policy has what an inner run used, and nothing of the set-up', async () => {
  const script = `keyspan key create --alias orders
keyspan run --as role/app -- bash <<'END'
${encryptWith('alias/orders')}
END`;
  const { code, stdout, stderr } = await runScript('permissions', seedRole(), script);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining('The command used:\n  1  kms:Encrypt\n'),
  ]);
  expect(stderr).toContain('runs this as role/keyspan-permissions, and not as role/app');
  expect(JSON.parse(stdout).Statement).toEqual([
    {
      Effect: 'Allow',
      Action: ['kms:Encrypt'],
      Resource: 'arn:aws:kms:us-east-1:123456789012:key/*',
      Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/orders' } },
    },
  ]);
});

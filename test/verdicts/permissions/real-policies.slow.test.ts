// What AWS requires beyond the action's own permission, and of the policy's text.
// @module-tag long
import { beforeAll, describe, expect, test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import { allow, ENCRYPT, runScript, seedRole, toPolicy } from '../../support/aws/role-project.js';

const ROOT_POLICY = JSON.stringify(
  toPolicy([allow('kms:*', { Principal: { AWS: '123456789012' } })]),
);
const CREATE_KEY = `aws kms create-key --policy '${ROOT_POLICY}'`;
const CREATE_HSM =
  `ID=$(aws cloudhsmv2 describe-clusters --query 'Clusters[0].ClusterId' --output text); ` +
  'aws cloudhsmv2 create-hsm --cluster-id "$ID" --availability-zone us-east-1a';
const CREATE_BUCKET = 'aws s3api create-bucket --bucket abc --object-ownership ObjectWriter';

describe('with the AWS CLI', { tags: 'aws-cli' }, () => {
  beforeAll(async () => {
    process.env['PATH'] = `${await awsCli()}:${process.env['PATH']}`;
  });

  test('a learned policy has the dependent permissions, in a form that IAM stores', async () => {
    const tagged = `${CREATE_KEY} --tags TagKey=office,TagValue=Gdańsk TagKey=ż,TagValue=a`;
    const script = [tagged, CREATE_BUCKET, 'aws iam list-roles', CREATE_HSM].join('; ');
    const { code, stdout, stderr } = await runScript('permissions', seedRole(), script, {
      LC_ALL: 'C.UTF-8',
    });
    expect(code, stderr).toBe(0);
    const find = (action: string) =>
      JSON.parse(stdout).Statement.find(({ Action }) => Action.includes(action));
    expect(find('kms:PutKeyPolicy')).toEqual({
      Effect: 'Allow',
      Action: ['kms:PutKeyPolicy'],
      Resource: 'arn:aws:kms:us-east-1:123456789012:key/*',
    });
    expect(find('kms:CreateKey').Condition).toEqual({
      StringLike: { 'aws:RequestTag/office': 'Gda?sk' },
    });
    expect(find('s3:PutBucketOwnershipControls').Resource).toBe('arn:aws:s3:::abc');
    for (const action of ['iam:ListRoles', 'ec2:CreateNetworkInterface', 'ec2:DescribeSubnets'])
      expect(find(action).Resource).toBe('*');
    expect(stderr).toMatch(/above U\+00FF[^]*AWS lists .*ec2:DescribeSubnets/);
  });

  test.each([
    [CREATE_HSM, 'cloudhsm:*', 'ec2:CreateNetworkInterface'],
    [CREATE_KEY, 'kms:CreateKey', 'kms:PutKeyPolicy'],
    [CREATE_BUCKET, 's3:CreateBucket', 's3:PutBucketOwnershipControls'],
  ])('--as enforces a dependent permission (%#)', async (script, own, dependent) => {
    const { code, stderr } = await runScript('run --as role/app', seedRole(allow(own)), script);
    expect(stderr).toContain(`"Action":"${dependent}"`);
    expect(code).not.toBe(0);
  });

  test('neither a dependent permission nor one that Keyspan does not serve is unused', async () => {
    const needed = [
      'kms:CreateKey',
      'kms:PutKeyPolicy',
      'cloudhsm:*',
      'ec2:CreateNetworkInterface',
    ];
    const others = ['ec2:DescribeSubnets', 'logs:PutLogEvents', 'logs:*', 'iam:PassRole'];
    const seed = seedRole(allow([...needed, ...others, 's3:ListBucket']));
    const script = `${CREATE_KEY}; ${CREATE_HSM}`;
    const { code, stdout } = await runScript('permissions --as role/app', seed, script);
    expect(stdout).toMatch(/^AWS may also need these, which .* lacks:\n {2}ec2:Authorize/);
    expect(stdout).toContain(`did not use:
  s3:ListBucket on *
  cloudhsm:* on *, other than cloudhsm:CreateHsm, cloudhsm:DescribeClusters
Keyspan cannot see the use of:
  logs:PutLogEvents on *
  logs:* on *
  iam:PassRole on *
`);
    expect(code).toBe(0);
  });

  test('a Deny without TLS suggests --tls, with which the command passes', async () => {
    const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
    const seed = seedRole(allow('kms:*'), allow('kms:*', { Effect: 'Deny', Condition }));
    const script = 'aws kms list-keys';
    expect((await runScript('run --as role/app', seed, script)).stderr).toContain('add --tls');
    const nested = `${script}; keyspan run --hsms 1 -- bash -ec '${script}'`;
    expect(await runScript('check --tls --as role/app', seed, nested)).toMatchObject({ code: 0 });
  });
});

describe("a role's session token", () => {
  const seed = seedRole(allow('kms:*'));
  const WITHOUT = `AWS_SESSION_TOKEN=; ${ENCRYPT}`;

  test('is one finding if it is left out', async () => {
    const { code, stderr } = await runScript(
      'check --as role/app',
      seed,
      `${ENCRYPT}; ! (${WITHOUT})`,
    );
    expect(stderr).toContain('1 finding in');
    expect(stderr).not.toMatch(/keyspan env|saw too little/);
    expect(stderr).toMatch(/\[session-token\].*\n.*has no session token \(1 time\)/);
    expect(code).toBe(1);
  });

  test('is required under --enforce, and must be the right one', async () => {
    const script = `${ENCRYPT}; ! (${WITHOUT}) && ! (AWS_SESSION_TOKEN+=x; ${ENCRYPT})`;
    expect(await runScript('run --enforce --as role/app', seed, script)).toMatchObject({ code: 0 });
  });

  test('does not get in the way of a script that changes to the key test', async () => {
    const script = `${ENCRYPT}; AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test; ${ENCRYPT}`;
    expect(await runScript('check --as role/app', seed, script)).toMatchObject({ code: 0 });
  });
});

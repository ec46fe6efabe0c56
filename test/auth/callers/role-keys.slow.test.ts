import { expect, test } from 'vitest';
import { awsRequest } from '../../support/aws/aws-request.js';
import { policy, trusting } from '../../support/aws/principals-fixture.js';
import { query, type QueryParams } from '../../support/aws/query-client.js';
import type { SigningOptions } from '../../support/aws/sigv4-signer.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const { daemon, text } = useCommands();
const AssumeRolePolicyDocument = trusting('arn:aws:iam::444455556666:root');

const findUrl = async (): Promise<string> => (await daemon.status()).endpoints.aws;
const iam = async (action: string, params: QueryParams, who?: SigningOptions) =>
  await query(await findUrl(), 'iam', action, params, who);
const identify = async (who: SigningOptions): Promise<string> =>
  (await query(await findUrl(), 'sts', 'GetCallerIdentity', {}, who)).one('Arn');

async function readKey(as: string): Promise<SigningOptions> {
  const env = JSON.parse(await text(`env --json --as ${as}`));
  return {
    accessKeyId: env.AWS_ACCESS_KEY_ID,
    secretAccessKey: env.AWS_SECRET_ACCESS_KEY,
    sessionToken: env.AWS_SESSION_TOKEN || undefined,
  };
}

test("a user's key of --as works for IAM too, and only with its secret", async () => {
  await iam('CreateUser', { UserName: 'alice' });
  await iam('PutUserPolicy', {
    UserName: 'alice',
    PolicyName: 'a',
    PolicyDocument: policy('iam:*'),
  });
  const key = await readKey('alice');
  expect((await iam('GetUser', {}, key)).one('UserName')).toBe('alice');
  await expect(identify({ ...key, secretAccessKey: 'test' })).rejects.toThrow(/signature/i);
});

test('a key of --as needs the permissions that AWS asks for in other services', async () => {
  await iam('CreateRole', { RoleName: 'maker', AssumeRolePolicyDocument });
  await iam('PutRolePolicy', {
    RoleName: 'maker',
    PolicyName: 'a',
    PolicyDocument: policy('kms:*'),
  });
  const request = { target: 'TrentService.CreateKey', service: 'kms', body: { MultiRegion: true } };
  const answer = await awsRequest(await findUrl(), {
    ...request,
    ...(await readKey('role/maker')),
  });
  expect(answer.text).toMatch(/AccessDeniedException.*iam:CreateServiceLinkedRole/);
});

test("a role's key survives a restart, but does not pass to a new role of that name", async () => {
  await iam('CreateRole', { RoleName: 'app', AssumeRolePolicyDocument });
  const key = await readKey('role/app');
  await daemon.down();
  await daemon.up();
  expect(await identify(key)).toBe('arn:aws:sts::123456789012:assumed-role/app/keyspan');
  await iam('DeleteRole', { RoleName: 'app' });
  await iam('CreateRole', { RoleName: 'app', AssumeRolePolicyDocument });
  await expect(identify(key)).rejects.toThrow(/invalid/i);
});

test("a token that another role has left is a finding, but STS's keys need their own", async () => {
  const readRole = async (RoleName: string) => {
    await iam('CreateRole', { RoleName, AssumeRolePolicyDocument });
    return JSON.parse(await text(`env --json --as role/${RoleName}`));
  };
  const [{ AWS_SESSION_TOKEN: sessionToken }] = [await readRole('first'), await readRole('second')];
  const mixed = { ...(await readKey('role/second')), sessionToken };
  await expect(identify(mixed)).rejects.toThrow(/invalid/);
  await daemon.down();
  await daemon.up({ enforce: false });
  await startCheck(daemon.home);
  expect(await identify(mixed)).toContain('/second/');
  expect((await readCheck(daemon.home)).findings).toMatchObject([{ rule: 'session-token' }]);
  const session = await query(await findUrl(), 'sts', 'GetSessionToken', {});
  const [accessKeyId, secretAccessKey] = ['AccessKeyId', 'SecretAccessKey'].map((name) =>
    session.one(name),
  );
  await expect(identify({ accessKeyId, secretAccessKey, sessionToken })).rejects.toThrow(/invalid/);
});

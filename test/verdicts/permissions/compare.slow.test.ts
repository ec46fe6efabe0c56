import { expect, test } from 'vitest';
import {
  allow,
  ENCRYPT,
  LIST_KEYS,
  runScript,
  seedRole,
  toPolicy,
} from '../../support/aws/role-project.js';
import { curlKms } from '../../support/faults/curl-kms.js';

const COMPARE = 'permissions --as role/app';

test('everything that a role lacks is listed, and no condition is bypassed', async () => {
  const Condition = { StringEquals: { 'kms:EncryptionContext:to': 'carol' } };
  const params = { KeyId: 'alias/app', NumberOfBytes: 16, EncryptionContext: { to: 'carol' } };
  const generate = curlKms('GenerateDataKey', JSON.stringify(params));
  const seed = seedRole(allow('kms:Encrypt', { Condition }));
  // the command hides its failure
  const script = `${LIST_KEYS} && ${generate} && ${ENCRYPT} || true`;
  const { code, stdout } = await runScript(`${COMPARE} --json`, seed, script);
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({
    code: 1,
    passed: false,
    lacking: [{ Action: ['kms:GenerateDataKey'], Condition }, { Action: ['kms:ListKeys'] }],
    unmetConditions: [expect.stringContaining('EncryptionContext:to: the request has no value')],
  });
});

test("neither a grant's constraint nor a key policy's condition is bypassed", async () => {
  const role = 'arn:aws:iam::123456789012:role/team/app';
  const grant = { grantee: role, operations: ['Encrypt'], encryptionContextSubset: { to: 'bob' } };
  const Condition = { StringEquals: { 'kms:EncryptionContext:to': 'bob' } };
  const policy = toPolicy([
    allow('kms:*', { Principal: { AWS: 'arn:aws:iam::123456789012:root' } }),
    allow('kms:DescribeKey', { Principal: { AWS: role }, Condition }),
  ]);
  const keys = [
    { aliases: ['app'], grants: [grant] },
    { aliases: ['guarded'], policy },
  ];
  const script = `${ENCRYPT} && ${curlKms('DescribeKey', '{"KeyId":"alias/guarded"}')}`;
  const { code, stdout, stderr } = await runScript(
    `${COMPARE} --json`,
    { ...seedRole(), keys },
    script,
  );
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({
    code: 1,
    lacking: [],
    unmetConditions: [
      expect.stringContaining('Statement 2 of the key policy fails on StringEquals'),
      expect.stringMatching(/Grant .* fails on EncryptionContextSubset "to"/),
    ],
  });
  expect(stdout + stderr).not.toMatch(/"Allow"|bob/);
});

test('neither unused permissions nor a denial that the command expects fail it', async () => {
  const seed = seedRole(allow(['kms:En*', 'kms:Sign', 'sqs:SendMessage']));
  const { code, stdout } = await runScript(COMPARE, seed, `${ENCRYPT}; ! ${LIST_KEYS}`);
  expect(stdout).toBe(`The command fails with every permission, so it seems to expect the denial of:
  kms:ListKeys
role/team/app has, but the command did not use:
  kms:Sign on *
  kms:En* on *, other than kms:Encrypt
Keyspan cannot see the use of:
  sqs:SendMessage on *
Those services may also call KMS with the role's permissions.
The command passed as role/team/app.
`);
  expect(code).toBe(0);
});

test('a denial that the command expects does not excuse one that it ignores', async () => {
  const script = `${ENCRYPT} || true; ! ${LIST_KEYS}`;
  const { code, stdout } = await runScript(`${COMPARE} --json`, seedRole(), script);
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({
    code: 1,
    isComplete: true,
    lacking: [{ Action: ['kms:Encrypt'] }],
    expectedDenials: ['kms:ListKeys'],
  });
});

test('a command may expect several denials', async () => {
  const script = `! ${ENCRYPT} && ! ${LIST_KEYS}`;
  const { code, stdout } = await runScript(`${COMPARE} --json`, seedRole(), script);
  expect([code, JSON.parse(stdout).expectedDenials]).toEqual([0, ['kms:Encrypt', 'kms:ListKeys']]);
});

// @module-tag long
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startKeyspan } from '../../../src/testing/start.js';
import { allow, ENCRYPT, runScript, seedRole, toPolicy } from '../../support/aws/role-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ROOT = 'arn:aws:iam::123456789012:root';
const naming = (role: string, action: string, more: object = {}): object =>
  toPolicy([allow(action, { Principal: { AWS: [ROOT, ROOT.replace('root', role)] }, ...more })]);
const denyOn = (Resource: string): object => allow('kms:Encrypt', { Effect: 'Deny', Resource });

const SEED = {
  accounts: {
    '123456789012': {
      policies: [{ name: 'wide', policy: toPolicy([allow('kms:*', { Sid: 'not valid' })]) }],
      roles: [
        { name: 'app', trust: naming('role/ci', 'sts:AssumeRole', { Resource: undefined }) },
        { name: 'job', policies: { own: toPolicy([denyOn('arn:aws:kms:${AWS::Region}:*:*')]) } },
      ],
    },
  },
  keys: [
    { aliases: ['app'], policy: naming('role/app', 'kms:*') },
    { aliases: ['other'], policy: naming('role/misspelt', 'kms:*') },
  ],
  buckets: [{ name: 'abc', policy: naming('user/x', 's3:*', { Resource: 'arn:aws:s3:::abc' }) }],
};

test('a seed loads under --enforce, and its findings fail unless the baseline lists them', async () => {
  const report = join(temporaryDirectory(), 'report.json');
  const first = await runScript(`check --enforce --report ${report}`, SEED, ENCRYPT);
  const { findings } = JSON.parse(readFileSync(report, 'utf8'));
  expect(findings.map(({ rule, firstCall }) => `${rule}: ${firstCall.caller}`)).toEqual([
    'template-placeholder: the policy own of role/job',
    'seeded-policy: policy/wide',
    'trust-policy-principal: the trust policy of role/app',
    'key-policy-principal: the key policy of alias/other',
    'bucket-policy-principal: the policy of the bucket abc',
  ]);
  expect(first).toMatchObject({ code: 1, stderr: expect.stringContaining('Warning: in a seed') });

  const second = await runScript(`check --baseline ${report}`, SEED, ENCRYPT);
  expect(second.stderr).toMatch(/Accepted by the baseline[^]*role\/misspelt/);
  expect(second.code).toBe(0);
});

test('a Deny for another account and region gets a warning, whose options make it apply', async () => {
  const seed = seedRole(allow('kms:*'), denyOn('arn:aws:kms:eu-west-1:444455556666:key/*'));
  const flags = '--account 444455556666 --region eu-west-1';
  const first = await runScript('run --as role/app', seed, ENCRYPT);
  expect(first).toMatchObject({ code: 0, stderr: expect.stringContaining(`with ${flags},`) });

  const moved = JSON.parse(JSON.stringify(seed).replace('123456789012', '444455556666'));
  const second = await runScript(`run --as role/app ${flags}`, moved, `! ${ENCRYPT}`);
  expect(second).toMatchObject({ code: 0, stderr: '' });
});

test('the seed and the check point out a Deny that lacks a set operator', async () => {
  const Condition = { StringNotEquals: { 'kms:ResourceAliases': 'alias/other' } };
  const seed = seedRole(allow('kms:*'), { ...denyOn('*'), Condition });
  const { code, stderr } = await runScript('check --as role/app', seed, ENCRYPT);
  expect(stderr).toMatch(/Warning: in a seed.* multivalued key kms:ResourceAliases/);
  expect(stderr).toContain('missing-set-operator');
  expect(code).toBe(0);
});

test('a corrected seed ends its finding, and each policy has one of its own', async () => {
  const withResources = (...arns: string[]): string => {
    const policies = arns.map((arn) => toPolicy([denyOn(arn)]));
    const roles = policies.map((own, at) => ({ name: `r${at}`, policies: { own } }));
    return JSON.stringify({ accounts: { '123456789012': { roles } } });
  };
  const broken = 'arn:aws:kms:${region}:*:*';
  const script = `${ENCRYPT}; keyspan report --json | grep -c '"rule": "template-placeholder"'
    echo '${withResources('*', '*')}' > seed.json; keyspan up --seed seed.json 2> /dev/null >&2
    keyspan report --reset > /dev/null 2>&1 || true; ${ENCRYPT}; keyspan report > /dev/null`;
  const seed = { ...JSON.parse(withResources(broken, broken)), keys: [{ aliases: ['app'] }] };
  expect(await runScript('run', seed, script)).toMatchObject({
    code: 0,
    stdout: '2\n',
  });
});

test("a test's seed gets the warning too", async () => {
  await using keyspan = await startKeyspan({ hsms: 1 });
  await keyspan.seed(seedRole(denyOn('arn:aws:kms:{{region}}:*:*')));
  expect(keyspan.seedWarnings).toEqual([expect.stringContaining('[impossible-resource]')]);
});

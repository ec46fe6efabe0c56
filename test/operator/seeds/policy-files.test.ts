import { writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, test } from 'vitest';
import { writeCopy } from '../../../src/core/text/copied-file.js';
import { readSeed, type Seed } from '../../../src/operator/seeds/seed-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const allow = (statement: object) => ({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', ...statement }],
});
const POLICY = allow({ Action: 'kms:Decrypt', Resource: '*' });
const Principal = { AWS: '123456789012' };
const withRole = (own: string): object => ({
  accounts: { '123456789012': { roles: [{ name: 'app', policies: { own } }] } },
});

function read(seed: object, files: Record<string, unknown>): Promise<Seed> {
  const folder = temporaryDirectory();
  for (const [name, content] of Object.entries({ ...files, 'seed.yaml': seed })) {
    const text = typeof content === 'string' ? content : JSON.stringify(content, null, 4);
    writeFileSync(join(folder, name), text);
  }
  return readSeed(join(folder, 'seed.yaml'));
}

test.each([
  ['a policy', POLICY],
  ['the output of get-role-policy', { RoleName: 'a', PolicyName: 'b', PolicyDocument: POLICY }],
  ['the output of get-policy-version', { PolicyVersion: { Document: POLICY, VersionId: 'v1' } }],
  ['a URL-encoded policy', { PolicyDocument: encodeURIComponent(JSON.stringify(POLICY)) }],
  ['a version without its wrapper', { Document: POLICY, VersionId: 'v1' }],
  ['the list of a query', [{ Document: POLICY }]],
  ['the text output of get-key-policy', `${JSON.stringify(POLICY)}\tdefault\n`],
  ["PowerShell's Document", `${encodeURIComponent(JSON.stringify(POLICY))}\r\n`],
  ['a quoted policy', JSON.stringify(JSON.stringify(POLICY))],
])('a file beside the seed may hold %s', async (_, content) => {
  const { accounts } = await read(withRole('app.json'), { 'app.json': content });
  expect(accounts.roles[0]?.policies).toEqual([{ name: 'own', text: JSON.stringify(POLICY) }]);
});

test.each([
  ['--output text', '2012-10-17\nSTATEMENT\tkms:Decrypt\tAllow\t*\n'],
  ['ConvertTo-Json', '\r\nCreateDate : 1/1/2026\r\nDocument   : %7B%22Version\r\n'],
  ['-Depth', { Statement: ['@{Effect=Allow}'] }],
  ['--query', POLICY.Statement],
  ['YAML', 'PolicyVersion:\n  Document:\n    Version: "2012-10-17"\n'],
])('a file that has lost its JSON gets the advice about %s', async (cause, content) => {
  await expect(read(withRole('app.json'), { 'app.json': content })).rejects.toThrow(cause);
});

test('every kind of policy may be a file', async () => {
  const trust = allow({ Principal, Action: 'sts:AssumeRole' });
  const key = JSON.stringify(allow({ Principal, Action: 'kms:*', Resource: '*' }));
  const bucket = JSON.stringify(allow({ Principal, Action: 's3:*', Resource: 'arn:aws:s3:::abc' }));
  const holders = [{ name: 'a', policies: { own: 'file://own' } }];
  const account = {
    policies: [{ name: 'a', policy: 'own' }],
    groups: holders,
    users: holders,
    roles: [{ name: 'a', trust: 'trust' }],
  };
  const seed = {
    accounts: { '123456789012': account },
    keys: [{ policy: 'key' }],
    buckets: [{ name: 'abc', policy: 'bucket' }],
  };
  const files = {
    own: POLICY,
    trust: { Role: { AssumeRolePolicyDocument: trust } },
    key: { Policy: key, PolicyName: 'default' },
    bucket: { Policy: bucket },
  };
  const policies = [{ text: JSON.stringify(POLICY) }];
  const roles = [{ trust: JSON.stringify(trust) }];
  expect(await read(seed, files)).toMatchObject({
    accounts: { policies, groups: [{ policies }], users: [{ policies }], roles },
    keys: [{ params: { Policy: key } }],
    buckets: [{ policy: bucket }],
  });
});

test('in the copy of a piped seed, paths start at the working directory', async () => {
  const [policy, copy] = [join(temporaryDirectory(), 'a.json'), join(temporaryDirectory(), 'file')];
  writeFileSync(policy, JSON.stringify(POLICY));
  writeCopy(copy, JSON.stringify(withRole(relative('.', policy))));
  expect((await readSeed(copy)).accounts.roles[0]?.policies).toHaveLength(1);
});

test.each([
  ['none.json', /none\.json cannot be read: there is no such file/],
  ['empty.json', /empty\.json cannot be read: it is empty/],
  ['broken.json', /broken\.json cannot be read: line 2/],
  ['.', /is not a regular file/],
])('the error for %s names the field and the file', async (path, message) => {
  const reading = read(withRole(path), { 'empty.json': '', 'broken.json': '{\n"a": }' });
  await expect(reading).rejects.toThrow('roles[0].policies.own: ');
  await expect(reading).rejects.toThrow(message);
});

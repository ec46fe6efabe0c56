// @module-tag jq
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { runScript } from '../../support/aws/role-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const CREATE = 'key=$(keyspan call CreateKey | jq -r .KeyMetadata.KeyId)';

/** A check of a script that puts a statement into a key's policy, with and without a baseline. */
function checkPolicy(Principal: string, Resource: string) {
  const file = join(temporaryDirectory(), 'baseline.json');
  const run = (options: string, more = '') => {
    const all = { Effect: 'Allow', Principal: '*', Action: '*', Resource: '*' };
    const Statement = [all, { ...all, Principal: { AWS: Principal }, Resource }];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    const params = JSON.stringify({ KeyId: '$key', Policy }).replaceAll(/\$\w+/g, "'$&'");
    const script = `${CREATE}; other=$key; ${more}\nkeyspan call PutKeyPolicy '${params}'`;
    return runScript(`check ${options} --report ${file}`, {}, script);
  };
  return {
    file,
    record: () => run('--all'),
    compare: (more = '') => run(`--baseline ${file}`, more),
  };
}

test('a baseline ignores a key id that Keyspan has chosen, but no other', async () => {
  const { record, compare } = checkPolicy('*', 'arn:aws-cn:kms:cn-north-1:123456789012:key/$other');
  expect((await record()).code).toBe(1);
  const { code, stderr } = await compare();
  expect(code, stderr).toBe(0);
  expect((await compare('other=1234abcd-12ab-34cd-56ef-1234567890ab')).code).toBe(1);
});

test('the suggested pattern accepts a random name, and survives an update', async () => {
  const { file, record, compare } = checkPolicy('arn:aws:iam::123456789012:role/ci-$SRANDOM', '*');
  await record();
  const { code, stderr } = await compare();
  const [suggestion = ''] = /"pattern": .*role\/ci-\*"/.exec(stderr) ?? [];
  expect([code, suggestion], stderr).toEqual([1, expect.stringContaining('missing')]);
  writeFileSync(file, readFileSync(file, 'utf8').replace('"subject"', `${suggestion}, "subject"`));
  expect([(await compare()).code, (await compare()).code]).toEqual([0, 0]);
});

// @module-tag jq
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { allow, runScript, toPolicy } from '../../support/aws/role-project.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ID = '1234abcd-12ab-34cd-56ef-1234567890ab';
const CREATE = 'key=$(keyspan call CreateKey | jq -r .KeyMetadata.KeyId)';
const CREATE_POLICY = `curl -fsS --noproxy '*' --aws-sigv4 aws:amz:us-east-1:iam -u test:test \\
  $AWS_ENDPOINT_URL -d 'Action=CreatePolicy&Version=2010-05-08&PolicyName=app' \\
  --data-urlencode PolicyDocument@-`;

/** A check of a script, with and without a baseline. */
function prepareCheck(script: string) {
  const file = join(temporaryDirectory(), 'baseline.json');
  const run = (options: string, more = '') =>
    runScript(`check ${options} --report ${file}`, {}, `${CREATE}; ${more}\n${script}`);
  return {
    file,
    record: () => run('--all'),
    compare: (more = '') => run(`--baseline ${file}`, more),
  };
}

test('a baseline ignores a key id that Keyspan has chosen, but no other', async () => {
  const Resource = "arn:aws-cn:kms:cn-north-1:123456789012:key/'$key'";
  const policy = JSON.stringify(toPolicy([allow('kms:Decrypt', { Resource })]));
  const { record, compare } = prepareCheck(`echo '${policy}' | ${CREATE_POLICY} || true`);
  expect((await record()).code).toBe(1);
  const { code, stderr } = await compare();
  expect(code, stderr).toBe(0);
  expect((await compare(`key=${ID}`)).code).toBe(1);
});

test('the suggested pattern accepts a random name, and survives an update', async () => {
  const GranteePrincipal = "arn:aws:iam::123456789012:role/ci-'$SRANDOM'";
  const grant = JSON.stringify({ KeyId: "'$key'", Operations: ['Decrypt'], GranteePrincipal });
  const { file, record, compare } = prepareCheck(`keyspan call CreateGrant '${grant}'`);
  await record();
  const { code, stderr } = await compare();
  const [suggestion = ''] = /"pattern": .*role\/ci-\*"/.exec(stderr) ?? [];
  expect([code, suggestion], stderr).toEqual([1, expect.stringContaining('missing')]);
  writeFileSync(file, readFileSync(file, 'utf8').replace('"subject"', `${suggestion}, "subject"`));
  expect([(await compare()).code, (await compare()).code]).toEqual([0, 0]);
});

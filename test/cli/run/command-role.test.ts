import { expect, test } from 'vitest';
import { allow, ENCRYPT, LIST_KEYS, runScript, seedRole } from '../../support/aws/role-project.js';

const SEED = seedRole(allow('kms:Encrypt'));
const withKey = (id: string): string => `export AWS_ACCESS_KEY_ID=${id} AWS_SECRET_ACCESS_KEY=test`;
const AS_ROLE = `${ENCRYPT}; if ${LIST_KEYS}; then exit 9; fi`;

test('the command, its unknown keys and keyspan env are the role, and set-up is not', async () => {
  const script = `keyspan call ListKeys; ${AS_ROLE}
${withKey('MADEUP')}; ${AS_ROLE}
${withKey('123456789012')}; ${AS_ROLE}
eval "$(keyspan env)"; ${AS_ROLE}
openssl x509 -in "$KEYSPAN_CERTIFICATE" -noout -text | grep -q assumed-role/app/`;
  const outcome = await runScript('run --as role/app --auth any', SEED, script);
  expect(outcome).toMatchObject({ code: 0, stderr: '' });
});

test.each(['run', 'check', 'drill'])('%s fails if only the root made requests', async (name) => {
  const script = `${withKey('test')}; ${LIST_KEYS}`;
  const { code, stdout, stderr } = await runScript(`${name} --as role/app`, SEED, script);
  expect(stderr).toContain(':root, and not as role/team/app:\n  kms:ListKeys (1)');
  expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('No request arrived as')]);
});

test('asking who the role is does not excuse doing all the work as the root', async () => {
  const ask = `curl -sf --aws-sigv4 aws:amz:us-east-1:sts "$AWS_ENDPOINT_URL" \
-u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -d 'Action=GetCallerIdentity&Version=2011-06-15'`;
  const run = (script: string) => runScript('run --as role/app', SEED, script);
  expect(await run(ask)).toMatchObject({ code: 0 });
  expect(await run(`${ask}; ${withKey('test')}; ${LIST_KEYS}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Only sts:GetCallerIdentity arrived as role/team/app'),
  });
});

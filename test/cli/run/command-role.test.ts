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

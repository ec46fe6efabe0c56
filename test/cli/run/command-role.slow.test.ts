// @module-tag long
import { expect, test } from 'vitest';
import {
  allow,
  ENCRYPT,
  LIST_KEYS,
  runScript,
  seedRole,
  USE_KIT_KEY,
} from '../../support/aws/role-project.js';

const SEED = seedRole(allow('kms:Encrypt'));
const IS_NO_ROOT = `if ${LIST_KEYS}; then exit 9; fi`;

test('each run of a drill is the role', async () => {
  const script = `${IS_NO_ROOT}; ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT}`;
  const words = 'drill --as role/app --only kms-throttles --call kms:Encrypt';
  const stderr = '[0/?] the normal run\n[1/?] injecting kms-throttles\n';
  expect(await runScript(words, SEED, script)).toMatchObject({ code: 0, stderr });
});

test('a run inside a check has its role only while it runs', async () => {
  const script = `keyspan run --as role/app -- bash -e <<'END'\n${ENCRYPT}; ${IS_NO_ROOT}\nEND
AWS_ACCESS_KEY_ID=MADEUP; ${LIST_KEYS}`;
  expect(await runScript('check --auth any', SEED, script)).toMatchObject({ code: 0 });
});

test('keyspan aws is set-up, and gets no warning', { tags: 'aws-cli' }, async () => {
  const script = `keyspan aws kms list-keys; ${ENCRYPT}`;
  expect(await runScript('run --as role/app', SEED, script)).toMatchObject({ code: 0, stderr: '' });
});

test('kits and startKeyspan keep the role in the environment, and their own root', async () => {
  const script = `${ENCRYPT}; echo "$AWS_ACCESS_KEY_ID"
mkfifo input
greet() { keyspan kit --protocol 1 "$@" < input | head -n 1 3> input; }
greet; greet --separate
cd package && node --input-type=module -e "
import { startKeyspan } from 'keyspan/testing';
const { env, aws } = await startKeyspan();
console.log(env.AWS_ACCESS_KEY_ID, aws.credentials.accessKeyId);"`;
  const { stdout } = await runScript('run --as role/app', SEED, script);
  const [key, kit = '', separate, library] = stdout.split('\n');
  const accessKeyId = 'AKIAKEYSPAN123456789012KIT';
  const account = { aws: { accessKeyId }, env: { AWS_ACCESS_KEY_ID: key } };
  expect(JSON.parse(kit)).toMatchObject({ result: { account } });
  expect(JSON.parse(separate)).toMatchObject({ result: { account } });
  expect(library).toBe(`${key} ${accessKeyId}`);
});

test.each([
  ['run --as app', 'For the role, write role/app.'],
  ['run --as=', 'role/NAME'],
  ['permissions --as role/none', 'There is no role none'],
  ['run --as arn:aws:iam::123456789012:root', 'not a root'],
  ['run --as role/app --keep-aws', '--keep-aws cannot be combined'],
])('%s is refused before the command runs', async (words, message) => {
  const stderr = expect.stringContaining(message);
  expect(await runScript(words, SEED, 'echo ran')).toMatchObject({ code: 252, stdout: '', stderr });
});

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

test.each([
  'run --as role/app',
  'run --as role/app --auth any',
  'check --as role/app',
  'drill --as role/app --only kms-throttles --call kms:Encrypt',
])('under %s, the key test is the role, also in an inner run', async (words) => {
  const script = `cat > job <<'END'
${withKey('test')}; ${IS_NO_ROOT}; ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT}
END
bash -e job; keyspan run -- bash -e job`;
  const { code, stdout, stderr } = await runScript(words, SEED, script);
  expect(code, stdout + stderr).toBe(0);
  expect(stderr).not.toContain('arrived as');
});

test("--include-test-key gives the role to a kit's own clients too", async () => {
  const script = `${USE_KIT_KEY}; ${AS_ROLE}`;
  const outcome = await runScript('run --as role/app --include-test-key', SEED, script);
  expect(outcome).toMatchObject({ code: 0, stderr: '' });
});

test('env --as leaves the key test to the root', async () => {
  const script = `(eval "$(keyspan env --as role/app)"; ${AS_ROLE})
${withKey('test')}; ${LIST_KEYS}`;
  expect(await runScript('run', SEED, script)).toMatchObject({ code: 0 });
});

test("AWS's client still reaches the HSMs, which shows nothing about the role", async () => {
  expect(
    await runScript('run --as role/app --cloudhsm', SEED, 'cloudhsm-cli user list'),
  ).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('crypto-user'),
    stderr: expect.stringContaining('No request arrived as'),
  });
});

test.each(['run', 'check', 'drill'])('%s fails if only the root made requests', async (name) => {
  const script = `${USE_KIT_KEY}; ${LIST_KEYS}`;
  const { code, stdout, stderr } = await runScript(`${name} --as role/app`, SEED, script);
  expect(stderr).toContain(':root, and not as role/team/app:\n  kms:ListKeys (1)');
  expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('No request arrived as')]);
});

test('permissions names the role that a passing command has taken by itself', async () => {
  const script = `eval "$(keyspan env --as role/app)"; ${ENCRYPT}`;
  const { code, stderr } = await runScript('permissions', SEED, script);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/give --as role\/(?:team\/)?app\./)]);
  expect(stderr).not.toContain('did not pass');
});

test.each(['check', 'check --no-softhsm', 'check --cloudhsm', 'run --softhsm'])(
  '%s gives a command that fails at once three lines of advice',
  async (name) => {
    const { stderr } = await runScript(name, SEED, 'false');
    const [advice = ''] = stderr.split('The exit code');
    expect(advice.trim().split('\n')).toHaveLength(3);
  },
);

test('asking who the role is does not excuse doing all the work as the root', async () => {
  const ask = `curl -sf --aws-sigv4 aws:amz:us-east-1:sts "$AWS_ENDPOINT_URL" \
-H "X-Amz-Security-Token: $AWS_SESSION_TOKEN" \
-u "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" -d 'Action=GetCallerIdentity&Version=2011-06-15'`;
  const run = (script: string) => runScript('run --as role/app', SEED, script);
  expect(await run(ask)).toMatchObject({ code: 0 });
  expect(await run(`${ask}; ${USE_KIT_KEY}; ${LIST_KEYS}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Only sts:GetCallerIdentity arrived as role/team/app'),
  });
});

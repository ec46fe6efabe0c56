import { expect, test } from 'vitest';
import { allow, ENCRYPT, LIST_KEYS, runScript, seedRole } from '../../support/aws/role-project.js';

const SEED = seedRole(allow('kms:Encrypt'));
const IS_NO_ROOT = `if ${LIST_KEYS}; then exit 9; fi`;

test('each run of a drill is the role', async () => {
  const script = `${IS_NO_ROOT}; ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT} || ${ENCRYPT}`;
  const words = 'drill --as role/app --only kms-throttles --call kms:Encrypt';
  expect(await runScript(words, SEED, script)).toMatchObject({ code: 0, stderr: '' });
});

test('a run inside a check has its role only while it runs', async () => {
  const script = `keyspan run --as role/app -- bash -e <<'END'\n${ENCRYPT}; ${IS_NO_ROOT}\nEND
AWS_ACCESS_KEY_ID=MADEUP; ${LIST_KEYS}`;
  expect(await runScript('check --auth any', SEED, script)).toMatchObject({ code: 0 });
});

test('keyspan aws is set-up, and gets no warning', { tags: ['aws-cli'] }, async () => {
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
  const account = { aws: { accessKeyId: 'test' }, env: { AWS_ACCESS_KEY_ID: key } };
  expect(JSON.parse(kit)).toMatchObject({ result: { account } });
  expect(JSON.parse(separate)).toMatchObject({ result: { account } });
  expect(library).toBe(`${key} test`);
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

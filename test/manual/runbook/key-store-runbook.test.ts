// What the runbook refuses before it sends a request about a resource. Its tools are stand-ins
// that note a call.
import { spawnSync } from 'node:child_process';
import { copyFileSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ANSWER_IDENTITY = `#!/bin/sh
[ "$1" != sts ] || exec echo "\${ACCOUNT:-111122223333} arn:aws:iam::111122223333:user/ann"`;

/** @returns the exit code, the errors, and the files that it has left, which name the calls */
function runBash(
  words: readonly string[],
  variables: NodeJS.ProcessEnv,
  cwd = temporaryDirectory(),
) {
  const tools = temporaryDirectory();
  for (const name of ['aws', 'cloudhsm-cli', 'configure-cli', 'jq'])
    writeFileSync(join(tools, name), `${ANSWER_IDENTITY}\ntouch ${name}-was-called\nexit 1\n`, {
      mode: 0o700,
    });
  const anchor = join(tools, 'anchor.crt');
  writeFileSync(anchor, '');
  const PATH = `${tools}:${process.env['PATH']}`;
  const env = { PATH, AWS_REGION: 'us-east-1', CLUSTER_CA: anchor, ...variables };
  const { status, stderr } = spawnSync('bash', words, { cwd, env, encoding: 'utf8' });
  return { status, stderr, files: readdirSync(cwd) };
}

const runStages = (stages: string, variables: NodeJS.ProcessEnv) =>
  runBash([packageFile('docs/key-store-runbook.sh'), ...stages.split(' ')], variables);

function expectRefusal(stages: string, variables: NodeJS.ProcessEnv, message: string): void {
  const stderr = expect.stringContaining(message);
  expect(runStages(stages, variables)).toEqual({ status: 2, stderr, files: [] });
}

const CLUSTER = 'cluster-abc';
const PASSWORD_OF_ADMIN = 'chosen-by-me';

test.each([
  ['ca retier', { CA_PASSPHRASE: 'chosen-by-me' }, 'There is no stage retier.'],
  ['ca', { AWS_REGION: '' }, 'Export AWS_REGION'],
  ['ca', {}, 'The stage ca needs CA_PASSPHRASE.'],
  ['cluster', { CLUSTER_CA: '' }, 'The stage cluster needs CLUSTER_CA'],
  ['cluster', { CLUSTER_CA: 'file://absent.crt' }, 'There is no file absent.crt.'],
  ['cluster', {}, 'The stage cluster needs PASSWORD_OF_ADMIN.'],
  ['cluster', { PASSWORD_OF_ADMIN: 'short' }, 'must have 8 to 32 characters'],
  ['cluster', { PASSWORD_OF_ADMIN }, 'The stage cluster needs SUBNETS'],
  ['cluster', { PASSWORD_OF_ADMIN, SUBNETS: 'subnet-a subnet-b' }, 'needs AWS_ROOT'],
  ['admins', { ADMINS: 'admin carol' }, 'two different admins besides admin'],
  ['admins', { ADMINS: 'j.smith carol' }, 'lower-case letters, digits and _'],
  ['admins', { ADMINS: 'carol dave', PASSWORD_OF_ADMIN: 'with a space' }, 'has characters'],
  ['store', { STORE_NAME: 'shop' }, 'The stage store needs CLUSTER'],
  ['keys', { KEYS: 'orders' }, 'The stage keys needs STORE'],
  ['restore', {}, 'The stage restore needs CLUSTER'],
  ['restore', { CLUSTER, SUBNETS: 'subnet-a,subnet-b' }, 'SUBNETS must be the ids of'],
  ['prepare', { CLUSTER }, 'The stage prepare needs STORE'],
  ['move', { CLUSTER }, 'The stage move needs STORE'],
  ['gate', { CLUSTER }, 'The stage gate needs NEW_CLUSTER'],
  ['retire', { NEW_CLUSTER: CLUSTER }, 'The stage retire needs CLUSTER'],
  ['retire', { CLUSTER, NEW_CLUSTER: CLUSTER }, 'must differ'],
  ['recover', { CLUSTER }, 'The stage recover needs BACKUP'],
])('%s with %o says what is wrong', expectRefusal);

test.each([
  ['ca', { CA_PASSPHRASE: 'ca-rehearses' }, 'CA_PASSPHRASE'],
  ['cluster', { PASSWORD_OF_ADMIN: 'admin-rehearses' }, 'PASSWORD_OF_ADMIN'],
  [
    'admins',
    { ADMINS: 'carol dave', PASSWORD_OF_ADMIN, PASSWORD_OF_CAROL: 'carol-rehearses' },
    'PASSWORD_OF_CAROL',
  ],
])("%s sets none of the tutorial's passwords outside a rehearsal", (stage, variables, name) => {
  expectRefusal(stage, variables, `${name} is a rehearsal's password`);
});

test.each(['file://', 'fileb://'])('the name of each file may begin with %s', (scheme) => {
  const file = scheme + packageFile('package.json');
  const files = { CLUSTER_CA: file, AWS_ROOT: file, MANUFACTURER_ROOT: file };
  const variables = { ...files, PASSWORD_OF_ADMIN, SUBNETS: 'subnet-a subnet-b' };
  expect(runStages('cluster', variables).files).toContain('aws-was-called');
});

test('a stop names its step, and the command that goes on from there', () => {
  const variables = { PASSWORD_OF_ADMIN, SUBNETS: 'subnet-a subnet-b', VERIFY_HSM: 'no' };
  const { stderr } = runStages('ca cluster store', { ...variables, CA_PASSPHRASE: 'chosen-by-me' });
  expect(stderr).toContain('The stage cluster has stopped while creating the cluster.');
  expect(stderr).toMatch(/\n {2}AWS_REGION=.* SUBNETS=subnet-a\\ subnet-b .*\.sh cluster store\n$/);
  expect(stderr).not.toContain(PASSWORD_OF_ADMIN);
});

test.each([
  ['runbook.sh', '3.2.57', '4.1', 1],
  ['runbook.sh', '4.0.44', '4.1', 1],
  ['key-store-runbook.sh', '4.3.48', '4.4', 2],
  ['compare-clusters.sh', '4.3.48', '4.4', 2],
])('%s refuses bash %s before its first request', (script, version, minimum, status) => {
  const words = ['-c', `BASH_VERSION=${version}; source "$0"`, packageFile(`docs/${script}`)];
  const stderr = expect.stringContaining(`needs bash ${minimum} or newer`);
  expect(runBash(words, {})).toEqual({ status, stderr, files: [] });
});

test.each(['answers', 'common', 'recover'])('a missing part %s is an error, not a no', (part) => {
  const copy = temporaryDirectory();
  for (const name of ['key-store-runbook.sh', 'compare-clusters.sh', 'runbook'])
    cpSync(packageFile(`docs/${name}`), join(copy, name), { recursive: true });
  rmSync(join(copy, `runbook/${part}.sh`));
  const stderr = expect.stringContaining(`runbook/${part}.sh`);
  const outcome = runBash([join(copy, 'key-store-runbook.sh'), 'gate'], {});
  expect(outcome).toEqual({ status: 2, stderr, files: [] });
});

test.each(['key-store-runbook.sh', 'compare-clusters.sh'])('%s asks for its folder', (name) => {
  const copy = join(temporaryDirectory(), name);
  copyFileSync(packageFile(`docs/${name}`), copy);
  const stderr = expect.stringContaining('the folder runbook');
  expect(runBash([copy, 'move'], {})).toEqual({ status: 2, stderr, files: [] });
});

test('the comparison leaves a key-trials.json from elsewhere alone', () => {
  const cwd = temporaryDirectory();
  const file = join(cwd, 'key-trials.json');
  writeFileSync(file, 'mine');
  const outcome = runBash([packageFile('docs/compare-clusters.sh'), '--try', CLUSTER], {}, cwd);
  const stderr = expect.stringContaining('Move yours away.');
  expect(outcome).toEqual({ status: 2, stderr, files: ['key-trials.json'] });
  expect(readFileSync(file, 'utf8')).toBe('mine');
});

// The store is reconnected in a trap, where bash 5.0 and earlier would return the trap's status.
test('every return names its status', () => {
  const parts = readdirSync(packageFile('docs/runbook')).filter(
    (name) => !name.startsWith('compare-'),
  );
  const script = ['key-store-runbook.sh', ...parts.map((name) => `runbook/${name}`)]
    .map((name) => readFileSync(packageFile(`docs/${name}`), 'utf8'))
    .join('');
  expect(script.match(/.*\breturn *(?:;|$).*/gm)).toBeNull();
});

// What the runbook refuses before it sends a request. Its tools are stand-ins that note a call.
import { spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function expectRefusal(stages: string, variables: NodeJS.ProcessEnv, message: string): void {
  const tools = temporaryDirectory();
  for (const name of ['aws', 'cloudhsm-cli', 'configure-cli', 'jq'])
    writeFileSync(join(tools, name), `#!/bin/sh\ntouch ${name}-was-called\nexit 1\n`, {
      mode: 0o700,
    });
  const anchor = join(tools, 'anchor.crt');
  writeFileSync(anchor, '');
  const cwd = temporaryDirectory();
  const PATH = `${tools}:${process.env['PATH']}`;
  const env = { PATH, AWS_REGION: 'us-east-1', CLUSTER_CA: anchor, ...variables };
  const words = [packageFile('docs/key-store-runbook.sh'), ...stages.split(' ')];
  const { status, stderr } = spawnSync('bash', words, { cwd, env, encoding: 'utf8' });
  expect(stderr).toContain(message);
  expect(status).toBe(2);
  expect(readdirSync(cwd)).toEqual([]);
}

const CLUSTER = 'cluster-abc';
const PASSWORD_OF_ADMIN = 'chosen-by-me';

test.each([
  ['ca retier', { CA_PASSPHRASE: 'chosen-by-me' }, 'There is no stage retier.'],
  ['ca', { AWS_REGION: '' }, 'Export AWS_REGION'],
  ['ca', {}, 'The stage ca needs CA_PASSPHRASE.'],
  ['cluster', { CLUSTER_CA: '' }, 'The stage cluster needs CLUSTER_CA'],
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

test('it refuses to start beside a runbook.sh that cannot repeat requests', () => {
  const cwd = temporaryDirectory();
  copyFileSync(packageFile('docs/key-store-runbook.sh'), join(cwd, 'script.sh'));
  for (const name of ['runbook.sh', 'compare-clusters.sh']) writeFileSync(join(cwd, name), '');
  const env = { PATH: process.env['PATH'], AWS_REGION: 'us-east-1' };
  const { status, stderr } = spawnSync('bash', ['script.sh', 'move'], { cwd, env });
  expect(String(stderr)).toContain('runbook.sh is older');
  expect(status).toBe(2);
});

// The store is reconnected in a trap, where bash 5.0 and earlier would return the trap's status.
test('every return names its status', () => {
  const script = readFileSync(packageFile('docs/key-store-runbook.sh'), 'utf8');
  expect(script.match(/.*\breturn *(?:;|$).*/gm)).toBeNull();
});

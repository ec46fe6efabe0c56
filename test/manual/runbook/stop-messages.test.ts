// The causes and remedies that the stages restore and recover name, with stand-ins for AWS.
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PRELUDE = `exec 2>&1
  fail() { printf '%s\\n' "$@" >&2; exit 2; }
  for part in common clusters restore recover; do source "$PARTS/$part.sh"; done
  find_result() { runbook_classify "$1" "$(< "$WORK/errors")"; }
  aws() { echo "$ERRORS" >&2; return 254; }
  jq() { :; }
  step() { :; }
  WORK=. STAGE=restore AWS_REGION=us-east-1 CLUSTER=cluster-old CALLER_ACCOUNT=444455556666`;

function run(script: string, variables: NodeJS.ProcessEnv = {}): string {
  const env = { PATH: process.env['PATH'], PARTS: packageFile('docs/runbook'), ...variables };
  const options = { cwd: temporaryDirectory(), env, encoding: 'utf8' } as const;
  return spawnSync('bash', ['-c', `${PRELUDE}\n${script}`], options).stdout;
}

test.each([
  ['with a BACKUP', 'backup-1', 'needs SUBNETS'],
  ['without a BACKUP', '', 'There is no cluster'],
])('a restore %s that finds no cluster names the account', (_, BACKUP, message) => {
  const script = `read_aws() { echo null; }; is_gone() { true; }
    newest_backup() { echo None; }
    restore_like_cluster 'replaces cluster-old'`;
  expect(run(script, { BACKUP })).toMatch(new RegExp(`${message}.* account 444455556666`));
});

test.each([
  ['Unknown options: --mode, FIPS', true],
  ['An error occurred (CloudHsmResourceLimitExceededException) when calling CreateCluster', false],
  ['An error occurred (ThrottlingException) when calling CreateCluster', false],
  ['Could not connect to the endpoint URL', false],
])('after "%s", the AWS CLI is suspected: %s', (ERRORS, isSuspected) => {
  const output = run("create_tagged purpose '[]' FIPS", { ERRORS, SUBNETS: 'a b' });
  expect(output).toContain(`${ERRORS}\nCould not create the cluster.`);
  expect(output.includes('too old')).toBe(isSuspected);
});

test('recover does not promise that another backup has a key', () => {
  const output = run("CLONE=cluster-temporary; note_lack 'It lacks a key.'; cat next");
  expect(output).toMatch(/^If another BACKUP .* cluster-temporary is still being billed/m);
});

// A retire that is killed while it deletes HSMs, and then repeated, with a stand-in for AWS.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** The file `hsms` is the old cluster. An HSM that is being deleted goes when the script waits. */
const SCRIPT = `exec 2>&1; set -Eeuo pipefail
  fail() { printf '%s\\n' "$@" >&2; exit 2; }
  for part in common input clusters compare-accepted retire; do source "$PARTS/$part.sh"; done
  WORK=. CLUSTER=old NEW_CLUSTER=new DELETE_CLUSTER=old STORE=cks-shop
  step() { :; }; reach_keys() { :; }; find_admin() { :; }; read_cluster() { :; }
  find_store() { [[ $2 == new ]]; }
  count_hsms() { wc -l < hsms; }
  count_active_hsms() { grep -c ACTIVE hsms || true; }
  field() {
    if [[ $1 != *IN_PROGRESS* ]]; then cut -d ' ' -f 1 hsms
    elif grep -q IN_PROGRESS hsms; then echo true; fi
  }
  await() { sed -i /DELETE_IN_PROGRESS/d hsms; }
  delete_hsm() {
    grep -qE "^$1 (ACTIVE|DEGRADED)" hsms || fail "$1 cannot be deleted."
    sed -i "s/^$1 .*/$1 DELETE_IN_PROGRESS/" hsms
    [[ $1 != "$KILLED_AT" ]] || exit 137
    await
  }
  aws() { echo "Sent $2." >&2; }
  compare() (
    QUESTION=try
    read_accepted
    if [[ $1 == old ]]; then
      QUESTION=go
      grep -q ACTIVE hsms || fail 'No: keep old.'
      for name in frank $(field .Hsms); do note_name "$name"; done
    fi
    check_accepted
  )
  await_hsms
  delete_cluster`;

const HSMS = ['hsm-a', 'hsm-b', 'hsm-c', 'hsm-alive'];
const ACCEPTED = 'hsm-a hsm-b hsm-c frank';

function createCluster(): string {
  const cwd = temporaryDirectory();
  const lines = HSMS.map((id) => `${id} ${id === 'hsm-alive' ? 'ACTIVE' : 'DEGRADED'}\n`);
  writeFileSync(join(cwd, 'hsms'), lines.join(''));
  return cwd;
}

function retire(cwd: string, ACCEPT: string, KILLED_AT = '') {
  const env = { PATH: process.env['PATH'], PARTS: packageFile('docs/runbook'), ACCEPT, KILLED_AT };
  const { status, stdout } = spawnSync('bash', ['-c', SCRIPT], { cwd, env, encoding: 'utf8' });
  return { status, output: stdout };
}

test.each(HSMS)('a retire that is killed at %s can be repeated as it was', (id) => {
  const cwd = createCluster();
  expect(retire(cwd, ACCEPTED, id).status).toBe(137);
  expect(retire(cwd, ACCEPTED).output).toContain('Sent delete-cluster.');
  expect(readFileSync(join(cwd, 'hsms'), 'utf8')).toBe('');
});

test.each(HSMS)('after a kill at %s, a mistyped name is refused each time', (id) => {
  const cwd = createCluster();
  retire(cwd, ACCEPTED, id);
  const refusal = { status: 2, output: expect.stringContaining('in ACCEPT: hsm-typo\n') };
  expect(retire(cwd, `${ACCEPTED} hsm-typo`)).toEqual(refusal);
  expect(retire(cwd, `${ACCEPTED} hsm-typo`)).toEqual(refusal);
});

// What a comparison suggests for ACCEPT if HSMs are dead.
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SCRIPT = `set -Eeuo pipefail
  for part in compare-accepted compare-calls; do source "$PARTS/$part.sh"; done
  WORK=. NEW=new COULD_ACCEPT=
  object() { :; }
  echo DEGRADED | tee old.state > new.state
  echo 'hsm-old DEGRADED' > old.hsms
  printf '%s\\n' 'hsm-a DEGRADED' 'hsm-b DEGRADED' 'hsm-c ACTIVE' > new.hsms
  read_accepted; check_hsms old; check_hsms new; advise_on_accepting`;

test.each([
  ['', 'hsm-a hsm-b'],
  ['frank hsm-b', 'frank hsm-b hsm-a'],
  ['hsm-a hsm-b', undefined],
])('after ACCEPT=%j, it adds only those of the cluster that stays', (ACCEPT, expected) => {
  const env = { ...process.env, ACCEPT, PARTS: packageFile('docs/runbook') };
  const output = execFileSync('bash', ['-c', SCRIPT], { cwd: temporaryDirectory(), env });
  expect(/ACCEPT='(.*)'/.exec(output.toString())?.[1]).toBe(expected);
});

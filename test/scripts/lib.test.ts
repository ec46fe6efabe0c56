import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { listOnPath } from '../../scripts/programs.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/**
 * Calls `install_if_offered aws chromium` on a machine with a stand-in for apt.
 * @param offered the packages that apt has
 * @param programs further scripts on the PATH, by name
 */
function install(offered: readonly string[], programs: Record<string, string> = {}) {
  const folder = temporaryDirectory();
  const log = join(folder, 'installed');
  for (const name of ['cat', 'env', 'id', 'mktemp', 'rm']) {
    symlinkSync(listOnPath(name)[0], join(folder, name));
  }
  const scripts = {
    sudo: 'shift; exec env "$@"',
    'apt-get': `[ "$1" = update ] || { shift 3; echo "$*" >> ${log}; }`,
    'apt-cache': `case " bash ${offered.join(' ')} " in
      *" $2 "*) echo '  Candidate: 2.9.19-1' ;; *) echo '  Candidate: (none)' ;; esac`,
    ...programs,
  };
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  const script = 'set -euo pipefail; source "$0"; install_if_offered aws chromium';
  const args = ['-c', script, packageFile('scripts/lib.sh')];
  const { status, stderr } = spawnSync('/bin/bash', args, { env: { PATH: folder } });
  expect(status, String(stderr)).toBe(0);
  const installed = existsSync(log) ? readFileSync(log, 'utf8').match(/\S+/g) : [];
  return { installed, skipped: String(stderr).match(/\w+(?= cannot be installed here)/g) ?? [] };
}

const AWS_2 = 'echo aws-cli/2.31.0';

describe('the AWS CLI and the browser', () => {
  test("are installed from Debian's packages", () => {
    const packages = ['awscli', 'chromium'];
    expect(install(packages)).toEqual({ installed: packages, skipped: [] });
  });

  test('do not stop the tests on Ubuntu 24.04, which has neither package', () => {
    expect(install([])).toEqual({ installed: [], skipped: ['aws', 'chromium'] });
  });

  test("are taken from the PATH, as on GitHub's runners", () => {
    const programs = { aws: AWS_2, 'google-chrome': '' };
    expect(install([], programs)).toEqual({ installed: [], skipped: [] });
  });

  test('do not count version 1 of the AWS CLI', () => {
    expect(install(['awscli'], { aws: 'echo aws-cli/1.42.0' }).installed).toEqual(['awscli']);
  });

  test("do not count Ubuntu's stub for a snap as a browser", () => {
    expect(install([], { aws: AWS_2, 'chromium-browser': 'exit 1' }).skipped).toEqual(['chromium']);
  });

  test('do not stop the tests if installing them fails', () => {
    const programs = { 'apt-get': '[ "$1" = update ]' };
    expect(install(['awscli', 'chromium'], programs).skipped).toEqual(['aws', 'chromium']);
  });
});

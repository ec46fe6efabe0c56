// CI runners have an older JDK than the Java kit needs. Stand-ins replace the steps that pack.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

function runPackage(jdk: string) {
  const root = temporaryDirectory();
  mkdirSync(join(root, 'kits'));
  cpSync(packageFile('scripts/package'), join(root, 'scripts/package'));
  writeFileSync(join(root, 'scripts/release'), '#!/bin/sh\necho "$1"', { mode: 0o755 });
  const library = `source '${packageFile('scripts/lib.sh')}'
    ensure_ready() { :; }; install_tools() { :; }; have_jdk() { :; }; npm() { echo a.tgz; }
    javac() { echo 'javac ${jdk}'; }
    node() { echo "$1 $2"; }`;
  writeFileSync(join(root, 'scripts/lib.sh'), library);
  return spawnSync('bash', ['scripts/package', 'out'], { cwd: root, encoding: 'utf8' });
}

test.each([
  ['17.0.12', true],
  ['25', false],
])('with JDK %s, scripts/package leaves out the Java kit: %s', (jdk, isLeftOut) => {
  const { status, stdout, stderr } = runPackage(jdk);
  expect(status, stderr).toBe(0);
  expect(stdout).toMatch(/archive\/main\.mjs[^]*kits\/main\.mjs[^]*checksums/);
  expect(stdout.includes('--no-java')).toBe(isLeftOut);
  expect(stderr.includes(`the Java kit was left out. JDK ${jdk} is too old`)).toBe(isLeftOut);
});

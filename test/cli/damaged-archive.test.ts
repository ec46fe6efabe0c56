// Damage to Keyspan's own code. scripts/archive-damage.slow.test.ts covers the bundled packages.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

/** Lays out an archive that has only the commands, and the checksum of one file. */
function createArchive(checked: string): string {
  const root = temporaryDirectory();
  mkdirSync(join(root, 'runtime'));
  const node = `#!/bin/sh\nexec '${process.execPath}' "$@"`;
  writeFileSync(join(root, 'runtime/node'), node, { mode: 0o755 });
  for (const [from, to = from] of [
    ['package.json'],
    ['dist/cli'],
    ['scripts/archive/launcher', 'bin/keyspan'],
    ['scripts/archive/launcher', 'bin/cloudhsm-cli'],
    ['scripts/archive/start-node', 'runtime/start-node'],
  ] as const) {
    cpSync(packageFile(from), join(root, to), { recursive: true });
    chmodSync(join(root, to), 0o755);
  }
  const hash = createHash('sha256').update(readFileSync(join(root, checked)));
  writeFileSync(join(root, 'SHA256SUMS'), `${hash.digest('hex')}  ${checked}\n`);
  return root;
}

test.each([
  ['keyspan run -- false', 'runtime/node', 'damaged'],
  ['keyspan run -- false', 'runtime/start-node', 'damaged'],
  ['keyspan run -- false', 'dist/cli/keyspan.cjs', 'damaged'],
  ['keyspan doctor', 'dist/cli/keyspan-program.cjs', 'damaged'],
  ['keyspan doctor', 'dist/cli/keyspan-doctor.cjs', 'damaged'],
  ['keyspan doctor', 'dist/cli/keyspan-doctor.cjs', 'missing'],
  ['cloudhsm-cli --help', 'dist/cli/cloudhsm-cli-run.cjs', 'missing'],
])('%s fails, and says that %s is %s', (command, path, state) => {
  const root = createArchive(path);
  if (state === 'missing') rmSync(join(root, path));
  else writeFileSync(join(root, path), '');
  const env = { ...process.env, KEYSPAN_HOME: join(root, 'home') };
  const { status, stderr } = spawnSync('sh', ['-c', `bin/${command}`], { cwd: root, env });
  expect(stderr.toString()).toMatch(new RegExp(`${path} is .*${state}. Unpack the archive again`));
  expect(status).toBe(1);
});

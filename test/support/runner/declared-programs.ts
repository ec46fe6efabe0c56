// Limits each test to the programs that scripts/test installs for it. A test that uses another one
// then fails on every machine, and not only on a new one.
import { createHash } from 'node:crypto';
import { chmodSync, existsSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { inject } from 'vitest';
import { installOnce } from '../programs/installed-programs.js';
import { listMachineFolders } from '../programs/machine-path.js';

const TOOLCHAINS = new Set(
  'cc gcc c++ g++ java javac javadoc javap jar jarsigner keytool mvn'.split(' '),
);

/**
 * Compilers and Java's tools are the machine's defaults. Other programs are the system's if it has
 * them, because they go with its libraries and Python modules.
 */
function locate(name: string): string | undefined {
  if (name === 'aws') return inject('awsCli');
  const folders = [
    ...(['node', 'npm', 'npx'].includes(name) ? [dirname(process.execPath)] : []),
    ...(process.platform === 'linux' && !TOOLCHAINS.has(name) ? ['/usr/bin'] : []),
    ...listMachineFolders(),
    '/usr/sbin',
    '/sbin',
  ];
  return folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
}

/** Each file of a worker asks for more than a hundred programs, and mostly for the same ones. */
const located = new Map<string, string | undefined>();

/** Links the programs of these lines into a folder, which can be a test's whole PATH. */
export function linkPrograms(lines: readonly { programs: string[] }[]): string {
  const names = [...new Set(lines.flatMap(({ programs }) => programs))];
  for (const name of names) if (!located.has(name)) located.set(name, locate(name));
  const links = names.map((name) => [name, located.get(name)] as const);
  const hash = createHash('sha256').update(links.join()).digest('hex').slice(0, 12);
  return installOnce(`test-tools-${hash}`, (folder) => {
    // some tests run programs as another user
    chmodSync(folder, 0o755);
    for (const [name, path] of links) if (path) symlinkSync(path, join(folder, name));
  });
}

// Limits the tests to the programs of scripts/test-tools.txt. A test that uses another program then
// fails on every machine, and not only on a new one.
import { createHash } from 'node:crypto';
import { chmodSync, existsSync, readFileSync, symlinkSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { packageFile } from '../../../src/core/package-file.js';
import { installOnce } from '../programs/installed-programs.js';

export type Run = 'quick' | 'slow';

export const findRun = (path: string): Run => (path.endsWith('.slow.test.ts') ? 'slow' : 'quick');

export function listDeclaredPrograms(run: Run): string[] {
  const lines = readFileSync(packageFile('scripts/test-tools.txt'), 'utf8').split('\n');
  return lines.flatMap((line) => {
    const [kind = '', ...programs] = line.trim().split(/ +/);
    return ['given', 'quick', run].includes(kind) ? programs : [];
  });
}

/** The system's programs come first, because a version manager's shims need the whole PATH. */
function locate(name: string): string | undefined {
  const folders = [
    ...(['node', 'npm', 'npx'].includes(name) ? [dirname(process.execPath)] : []),
    ...(process.platform === 'linux' ? ['/usr/bin'] : []),
    ...(process.env['PATH'] ?? '').split(delimiter),
    '/usr/sbin',
    '/sbin',
  ];
  return folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
}

/**
 * Links the programs of a run into a folder, which is the whole PATH of its tests.
 * @param aws the path of version 2 of the AWS CLI
 */
export function linkDeclaredPrograms(run: Run, aws: string | undefined): string {
  const names = [...new Set(listDeclaredPrograms(run))];
  const links = names.map((name) => [name, name === 'aws' ? aws : locate(name)] as const);
  const hash = createHash('sha256').update(links.join()).digest('hex').slice(0, 12);
  return installOnce(`test-tools-${run}-${hash}`, (folder) => {
    // some tests run programs as another user
    chmodSync(folder, 0o755);
    for (const [name, path] of links) if (path !== undefined) symlinkSync(path, join(folder, name));
  });
}

import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { temporaryDirectory } from '../temporary-directory.js';

const run = promisify(execFile);

async function format(image: string, size: string): Promise<void> {
  await run('truncate', ['--size', size, image]);
  await run('mkfs.ext4', ['-q', '-b', '4096', '-i', '8192', image]);
}

/** The options stop ext4 from flushing a rewritten file, and its journal, on its own. */
async function mount(image: string): Promise<string> {
  const folder = `${image}.mounted`;
  mkdirSync(folder);
  await run('mount', ['-o', 'loop,noauto_da_alloc,commit=300', image, folder]);
  onTestFinished(async () => void (await run('umount', ['--lazy', folder])));
  return folder;
}

/**
 * Mounts a disk until the test ends. Its image lies on a second disk, which is frozen while the
 * image is copied. A copy therefore has exactly the blocks that were written at one moment, as a
 * disk does after a power failure.
 */
export async function mountLoopDisk() {
  const work = temporaryDirectory();
  await format(join(work, 'outer'), '320M');
  const outer = await mount(join(work, 'outer'));
  const image = join(outer, 'inner');
  await format(image, '192M');
  let copies = 0;

  /** @returns the folder in which the copy is mounted */
  async function copy(): Promise<string> {
    copies += 1;
    const target = join(work, `copy-${copies}`);
    const script = `trap 'fsfreeze -u "$0"' EXIT; fsfreeze -f "$0" && cp --sparse=always "$1" "$2"`;
    await run('bash', ['-c', script, outer, image, target]);
    return await mount(target);
  }

  return { folder: await mount(image), copy };
}

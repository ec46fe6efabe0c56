import { lstat, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { inBatches } from '../tasks/batch.js';

const FILES_AT_ONCE = 64;

/**
 * Removes a folder a few files at a time, without following links. Node's recursive `rm` starts
 * on all files at once, which holds up the process for seconds if a token is large.
 */
export async function removeLargeFolder(path: string): Promise<void> {
  const stats = await lstat(path).catch(() => undefined);
  // the final removal reports any error that matters
  const names = stats?.isDirectory() ? await readdir(path).catch(() => []) : [];
  for (const batch of inBatches(names, FILES_AT_ONCE)) {
    await Promise.all(batch.map((name) => removeLargeFolder(join(path, name))));
  }
  await rm(path, { recursive: true, force: true });
}

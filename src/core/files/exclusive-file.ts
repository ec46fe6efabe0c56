import { randomBytes } from 'node:crypto';
import { linkSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { flushFolderSync } from './flush.js';

/**
 * Creates a private file unless it exists. If several processes do so at once, one succeeds, and
 * none sees a partly written file.
 * @param options `flush`: whether the file must survive a power failure
 * @returns whether this call created it
 */
export function createExclusively(
  path: string,
  content: string | Uint8Array,
  { flush = true } = {},
): boolean {
  const draft = `${path}.${randomBytes(6).toString('hex')}`;
  try {
    writeFileSync(draft, content, { mode: 0o600, flag: 'wx', flush });
    // unlike a rename, a link never replaces a file that another process has just created
    linkSync(draft, path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  } finally {
    rmSync(draft, { force: true });
  }
  // only now, or a power failure would bring the draft back, with the same secret
  if (flush) flushFolderSync(dirname(path));
  return true;
}

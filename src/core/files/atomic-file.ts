import { randomBytes } from 'node:crypto';
import { chmodSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { tryOr } from '../fallback.js';
import { flushFolderSync } from './flush.js';

interface ReplaceOptions {
  readonly mode?: number;
  /** whether the file gets exactly `mode`, if its file system has modes */
  readonly ignoresUmask?: boolean;
  /** whether the file must survive a power failure */
  readonly flush?: boolean;
  /**
   * Whether several processes may write the file at once, so that each needs its own draft. A
   * single writer always uses `PATH.new`, so that drafts do not pile up when it is killed.
   */
  readonly hasOtherWriters?: boolean;
}

/**
 * Creates or replaces a file in one step: a reader sees either the old content or all of the new.
 * @throws the file system's error, after removing the draft
 */
export function replaceAtomically(
  path: string,
  content: string | Uint8Array,
  { mode = 0o666, ignoresUmask, flush = false, hasOtherWriters }: ReplaceOptions = {},
): void {
  // src/home/home-contents.ts recognizes drafts by these names
  const draft = `${path}.${hasOtherWriters ? randomBytes(4).toString('hex') : 'new'}`;
  try {
    writeFileSync(draft, content, { mode, flush });
    if (ignoresUmask) tryOr(() => chmodSync(draft, mode), undefined);
    renameSync(draft, path);
  } catch (error) {
    tryOr(() => rmSync(draft), undefined);
    throw error;
  }
  if (flush) flushFolderSync(dirname(path));
}

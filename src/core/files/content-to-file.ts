// Writes an output that is short, and complete from the start.
import {
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  openSync,
  renameSync,
  writeFileSync,
  type Stats,
} from 'node:fs';
import { dirname } from 'node:path';
import type { Output } from './file-access.js';
import { flushFolderSync } from './flush.js';
import { PartialFile } from './partial-file.js';
import { changedMeanwhile, PinnedFileError, prepareRename, rehearse } from './replacement.js';

const { O_NOFOLLOW, O_NONBLOCK, O_WRONLY } = constants;

type Plan =
  | { readonly way: 'rename'; readonly before: Stats | undefined }
  | { readonly way: 'fill' };

/**
 * Decides how the output will be written. A report may be a file that is mounted into a container,
 * which the run has emptied. Such a file has nothing to lose, so it is filled.
 * @throws the system's error; FileError; KeyspanError KeyspanUsage
 */
export function planWrite(output: Output): Plan {
  try {
    return { way: 'rename', before: rehearse(output) };
  } catch (error) {
    const canFill = error instanceof PinnedFileError && !output.isPrivate;
    if (canFill && lstatSync(output.path).size === 0) return { way: 'fill' };
    throw error;
  }
}

/**
 * Creates or replaces a file in one step, and gives nobody new access to it.
 * @throws the errors of `planWrite`
 */
export function replaceWithContent(content: string | Uint8Array, output: Output): void {
  const plan = planWrite(output);
  if (plan.way === 'fill') return fillEmptyFile(content, output);
  using partial = new PartialFile(output.path);
  writeFileSync(partial.fd, content);
  fsyncSync(partial.fd);
  prepareRename(partial, output, plan.before);
  renameSync(partial.path, output.path);
  fsyncSync(partial.fd);
  flushFolderSync(dirname(output.path));
}

function fillEmptyFile(content: string | Uint8Array, { path, name }: Output): void {
  using closing = new DisposableStack();
  const fd = closing.adopt(openSync(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK), closeSync);
  if (fstatSync(fd).size > 0) throw changedMeanwhile(name);
  try {
    writeFileSync(fd, content);
    fsyncSync(fd);
  } catch (error) {
    ftruncateSync(fd);
    throw error;
  }
}

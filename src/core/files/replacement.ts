// The checks before a complete result is renamed over a user's file (src/core/files/DESIGN.md).
import { closeSync, constants, fstatSync, lstatSync, openSync, type Stats } from 'node:fs';
import { FileError, toFileError } from '../text/input-file.js';
import { inheritAccess, refuseOutput, refusePlanted, setMode, type Output } from './file-access.js';
import { isListedAsMount } from './file-identity.js';
import { PartialFile } from './partial-file.js';

const CLOSED_FOLDER_CODES = ['EACCES', 'EPERM', 'EROFS'];
const ANYBODY_WRITES = 0o222;
const { O_NOFOLLOW, O_NONBLOCK, O_WRONLY } = constants;

/** A file that no rename can replace, although it may be writable. */
export class PinnedFileError extends FileError {
  constructor(name: string, code: string, remedy: string) {
    super(name, 'written', code);
    this.message += `. ${remedy}`;
  }
}

export const changedMeanwhile = (name: string): Error =>
  refuseOutput(name, 'something else has taken its place meanwhile. Check it, and try again.');

/**
 * Tries all but the rename with an empty file, so that a refusal comes before the work.
 * @returns the file that will be replaced, or undefined if there is none yet
 * @throws the system's error; PinnedFileError; KeyspanError KeyspanUsage
 */
export function rehearse(output: Output): Stats | undefined {
  const old = examine(output);
  if (old === undefined) return undefined;
  if (isListedAsMount(output.path)) {
    const remedy = 'A mounted file cannot be replaced. Mount its folder, or choose another name.';
    throw new PinnedFileError(output.name, 'EBUSY', remedy);
  }
  using trial = createBeside(output);
  inheritAccess(trial.fd, old, output);
  return old;
}

function createBeside({ path, name }: Output): PartialFile {
  try {
    return new PartialFile(path);
  } catch (error) {
    const code = toFileError(error, name, 'written')?.code ?? '';
    if (!CLOSED_FOLDER_CODES.includes(code)) throw error;
    const remedy = 'To replace it, you need write access to its folder. Choose another folder.';
    throw new PinnedFileError(name, code, remedy);
  }
}

/**
 * Gives the complete result its owner, group, ACL and mode. It decides by what is at the path now,
 * because the data may have taken long.
 * @param before the result of `rehearse`
 * @throws the system's error; KeyspanError KeyspanUsage
 */
export function prepareRename(partial: PartialFile, output: Output, before?: Stats): void {
  const old = examine(output);
  if (old === undefined) {
    // a file that was deleted meanwhile may have had fewer readers than a new one
    if (!output.isPrivate && before === undefined) setMode(partial.fd, findNewFileMode(output));
    return;
  }
  const hasNewOwner = old.uid !== before?.uid && old.uid !== fstatSync(partial.fd).uid;
  if (hasNewOwner) throw changedMeanwhile(output.name);
  inheritAccess(partial.fd, old, output);
}

function examine({ path, name }: Output): Stats | undefined {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found === undefined) return undefined;
  if (!found.isFile()) throw changedMeanwhile(name);
  refusePlanted(path, found);
  // a rename would ignore that the file is protected
  if ((found.mode & ANYBODY_WRITES) === 0 && isWriteDenied(path)) throw refuseProtected(name);
  return found;
}

/** Only an attempt is reliable, because access(2) ignores the effective user and capabilities. */
export function isWriteDenied(path: string): boolean {
  try {
    closeSync(openSync(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK));
    return false;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES';
  }
}

function refuseProtected(name: string): FileError {
  const error = new FileError(name, 'written', 'EACCES');
  error.message += '. It is write-protected. Allow writing with chmod u+w, or choose another name.';
  return error;
}

/** The mode of a new file depends on the umask or the folder's default ACL, so this creates one. */
function findNewFileMode({ path, mode = 0o666 }: Output): number {
  using trial = new PartialFile(path, mode);
  return fstatSync(trial.fd).mode & 0o777;
}

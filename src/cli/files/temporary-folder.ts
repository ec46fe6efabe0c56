import { lstatSync, mkdtempSync, readdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { findHome, ownUserId } from '../../core/system/home.js';
import { hasEnded, readIdentity } from '../../core/system/process-identity.js';
import { FileError } from '../../core/text/input-file.js';

const PREFIX = 'keyspan-run-';
const OWNER = new RegExp(String.raw`^${PREFIX}(\d+)-\w{6}$`);
/** Folders from releases up to 0.2.0 name no owner, and count as abandoned at this age. */
const ABANDONED_MS = 3_600_000;

/**
 * Creates a private folder. Its name has this process's id, so there is no moment at which a kill
 * leaves a folder whose owner is unknown.
 * @throws FileError when the temporary directory cannot be used
 */
export function createTemporaryFolder(): string {
  const place = tmpdir();
  try {
    return mkdtempSync(join(place, `${PREFIX}${process.pid}-`));
  } catch (error) {
    throw new FileError(place, 'written', (error as NodeJS.ErrnoException).code ?? '', error);
  }
}

/** This user's temporary folders that killed processes have left. */
export const findAbandonedFolders = (): string[] =>
  readdirSync(tmpdir())
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => join(tmpdir(), name))
    .filter(isAbandoned);

/** A home belongs to its daemon once the daemon has marked it. The mark is removed last. */
function isAbandoned(path: string): boolean {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (!status?.isDirectory() || status.uid !== ownUserId()) return false;
  const mark = readIdentity(findHome(path).ephemeralMark);
  if (mark) return hasEnded(mark);
  const [, owner] = OWNER.exec(basename(path)) ?? [];
  if (owner !== undefined) return hasEnded({ pid: Number(owner), startedAt: '' });
  return Date.now() - status.mtimeMs > ABANDONED_MS;
}

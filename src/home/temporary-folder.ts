import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { tryOr } from '../core/fallback.js';
import { allowsPrograms } from '../core/files/executable-folder.js';
import { cacheDirectory, ownUserId } from '../core/home-paths.js';
import { findHome } from './find-home.js';
import { hasEnded, readIdentity } from '../core/processes/process-identity.js';
import { FileError } from '../core/text/input-file.js';

const PREFIX = 'keyspan-run-';
const OWNER = new RegExp(String.raw`^${PREFIX}(\d+)-(?:(\d+)-)?\w{6}$`);

/** Containers can share a temporary directory, but cannot see each other's processes. */
const findPidNamespace = (): string => String(tryOr(() => statSync('/proc/self/ns/pid').ino, 0));

/**
 * Creates a private folder. Its name has this process's id, so there is no moment at which a kill
 * leaves a folder whose owner is unknown.
 * @throws FileError when the temporary directory cannot be used
 */
export function createTemporaryFolder(place = tmpdir()): string {
  try {
    return mkdtempSync(join(place, `${PREFIX}${process.pid}-${findPidNamespace()}-`));
  } catch (error) {
    throw new FileError(place, 'written', (error as NodeJS.ErrnoException).code ?? '', error);
  }
}

/**
 * Creates a private folder for programs and libraries. If the temporary directory is mounted with
 * `noexec`, it tries the other usual places, and lastly the cache, which other users cannot enter.
 * If none allows programs, it uses the temporary directory anyway.
 * @throws FileError when the temporary directory cannot be used
 */
export function createProgramFolder(): string {
  for (const place of new Set([tmpdir(), '/tmp', '/var/tmp'])) {
    const folder = tryOr(() => createIfExecutable(place), undefined);
    if (folder) return folder;
  }
  return tryOr(createInCache, undefined) ?? createTemporaryFolder();
}

function createIfExecutable(place: string): string | undefined {
  const folder = createTemporaryFolder(place);
  if (allowsPrograms(folder)) return folder;
  rmdirSync(folder);
  return undefined;
}

function createInCache(): string | undefined {
  const caches = cacheDirectory();
  if (caches === undefined) return undefined;
  const place = join(caches, 'keyspan');
  mkdirSync(place, { recursive: true, mode: 0o700 });
  return createIfExecutable(place);
}

/** This user's temporary folders that killed processes have left. */
export const findAbandonedFolders = (place = tmpdir()): string[] =>
  readdirSync(place)
    .filter((name) => name.startsWith(PREFIX))
    .map((name) => join(place, name))
    .filter(isAbandoned);

/** A home belongs to its daemon once the daemon has marked it. The mark is removed last. */
function isAbandoned(path: string): boolean {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (!status?.isDirectory() || status.uid !== ownUserId()) return false;
  const [, owner, namespace] = OWNER.exec(basename(path)) ?? [];
  if (namespace !== undefined && namespace !== findPidNamespace()) return false;
  const mark = readIdentity(findHome(path).ephemeralMark);
  if (mark) return hasEnded(mark);
  return owner !== undefined && hasEnded({ pid: Number(owner), startedAt: '' });
}

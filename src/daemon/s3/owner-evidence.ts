// Examines the file system for what the rule about the owner of S3's directory needs to know.
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import {
  findMountPoint,
  identifyFolder,
  isMissing,
  isSameFolder,
  leadToSameFile,
} from '../../core/files/file-identity.js';
import { DATABASE_FILE, newHome, type Home } from '../../core/home-paths.js';
import type { OwnerEvidence } from './owner-rule.js';
import { UNKNOWN, type Folder, type Ownership } from './ownership-records.js';

/** The first pages of a database have its table `meta`. */
const DATABASE_START_BYTES = 65_536;

/** Resolves links as far as the path exists. */
const resolveExisting = (path: string): string =>
  existsSync(path) ? realpathSync(path) : join(resolveExisting(dirname(path)), basename(path));

/** The device on which a file with this path is, or would be created. */
const findDevice = (path: string): number =>
  existsSync(path) ? statSync(path).dev : findDevice(dirname(path));

const identifyVolume = (root: string): string =>
  tryOr(() => identifyFolder(findMountPoint(realpathSync(root))), undefined) ?? UNKNOWN;

/** Whether it is in the home's own folder `objects`, of which a copy of the home has its own. */
export const isInHome = (directory: string, { root }: Home): boolean =>
  dirname(resolveExisting(directory)) === newHome(realpathSync(root)).objects;

export const describeDirectory = (directory: string): Folder => ({
  identity: identifyFolder(directory) ?? UNKNOWN,
  path: resolveExisting(directory),
});

/**
 * Describes this home as the directory's owner. A link or a bind mount may be gone by the time that
 * a copy looks for the owner, so links are resolved, and a path that still leads here is kept.
 */
export function describeOwner(home: Home, directory: Folder, recorded?: Ownership): Ownership {
  const isUnmoved = recorded !== undefined && leadToSameFile(recorded.home.path, home.root);
  const path = realpathSync(isUnmoved ? recorded.home.path : home.root);
  const identity = identifyFolder(home.secrets) ?? UNKNOWN;
  return { directory, home: { identity, path }, volume: identifyVolume(path) };
}

export function gatherEvidence(home: Home, storeId: string, owner: Ownership): OwnerEvidence {
  const { path, identity } = owner.home;
  const common = {
    hasOwnersIdentity: hasIdentity(home, identity),
    isOwnerSetAside: tryOr(() => isSetAside(owner.home, home), true),
  };
  if (leadToSameFile(path, home.root)) {
    const isOnOwnersVolume = isSameFolder(owner.volume, identifyVolume(path));
    return { ...common, atRecordedPath: 'this home', isOnOwnersVolume };
  }
  const isSameStore = tryOr(() => mayHoldStore(owner.home, home, storeId), true);
  return {
    ...common,
    atRecordedPath: isSameStore ? 'the same store' : 'something else',
    isOnOwnersVolume: findDevice(dirname(path)) === findDevice(home.root),
  };
}

function hasIdentity({ secrets }: Home, identity: string): boolean {
  const found = identifyFolder(secrets);
  return found !== undefined && isSameFolder(found, identity);
}

/** Whether the owner is in the folder of its last path, under any name, and is not this home. */
function isSetAside({ identity, path }: Folder, home: Home): boolean {
  const parent = dirname(path);
  if (isMissing(parent)) return false;
  return readdirSync(parent)
    .filter((name) => name !== basename(path))
    .map((name) => newHome(join(parent, name)))
    .some((other) => hasIdentity(other, identity) && !leadToSameFile(other.root, home.root));
}

/**
 * Looks for the store's id in the database at the owner's path. It reads the bytes, because
 * SQLite cannot open a database that is in use.
 * @throws the file system's error
 */
function mayHoldStore(owner: Folder, home: Home, storeId: string): boolean {
  const other = newHome(owner.path);
  // its store is in etcd
  if (existsSync(other.machine)) return true;
  const database = join(other.store, DATABASE_FILE);
  // the owner may be waiting for its database to be put back
  if (isMissing(database)) return hasIdentity(other, owner.identity);
  // closing a link to this daemon's own database would release SQLite's lock
  if (leadToSameFile(database, join(home.store, DATABASE_FILE))) return true;
  const fd = openSync(database, 'r');
  try {
    const start = Buffer.alloc(DATABASE_START_BYTES);
    readSync(fd, start);
    return start.includes(storeId);
  } finally {
    closeSync(fd);
  }
}

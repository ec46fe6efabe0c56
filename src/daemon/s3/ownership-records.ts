// Where the owner of S3's directory is recorded: in the store, and after a claim also in the
// directory itself, where the other homes that use it can see it.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { isMissing, isSameFolder } from '../../core/files/file-identity.js';
import { list, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

/** The identity of a directory that does not exist yet, or of an original that left no record. */
export const UNKNOWN = '';
const DIRECTORIES_MAX = 16;
const CLAIM_FILE = 'owner.json';

const identitySchema = text({ min: 0, max: 128 });
const folderSchema = object({ identity: identitySchema, path: text({ max: 4_096 }) });
const ownershipSchema = object({
  directory: folderSchema,
  /** A home has the identity of its folder `secrets`, which a restore into a mount replaces too. */
  home: folderSchema,
  /** the identity of the home's volume, since two containers may have their homes at one path */
  volume: identitySchema,
});
const storedSchema = object({
  v: oneOf(1),
  owned: list(ownershipSchema, { max: DIRECTORIES_MAX }),
});
const claimSchema = object({ v: oneOf(1), owner: ownershipSchema });
export type Folder = Infer<typeof folderSchema>;
export type Ownership = Infer<typeof ownershipSchema>;

const isSameDirectory = (first: Folder, second: Folder): boolean =>
  first.identity === UNKNOWN || second.identity === UNKNOWN
    ? first.path === second.path
    : isSameFolder(first.identity, second.identity);

/** @returns the directories that this store has used, the latest first */
async function listOwned(store: Store): Promise<readonly Ownership[]> {
  const entry = await store.get(KEYSPACE.s3Owner);
  return entry ? decodeValue(entry.value, storedSchema).owned : [];
}

export async function readStoredOwner(
  store: Store,
  directory: Folder,
): Promise<Ownership | undefined> {
  return (await listOwned(store)).find((owned) => isSameDirectory(owned.directory, directory));
}

export async function storeOwner(store: Store, owner: Ownership): Promise<void> {
  const before = await listOwned(store);
  const others = before.filter(({ directory }) => !isSameDirectory(directory, owner.directory));
  const owned = [owner, ...others].slice(0, DIRECTORIES_MAX);
  if (isDeepStrictEqual(owned, before)) return;
  const write = { op: 'put', key: KEYSPACE.s3Owner, value: encodeValue(1, { owned }) } as const;
  await store.commit({ compares: [], writes: [write] });
}

/**
 * Reads who has claimed the directory. Ignores a claim that was copied along with the directory.
 * @throws if the claim exists, but cannot be read
 */
export function readClaim(directory: Folder): Ownership | undefined {
  const path = join(directory.path, CLAIM_FILE);
  if (isMissing(path)) return undefined;
  try {
    const { owner } = claimSchema(JSON.parse(readFileSync(path, 'utf8')));
    return isSameDirectory(owner.directory, directory) ? owner : undefined;
  } catch (cause) {
    throw new Error(`${path} cannot be read`, { cause });
  }
}

export function writeClaim(owner: Ownership): void {
  const path = join(owner.directory.path, CLAIM_FILE);
  const options = { mode: 0o600, flush: true, hasOtherWriters: true };
  replaceAtomically(path, JSON.stringify({ v: 1, owner }), options);
}

// A copy of a home shares a directory of objects that lies outside it. Only the original may delete
// the files that both of them know (src/aws/s3/DESIGN.md, "A directory that a copy shares").
import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { tryOr } from '../../core/fallback.js';
import { findMountPoint, identifyFolder, isSameFolder } from '../../core/files/file-identity.js';
import { newHome, type Home } from '../../core/home-paths.js';
import { list, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

/** The identity of a directory that does not exist yet, or of an original that left no record. */
const UNKNOWN = '';
const DIRECTORIES_MAX = 16;

const identitySchema = text({ min: 0, max: 128 });
const folderSchema = object({ identity: identitySchema, path: text({ max: 4_096 }) });
const ownershipSchema = object({
  directory: folderSchema,
  /** A home has the identity of its folder `secrets`, which a restore into a mount replaces too. */
  home: folderSchema,
  /** the identity of the home's volume, since two containers may have their homes at one path */
  volume: identitySchema,
});
const schema = object({ v: oneOf(1), owned: list(ownershipSchema, { max: DIRECTORIES_MAX }) });
type Folder = Infer<typeof folderSchema>;
type Ownership = Infer<typeof ownershipSchema>;

/** Resolves links as far as the path exists. */
const resolveExisting = (path: string): string =>
  existsSync(path) ? realpathSync(path) : join(resolveExisting(dirname(path)), basename(path));

/** Whether it is in the home's own folder `objects`, of which a copy of the home has its own. */
const isInHome = (directory: string, { root }: Home): boolean =>
  dirname(resolveExisting(directory)) === newHome(realpathSync(root)).objects;

const isSameDirectory = (first: Folder, second: Folder): boolean =>
  first.identity === UNKNOWN || second.identity === UNKNOWN
    ? first.path === second.path
    : isSameFolder(first.identity, second.identity);

/** Whether a home is in the folder of its last path, under any name. */
function isNearby({ identity, path }: Folder): boolean {
  const parent = dirname(path);
  return readdirSync(parent)
    .flatMap((name) => identifyFolder(newHome(join(parent, name)).secrets) ?? [])
    .some((found) => isSameFolder(found, identity));
}

/** Whether a home was restored in the owner's place, and the owner was not just set aside. */
const hasReplaced = (own: Ownership, owner: Ownership): boolean =>
  owner.home.identity !== UNKNOWN &&
  owner.home.path === own.home.path &&
  isSameFolder(owner.volume, own.volume) &&
  !tryOr(() => isNearby(owner.home), true);

export class DirectoryOwner {
  readonly #store: Store;
  readonly #home: Home;
  readonly #directory: string;
  #isShared = false;

  constructor(store: Store, home: Home, directory: string) {
    this.#store = store;
    this.#home = home;
    this.#directory = directory;
  }

  /** Whether this home is a copy, and its original may still use the directory. */
  get isShared(): boolean {
    return this.#isShared;
  }

  /**
   * Finds out who owns the directory, and records that.
   * @param options.isNewCopy other evidence of a copy, for a store of 0.13.0 or earlier
   */
  async settle({ isNewCopy }: { readonly isNewCopy: boolean }): Promise<void> {
    // with etcd, a copy of a home is the same installation
    if (this.#store.isShared || tryOr(() => isInHome(this.#directory, this.#home), true)) return;
    const own = this.#describeOwn();
    const known = (await this.#read()).find(({ directory }) =>
      isSameDirectory(directory, own.directory),
    );
    if (known && !isSameFolder(known.home.identity, own.home.identity)) {
      this.#isShared = !hasReplaced(own, known);
      if (!this.#isShared) await this.#save(own);
    } else if (!known && isNewCopy && own.directory.identity !== UNKNOWN) {
      this.#isShared = true;
      await this.#save({ ...own, home: { ...own.home, identity: UNKNOWN } });
    } else if (!known || own.directory.identity !== UNKNOWN) {
      await this.#save(own);
    }
  }

  #describeOwn(): Ownership {
    const directory = this.#directory;
    const { root, secrets } = this.#home;
    return {
      directory: {
        identity: identifyFolder(directory) ?? UNKNOWN,
        path: resolveExisting(directory),
      },
      home: { identity: identifyFolder(secrets) ?? UNKNOWN, path: root },
      volume: tryOr(() => identifyFolder(findMountPoint(realpathSync(root))), undefined) ?? UNKNOWN,
    };
  }

  /** @returns the directories that this store has used, the latest first */
  async #read(): Promise<readonly Ownership[]> {
    const entry = await this.#store.get(KEYSPACE.s3Owner);
    return entry ? decodeValue(entry.value, schema).owned : [];
  }

  async #save(ownership: Ownership): Promise<void> {
    const before = await this.#read();
    const others = before.filter(
      ({ directory }) => !isSameDirectory(directory, ownership.directory),
    );
    const owned = [ownership, ...others].slice(0, DIRECTORIES_MAX);
    if (isDeepStrictEqual(owned, before)) return;
    const write = { op: 'put', key: KEYSPACE.s3Owner, value: encodeValue(1, { owned }) } as const;
    await this.#store.commit({ compares: [], writes: [write] });
  }
}

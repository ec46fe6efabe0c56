// A copy of a home shares a directory of objects that lies outside it. Only the original may delete
// the files that both of them know (src/aws/s3/DESIGN.md, "A directory that a copy shares").
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { tryOr } from '../../core/fallback.js';
import { identifyFolder, isSameFolder } from '../../core/files/file-identity.js';
import { newHome, type Home } from '../../core/home-paths.js';
import { list, object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

/** The identity of a directory that does not exist yet, or of an original that left no record. */
const UNKNOWN = '';
const DIRECTORIES_MAX = 16;

const folderSchema = object({ identity: text({ min: 0, max: 128 }), path: text({ max: 4_096 }) });
/** A home has the identity of its folder `secrets`, which a restore into a mount replaces too. */
const ownershipSchema = object({ directory: folderSchema, home: folderSchema });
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

export class DirectoryOwner {
  readonly #store: Store;
  readonly #home: Home;
  readonly #directory: string;
  /** the home of which this one is a copy, if they share the directory */
  #original: Folder | undefined;

  constructor(store: Store, home: Home, directory: string) {
    this.#store = store;
    this.#home = home;
    this.#directory = directory;
  }

  get isShared(): boolean {
    return this.#original !== undefined;
  }

  /** Whether the original may still exist. Only a home in its place has replaced it. */
  get mayHaveOriginal(): boolean {
    if (!this.#original) return false;
    return this.#original.identity === UNKNOWN || this.#original.path !== this.#home.root;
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
      this.#original = known.home;
    } else if (!known && isNewCopy && own.directory.identity !== UNKNOWN) {
      this.#original = { ...own.home, identity: UNKNOWN };
      await this.#save({ ...own, home: this.#original });
    } else if (!known || own.directory.identity !== UNKNOWN) {
      await this.#save(own);
    }
  }

  /** Makes this home the owner, at the operator's request. */
  async claim(): Promise<void> {
    await this.#save(this.#describeOwn());
    this.#original = undefined;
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

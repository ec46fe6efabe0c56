// A copy of a home shares a directory of objects that lies outside it. Only the original may delete
// the files that both of them know (src/aws/s3/DESIGN.md, "A directory that a copy shares").
import { existsSync, mkdirSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { identifyFolder, isSameFolder } from '../../core/files/file-identity.js';
import { newHome, type Home } from '../../core/home-paths.js';
import { object, oneOf, text, type Infer } from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const identity = text({ min: 0, max: 128 });
const schema = object({
  v: oneOf(1),
  directory: identity,
  /** that of the owner's folder `secrets`, which a restore into a mounted home replaces too */
  home: identity,
  /** where the owner was when it last started */
  path: text({ max: 4_096 }),
});
type Owner = Omit<Infer<typeof schema>, 'v'>;

const UNKNOWN = '';

/** Resolves links as far as the path exists. */
const resolveExisting = (path: string): string =>
  existsSync(path) ? realpathSync(path) : join(resolveExisting(dirname(path)), basename(path));

/** Whether it is in the home's own folder `objects`, of which a copy of the home has its own. */
const isInHome = (directory: string, { root }: Home): boolean =>
  dirname(resolveExisting(directory)) === newHome(realpathSync(root)).objects;

export class DirectoryOwner {
  readonly #store: Store;
  readonly #home: Home;
  readonly #directory: string;
  /** the home of which this one is a copy, if they share the directory */
  #original: Owner | undefined;

  constructor(store: Store, home: Home, directory: string) {
    this.#store = store;
    this.#home = home;
    this.#directory = directory;
  }

  get isShared(): boolean {
    return this.#original !== undefined;
  }

  /** Whether the original may still exist. A home that was restored in its place has none. */
  get mayHaveOriginal(): boolean {
    if (!this.#original) return false;
    if (this.#original.home === UNKNOWN) return true;
    const found = identifyFolder(newHome(this.#original.path).secrets);
    return found !== undefined && !isSameFolder(found, this.#describeOwn().home);
  }

  /**
   * Finds out who owns the directory, and records that.
   * @param options.isNewCopy other evidence of a copy, for a store of 0.13.0 or earlier
   */
  async settle({ isNewCopy }: { readonly isNewCopy: boolean }): Promise<void> {
    // with etcd, a copy of a home is the same installation
    if (this.#store.isShared || tryOr(() => isInHome(this.#directory, this.#home), true)) return;
    const wasPresent = existsSync(this.#directory);
    tryOr(() => mkdirSync(this.#directory, { recursive: true, mode: 0o700 }), undefined);
    const own = this.#describeOwn();
    const entry = await this.#store.get(KEYSPACE.s3Owner);
    const known = entry && decodeValue(entry.value, schema);
    if (!known && isNewCopy && wasPresent) {
      this.#original = { ...own, home: UNKNOWN };
      return await this.#save(this.#original);
    }
    const isSameDirectory = known !== undefined && isSameFolder(known.directory, own.directory);
    if (isSameDirectory && !isSameFolder(known.home, own.home)) this.#original = known;
    else if (!isSameDirectory || known.path !== own.path) await this.#save(own);
  }

  /** Makes this home the owner, at the operator's request. */
  async claim(): Promise<void> {
    await this.#save(this.#describeOwn());
    this.#original = undefined;
  }

  #describeOwn(): Owner {
    return {
      directory: identifyFolder(this.#directory) ?? UNKNOWN,
      home: identifyFolder(this.#home.secrets) ?? UNKNOWN,
      path: this.#home.root,
    };
  }

  async #save(owner: Owner): Promise<void> {
    const value = encodeValue(1, owner);
    const write = { op: 'put', key: KEYSPACE.s3Owner, value } as const;
    await this.#store.commit({ compares: [], writes: [write] });
  }
}

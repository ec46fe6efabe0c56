// A copy of a home shares a directory of objects that lies outside it. Only the original may delete
// the files that both of them know (src/aws/s3/DESIGN.md, "A directory that a copy shares").
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import type { Store } from '../../store/store.js';
import { describeDirectory, describeOwner, gatherEvidence, isInHome } from './owner-evidence.js';
import { decideRole, type Role } from './owner-rule.js';
import {
  readClaim,
  readStoredOwner,
  storeOwner,
  UNKNOWN,
  writeClaim,
  type Ownership,
} from './ownership-records.js';

interface Standing {
  readonly role: Role;
  /** the path of the home that owns the directory, if that is another one and is known */
  readonly ownerPath?: string;
}

export class DirectoryOwner {
  readonly #store: Store;
  readonly #home: Home;
  readonly #directory: string;
  #standing: Standing = { role: 'owner' };

  constructor(store: Store, home: Home, directory: string) {
    this.#store = store;
    this.#home = home;
    this.#directory = directory;
  }

  /** Whether this home is a copy, and its original may still use the directory. */
  get isShared(): boolean {
    return this.#standing.role !== 'owner';
  }

  /** The path at which the directory's owner was, if it is no longer there. */
  get missingOwner(): string | undefined {
    const { role, ownerPath } = this.#standing;
    return role === 'successor' ? ownerPath : undefined;
  }

  /**
   * Finds out who owns the directory, and records that.
   * @param options.isNewCopy other evidence of a copy, for a store of 0.13.0 or earlier
   * @throws if a record cannot be written, or cannot be read. The latter makes this home a copy
   */
  async settle({ isNewCopy }: { readonly isNewCopy: boolean }): Promise<void> {
    // with etcd, a copy of a home is the same installation
    if (this.#store.isShared || tryOr(() => isInHome(this.#directory, this.#home), true)) return;
    const { own, recorded, claim } = await this.#readRecords().catch((error: unknown) => {
      this.#standing = { role: 'copy' };
      throw error;
    });
    const hasDirectory = own.directory.identity !== UNKNOWN;
    if (!recorded && isNewCopy && hasDirectory) {
      this.#standing = { role: 'copy' };
      return await storeOwner(this.#store, { ...own, home: { ...own.home, identity: UNKNOWN } });
    }
    this.#standing = recorded ? this.#judge(recorded) : { role: 'owner' };
    if (this.isShared) return;
    if (claim && !isDeepStrictEqual(claim, own)) writeClaim(own);
    // a directory that is not mounted now keeps its recorded identity
    const directory = hasDirectory ? own.directory : (recorded ?? own).directory;
    await storeOwner(this.#store, { ...own, directory });
  }

  /**
   * Makes this home the owner, on the operator's word that the missing owner will not return.
   * Call `settle` first.
   * @throws KeyspanError KeyspanRefused unless the owner is missing, or is this home
   */
  async claim(): Promise<void> {
    const { role, ownerPath } = this.#standing;
    if (role === 'owner') return;
    if (role === 'copy') throw refuseClaim(this.#directory, ownerPath);
    const own = describeOwner(this.#home, describeDirectory(this.#directory));
    writeClaim(own);
    this.#standing = { role: 'owner' };
    await storeOwner(this.#store, own);
  }

  async #readRecords() {
    const directory = describeDirectory(this.#directory);
    const stored = await readStoredOwner(this.#store, directory);
    const claim = readClaim(directory);
    // only the claimant's own store knows of a claim
    const recorded = claim ?? stored;
    return { own: describeOwner(this.#home, directory, recorded), recorded, claim };
  }

  #judge(owner: Ownership): Standing {
    if (owner.home.identity === UNKNOWN) return { role: 'copy' };
    const evidence = tryOr(() => gatherEvidence(this.#home, this.#store.id, owner), undefined);
    const role = evidence ? decideRole(evidence) : 'copy';
    return role === 'owner' ? { role } : { role, ownerPath: owner.home.path };
  }
}

function refuseClaim(directory: string, ownerPath: string | undefined): KeyspanError {
  const owner = ownerPath === undefined ? 'Another home' : `The home at or beside ${ownerPath}`;
  const message =
    `${owner} may still use ${directory}, so this home cannot claim it. To separate the two, ` +
    'stop this home, copy the whole s3Directory, and point the setting at the copy.';
  return new KeyspanError('KeyspanRefused', message);
}

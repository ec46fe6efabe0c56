import { deadlineIn, hasPassed, remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { Condition } from '../../core/tasks/condition.js';
import type { KeysInFlight } from './keys-in-flight.js';

/** The users whom a change gives a key. */
export interface Recipients {
  /** absent if the key exists already */
  readonly owner?: string | undefined;
  readonly sharedWith: readonly string[];
}

/** One request's reliance on the users that an HSM has checked for it. */
export interface UserClaim extends Disposable {
  /**
   * Names the users. Call it before a new key is copied to the HSMs.
   * @param ids the new keys. Their owner's deletion waits until the HSMs agree about them
   * @throws KeyspanError HsmNotLoggedIn if the owner has been removed since the claim was opened;
   * HsmUserNotFound for another user; VaultTimeout
   */
  declare(recipients: Recipients, ids?: readonly HsmKeyId[]): Promise<void>;
  /**
   * Runs the commit while none of the users is being removed.
   * @throws as `declare`
   */
  commit<T>(write: () => Promise<T>): Promise<T>;
}

interface ClaimState {
  readonly deadline: Deadline;
  /** the users who were removed since the claim was opened */
  readonly removed: Set<string>;
  /** set after a restore whose effect on the users is unknown */
  isVoid: boolean;
  /** empty until `declare` has succeeded */
  recipients: Recipients;
  ids: readonly HsmKeyId[];
  isCommitting: boolean;
  /** set if it names no users, but a restore must still not overlap its commit */
  readonly avoidsRestores: boolean;
}

/** The deletion of a user, or a restore, which may remove any user. */
interface Removal {
  /** undefined for a restore */
  readonly username: string | undefined;
  /** false while it waits for the claims that came first */
  isRunning: boolean;
}

const listNames = ({ owner, sharedWith }: Recipients): readonly string[] =>
  owner === undefined ? sharedWith : [owner, ...sharedWith];

function concerns({ username }: Removal, { recipients, avoidsRestores }: ClaimState): boolean {
  const names = listNames(recipients);
  return username === undefined ? avoidsRestores || names.length > 0 : names.includes(username);
}

const deletesOwner = ({ username }: Removal, { owner }: Recipients): boolean =>
  username !== undefined && username === owner;

/** An HSM refuses to delete a user whose key it holds, so all HSMs must have a new key first. */
function isAhead(claim: ClaimState, removal: Removal): boolean {
  if (claim.isCommitting) return concerns(removal, claim);
  return deletesOwner(removal, claim.recipients);
}

const goesFirst = (removal: Removal, claim: ClaimState): boolean =>
  removal.isRunning || !isAhead(claim, removal);

/**
 * Keeps a key from being committed for a user who was removed after an HSM had checked the request
 * (src/cluster/DESIGN.md, "Keys and the removal of their users"). Claims never wait for each other.
 */
export class KeyUsers {
  readonly #inFlight: KeysInFlight;
  readonly #claims = new Set<ClaimState>();
  readonly #progress = new Condition();
  /** there is at most one, because users are changed one at a time */
  #removal: Removal | undefined;

  constructor(inFlight: KeysInFlight) {
    this.#inFlight = inFlight;
  }

  /** Opens a claim. Call it before an HSM checks the users. */
  claim(deadline: Deadline, { avoidsRestores = false } = {}): UserClaim {
    const claim: ClaimState = {
      deadline,
      removed: new Set(),
      isVoid: false,
      recipients: { sharedWith: [] },
      ids: [],
      isCommitting: false,
      avoidsRestores,
    };
    this.#claims.add(claim);
    return {
      declare: (recipients, ids = []) => this.#declare(claim, recipients, ids),
      commit: (write) => this.#commit(claim, write),
      [Symbol.dispose]: () => void this.#close(claim),
    };
  }

  /** Does not wait for a restore, which needs the caller's place in the replicator's queue. */
  async #declare(
    claim: ClaimState,
    recipients: Recipients,
    ids: readonly HsmKeyId[],
  ): Promise<void> {
    const mustWait = (removal: Removal): boolean =>
      deletesOwner(removal, recipients) && goesFirst(removal, claim);
    while (this.#removal && mustWait(this.#removal)) await this.#wait(claim.deadline);
    requireUsers(claim, recipients);
    claim.recipients = recipients;
    claim.ids = [...claim.ids, ...ids];
  }

  async #commit<T>(claim: ClaimState, write: () => Promise<T>): Promise<T> {
    const mustWait = (removal: Removal): boolean =>
      concerns(removal, claim) && goesFirst(removal, claim);
    while (this.#removal && mustWait(this.#removal)) await this.#wait(claim.deadline);
    requireUsers(claim, claim.recipients);
    claim.isCommitting = true;
    try {
      return await write();
    } finally {
      claim.isCommitting = false;
      this.#progress.notify();
    }
  }

  async #wait(deadline: Deadline): Promise<void> {
    if (hasPassed(deadline)) throw new KeyspanError('VaultTimeout');
    await this.#progress.wait(remainingMs(deadline));
  }

  async #close(claim: ClaimState): Promise<void> {
    for (const id of claim.ids) await this.#inFlight.settled(id);
    this.#claims.delete(claim);
    this.#progress.notify();
  }

  /**
   * Runs the deletion of a user, or a restore of all users, after the claims that are ahead of it.
   * It goes ahead if they take too long. `remove` must call `noteRemoved` for what it has done.
   * @param username undefined for a restore
   */
  async whileRemoving<T>(username: string | undefined, remove: () => Promise<T>): Promise<T> {
    const removal: Removal = { username, isRunning: false };
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    this.#removal = removal;
    try {
      while ([...this.#claims].some((claim) => isAhead(claim, removal)) && !hasPassed(deadline)) {
        await this.#progress.wait(remainingMs(deadline));
      }
      removal.isRunning = true;
      return await remove();
    } finally {
      this.#removal = undefined;
      this.#progress.notify();
    }
  }

  /** @param usernames undefined if any user may have been removed or replaced */
  noteRemoved(usernames: readonly string[] | undefined): void {
    for (const claim of this.#claims) {
      if (!usernames) claim.isVoid = true;
      for (const username of usernames ?? []) claim.removed.add(username);
    }
  }
}

/** The errors are those of a request that comes after the removal. */
function requireUsers({ removed, isVoid }: ClaimState, { owner, sharedWith }: Recipients): void {
  const isGone = (username: string): boolean => isVoid || removed.has(username);
  if (owner !== undefined && isGone(owner)) throw new KeyspanError('HsmNotLoggedIn');
  if (sharedWith.some(isGone)) {
    throw new KeyspanError('HsmUserNotFound', 'Specified user does not exist');
  }
}

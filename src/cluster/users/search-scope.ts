import type { HsmKeyId } from '../../core/ids.js';
import type { ServedState } from '../keys/cluster-state.js';
import { KMS_PURPOSE, OBJECT_PURPOSE, USER_PURPOSE } from '../keys/key-ledger.js';
import { USERS } from '../records/new-cluster.js';

type Options = Pick<ServedState, 'ledger' | 'members' | 'missingCopies' | 'needed'>;

/** Decides which token objects a search has to ask for. It fails if it cannot get one of those. */
export class SearchScope {
  readonly #options: Options;
  readonly #reportReturned: (ids: readonly HsmKeyId[]) => void;
  /** the lost objects that searches have left out */
  readonly #skipped = new Set<HsmKeyId>();
  readonly #findReturned = (): void => {
    const returned = [...this.#skipped].filter((id) => !this.#isMissingEverywhere(id));
    for (const id of returned) this.#skipped.delete(id);
    this.#reportReturned(returned);
  };

  /** @param reportReturned tells those who cache results about lost objects that are back */
  constructor(options: Options, reportReturned: (ids: readonly HsmKeyId[]) => void) {
    this.#options = options;
    this.#reportReturned = reportReturned;
  }

  /** @param username undefined without a login */
  includes(id: HsmKeyId, username: string | undefined): boolean {
    if (!this.#mayBeVisible(id, username)) return false;
    if (!this.#isLost(id)) return true;
    this.#skipped.add(id);
    this.#options.missingCopies.onGain(this.#findReturned);
    return false;
  }

  /** The ledger knows what a key is for, but only the HSMs know which user owns it. */
  #mayBeVisible(id: HsmKeyId, username: string | undefined): boolean {
    const entry = this.#options.ledger.get(id);
    if (entry?.state !== 'live') return false;
    const { purpose, record } = entry;
    if (purpose !== KMS_PURPOSE) return purpose === USER_PURPOSE || purpose === OBJECT_PURPOSE;
    // KMS never changes a record, but someone who has taken kmsuser over may have shared the key
    return username === USERS.kms || (username !== undefined && record !== null);
  }

  /**
   * If so many HSMs are out of service that all copies could be on them, nothing counts as lost:
   * an application might replace a key that it does not find.
   */
  #isLost(id: HsmKeyId): boolean {
    const { members, needed } = this.#options;
    if (!this.#isMissingEverywhere(id)) return false;
    return members().filter(({ channel }) => !channel).length < needed();
  }

  #isMissingEverywhere(id: HsmKeyId): boolean {
    const { members, missingCopies } = this.#options;
    const lacking = missingCopies.hsmsWithout(id);
    return lacking !== undefined && members().every((member) => lacking.has(member.id));
  }
}

import type { ServedCluster } from '../../cluster/served-cluster.js';
import { waitWhileExpected } from '../../cluster/sessions/wait-for-hsm.js';
import type { Call } from '../../core/call.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { fail } from '../failure.js';

type CheckedCluster = Pick<ServedCluster, 'record' | 'members' | 'missingCopies'>;

const COPIES = 2;
/** AWS's wording. */
const REQUIREMENT =
  'does not meet the availability requirements - The key must be available on at least 2 HSMs ' +
  'before being used.';

/**
 * The key availability check of AWS's library, for one application: a token key must be on two
 * HSMs. As with AWS, a key that has passed stays usable when one of them is lost.
 */
export class KeyAvailability {
  readonly #cluster: CheckedCluster;
  readonly #retries: boolean;
  readonly #passed = new BoundedMap<true>(LIMITS.key_names_max);

  constructor(cluster: CheckedCluster, { retries }: { readonly retries: boolean }) {
    this.#cluster = cluster;
    this.#retries = retries;
  }

  /**
   * Lets an application that has not used a key yet wait for an HSM that is restarting.
   * @returns undefined if there is no reason to wait
   */
  waitForHsms({ deadline }: Call): Promise<unknown> | undefined {
    const hasEnough = (): boolean => this.#countHsms() >= COPIES;
    if (!this.#retries || this.#passed.size > 0 || hasEnough()) return undefined;
    return waitWhileExpected(() => this.#cluster.members, hasEnough, deadline);
  }

  /** @throws P11Failure FUNCTION_FAILED */
  requireKey(id: HsmKeyId, handle: number): void {
    if (this.#passed.get(id)) return;
    if (this.#countHsms(id) < COPIES) throw fail('FUNCTION_FAILED', `Key ${handle} ${REQUIREMENT}`);
    this.#passed.set(id, true);
  }

  /** @throws P11Failure FUNCTION_FAILED */
  requireRoomForKey(): void {
    // the replicator waits for an HSM that is restarting, and makes sure of two copies
    const isCovered = this.#retries && this.#cluster.record.availability >= COPIES;
    if (!isCovered && this.#countHsms() < COPIES)
      throw fail('FUNCTION_FAILED', `A new key ${REQUIREMENT}`);
  }

  /** Counts the active HSMs, or only those that hold a key. */
  #countHsms(key?: HsmKeyId): number {
    const without = key && this.#cluster.missingCopies.hsmsWithout(key);
    return this.#cluster.members.filter(({ id, channel }) => channel && !without?.has(id)).length;
  }
}

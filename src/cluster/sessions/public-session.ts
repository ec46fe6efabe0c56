import type { Call } from '../../core/call.js';
import { hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { maySucceedElsewhere } from '../../core/errors/retryable.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { ClusterSession, ClusterSessionOptions } from './cluster-session.js';
import { waitForAnyHsm } from './wait-for-hsm.js';
import type { Member } from '../records/member.js';
import { moreDecisive, isRefusal } from './failures.js';

/** Runs operations on a cluster's HSMs as some user. */
export type OperationRunner = Pick<ClusterSession, 'run' | 'runOn'> &
  Partial<Pick<ClusterSession, 'wakeUp'>>;

/**
 * Runs operations for callers who are not logged in. It uses the appliance user, which can see only
 * public objects.
 */
export class PublicSession implements OperationRunner {
  readonly #members: () => readonly Member[];
  readonly #hsmsWithout: ClusterSessionOptions['hsmsWithout'] | undefined;
  #next = 0;

  constructor(
    members: () => readonly Member[],
    hsmsWithout?: ClusterSessionOptions['hsmsWithout'],
  ) {
    this.#members = members;
    this.#hsmsWithout = hsmsWithout;
  }

  /**
   * Like `ClusterSession.run`.
   * @throws KeyspanError VaultUnavailable if no HSM is active
   */
  async run<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
    key?: HsmKeyId,
  ): Promise<HsmResults[Op]> {
    await waitForAnyHsm(this.#members, call.deadline);
    const without = key && this.#hsmsWithout?.(key);
    const serving = this.#members().filter(({ id, channel }) => channel && !without?.has(id));
    this.#next += 1;
    let failure: unknown = new KeyspanError('VaultUnavailable');
    for (let i = 0; i < serving.length; i += 1) {
      const member = serving[(this.#next + i) % serving.length] as Member;
      try {
        const result = await member.ask(operation, fields, call.deadline, call.requestId);
        call.servedBy = member.id;
        return result;
      } catch (error) {
        failure = moreDecisive(failure, error);
        if (!maySucceedElsewhere(error)) throw failure;
        if (hasPassed(call.deadline)) {
          throw isRefusal(failure) ? failure : new KeyspanError('VaultTimeout');
        }
      }
    }
    throw failure;
  }

  /** Like `ClusterSession.runOn`. */
  async runOn<Op extends HsmOperation>(
    hsm: HsmId,
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
  ): Promise<HsmResults[Op]> {
    const member = this.#members().find(({ id }) => id === hsm);
    if (!member?.channel) throw new KeyspanError('VaultKeyMissing', `${hsm} is not active`);
    return await member.ask(operation, fields, call.deadline, call.requestId);
  }
}

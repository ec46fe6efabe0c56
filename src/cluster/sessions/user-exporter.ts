import { isDeepStrictEqual } from 'node:util';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import type { Policies } from '../../protocol/hsm/quorum-frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { expectedState, type MemberState, type Table } from './stored-users.js';
import { UserReader } from './user-reader.js';
import { isSameMtls, type Mtls } from '../trust/mtls.js';
import type { Member } from '../records/member.js';

export interface UserExporterOptions extends ClusterState {
  /** the table carries the policy for mutual TLS, which it must take from an HSM that is current */
  readonly mtls: Pick<Mtls, 'isOutdatedOn'>;
}

type Extracted = HsmResults['users-extract'];

/** The lowest watermark, for a copy of the users that is not going to be the stored one. */
const ANY_STAMP = 1;

/**
 * Knows which changes each HSM has missed, and exports an HSM's users and policies with those
 * changes filled in from the stored table. It changes nothing.
 */
export class UserExporter<O extends UserExporterOptions> extends UserReader<O> {
  /** The users whose changes an HSM has missed. */
  missedOn(hsm: HsmId): readonly string[] {
    return this.table?.hsms[hsm]?.missed ?? [];
  }

  /** Whether the store lists an HSM as having missed a change to quorum values or mutual TLS. */
  hasMissedPolicies(hsm: HsmId): boolean {
    return this.table?.hsms[hsm]?.missedPolicies ?? false;
  }

  /** Like `hasMissedPolicies`, but also for tables of version 1, which list no such HSM. */
  lacksPolicies(hsm: HsmId): boolean {
    return this.hasMissedPolicies(hsm) || this.options.mtls.isOutdatedOn(hsm);
  }

  /** @throws KeyspanError KeyspanRefused if only the leaving HSM has the current policies */
  requirePoliciesOn(staying: readonly Member[], leaving: Member): void {
    if (this.lacksPolicies(leaving.id)) return;
    if (staying.length === 0 || staying.some(({ id }) => !this.lacksPolicies(id))) return;
    const message =
      'The other HSMs lack a change to the quorum values or mutual TLS. ' +
      'Repeat the command that changed them, or start or add an HSM.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  /**
   * Reads the stored policy of mutual TLS. Undefined if there is none, or the store is an old copy.
   * @param reader decrypts a table of version 1
   */
  async readMtls(reader?: HsmId): Promise<MtlsPolicy | undefined> {
    const { table } = await this.read();
    if (!table || this.options.age.isBehind) return undefined;
    if (table.mtls || reader === undefined) return table.mtls;
    return (await this.readPolicies(table, reader)).mtls;
  }

  /** Has an HSM decrypt the policies in a table. */
  protected async readPolicies({ sealed }: Table, reader: HsmId): Promise<Policies> {
    return (await this.exportUsers([reader], () => ({ stamp: ANY_STAMP, earlier: sealed })))
      .policies;
  }

  /** Exports an HSM's users with the changes that it has missed. Undefined if it missed none. */
  async completeUsers(hsm: HsmId): Promise<Uint8Array | undefined> {
    const { table } = await this.read();
    const fields = this.fillGaps(table, hsm);
    if (!fields || this.options.age.isBehind) return undefined;
    return (await this.exportUsers([hsm], () => ({ stamp: ANY_STAMP, ...fields }))).sealed;
  }

  /**
   * Makes an export take what its source has missed from the stored table.
   * @param changed a user whose change the source has just made
   */
  protected fillGaps(
    table: Table | undefined,
    source: HsmId,
    changed?: string,
  ): Omit<HsmFields<'users-extract'>, 'stamp'> | undefined {
    const missed = this.missedOn(source).filter((user) => user !== changed);
    const missedPolicies = this.lacksPolicies(source);
    if (!table || (missed.length === 0 && !missedPolicies)) return undefined;
    return { earlier: table.sealed, missed, missedPolicies };
  }

  /** The stored users, and the state that an HSM should have. Undefined if none are stored. */
  async expectedOn(
    hsm: HsmId,
  ): Promise<(Omit<MemberState, 'missedPolicies'> & Pick<Table, 'sealed'>) | undefined> {
    const { table } = await this.read();
    if (!table) return undefined;
    const { stamp, missed } = expectedState(table, hsm);
    return { sealed: table.sealed, stamp, missed };
  }

  /** Sorts HSMs as sources of the users, best first. */
  protected rank(hsms: readonly HsmId[]): HsmId[] {
    return hsms
      .toSorted((a, b) => this.missedOn(a).length - this.missedOn(b).length)
      .sort((a, b) => Number(this.lacksPolicies(a)) - Number(this.lacksPolicies(b)));
  }

  /** Has the first of these HSMs that answers encrypt its users. */
  protected async exportUsers(
    sources: readonly HsmId[],
    how: (source: HsmId) => HsmFields<'users-extract'>,
  ): Promise<Extracted> {
    let failure: unknown = new KeyspanError('VaultUnavailable');
    for (const id of sources) {
      const member = this.options.members().find((one) => one.id === id);
      if (!member) continue;
      try {
        const deadline = deadlineIn(LIMITS.request_timeout_ms);
        return await member.ask('users-extract', how(id), deadline);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }
}

/** Whether an HSM has these policies. Also false if it does not answer. */
export function hasPolicies(member: Member, { quorum, mtls }: Policies): Promise<boolean> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  return member.ask('users-extract', { stamp: ANY_STAMP }, deadline).then(
    ({ policies: own }) => isDeepStrictEqual(own.quorum, quorum) && isSameMtls(own.mtls, mtls),
    () => false,
  );
}

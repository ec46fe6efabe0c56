import type { HsmId } from '../../core/ids.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import type { Member } from '../records/member.js';

/**
 * The HSMs as the API and the status show them. A join or a removal shows as finished only after
 * its backup, so that nothing that a client makes afterwards is in that backup.
 */
export class ShownMembers {
  /** the new HSMs that are not active yet, or whose backup is being taken */
  readonly joining = new Set<HsmId>();
  /** the HSMs that have left, while the backup is being taken */
  readonly departed = new Set<Member>();

  list(members: readonly Member[]): { member: Member; state: HsmState }[] {
    return [...new Set([...members, ...this.departed])].map((member) => {
      const { state } = member.supervisor;
      const isEarly = state === 'ACTIVE' && this.joining.has(member.id);
      return { member, state: isEarly ? 'JOINING' : state };
    });
  }
}

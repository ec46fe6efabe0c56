// The operator's view of an installation on several machines.
import { isHsmId } from '../../core/ids.js';
import { action, returns } from '../action.js';
import { flag, id, int, mapOf, object, optional, orElse, text, type Infer } from '../schema.js';

export interface MachineStatus {
  readonly name: string;
  /** the letter of its availability zone */
  readonly zone: string;
  /** where the other machines reach it; null while it is down */
  readonly address: string | null;
  /** whether it holds its lease in etcd */
  readonly state: 'UP' | 'DOWN';
  readonly leader: boolean;
  /** null while it is down */
  readonly version: string | null;
  /** the ids of its HSMs, in all clusters */
  readonly hsms: readonly string[];
}

const position = object({ file: text({ max: 32 }), offset: int({ min: 0 }) });
export type AuditPosition = Infer<typeof position>;

/** The newest lines of another machine's audit log. */
export interface AuditChunk {
  readonly machine: string;
  readonly text: string;
  /** whether earlier lines were left out because there were too many */
  readonly isCut: boolean;
  /** where to continue */
  readonly next: AuditPosition;
}

export const MACHINE_ACTIONS = {
  MachineInvite: action(
    object({}),
    // `expires`: ISO 8601, UTC
    returns<{ readonly invitation: string; readonly expires: string }>(),
  ),
  MachineRemove: action(
    object({ name: text({ max: 256 }), force: orElse(flag, false) }),
    returns<{ readonly name: string }>(),
  ),
  /** the audit logs of the other machines' daemons, or of an HSM; `from` is by machine */
  MachineAudit: action(
    object({ hsm: optional(id(isHsmId)), from: orElse(mapOf(position), {}) }),
    returns<{
      /** this machine's name; absent with SQLite */
      readonly machine?: string;
      readonly chunks: readonly AuditChunk[];
      readonly unreachable: readonly string[];
    }>(),
  ),
};

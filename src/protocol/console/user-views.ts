import type { HsmUser } from '../hsm/frames.js';
import type { MtlsLevel } from '../hsm/mtls-frames.js';
import type { HsmQuorumValues } from '../hsm/quorum-frames.js';
import type { ListedUser } from '../hsm/session-results.js';
import { action, returns } from '../action.js';
import { object, text } from '../schema.js';

/** The console's view of who may use a cluster. It needs no login or client certificate. */
export const USER_VIEWS = {
  UserReport: action(object({ cluster: text({ max: 64 }) }), returns<UserReport>()),
};

/** The active HSMs, grouped by their answer. If there are several groups, the HSMs disagree. */
export type Answers<T> = readonly { readonly hsms: readonly string[]; readonly value: T }[];

export interface ReportedUser extends ListedUser {
  /** null on HSMs that lack the user */
  readonly copies: Answers<HsmUser | null>;
}

export interface MtlsReport {
  readonly level: MtlsLevel;
  readonly anchors: readonly {
    readonly reference: string;
    readonly subject: string;
    readonly notAfterMs: number;
  }[];
  /** the HSMs that missed a change to the above */
  readonly outdated: readonly string[];
}

export interface UserReport {
  readonly mtls: MtlsReport;
  /** the HSMs that are out of service, with the users whose changes they have missed */
  readonly absent: readonly { readonly hsm: string; readonly missed: readonly string[] }[];
  /** both are absent if no HSM is active */
  readonly users?: readonly ReportedUser[];
  readonly quorum?: Answers<HsmQuorumValues>;
}

// The record that a daemon keeps for a check, a drill or `--as` (src/verdicts/DESIGN.md).
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { flag, int, list, object, oneOf, optional, text, type Infer } from '../schema.js';
import type { Denial } from './denial.js';
import { drillRequest, type DrillObservation } from './drill/drill.js';
import { CHECK_TARGETS, type CheckReport } from './pkcs11-trace.js';
import type { RequestReport } from './request-check.js';
import {
  roleRequest,
  type ActionCounts,
  type RoleObservation,
  type UsedPermissions,
} from './role-actions.js';
import type { WasteReport } from './waste.js';

const id = text({ max: 64 });

export const recordPlan = object({
  id,
  /** the process that will read the record. The daemon drops it if that process ends */
  owner: optional(int({ min: 1 })),
  /** where the installations of one command leave their records */
  folder: optional(text({ max: 4_096 })),
  /** the only programs whose calls count */
  programs: optional(list(text({ max: 255 }), { max: LIMITS.p11_check_names_max })),
  /** applies CloudHSM's rules to every PKCS #11 call */
  check: optional(oneOf(...CHECK_TARGETS)),
  /** makes a gap of each slow step that ends at once. Daemons inside the command require waits */
  requiresWaits: optional(flag),
  /** `check --no-enforce`, which is then the default of the installations inside it */
  isLenient: optional(flag),
  drill: optional(drillRequest),
  /** applies from `RoleStart` on, because a seed may have to create the role first */
  role: optional(roleRequest),
});
export type RecordPlan = Infer<typeof recordPlan>;

export const RECORD_ACTIONS = {
  /** the AWS endpoint's ports from now on, for a `keyspan up` inside a command with a record */
  AwsListen: action(object({ ports: list(int({ min: 1, max: 65_535 }), { max: 2 }) }), returns()),
  /** does nothing if a record with this id has been started */
  RecordStart: action(
    recordPlan,
    // `role`: the ARN of the record's role or user, after `RoleStart`
    returns<{ readonly role?: string | undefined }>(),
  ),
  RoleStart: action(object({ id }), returns<{ readonly role: string }>()),
  RecordRead: action(object({ id }), returns<RunRecord>()),
  RecordFinish: action(object({ id }), returns<RunRecord>()),
  /** the record that the daemon has kept since its start, or since `OwnRecordReset` */
  OwnRecordRead: action(object({}), returns<OwnRecord>()),
  OwnRecordSummary: action(object({}), returns<RecordSummary>(), { console: 'read' }),
  OwnRecordReset: action(object({}), returns(), { console: 'button' }),
};

/** What an installation has seen, without a command around the programs. */
export interface OwnRecord {
  readonly record: RunRecord;
  /** of all callers, without those of seeds, hooks and set-up commands */
  readonly permissions: Pick<UsedPermissions, 'uses' | 'isTruncated' | 'hasUploads'>;
}

/** The same for the console, with policies in place of their uses. */
export interface RecordSummary extends Pick<OwnRecord, 'record'> {
  readonly policies: readonly {
    readonly holder: string;
    readonly text: string;
    /** lines of text; the indented ones belong to the heading above them */
    readonly remarks: readonly string[];
  }[];
  readonly isTruncated: boolean;
  /** those of the record, in words; with `hasSeen`, only those that are not in `obstacle` */
  readonly gaps: readonly string[];
  readonly failures: readonly string[];
  /** whether the record has more than set-up */
  readonly hasSeen: boolean;
  /** why the report would fail even without findings */
  readonly obstacle?: string | undefined;
  /** what was checked and what was not, in words */
  readonly coverage: readonly string[];
}

export interface RunRecord {
  readonly version: 1;
  /** how many PKCS #11 calls have reached the daemon, from any program */
  readonly callCount: number;
  /** present if the plan has `check` */
  readonly calls?: CheckReport | undefined;
  /** present if the plan has `check`, except in the records of 0.15.0 and earlier */
  readonly tokenUse?: readonly TokenUse[] | undefined;
  /** present if the plan has `check`, except in the records of 0.9.0 */
  readonly waste?: WasteReport | undefined;
  readonly requests: RequestReport;
  /** the ARNs of those who have caused each finding about requests, by its subject */
  readonly callersOfFindings: Readonly<Record<string, readonly string[]>>;
  readonly denials: readonly Denial[];
  readonly gaps: readonly Gap[];
  /** the names of the programs that were still running, whose later calls are missing */
  readonly running: readonly string[];
  /** whether a request has changed something that no snapshot restores */
  readonly hasLastingChange: boolean;
  /** whether the program itself has created an HSM, and not a set-up command */
  readonly hasCreatedHsm?: boolean | undefined;
  /** the PKCS #11 library that the installation watches, if any */
  readonly library?: string | undefined;
  readonly selection?: ProgramSelection | undefined;
  readonly role?: RoleObservation | undefined;
  readonly drill?: DrillObservation | undefined;
}

/**
 * - `session`: a program under test has had a session, on any token
 * - `softhsm-prepared`: `softhsm2-util` has initialized a token, or imported a key
 * - `softhsm-used`: any program but a set-up tool has had a session on such a token
 */
export type TokenUse = 'session' | 'softhsm-prepared' | 'softhsm-used';

export interface ProgramSelection {
  /** the names that `--program` has given, but that made no call */
  readonly silent: readonly string[];
  /** the other programs that made calls */
  readonly ignored: readonly string[];
}

/** Something that Keyspan knows it could not judge. */
export interface Gap {
  readonly kind:
    | 'lost-calls'
    | 'missed-failures'
    | 'unreached-installation'
    | 'lost-run'
    | 'ignored-option'
    | 'shared-installation'
    | 'bypassed-role'
    | 'unserved-request'
    | 'changed-role'
    | 'other-library'
    | 'unrecorded-calls'
    | 'other-machine'
    | 'earlier-start'
    | 'idle-installation'
    | 'unlisted-denials'
    | 'unlisted-notes'
    | 'unlisted-callers'
    | 'unscaled-wait'
    | 'unreviewed-cluster';
  /** a home, an action, a service, a library, options, a machine or a file; empty for calls */
  readonly subject: string;
  /** who has bypassed the role */
  readonly caller?: string | undefined;
  readonly count: number;
}

/** The name of the program in which Keyspan's own commands make their calls. */
export const OWN_PROGRAM = 'keyspan';

export const SOFTHSM_UTIL = 'softhsm2-util';

/** The caller of a request whose credentials were refused. No count of requests includes it. */
export const UNKNOWN_CALLER = 'unknown';

/** Stands for all the names that no longer fit into one of a record's lists. */
export const OTHERS = 'others';

/** How often each caller, by its ARN, has asked for each action. */
export type CallerCounts = Readonly<Record<string, ActionCounts>>;

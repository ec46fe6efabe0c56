// What `keyspan drill` and the daemon tell each other about one run of the command.
import { int, object, oneOf, optional, text, type Infer } from '../schema.js';

export const FAILURE_NAMES = [
  'hsm-dies',
  'hsm-hangs',
  'hsms-away',
  'session-lost',
  'login-lost',
  'cloudhsm-throttles',
  'kms-throttles',
  'kms-internal-error',
  'response-lost',
  'key-store-unavailable',
  'not-yet-visible',
] as const;
export type FailureName = (typeof FAILURE_NAMES)[number];

const plannedFailure = object({
  name: oneOf(...FAILURE_NAMES),
  call: text({ max: 64 }),
  /** absent if the failure strikes the first use of a key store, or of a new key or grant */
  nth: optional(int({ min: 1 })),
});
export type PlannedFailure = Infer<typeof plannedFailure>;

export const DRILL_ACTIONS = {
  /** begins a run; the normal one has no failure */
  DrillStart: object({ failure: optional(plannedFailure) }),
  DrillFinish: object({}),
};

/** The calls after a failure that have the same name, result and session. */
export interface LaterCalls {
  readonly call: string;
  /** absent if they succeeded */
  readonly error?: string | undefined;
  /** whether they used the PKCS #11 session in which the failure struck */
  readonly sameSession: boolean;
  readonly count: number;
}

export interface FiredFailure {
  readonly call: string;
  /** the number of the call among those with its name; 0 if another service made it */
  readonly nth: number;
  /** what the call returned; absent if it succeeded nevertheless */
  readonly error?: string | undefined;
}

export interface RunObservation {
  /** how often each call was made, without queries for a length */
  readonly calls: Readonly<Record<string, number>>;
  /** how many of those succeeded */
  readonly completed: Readonly<Record<string, number>>;
  /** the names of those that the JCE provider made */
  readonly jceCalls: readonly string[];
  /** the first action that used a key in a custom key store */
  readonly keyStoreUse?: string | undefined;
  /** the first action that depended on a key or grant which the run had created */
  readonly newResourceUse?: string | undefined;
  /** whether the JCE provider made the call at which the failure struck */
  readonly hasStruckJce?: boolean | undefined;
  readonly fired?: FiredFailure | undefined;
  /** when it struck, in milliseconds since 1970 */
  readonly firedAtMs?: number | undefined;
  /** whether any program did more than clean up afterwards */
  readonly hasContinued: boolean;
  /** those of the program that got the failure, in the order of their first occurrence */
  readonly later: readonly LaterCalls[];
}

export interface DrillResults {
  DrillStart: Record<string, never>;
  DrillFinish: RunObservation;
}

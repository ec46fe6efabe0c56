// What `keyspan drill` and the daemon tell each other about one run of the command.
import type { Counts } from '../../../core/counts.js';
import type { ResourceState } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { flag, int, list, object, oneOf, optional, text, type Infer } from '../../schema.js';
import type { Phase } from '../test-actions.js';
import { siteTarget, subjectId, type CountedSite, type Site } from './drill-sites.js';
import type { FailedAttempt, TestCalls } from './drill-tests.js';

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
  'short-pages',
  'request-refused',
  'hsm-degraded',
  'connection-fails',
  'kms-hangs',
  'kms-away',
  'library-stuck',
] as const;
export type FailureName = (typeof FAILURE_NAMES)[number];

const target = object({
  call: text({ max: 64 }),
  /** the number of the call among those at the site */
  nth: int({ min: 1 }),
  /** limits it to one key and process */
  site: optional(siteTarget),
});
export type Target = Infer<typeof target>;

const plannedFailure = object({
  name: oneOf(...FAILURE_NAMES),
  /** how long it lasts, unless it hits only single calls */
  ms: optional(int({ min: 1 })),
  /** it is injected once at each */
  targets: list(target, { max: LIMITS.drill_run_places_max }),
  /** the ids of the normal run's processes, and of its keys at those calls */
  knownIds: optional(list(subjectId, { max: 2 * LIMITS.drill_sites_max })),
});
export type PlannedFailure = Infer<typeof plannedFailure>;

export const drillRequest = object({
  /** absent for the normal run */
  failure: optional(plannedFailure),
  /** in a run of only some tests, a site has a test in place of its process */
  isByTest: optional(flag),
  /** spares no call of a test runner's set-up and tear-down */
  includesSetUp: optional(flag),
});

/** The calls after a failure that have the same name, result and session. */
export interface LaterCalls {
  readonly call: string;
  /** absent if they succeeded */
  readonly error?: string | undefined;
  /** whether they used the PKCS #11 session of the failed call */
  readonly sameSession: boolean;
  readonly count: number;
}

export interface FiredFailure {
  readonly call: string;
  /** the number of the call among those with its name; 0 if another service made it */
  readonly nth: number;
  /** what the call returned; absent if it succeeded nevertheless */
  readonly error?: string | undefined;
  /** the name of the program that made the call, if that is known */
  readonly program?: string | undefined;
  /** the test that made it, if a kit has told the daemon */
  readonly test?: string | undefined;
}

/**
 * The times that one call got one error after a failure. The distances are in operations that
 * succeeded, so they do not depend on the speed of the machine.
 */
export interface ErrorSeries {
  readonly call: string;
  readonly error: string;
  count: number;
  /** those that no program can avoid: during the failure, and once in each lost session */
  unavoidable: number;
  /**
   * the repeated errors, which are all others. Several count as one if no operation succeeded
   * between them
   */
  relapses: number;
  /** how many operations had succeeded at the first repeated error, and at the last */
  firstAt: number;
  lastAt: number;
  /** the longest distance between two repeated errors */
  longestGap: number;
}

/** What the program did after a failure. */
export interface CallsAfterFailure {
  /** where the kind of operation that had failed first succeeded again */
  readonly worksIn?: 'same process' | 'new process' | undefined;
  /** the calls that failed until then, including the first, and all later calls in lost sessions */
  readonly failedCalls: number;
  /** the operations that have succeeded since the failed call */
  readonly successes: number;
  /** how many of them had succeeded at the last call of the process that got the failure */
  readonly successesInItsTime: number;
  readonly errors: readonly ErrorSeries[];
  /** the operations that have not succeeded since their last error, named as by `nameInit` */
  readonly stalled: readonly string[];
}

/** The calls of a refused action that its program has made afterwards, within the same test. */
export interface Retries {
  /** the codes with which Keyspan itself has refused them, until one succeeded */
  readonly errors: readonly string[];
  readonly hasSucceeded: boolean;
}

/** How many markers of `short-pages` a program has not followed. */
export interface UnreadPages {
  /** those of empty first pages, unless the program had asked for a single item */
  readonly first: number;
  /** those of the other first pages */
  readonly firstOfOne: number;
  /** those of second pages, which are empty too */
  readonly second: number;
  readonly later: number;
}

/** The changes of KMS that can add another resource each time they are repeated. */
export type AddingChange = 'kms:CreateKey' | 'kms:CreateGrant' | 'kms:RotateKeyOnDemand';

/** What a run has done to a key or an alias that existed before it. */
export interface ResourceHistory {
  readonly name: string;
  readonly before: ResourceState;
  /** the states after the run's requests; absent if there were too many */
  readonly given: readonly ResourceState[] | undefined;
  /** what the run's requests have left, as far as it lasts. A removed property is empty */
  readonly left: ResourceState;
}

/** How many HSMs a cluster had that existed before a run, without degraded and leaving ones. */
export interface ClusterHistory {
  readonly id: string;
  readonly before: number;
  readonly left: number;
  /** whether the drilled program has deleted one, and not only a kit or `keyspan` */
  readonly hasDeletedHsm: boolean;
}

export interface DrillObservation {
  /** in milliseconds since 1970 */
  readonly beganAtMs: number;
  readonly lastCallAtMs: number;
  /** how often each call was made, without queries for a length */
  readonly calls: Readonly<Record<string, number>>;
  /** the same for the installation that had the most, if there were several */
  readonly peakCalls?: Readonly<Record<string, number>>;
  /** how many of the calls were spared in a runner's set-up or tear-down, and have no site */
  readonly sparedCalls?: Counts | undefined;
  /** how many of the calls took effect, even if their responses were lost */
  readonly completed: Readonly<Record<string, number>>;
  /** the same for installations that started after the last call to the one with the failure */
  readonly completedLater?: Readonly<Record<string, number>>;
  /** how many of those only removed what the run had created */
  readonly cleanUps?: Counts | undefined;
  /** by ARN */
  readonly resources?: Readonly<Record<string, ResourceHistory>> | undefined;
  /** in the same order in each run, although a new installation has other ids */
  readonly clusters?: readonly ClusterHistory[] | undefined;
  /** the names of the older keys that the failed request needed, and that the run then deleted */
  readonly deletedKeys?: readonly string[] | undefined;
  /** whether a grant whose response was lost has been created again, and was never removed */
  readonly hasSecondGrant?: boolean | undefined;
  /** whether a request has read the state of the slow operation that was failed */
  readonly hasReadState?: boolean | undefined;
  /** how many keys, grants and rotations the run has added, even if a response was lost */
  readonly added?: Readonly<Partial<Record<AddingChange, number>>> | undefined;
  /** how many operations had succeeded at various times; absent for several installations */
  readonly timeline?: readonly (readonly [atMs: number, operations: number])[] | undefined;
  /** how many processes made calls, as far as they are known */
  readonly processes: number;
  /** the names of the programs that made PKCS #11 calls */
  readonly programs: readonly string[];
  /** the names of the calls that the JCE provider made */
  readonly jceCalls: readonly string[];
  /** in the normal run: the sites of the calls that can fail, as far as they were seen */
  readonly sites?: readonly CountedSite[] | undefined;
  /** in the normal run: where each new key, alias, replica or grant was first used */
  readonly firstUses?: readonly CountedSite[] | undefined;
  /** in the normal run, if a kit has told the daemon of its tests */
  readonly testCalls?: TestCalls | undefined;
  /** in another run: each site at which the failure was injected */
  readonly hitSites?: readonly Site[] | undefined;
  /** the phases of the calls that the failure has hit, if a kit has told the daemon of its tests */
  readonly hitPhases?: readonly Phase[] | undefined;
  readonly failedAttempts?: readonly FailedAttempt[] | undefined;
  /** the actions that returned a list, and not only what the request had named */
  readonly lists?: readonly string[] | undefined;
  /** the same for a kit's own clients, whose lists stay whole */
  readonly kitLists?: readonly string[] | undefined;
  readonly unreadPages?: UnreadPages | undefined;
  /** the same, without the markers that a running program may be about to follow */
  readonly overduePages?: UnreadPages | undefined;
  /**
   * which test first repeated the failed operation with success; absent if no kit has told the
   * daemon of the tests
   */
  readonly repeatedIn?: 'same test' | 'other or unknown test' | undefined;
  /** whether the JCE provider made the failed call */
  readonly hasStruckJce?: boolean | undefined;
  /** the first call that the failure hit */
  readonly fired?: FiredFailure | undefined;
  /** when the failure was injected, in milliseconds since 1970 */
  readonly firedAtMs?: number | undefined;
  /** whether any program did more than clean up afterwards */
  readonly hasContinued: boolean;
  /** those of the program that got the failure, in the order of their first occurrence */
  readonly later: readonly LaterCalls[];
  /** the errors of AWS requests that no fault has caused, as `nameServiceError` names them */
  readonly serviceErrors?: readonly string[] | undefined;
  readonly retries?: Retries | undefined;
  readonly aftermath?: CallsAfterFailure | undefined;
  /** what the program did about the request that `kms-hangs` took */
  readonly unansweredRequest?: 'waiting' | 'given up' | 'overdue' | undefined;
}

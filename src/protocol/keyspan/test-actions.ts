// What `keyspan/testing` and the kits tell the daemon about the tests that are running.
import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { flag, int, list, object, oneOf, optional, text, type Infer } from '../schema.js';

const id = int({ min: 1 });
const pid = int({ min: 0 });

const name = text({ max: 64 });
const offset = int({ min: -LIMITS.simulated_offset_max_ms, max: LIMITS.simulated_offset_max_ms });
/** One step that undoes a disturbance. It is data, so that another worker can take it. */
const undoStep = object({
  /** removes the test's faults */
  clearFaults: optional(flag),
  /** brings these HSMs back into service */
  startHsms: optional(list(name, { max: LIMITS.hsms_per_cluster_max })),
  /** gives the simulated clock this offset */
  clockOffsetMs: optional(offset),
  restoreSnapshot: optional(name),
  deleteSnapshot: optional(name),
  /** deletes the client certificates of the test's own account */
  removeCertificates: optional(object({ account: name, accessKeyId: name })),
});
export type UndoStep = Partial<Infer<typeof undoStep>>;

export const PHASES = ['set-up', 'test', 'tear-down'] as const;
const phase = oneOf(...PHASES);
/** What a worker is running: a test's own code, or a fixture or hook before or after it. */
export type Phase = Infer<typeof phase>;
export type HookPhase = Exclude<Phase, 'test'>;

const testName = text({ min: 0, max: LIMITS.test_name_max_chars });
const failure = optional(text({ min: 0, max: LIMITS.test_failure_max_chars }));

export const TEST_ACTIONS = {
  /**
   * `pid` is the process that runs the test, and `owner` the one that will end it. A group, such as
   * a class of tests, counts as running only once it has asked for a claim. A concurrent test runs
   * beside others of its worker. Set-up is what runs outside the tests, such as `beforeAll`
   */
  TestBegin: action(
    object({
      name: testName,
      pid,
      owner: pid,
      thread: optional(int({ min: 0 })),
      isGroup: flag,
      isConcurrent: optional(flag),
      /** whether its runner may run other tests beside it, even if none is running now */
      isParallel: optional(flag),
      isSetUp: optional(flag),
      /** the name of the test's first attempt, if a retry has another */
      repeats: optional(testName),
      /** whether it is the rest of the attempt that the worker has just ended */
      continues: optional(flag),
    }),
    returns<(Waiting | { readonly id: number }) & Warned>(),
  ),
  /** says whether a worker is now running a fixture or a hook, such as `beforeEach` */
  TestPhase: action(object({ pid, thread: optional(int({ min: 0 })), phase }), returns()),
  /** asks to be the only worker whose tests run, until this test ends */
  TestClaim: action(
    object({ id }),
    // `othersWait`: tests of other workers are half done, and wait for their own claims
    returns<(Waiting | { readonly othersWait: boolean }) & Warned>(),
  ),
  /** all that another worker must undo if this test's worker dies, oldest first */
  TestUndo: action(
    object({ id, steps: list(undoStep, { max: LIMITS.test_undo_steps_max }) }),
    returns(),
  ),
  /**
   * says that the worker has left these tests to their owner. If one of them has a snapshot to
   * restore, the owner must take the returned steps instead of its own
   */
  TestAbandon: action(object({ owner: pid }), returns<{ readonly orphans: readonly Orphan[] }>()),
  /** leaves a warning for the next worker that asks for a turn */
  TestWarn: action(object({ warning: text({ max: 65_536 }) }), returns()),
  /** what this account is refused concerns no other test */
  TestAccount: action(object({ id, account: text({ max: 12 }) }), returns()),
  /** names the account whose credentials are now in the worker's variables, if any */
  TestDefaultAccount: action(object({ id, account: optional(text({ max: 12 })) }), returns()),
  TestRefusals: action(
    object({ id }),
    returns<{
      /** the last requests that failed */
      readonly records: readonly TestRefusal[];
      /** how many failed before those */
      readonly omitted: number;
      /** the other processes that have run tests in the meantime */
      readonly otherPids: readonly number[];
      /** whether another thread or a concurrent test has run in the test's own process */
      readonly sharesProcess?: boolean;
      readonly stray?: StrayRequest | undefined;
      /** a test whose worker has died, so that nobody has undone its disturbances */
      readonly abandoned?: string | undefined;
    }>(),
  ),
  /**
   * in a temporary installation, the test's failed logins as the default user stop counting.
   * `failure` is absent if the test has passed, was skipped, or has failed as expected
   */
  TestEnd: action(object({ id, failure }), returns()),
  TestRequests: action(object({ id }), returns<{ readonly requests: readonly TestRequest[] }>()),
  /**
   * for tests that use nothing else of their kit: ends a process's attempt, which has failed if
   * there is a `failure`, and begins one of the test `name`
   */
  TestAttempt: action(object({ pid, name: optional(testName), failure }), returns()),
};

export interface Warned {
  /** warnings about dead workers, which the caller must show */
  readonly warnings?: readonly string[];
}

/** The caller must ask again. */
export interface Waiting {
  /** the name of a test that is in the way */
  readonly waitsFor: string;
  /** tests whose workers have died, newest first. The caller must now undo and end them */
  readonly orphans?: readonly Orphan[];
}

export interface Orphan {
  readonly id: number;
  readonly name: string;
  readonly steps: readonly UndoStep[];
}

/** An AWS or WebSocket request that a test has sent. */
export interface TestRequest {
  /** such as `kms:Decrypt`. The WebSocket's actions for HSM users have no prefix */
  readonly action: string;
  /** the key's ARN, or what the request has named if there is no such key */
  readonly key?: string | undefined;
  /** empty if the request has none */
  readonly encryptionContext: Readonly<Record<string, string>>;
  /** the ARN of the sender, unless its credentials were refused */
  readonly caller?: string | undefined;
  /** such as `AccessDeniedException` */
  readonly error?: string | undefined;
}

export interface TestRefusal {
  /** the audit record, as JSON */
  readonly record: string;
  /** whether another test may have sent the request */
  readonly isShared: boolean;
}

/** A request that has run outside the account that a test has asked for. */
export interface StrayRequest {
  /** such as `kms:Encrypt` */
  readonly action: string;
  /** absent if the request was not signed */
  readonly accessKeyId?: string | undefined;
  /** where it has run instead */
  readonly account: string;
  /** whether its key is valid, and so did not need `--auth any` */
  readonly isVerified: boolean;
  /** false if another test may have sent it */
  readonly isCertain: boolean;
  /** the test whose own account it has used, if that test has ended */
  readonly endedTest?: string | undefined;
}

/** A process that runs tests, or one of its threads if the runner's workers are threads. */
export interface Worker {
  readonly pid: number;
  readonly thread?: number | undefined;
}

export const isSameWorker = (test: Worker, other: Worker): boolean =>
  test.pid === other.pid && test.thread === other.thread;

export const toWorkerId = ({ pid, thread }: Worker): string => `${pid} ${thread}`;

/** The application id with which a thread's AWS clients show who has sent a request. */
export const formatWorkerTag = ({ pid, thread }: Worker): string => `keyspan-${pid}-${thread}`;

export function readWorkerTag(userAgent = ''): Worker | undefined {
  const found = /\bapp\/keyspan-(\d+)-(\d+)\b/.exec(userAgent);
  return found ? { pid: Number(found[1]), thread: Number(found[2]) } : undefined;
}

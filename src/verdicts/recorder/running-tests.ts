import type { FailedLogin, FailedLogins } from '../../cluster/sessions/failed-logins.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { ClientSocket } from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { hasEnded, identify, type ProcessIdentity } from '../../core/processes/process-identity.js';
import { isDrillsRefusal } from '../../protocol/keyspan/drill/drill-errors.js';
import type { OperatorResults } from '../../protocol/keyspan/operator.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { ChangeKind, RestoreGuard } from '../../operator/snapshots/restore-guard.js';
import { PlainAttempts } from '../../operator/tests/plain-attempts.js';
import { TestRequests } from '../../operator/tests/test-requests.js';
import {
  isSameWorker,
  readWorkerTag,
  type HookPhase,
  type Orphan,
  type TestRefusal,
  type UndoStep,
  type Waiting,
  type Warned,
  type Worker,
} from '../../protocol/keyspan/test-actions.js';
import { Attempts, type Attempt, type AttemptStart } from './attempts.js';
import { LoginSuspects } from './login-suspects.js';
import { PendingRestores } from './pending-restores.js';
import { SetUpPhases } from './set-up-phases.js';
import { findSocketOwner } from './socket-owner.js';
import { StrayRequests, type AnsweredRequest } from './stray-requests.js';

interface NewTest extends AttemptStart {
  readonly isGroup: boolean;
  readonly isConcurrent?: boolean | undefined;
  readonly isSetUp?: boolean | undefined;
}

interface RunningTest extends NewTest {
  readonly attempt: Attempt;
  readonly worker: ProcessIdentity;
  /** who will end it. Another worker takes over if the first one dies */
  owner: ProcessIdentity;
  /** what that worker would have to undo, once it has claimed the installation */
  steps?: readonly UndoStep[];
  claim?: 'waiting' | 'granted';
  readonly accounts: Set<string>;
  defaultAccount?: string | undefined;
  readonly records: TestRefusal[];
  omitted: number;
  readonly otherPids: Set<number>;
  /** whether another thread or a concurrent test has run in its process meanwhile */
  sharesProcess: boolean;
}

/** What shows which test has sent an AWS request. */
export interface SentRequest {
  readonly requestId: string;
  readonly account?: string | undefined;
  readonly userAgent?: string | undefined;
}

const areOneWorker = (tests: readonly Worker[]): boolean =>
  tests.every((test) => isSameWorker(test, tests[0] ?? test));

/** Other tests of one worker are nested, and the newest of them is the one that runs. */
const areAmbiguous = (tests: readonly RunningTest[]): boolean =>
  !areOneWorker(tests) || tests.filter(({ isConcurrent }) => isConcurrent).length > 1;

const nameNewest = (tests: readonly RunningTest[]): string | undefined =>
  areAmbiguous(tests) ? undefined : tests.at(-1)?.name;

/**
 * The tests that are running, so that reports can name them and each gets its own refusals.
 *
 * It also keeps parallel workers apart: a test that disturbs the whole installation first claims
 * it, and waits until the tests of all other workers have ended or wait for a claim too. The tests
 * of one worker never wait for each other, because a runner may suspend one of them until another
 * has ended.
 */
export class RunningTests implements RestoreGuard {
  readonly attempts = new Attempts();
  readonly plain = new PlainAttempts(this.attempts);
  readonly requests = new TestRequests();
  readonly #tests = new Map<number, RunningTest>();
  /** the connections of recent requests. Their process is looked up only when it matters */
  readonly #sockets = new BoundedMap<ClientSocket>(LIMITS.test_requests_max);
  /** the accounts of running tests that have sent no request so far */
  readonly #idleAccounts = new Set<string>();
  readonly #restores = new PendingRestores();
  readonly #suspects = new LoginSuspects();
  readonly #strays = new StrayRequests(this.#idleAccounts);
  readonly #phases = new SetUpPhases();
  /** the warnings that dead workers could not show */
  readonly #warnings: string[] = [];
  /** the last test whose worker died during its claim, without saying what to undo */
  #abandoned: string | undefined;
  #lastId = 0;

  /** Whether a kit has ever begun a test. */
  get hasSeenAny(): boolean {
    return this.#lastId > 0;
  }

  /** The test that a process or one of its threads is running, or else the only running test. */
  findName(pid?: number, thread?: number): string | undefined {
    return nameNewest(this.#listCandidates(pid, thread));
  }

  /**
   * Like `findName`, but only a test that its runner can repeat. Several tests of one worker may
   * run in parallel threads, unless the others are set-up or the parents of a subtest.
   */
  findRepeatable(pid: number | undefined): string | undefined {
    const candidates = this.#listCandidates(pid);
    const newest = candidates.at(-1);
    if (!newest || newest.isSetUp || areAmbiguous(candidates)) return undefined;
    const surrounds = (test: RunningTest): boolean =>
      test === newest || test.isSetUp === true || newest.name.startsWith(`${test.name}/`);
    return candidates.every(surrounds) ? newest.name : undefined;
  }

  /** @returns undefined unless a process is certain to be working for set-up or tear-down */
  findHookPhase(pid: number | undefined, ancestry?: readonly number[]): HookPhase | undefined {
    return this.#phases.find(pid, this.#all(), ancestry);
  }

  /** The attempts that a process may be working for. Any test may use a process without tests. */
  listAttempts(pid: number | undefined): Attempt[] {
    const own = this.#listCandidates(pid);
    return (own.length > 0 ? own : this.#listRunning()).map(({ attempt }) => attempt);
  }

  /** The test that has sent a request, if that is certain. */
  findSender(request: SentRequest): string | undefined {
    return this.#findOwner(request)?.name ?? nameNewest(this.#listSenders(request));
  }

  noteArrival(requestId: string, socket: ClientSocket): void {
    if (this.#tests.size > 0) this.#sockets.set(requestId, socket);
  }

  noteRequest(request: AnsweredRequest): void {
    const { principal } = request.caller;
    if (this.#idleAccounts.size > 0) this.#idleAccounts.delete(principal.account);
    const socket = this.#sockets.get(request.requestId);
    if (socket) this.#strays.note(request, socket, this.#all());
  }

  /** @param record the audit record of a failed request, as JSON */
  noteRefusal(record: string): void {
    if (this.#tests.size === 0 || isDrillsRefusal(record)) return;
    const senders = this.#listSenders(readRequest(record));
    const isShared = areAmbiguous(senders);
    for (const test of senders) {
      if (test.records.push({ record, isShared }) <= LIMITS.test_refusals_max) continue;
      test.records.shift();
      test.omitted += 1;
    }
  }

  noteChange(kind: ChangeKind): void {
    const resetsClock = ({ steps = [] }: RunningTest): boolean =>
      steps.some(({ clockOffsetMs }) => clockOffsetMs !== undefined);
    // the clean-up then moves the clock back with or without a restore
    if (kind === 'clock' && this.#all().some(resetsClock)) return;
    this.#restores.noteChange(kind);
  }

  requireRestorable(snapshot: string): void {
    this.#restores.requireRestorable(snapshot);
  }

  /**
   * @param findLogins returns nothing if failed logins must never be reset
   * @param settle waits until a drill has seen the calls of the phase that is ending
   */
  handlers(findLogins = (): FailedLogins | undefined => undefined, settle?: () => Promise<void>) {
    const resetLogins = async (): Promise<void> => {
      // a reset changes the users, and so would prevent the restore of a dead test's snapshot
      if (this.#restores.isAnyInherited) return;
      await findLogins()?.keepOnly((failure) => this.#suspects.stillCounts(failure));
    };
    const clearDead = async (heir: number): Promise<Waiting | undefined> => {
      const dead = this.#listDead(heir);
      const waiting = this.#handOver(dead, heir);
      if (dead.length > 0 && !waiting) await resetLogins();
      return waiting;
    };
    return {
      TestBegin: async ({ owner, ...test }) => {
        await settle?.();
        findLogins()?.watch((failure) => this.#noteFailedLogin(failure));
        return this.#addWarnings((await clearDead(owner)) ?? this.#begin(test, owner));
      },
      TestClaim: async ({ id }) =>
        this.#addWarnings(
          (await clearDead(this.#require(id).owner.pid)) ?? this.#claim(this.#require(id)),
        ),
      TestUndo: async ({ id, steps }) => {
        const test = this.#require(id);
        test.steps = steps;
        this.#restores.noteSteps(id, test, steps);
        return {};
      },
      TestPhase: async ({ phase, ...worker }) => {
        await settle?.();
        this.#phases.mark(worker, phase);
        return {};
      },
      TestAbandon: async ({ owner }) => ({ orphans: this.#abandon(owner) }),
      TestWarn: async ({ warning }) => {
        if (this.#warnings.length < LIMITS.tests_running_max) this.#warnings.push(warning);
        return {};
      },
      TestDefaultAccount: async ({ id, account }) => {
        this.#require(id).defaultAccount = account;
        return {};
      },
      TestAccount: async ({ id, account }) => {
        this.#addAccount(id, account);
        return {};
      },
      TestRefusals: async ({ id }) => {
        const { records, omitted, otherPids, sharesProcess } = this.#require(id);
        return {
          records,
          omitted,
          otherPids: [...otherPids],
          sharesProcess,
          stray: this.#strays.find(this.#require(id)),
          abandoned: this.#abandoned,
        };
      },
      TestEnd: async ({ id, failure }) => {
        await settle?.();
        this.#end(id, failure);
        // the test keeps its claim during the reset
        await resetLogins();
        this.#forget(id);
        return {};
      },
    } satisfies Partial<OperatorHandlers>;
  }

  #addAccount(id: number, account: string): void {
    const { accounts } = this.#require(id);
    this.requests.addAccount(id, account);
    if (accounts.size >= LIMITS.test_accounts_max) return;
    accounts.add(account);
    this.#idleAccounts.add(account);
  }

  #noteFailedLogin(failure: FailedLogin): void {
    const workers = [...this.#tests.values()];
    this.#suspects.noteFailure(failure, { workers, running: this.#listRunning() });
  }

  #listCandidates(pid: number | undefined, thread?: number): RunningTest[] {
    const running = this.#listRunning();
    return areOneWorker(running) ? running : selectOwn(running, { pid, thread });
  }

  /** The tests that may have sent a request, oldest first. */
  #listSenders(request: SentRequest): RunningTest[] {
    const { requestId, userAgent } = request;
    const running = this.#listRunning();
    const owner = this.#findOwner(request);
    if (owner?.isConcurrent) return [owner];
    // a subtest may use its parent's account
    if (owner) return running.filter((test) => isSameWorker(test, owner));
    if (areOneWorker(running)) return running;
    const own = selectOwn(running, readWorkerTag(userAgent) ?? { pid: this.#findPid(requestId) });
    // any test may have started the program that has sent it
    return own.length > 0 ? own : running;
  }

  #findOwner({ account = '' }: SentRequest): RunningTest | undefined {
    return this.#listRunning().find(({ accounts }) => accounts.has(account));
  }

  #findPid(requestId: string): number | undefined {
    const socket = this.#sockets.get(requestId);
    return socket && findSocketOwner(socket)?.program;
  }

  #begin(given: NewTest, owner: number): OperatorResults['TestBegin'] {
    const others = this.#listOthers(given);
    const claimant = others.find(({ claim }) => claim !== undefined);
    if (claimant && others.length === this.#all().length) return { waitsFor: claimant.name };
    if (this.#tests.size >= LIMITS.tests_running_max) {
      throw new KeyspanError('KeyspanRefused', 'Too many tests have begun and not ended.');
    }
    const worker = identify(given.pid);
    const test: RunningTest = {
      ...given,
      attempt: this.attempts.begin(given),
      worker,
      owner: owner === worker.pid ? worker : identify(owner),
      accounts: new Set(),
      records: [],
      omitted: 0,
      otherPids: new Set(),
      sharesProcess: false,
    };
    for (const other of this.#all()) noteOverlap(test, other);
    this.#lastId += 1;
    this.#tests.set(this.#lastId, test);
    this.requests.begin(this.#lastId, given);
    return { id: this.#lastId };
  }

  #claim(test: RunningTest): OperatorResults['TestClaim'] {
    test.claim ??= 'waiting';
    const others = this.#listOthers(test);
    const waiting = others.filter(({ claim }) => claim === 'waiting');
    const obstacle = others.find(
      (other) => other.claim === 'granted' || !waiting.some((idle) => isSameWorker(idle, other)),
    );
    if (obstacle) return { waitsFor: obstacle.name };
    test.claim = 'granted';
    return { othersWait: others.length > 0 };
  }

  /** The tests whose owner was killed, newest first. */
  #listDead(caller: number): [number, RunningTest][] {
    // an owner in another container cannot be seen from here
    const isDead = (owner: ProcessIdentity): boolean =>
      owner.pid !== caller && owner.startedAt !== '' && hasEnded(owner);
    return [...this.#tests].filter(([, { owner }]) => isDead(owner)).reverse();
  }

  /** A dead test with steps to undo keeps its claim until its heir ends it. */
  #handOver(dead: readonly [number, RunningTest][], heir: number): Waiting | undefined {
    const orphans = dead.flatMap(([id, test]) => {
      const { name, steps, claim, attempt } = test;
      // a runner may repeat such a test in a new worker
      if (hasEnded(test.worker)) this.attempts.noteFailure(attempt, '');
      if (steps) {
        test.owner = identify(heir);
        return { id, name, steps: this.#restores.handOver(id, steps) };
      }
      if (claim === 'granted') this.#abandoned = name;
      this.#forget(id);
      return [];
    });
    return orphans[0] && { waitsFor: orphans[0].name, orphans };
  }

  #abandon(owner: number): readonly Orphan[] {
    const changed = [...this.#tests].filter(([, test]) => test.owner.pid === owner && test.steps);
    const restores = changed.some(([, { steps }]) => steps?.some((step) => step.restoreSnapshot));
    if (!restores) return [];
    return this.#handOver(changed.reverse(), owner)?.orphans ?? [];
  }

  #addWarnings<T extends object>(answer: T): T & Warned {
    const warnings = this.#warnings.splice(0);
    return { ...answer, ...(warnings.length > 0 && { warnings }) };
  }

  #listOthers(worker: Worker): RunningTest[] {
    return this.#all().filter((test) => !isSameWorker(test, worker));
  }

  #end(id: number, failure: string | undefined): void {
    const attempt = this.#tests.get(id)?.attempt;
    if (attempt && failure !== undefined) this.attempts.noteFailure(attempt, failure);
    this.#release(id);
  }

  /** From now on, the test's failed logins do not count. */
  #release(id: number): void {
    const test = this.#tests.get(id);
    if (test) this.#suspects.noteEnd(test);
    this.#restores.forget(id);
  }

  #forget(id: number): void {
    this.#release(id);
    const test = this.#tests.get(id);
    if (test) this.#strays.noteEnd(test);
    for (const account of test?.accounts ?? []) this.#idleAccounts.delete(account);
    this.#tests.delete(id);
    this.requests.end(id);
  }

  #listRunning(): RunningTest[] {
    return this.#all().filter(({ claim }) => claim !== 'waiting');
  }

  #all(): RunningTest[] {
    return [...this.#tests.values()].filter(({ isGroup, claim }) => !isGroup || claim);
  }

  #require(id: number): RunningTest {
    const test = this.#tests.get(id);
    if (test) return test;
    throw new KeyspanError('KeyspanUsage', 'The test has ended.');
  }
}

/** Without a thread, this selects all tests of the process. */
const selectOwn = (
  tests: readonly RunningTest[],
  { pid, thread }: { pid: number | undefined; thread?: number | undefined },
): RunningTest[] =>
  tests.filter((test) => test.pid === pid && (thread === undefined || test.thread === thread));

/** A PKCS #11 call names only its process, so each test must know who else has run meanwhile. */
function noteOverlap(test: RunningTest, other: RunningTest): void {
  if (test.pid !== other.pid) {
    test.otherPids.add(other.pid);
    other.otherPids.add(test.pid);
  } else if (areAmbiguous([test, other])) {
    test.sharesProcess = true;
    other.sharesProcess = true;
  }
}

interface AuditRecord {
  readonly requestID?: string;
  readonly userAgent?: string;
  readonly userIdentity?: { readonly accountId?: string };
}

function readRequest(record: string): SentRequest {
  const fields: AuditRecord = tryOr(() => JSON.parse(record) as AuditRecord, {});
  const { requestID: requestId = '', userAgent, userIdentity } = fields;
  return { requestId, userAgent, account: userIdentity?.accountId };
}

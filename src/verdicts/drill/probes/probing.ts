// `drill --probe`: asks a server whether it works, instead of judging that by its calls.
import { sumCounts, type Counts } from '../../../core/counts.js';
import { deadlineIn, hasPassed, pause } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import type {
  DrillObservation,
  PlannedFailure,
  UnreadPages,
} from '../../../protocol/keyspan/drill/drill.js';
import type { CountedSite } from '../../../protocol/keyspan/drill/drill-sites.js';
import type { RunningServer as Server } from '../../runner/runner.js';
import type { DrillPlan } from '../plan.js';
import { runProbe } from './probe-command.js';

/** What the probes of one run have shown. */
export interface Probes {
  /** these two leave out the probes before the first one that passed */
  sent: number;
  failed: number;
  /** the end of the last failed probe's output */
  lastFailure?: string;
  /** `not repeated`: the probes pass, but the failed operation has not succeeded again */
  ending:
    | 'passed'
    | 'never ready'
    | 'not reached'
    | 'not recovered'
    | 'not repeated'
    | 'server exited';
  /** the calls until the first probe had passed */
  startUpCalls: Counts;
  startUpSites?: readonly CountedSite[];
}

/** A probe that fails at once must not keep the server from starting or recovering. */
const RETRY_PAUSE_MS = 50;
/**
 * Throttling hits two calls, so one more probe may fail. Further failed probes show that the server
 * still needs the operation, even if another worker answers the last ones.
 */
const LATE_FAILURES_MAX = 1;

/** Probes one run of the server, one request after another. */
export class Prober {
  readonly result: Probes = { sent: 0, failed: 0, ending: 'never ready', startUpCalls: {} };
  /** for `short-pages`, the markers that the server had the time to follow, and did not */
  unreadPages: UnreadPages | undefined;
  readonly #plan: DrillPlan;
  readonly #failure: PlannedFailure | undefined;

  /** @param failure undefined for the normal run, in which every probe must pass */
  constructor(plan: DrillPlan, failure: PlannedFailure | undefined) {
    this.#plan = plan;
    this.#failure = failure;
  }

  async drive(server: Server): Promise<void> {
    const ending = await this.#probeThrough(server);
    if (this.#failure?.name === 'short-pages') this.unreadPages = await countOverduePages(server);
    this.result.ending = server.ended.aborted ? 'server exited' : ending;
  }

  get #needed(): number {
    return this.#plan.probes ?? LIMITS.drill_probes;
  }

  async #probeThrough(server: Server): Promise<Probes['ending']> {
    const isReady = await this.#awaitStart(server);
    if (!isReady) return 'never ready';
    const startUp = await observe(server);
    this.result.startUpCalls = sumCounts(startUp.map(({ calls }) => calls));
    this.result.startUpSites = startUp.flatMap(({ sites = [] }) => sites);
    Object.assign(this.result, { sent: 0, failed: 0, lastFailure: undefined });
    if (!this.#failure) return await this.#awaitStreak(server, 0);

    const wasReached = await this.#awaitEndOfFailure(server, this.#failure);
    if (!wasReached) return 'not reached';
    const { recoverWithin = LIMITS.drill_recovery_s } = this.#plan;
    return await this.#awaitStreak(server, recoverWithin * 1_000);
  }

  /** @returns whether a probe has passed in time */
  async #awaitStart(server: Server): Promise<boolean> {
    const { timeout = LIMITS.drill_ready_s } = this.#plan;
    // a failure at the first use of a key may be injected while the server starts
    const deadline = deadlineIn(timeout * 1_000 + (this.#failure?.ms ?? 0));
    while (!(await this.#probe(server))) {
      if (server.ended.aborted || hasPassed(deadline)) return false;
    }
    return true;
  }

  /** @returns false if no failure was injected within as many probes as the normal run had */
  async #awaitEndOfFailure(server: Server, failure: PlannedFailure): Promise<boolean> {
    while (!server.ended.aborted) {
      const injection = await findInjection(server);
      if (injection && isOver(failure, injection)) return true;
      if (!injection && this.result.sent >= this.#needed) return false;
      await this.#probe(server);
    }
    return true;
  }

  /** Only the start of the streak has a time limit, so a slow machine fails no correct server. */
  async #awaitStreak(server: Server, limitMs: number): Promise<Probes['ending']> {
    const deadline = deadlineIn(limitMs);
    const failedBefore = this.result.failed;
    let passedInRow = 0;
    // a cache can answer a probe, so the streak begins only when the failed operation works again
    let streak = 0;
    while (streak < this.#needed) {
      if (!(await this.#probe(server))) {
        if (server.ended.aborted || hasPassed(deadline)) return 'not recovered';
        passedInRow = 0;
        streak = 0;
        continue;
      }
      passedInRow += 1;
      if (streak > 0 || !(await this.#awaitsRepetition(server))) {
        streak += 1;
      } else if (passedInRow >= this.#needed && hasPassed(deadline)) {
        const lateFailures = this.result.failed - failedBefore;
        return lateFailures > LATE_FAILURES_MAX ? 'not recovered' : 'not repeated';
      }
    }
    return 'passed';
  }

  /** Whether the operation that failed has yet to succeed again. */
  async #awaitsRepetition(server: Server): Promise<boolean> {
    // a call has had its effect if only its response was lost, or if it has failed over
    if (!this.#failure || this.#failure.name === 'response-lost') return false;
    const injection = await findInjection(server);
    if (!injection) return true;
    if (injection.fired?.error === undefined) return false;
    return injection.aftermath?.worksIn === undefined;
  }

  async #probe({ ended }: Server): Promise<boolean> {
    const { probe = '', probeTimeout = LIMITS.drill_probe_s } = this.#plan;
    const output = await runProbe(probe, probeTimeout * 1_000, ended);
    this.result.sent += 1;
    if (output === undefined) return true;
    this.result.failed += 1;
    if (!ended.aborted) this.result.lastFailure = output;
    await pause(RETRY_PAUSE_MS, ended);
    return false;
  }
}

const observe = async ({ peek }: Server): Promise<DrillObservation[]> =>
  (await peek()).flatMap(({ drill }) => drill ?? []);

/** The drill may stop a server in the middle of a list, so its newest markers must not count. */
async function countOverduePages(server: Server): Promise<UnreadPages | undefined> {
  await pause(LIMITS.drill_marker_grace_ms, server.ended);
  const all = (await observe(server)).flatMap(({ overduePages }) => overduePages ?? []);
  if (all.length === 0 || server.ended.aborted) return undefined;
  return sumCounts(all.map((pages) => ({ ...pages }))) as Counts & UnreadPages;
}

/** Returns what the installation has seen in which the failure was injected. */
const findInjection = async (server: Server): Promise<DrillObservation | undefined> =>
  (await observe(server)).find(({ fired }) => fired);

function isOver({ ms = 0 }: PlannedFailure, injection: DrillObservation): boolean {
  const { firedAtMs = Infinity, unansweredRequest } = injection;
  if (unansweredRequest === 'given up' || unansweredRequest === 'overdue') return true;
  return Date.now() >= firedAtMs + ms;
}

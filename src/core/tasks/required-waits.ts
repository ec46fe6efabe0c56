import type { Call } from '../call.js';
import { deadlineIn, within } from '../deadline.js';
import type { KeyspanError } from '../errors.js';
import { attachDetail } from '../errors/detail.js';
import { LIMITS } from '../limits.js';
import { BoundedMap } from '../memo.js';

/** An operation that is slow on AWS, and is in progress. */
export interface SlowStep {
  /** the id of a cluster, an HSM, a backup, a key store or a KMS key */
  readonly resource: string;
  /** when it ends by itself, in steady time; this tells the steps of one resource apart */
  readonly dueMs: number;
  /** Ends the step now. Does nothing if another step has replaced it. */
  finish(): Promise<void>;
}

/** A request that a slow step can cause to be refused. */
export interface BlockableRequest {
  /** the action and its resources, by which a retry is recognized */
  readonly identity: readonly unknown[];
  /** present if the request has an audit record, which then shows that a step was in its way */
  readonly call?: Pick<Call, 'wasBlocked'>;
  /** lists the steps that may have caused an error */
  findObstacles(error: unknown): readonly SlowStep[];
}

const nameStep = ({ resource, dueMs }: SlowStep): string => `${resource} ${dueMs}`;

/**
 * Implements `--require-waits`. Slow steps are scheduled with their full duration, and this class
 * ends one early when a client that has seen it in progress asks again. What clients have seen is
 * only in memory, because forgetting it costs them just one more request.
 */
export class RequiredWaits {
  readonly #seen = new BoundedMap<true>(LIMITS.seen_slow_steps_max);
  /** the steps that were in the way of each refused request */
  readonly #obstacles = new BoundedMap<readonly SlowStep[]>(LIMITS.seen_slow_steps_max);

  /** Called before a read is answered. Ends the steps that were seen earlier. */
  async poll(steps: readonly SlowStep[]): Promise<void> {
    const seen = steps.filter((step) => this.#seen.has(nameStep(step)));
    this.#markSeen(steps);
    await Promise.all(seen.map((step) => step.finish()));
  }

  /** Ends steps that one of Keyspan's own commands has begun, because no script waits for those. */
  async skip(steps: readonly SlowStep[]): Promise<void> {
    await Promise.all(steps.map((step) => step.finish()));
  }

  /**
   * Runs a request, after ending the steps that caused it to be refused the last time. A step that
   * was only read stays in progress, because a script that looks once and goes on has not waited.
   */
  async attempt<T>(request: BlockableRequest, run: () => Promise<T>): Promise<T> {
    const name = JSON.stringify(request.identity);
    await Promise.all((this.#obstacles.get(name) ?? []).map((step) => step.finish()));
    this.#obstacles.delete(name);
    try {
      return await run();
    } catch (error) {
      const obstacles = request.findObstacles(error);
      this.#markSeen(obstacles);
      if (obstacles.length > 0) {
        this.#obstacles.set(name, obstacles);
        if (request.call) request.call.wasBlocked = true;
      }
      throw error;
    }
  }

  #markSeen(steps: readonly SlowStep[]): void {
    for (const step of steps) this.#seen.set(nameStep(step), true);
  }
}

/** Marks a refusal that waiting would have avoided, so that a check can report the missing wait. */
export function markPremature(error: KeyspanError): KeyspanError {
  if (!error.detail) attachDetail(error, { kind: 'premature' });
  return error;
}

/** Gives the work that follows a step a moment, so that the request at hand sees its result. */
export async function waitForOutcome(work: Promise<unknown>): Promise<void> {
  await within(work, deadlineIn(LIMITS.create_wait_ms), 'a slow step').catch(() => undefined);
}

/** With `requireWaits`, a step is scheduled with AWS's duration, and may then end early. */
export const getTimeScale = (settings: {
  readonly timeScale: number;
  readonly requireWaits?: boolean;
}): number => (settings.requireWaits ? 1 : settings.timeScale);

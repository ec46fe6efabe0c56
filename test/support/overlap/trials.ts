// Runs two operations one after the other, or with the first one held at a point.
import { deadlineIn, hasPassed, within } from '../../../src/core/deadline.js';
import {
  capture,
  type Operation,
  type Place,
  type Result,
  type Scene,
  type Table,
} from './operations.js';

const PATIENCE_MS = 30_000;
/**
 * After this many exchanges with a daemon in which none of its calls has ended, an operation counts
 * as blocked. Each exchange turns both event loops, so a request on its way arrives in time,
 * however busy the machine is.
 */
const QUIET_EXCHANGES = 20;

export type Pair<S> = readonly [first: Operation<S>, second: Operation<S>];

/** A step of one of the two operations. */
export interface Turn {
  readonly operation: Place;
  readonly step: number;
}

export interface Outcome {
  /** of each step of the two operations */
  readonly results: readonly (readonly Result[])[];
  readonly state: unknown;
}

export interface Overlap extends Outcome {
  readonly wasHeld: boolean;
  /** whether the first operation had been answered when the second one began */
  readonly wasAnswered: boolean;
}

/** An operation that is under way. */
class Run<S> {
  readonly results: Promise<Result[]>;
  hasEnded = false;

  constructor(operation: Operation<S>, scene: S, place: Place) {
    this.results = Run.#runSteps(operation, scene, place);
    const end = (): void => {
      this.hasEnded = true;
    };
    this.results.then(end, end);
  }

  static async #runSteps<S>({ steps }: Operation<S>, scene: S, place: Place): Promise<Result[]> {
    const results = [];
    for (const step of steps) results.push(await capture(step(scene, place)));
    return results;
  }
}

/** The trials of one table. Each starts in the same state. */
export class Trials<S extends Scene> {
  readonly #scene: S;
  readonly #table: Table<S>;

  constructor(scene: S, table: Table<S>) {
    this.#scene = scene;
    this.#table = table;
  }

  /** Runs an operation by itself, and lists the points at which it can be held. */
  async runAlone(operation: Operation<S>): Promise<{ results: Result[]; points: string[] }> {
    const { daemon } = this.#scene;
    await this.#begin();
    await daemon.watch();
    const results = await new Run(operation, this.#scene, 0).results;
    if (operation.continues) await daemon.waitUntilIdle();
    // an overlap does not wait for later work either, such as the backup after an HSM's removal
    for (let exchanges = 0; exchanges < QUIET_EXCHANGES; exchanges += 1) await daemon.settle();
    const points = await daemon.listPoints();
    await daemon.waitUntilIdle();
    return { results, points };
  }

  /** Runs these steps one at a time. A step that is not among them has no result. */
  async runInOrder(pair: Pair<S>, order: readonly Turn[]): Promise<Outcome> {
    await this.#begin();
    const results: Result[][] = [[], []];
    for (const { operation, step } of order) {
      results[operation][step] = await capture(pair[operation].steps[step](this.#scene, operation));
      await this.#scene.daemon.waitUntilIdle();
    }
    return { results, state: await this.#observe() };
  }

  /** Holds the first operation at a point, until the second one has ended or is blocked. */
  async runOverlapping(pair: Pair<S>, point: string): Promise<Overlap> {
    const { daemon } = this.#scene;
    await this.#begin();
    await daemon.watch(point);
    const first = new Run(pair[0], this.#scene, 0);
    const wasHeld = await this.#waitUntilHeld(first);
    if (!wasHeld) await daemon.release();
    const wasAnswered = first.hasEnded;
    const second = new Run(pair[1], this.#scene, 1);
    await this.#waitUntilEndedOrBlocked(second);
    await daemon.release();
    const both = Promise.all([first.results, second.results]);
    const results = await within(
      both,
      deadlineIn(PATIENCE_MS),
      `the operations, after the ${point}`,
    );
    await daemon.waitUntilIdle();
    return { results, state: await this.#observe(), wasHeld, wasAnswered };
  }

  async #observe(): Promise<object> {
    const ofTable = await this.#table.observe?.(this.#scene);
    return { ...(await this.#scene.observe()), ofTable };
  }

  async #begin(): Promise<void> {
    await this.#scene.daemon.release();
    await this.#scene.reset();
    await this.#table.prepare?.(this.#scene);
    await this.#scene.daemon.waitUntilIdle();
  }

  /** @returns false if the operation has ended without reaching the point */
  async #waitUntilHeld(run: Run<S>): Promise<boolean> {
    const deadline = deadlineIn(PATIENCE_MS);
    let exchangesSinceEnd = 0;
    while (exchangesSinceEnd < QUIET_EXCHANGES && !hasPassed(deadline)) {
      if ((await this.#scene.daemon.settle()).isHolding) return true;
      if (run.hasEnded) exchangesSinceEnd += 1;
    }
    return false;
  }

  async #waitUntilEndedOrBlocked(run: Run<S>): Promise<void> {
    const { daemon } = this.#scene;
    let quietExchanges = 0;
    let before = await daemon.settle();
    while (!run.hasEnded && quietExchanges < QUIET_EXCHANGES) {
      const now = await daemon.settle();
      quietExchanges = now.finished === before.finished ? quietExchanges + 1 : 0;
      before = now;
    }
    // for what the operation does after its answer
    await daemon.settle();
  }
}

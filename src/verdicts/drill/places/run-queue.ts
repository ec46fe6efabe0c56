// Chooses the places of each run of a drill, from what the earlier runs have shown. Pure.
import { LIMITS } from '../../../core/limits.js';

/** The places of one run. */
export interface Batch<Failure, Place> {
  readonly failure: Failure;
  readonly places: readonly Place[];
  /** whether a run with these and other places has not passed */
  readonly isSuspect?: boolean;
}

export interface FailurePlaces<Failure, Place> {
  readonly failure: Failure;
  readonly places: readonly Place[];
  /** whether one run may have many of them */
  readonly isShared: boolean;
  /** those that share the first run, because a run that fails may end before it gets to them */
  readonly first?: readonly Place[];
}

interface Line<Failure, Place> {
  readonly batches: Batch<Failure, Place>[];
  /** the places that have a row */
  readonly judged: Set<Place>;
  runs: number;
  hasFailedRow: boolean;
}

function divide<T>(items: readonly T[], size: number): T[][] {
  const count = Math.ceil(items.length / size);
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size));
}

const halve = <T>(items: readonly T[]): T[][] => divide(items, Math.ceil(items.length / 2));

function pack<Place>({ places, isShared, first = [] }: FailurePlaces<unknown, Place>): Place[][] {
  if (!isShared) return divide(places, 1);
  const others = [...new Set(places).difference(new Set(first))];
  // it takes two failures in one run to show a recovery that works only once
  if (first.length === 1 && others.length === 1) return [[...first], [...places]];
  return [first, others].flatMap((part) => divide(part, LIMITS.drill_run_places_max));
}

/**
 * Every failure gets a run before any gets two. A run that has not passed is then narrowed down to
 * one failed row, so that the limit on runs hides as little as possible. The others take turns.
 */
function rank<F, P>({ batches: [next], runs, hasFailedRow }: Line<F, P>): number {
  return next?.isSuspect && !hasFailedRow ? 1 / 2 : runs;
}

export class RunQueue<Failure, Place> {
  readonly #lines = new Map<Failure, Line<Failure, Place>>();

  constructor(all: readonly FailurePlaces<Failure, Place>[]) {
    for (const ofFailure of all) {
      const { failure } = ofFailure;
      const batches = pack(ofFailure).map((places) => ({ failure, places }));
      this.#lines.set(failure, { batches, judged: new Set(), runs: 0, hasFailedRow: false });
    }
  }

  /** how many runs are left, if each of them passes */
  get size(): number {
    return [...this.#lines.values()].flatMap(({ batches }) => batches).length;
  }

  take(): Batch<Failure, Place> | undefined {
    const waiting = [...this.#lines.values()].filter(({ batches }) => batches.length > 0);
    const [line] = waiting.sort((a, b) => rank(a) - rank(b));
    const batch = line?.batches.shift();
    if (!line || !batch) return undefined;
    const open = batch.places.filter((place) => !line.judged.has(place));
    if (open.length === 0) return this.take();
    line.runs += 1;
    // a place that has failed would only end the run early
    return line.hasFailedRow ? { ...batch, places: open } : batch;
  }

  /** Gives up the remaining runs of a failure. */
  drop(failure: Failure): void {
    this.#lines.delete(failure);
  }

  /**
   * Queues the places of a batch that its row has not covered.
   * @param hit the places that the row is about
   */
  noteRow(batch: Batch<Failure, Place>, hit: readonly Place[], { hasFailed = false } = {}): void {
    const line = this.#lines.get(batch.failure);
    if (!line) return;
    line.hasFailedRow ||= hasFailed;
    for (const place of batch.places.length === 1 ? batch.places : hit) line.judged.add(place);
    if (batch.places.length === 1) return;
    const left = batch.places.filter((place) => !hit.includes(place));
    // places that a shared run cannot find get runs of their own, so that the drill ends
    const parts = divide(left, left.length < batch.places.length ? batch.places.length : 1);
    line.batches.unshift(...parts.map((places) => ({ failure: batch.failure, places })));
  }

  /**
   * Splits a batch whose run has not passed.
   * @param hit the places that the run has got to
   * @returns the places that may be the cause
   */
  split({ failure, places }: Batch<Failure, Place>, hit: readonly Place[]): readonly Place[] {
    const reached = places.filter((place) => hit.includes(place));
    const suspects = reached.length > 1 ? reached : places;
    const others = places.filter((place) => !suspects.includes(place));
    this.#lines
      .get(failure)
      ?.batches.unshift(
        ...halve(suspects).map((half) => ({ failure, places: half, isSuspect: true })),
        ...(others.length > 0 ? [{ failure, places: others }] : []),
      );
    return suspects;
  }
}

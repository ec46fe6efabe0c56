// Decides whether two overlapping operations have ended as one of their serial orders would.
import { isDeepStrictEqual } from 'node:util';
import type { Scene } from './operations.js';
import type { Outcome, Overlap, Pair, Trials, Turn } from './trials.js';

/** Lists the ways to merge two operations' steps. The first way runs all of `left` first. */
export function listOrders<T>(left: readonly T[], right: readonly T[]): T[][] {
  if (left.length === 0 || right.length === 0) return [[...left, ...right]];
  return [
    ...listOrders(left.slice(1), right).map((rest) => [left[0], ...rest]),
    ...listOrders(left, right.slice(1)).map((rest) => [right[0], ...rest]),
  ];
}

/** Names the places at which two values differ. */
export function listDifferences(actual: unknown, expected: unknown, path = ''): string[] {
  if (isDeepStrictEqual(actual, expected)) return [];
  if (!isObject(actual) || !isObject(expected)) {
    return [`${path} is ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`];
  }
  const names = new Set([...Object.keys(actual), ...Object.keys(expected)]);
  return [...names].flatMap((name) =>
    listDifferences(actual[name], expected[name], path ? `${path}.${name}` : name),
  );
}

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

const formatOrder = (order: readonly Turn[]): string =>
  order.map(({ operation }) => (operation === 0 ? 'first' : 'second')).join(', ') || 'neither';

/** The serial orders of one pair. Each runs once, when it is first needed. */
export class Oracle<S extends Scene> {
  readonly #trials: Trials<S>;
  readonly #pair: Pair<S>;
  readonly #outcomes = new Map<string, Outcome>();

  constructor(trials: Trials<S>, pair: Pair<S>) {
    this.#trials = trials;
    this.#pair = pair;
  }

  /** @returns how the overlap differs from each order, or nothing if it equals one of them */
  async judge(overlap: Overlap): Promise<string[]> {
    const steps = this.#listSteps();
    const differences = await this.#compare(overlap, this.#listPossibleOrders(overlap, steps));
    if (differences.length === 0) return [];
    // a step that has lost a conflict must have changed nothing, as if it had not run
    const effective = steps.map((turns) => turns.filter((turn) => !this.#hasLost(overlap, turn)));
    if (isDeepStrictEqual(effective, steps)) return differences;
    return await this.#compare(overlap, this.#listPossibleOrders(overlap, effective));
  }

  #listSteps(): Turn[][] {
    return ([0, 1] as const).map((operation) =>
      this.#pair[operation].steps.map((_, step) => ({ operation, step })),
    );
  }

  #listPossibleOrders({ wasAnswered }: Overlap, [first, second]: Turn[][]): Turn[][] {
    const orders = listOrders(first, second);
    // what was acknowledged before the second operation began has happened first
    return wasAnswered && !this.#pair[0].continues ? orders.slice(0, 1) : orders;
  }

  #hasLost({ results }: Overlap, { operation, step }: Turn): boolean {
    const { conflicts = [] } = this.#pair[operation];
    return conflicts.includes(results[operation][step].error ?? '');
  }

  async #compare(overlap: Overlap, orders: readonly Turn[][]): Promise<string[]> {
    const report = [];
    for (const order of orders) {
      const serial = await this.#run(order);
      const describe = ({ results, state }: Outcome): object => ({
        ...Object.fromEntries(
          order.map(({ operation, step }) => [
            `${operation === 0 ? 'first' : 'second'}[${step}]`,
            results[operation][step],
          ]),
        ),
        state,
      });
      const differences = listDifferences(describe(overlap), describe(serial));
      if (differences.length === 0) return [];
      report.push(
        `unlike in the order ${formatOrder(order)}:`,
        ...differences.map((text) => `  ${text}`),
      );
    }
    return report;
  }

  async #run(order: readonly Turn[]): Promise<Outcome> {
    const key = JSON.stringify(order);
    const outcome = this.#outcomes.get(key) ?? (await this.#trials.runInOrder(this.#pair, order));
    this.#outcomes.set(key, outcome);
    return outcome;
  }
}

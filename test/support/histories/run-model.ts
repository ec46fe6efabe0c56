// Runs generated histories on the product and on a model of it, and shrinks one that fails.
import * as fc from 'fast-check';
import { assert } from 'vitest';
import { fuzzSeed } from '../faults/mutation.js';
import { MANY_STEPS, step as namedStep } from '../step.js';

const SCALE = Number(process.env['FUZZ_SCALE'] ?? 1);
/** Each attempt at a shorter history starts HSMs, so their number is limited. */
const MAX_SHRINKS = Number(process.env['FUZZ_SHRINKS'] ?? 40);

/** The options of a test that calls `runModel`. */
export const MODEL_TEST = { timeout: MANY_STEPS.timeout * Math.max(1, SCALE) };

export interface Step<Model, Real> {
  /** how often the step is chosen, relative to the others; the default is 1 */
  readonly weight?: number;
  isPossible?(model: Model): boolean;
  /** @param choice a small number for `pick` */
  run(model: Model, real: Real, choice: number): Promise<void>;
}

export interface Rules<Model, Real> {
  /** by title */
  readonly steps: Readonly<Record<string, Step<Model, Real>>>;
  start(): Promise<{ model: Model; real: Real }>;
  /** Checks the invariants after each step. */
  check(model: Model, real: Real): Promise<void>;
  /** Runs after the last step. */
  finish?(model: Model, real: Real): Promise<void>;
}

export interface Histories<Model, Real> extends Rules<Model, Real> {
  /** `FUZZ_SEED` replaces them */
  readonly seeds: readonly number[];
  /** the histories for each seed; `FUZZ_SCALE` multiplies them */
  readonly runs: number;
  readonly maxSteps: number;
}

export function pick<Item>(items: readonly Item[], choice: number): Item {
  if (items.length === 0) throw new Error('there is nothing to pick from');
  return items[choice % items.length] as Item;
}

function generateCommands<Model extends object, Real>(histories: Histories<Model, Real>) {
  const commands = Object.entries(histories.steps).flatMap(([title, step]) => {
    const toCommand = (choice: number): fc.AsyncCommand<Model, Real> => ({
      check: (model) => step.isPossible?.(model) ?? true,
      async run(model, real) {
        await step.run(model, real, choice);
        await histories.check(model, real);
      },
      toString: () => `\n  ${title} (${choice})`,
    });
    return Array.from({ length: step.weight ?? 1 }, () => fc.noShrink(fc.nat(59)).map(toCommand));
  });
  return fc.commands(commands, {
    maxCommands: histories.maxSteps,
    size: 'max',
    disableReplayLog: true,
  });
}

/** A failure shows the seed, and the shortest failing history that was found. */
export async function runModel<Model extends object, Real extends AsyncDisposable>(
  histories: Histories<Model, Real>,
): Promise<void> {
  const generated = fc.limitShrink(generateCommands(histories), MAX_SHRINKS);
  const property = fc.property(generated, async (commands) => {
    const started = await histories.start();
    await using real = started.real;
    await fc.asyncModelRun(() => started, commands);
    await histories.finish?.(started.model, real);
  });
  const numRuns = Math.ceil(histories.runs * SCALE);
  for (const seed of new Set(histories.seeds.map((usual) => fuzzSeed(usual)))) {
    await fc.assert(property, { seed, numRuns, unbiased: true, includeErrorInReport: true });
  }
}

/** Runs a fixed history, written as a failure shows it. A line without a choice takes 0. */
export async function runHistory<Model, Real extends AsyncDisposable>(
  rules: Rules<Model, Real>,
  history: readonly string[],
): Promise<void> {
  const started = await rules.start();
  const { model } = started;
  await using real = started.real;
  for (const line of history) {
    const [, title = '', choice = 0] = /^(.*?)(?: \((\d+)\))?$/.exec(line) ?? [];
    const step = rules.steps[title];
    assert(step && (step.isPossible?.(model) ?? true), `this step is not possible: ${line}`);
    await namedStep(line, async () => {
      await step.run(model, real, Number(choice));
      await rules.check(model, real);
    });
  }
  await rules.finish?.(model, real);
}

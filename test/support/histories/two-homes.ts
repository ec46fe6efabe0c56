// A home and a copy of it that lives on, and the steps that either of them can take.
import { assert } from 'vitest';
import type { RealInstallation } from './real-installation.js';
import type { Step } from './run-model.js';

export interface Pair<Home> {
  readonly original: Home;
  copy?: Home;
}

export const listHomes = <Home>({ original, copy }: Pair<Home>): Home[] =>
  copy ? [original, copy] : [original];

export class RealHomes implements Pair<RealInstallation>, AsyncDisposable {
  readonly original: RealInstallation;
  copy?: RealInstallation;

  constructor(original: RealInstallation) {
    this.original = original;
  }

  /** Copies the original while it is idle or stopped. The copy is not started yet. */
  async copyHome(from: 'running' | 'stopped', settings = {}): Promise<void> {
    const copy = async (): Promise<void> => {
      this.copy = await this.original.copy(settings);
    };
    await this.original.daemon.waitUntilIdle();
    await (from === 'running' ? copy() : this.original.restart(copy));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _original = this.original;
    await using _copy = this.copy;
  }
}

/** One of the two homes, in the model and in reality. */
export interface Place<Home> {
  readonly name: keyof Pair<Home>;
  readonly home: Home;
  readonly real: RealInstallation;
}

export function listPlaces<Home>(model: Pair<Home>, homes: RealHomes): Place<Home>[] {
  return (['original', 'copy'] as const).flatMap((name) => {
    const [home, real] = [model[name], homes[name]];
    return home && real ? [{ name, home, real }] : [];
  });
}

export interface HomeStep<Model extends Pair<unknown>> {
  readonly weight?: number;
  isPossible?(home: Model['original'], model: Model): boolean;
  run(
    place: Place<Model['original']>,
    choice: number,
    model: Model,
    homes: RealHomes,
  ): Promise<void>;
}

/** Turns steps of any home into those of one, with titles such as `copy: restart`. */
export function inHome<Model extends Pair<unknown>>(
  name: keyof Pair<unknown>,
  steps: Readonly<Record<string, HomeStep<Model>>>,
): Record<string, Step<Model, RealHomes>> {
  const bind = (step: HomeStep<Model>): Step<Model, RealHomes> => ({
    weight: step.weight ?? 1,
    isPossible: (model) =>
      model[name] !== undefined && (step.isPossible?.(model[name], model) ?? true),
    async run(model, homes, choice) {
      const real = homes[name];
      assert(real);
      await step.run({ name, home: model[name], real }, choice, model, homes);
    },
  });
  return Object.fromEntries(
    Object.entries(steps).map(([title, step]) => [`${name}: ${title}`, bind(step)]),
  );
}

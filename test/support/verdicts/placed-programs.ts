// Small programs that handle every failure, except at one place.
import * as fc from 'fast-check';
import type { FailureName } from '../../../src/protocol/keyspan/drill/drill.js';

export const KEY_NAMES = ['orders', 'invoices', 'audit'] as const;

export interface ProgramStep {
  /** the index of its process. They run in turn */
  readonly process: number;
  readonly action: 'Encrypt' | 'GenerateDataKey' | 'DescribeKey' | 'EnableKey';
  readonly key: (typeof KEY_NAMES)[number];
  readonly times: number;
}

export interface PlacedProgram {
  readonly steps: readonly ProgramStep[];
  /** `random alias` and `id` differ from run to run */
  readonly naming: 'alias' | 'random alias' | 'id';
  /** the step whose place lacks the handling of `failure` */
  readonly broken: ProgramStep;
  readonly failure: FailureName;
}

export const isSameSite = (first: ProgramStep, second: ProgramStep): boolean =>
  first.process === second.process && first.action === second.action && first.key === second.key;

const STEP: fc.Arbitrary<ProgramStep> = fc.record({
  process: fc.integer({ min: 0, max: 2 }),
  action: fc.constantFrom('Encrypt', 'GenerateDataKey', 'DescribeKey', 'EnableKey'),
  key: fc.constantFrom(...KEY_NAMES),
  times: fc.integer({ min: 1, max: 6 }),
});

function listFailures({ action }: ProgramStep): FailureName[] {
  const always: FailureName[] = ['kms-throttles', 'kms-internal-error'];
  return action === 'EnableKey' ? [...always, 'response-lost'] : always;
}

export const generatePrograms = (stepsMax: number): fc.Arbitrary<PlacedProgram> =>
  fc
    .array(STEP, { minLength: 2, maxLength: stepsMax })
    .map((steps) => steps.toSorted((a, b) => a.process - b.process))
    .chain((steps) =>
      fc.constantFrom(...steps).chain((broken) =>
        fc.record({
          steps: fc.constant(steps),
          naming: fc.constantFrom('alias', 'random alias', 'id'),
          broken: fc.constant(broken),
          failure: fc.constantFrom(...listFailures(broken)),
        }),
      ),
    );

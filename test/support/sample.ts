import { inject } from 'vitest';

/** The size of a random test: the smaller one, except with `scripts/test --exhaustive`. */
export const sampleSize = (usual: number, exhaustive: number): number =>
  inject('isExhaustive') ? exhaustive : usual;

/**
 * Always the same `count` cases of a matrix, spread over it, or all of them with
 * `scripts/test --exhaustive`. A regression test does not belong among the cases.
 */
export function sample<T>(cases: readonly T[], count: number): T[] {
  const size = Math.min(sampleSize(count, cases.length), cases.length);
  const gap = cases.length / size;
  // the offset varies, or of cases that alternate between two values, all could have the same
  const pick = (at: number): T => cases[Math.floor(at * gap) + (at % Math.floor(gap))];
  return Array.from({ length: size }, (_, at) => pick(at));
}

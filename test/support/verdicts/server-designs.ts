// Generates the designs of server.mjs, and reads the truth from a server's own answers.
import * as fc from 'fast-check';

export const serverDesigns = fc.record({
  seed: fc.noBias(fc.nat(1e9)),
  requests: fc.integer({ min: 240, max: 600 }),
  pool: fc.integer({ min: 1, max: 8 }),
  keys: fc.integer({ min: 1, max: 3 }),
  threads: fc.integer({ min: 1, max: 4 }),
  /** which idle session a request gets */
  order: fc.constantFrom('queue', 'stack', 'random'),
  /** on how many sessions it tries a request */
  attempts: fc.integer({ min: 1, max: 3 }),
  health: fc.constantFrom('none', 'probe', 'checkout'),
  /** which lost sessions it replaces, and which keys it finds again */
  sessions: fc.constantFrom('none', 'once', 'removed', 'third', 'each', 'all'),
  handles: fc.constantFrom('none', 'first', 'each', 'each'),
  logsIn: fc.constantFrom(true, true, false),
});

export const FAILURES = ['session-lost', 'hsms-away', 'login-lost'] as const;

export const sampleDrills = (count: number, seed: number) =>
  fc.sample(fc.tuple(serverDesigns, fc.constantFrom(...FAILURES)), {
    numRuns: count,
    seed,
    unbiased: true,
  });

/** @returns whether it served everyone at the end; undefined if either answer would be fair */
export function findTruth(answers: readonly boolean[]): boolean | undefined {
  const countLost = (share: number): number =>
    answers.slice(-Math.ceil(answers.length * share)).filter((isAnswered) => !isAnswered).length;
  if (countLost(0.3) === 0) return true;
  return countLost(0.1) > 0 && countLost(0.3) > 2 ? false : undefined;
}

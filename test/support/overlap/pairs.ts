import { describe, expect, test } from 'vitest';
import { sample } from '../sample.js';
import type { Operation, Scene, Table } from './operations.js';
import { Oracle } from './oracle.js';
import { Trials, type Pair } from './trials.js';

/** Errors that no request may get from a healthy cluster, not even in a serial order. */
const INTERNAL = /Internal|ServiceFailure|^Store|^Vault|Device|DEVICE_|GENERAL_ERROR/;
/** what a run without `--exhaustive` takes from each table, besides its regressions */
const SAMPLED_PAIRS = 2;
const SAMPLED_POINTS = 4;
/** An HSM's join has many points, and each trial starts a process. */
const PAIR_TIMEOUT_MS = 900_000;

/** Each operation with each other one, in both roles, and with itself. */
function listPairs<S>({ operations, against = [] }: Table<S>): Pair<S>[] {
  const all = [...operations, ...against];
  return all
    .flatMap((first) => all.map((second) => [first, second] as const))
    .filter((pair) => pair.some((operation) => operations.includes(operation)))
    .filter(([first, second]) => first === second || !(first.isReadOnly && second.isReadOnly));
}

/** Tests the pairs of a table (test/README.md, "Overlapping operations"). */
export function testPairs<S extends Scene>(findScene: () => S, table: Table<S>): void {
  const { regressions = [] } = table;
  const isRegression = (pair: Pair<S>): boolean =>
    regressions.some(([first, second]) => first === pair[0] && second === pair[1]);
  const others = listPairs(table).filter((pair) => !isRegression(pair));
  const knownPoints = new Map<Operation<S>, string[]>();

  async function findPoints(trials: Trials<S>, operation: Operation<S>): Promise<string[]> {
    const known = knownPoints.get(operation);
    if (known) return known;
    const once = await trials.runAlone(operation);
    const { results, ...again } = await trials.runAlone(operation);
    // a call that is not repeated has filled a cache, or belongs to a timer
    const points = again.points.filter((point) => once.points.includes(point));
    // an operation that is refused anyway would test nothing
    const errors = results.flatMap(({ error }) => error ?? []);
    expect(errors, `the errors of "${operation.name}" alone`).toEqual([]);
    knownPoints.set(operation, points);
    return points;
  }

  async function testPair(pair: Pair<S>): Promise<void> {
    const scene = findScene();
    const logStart = scene.daemon.fixture.log().length;
    const trials = new Trials(scene, table);
    const oracle = new Oracle(trials, pair);
    const allPoints = await findPoints(trials, pair[0]);
    const points = isRegression(pair) ? allPoints : sample(allPoints, SAMPLED_POINTS);
    /** by report, the points at which it was made */
    const failures = new Map<string, string[]>();
    let held = 0;
    for (const point of points) {
      const overlap = await trials.runOverlapping(pair, point);
      if (overlap.wasHeld) held += 1;
      const errors = overlap.results.flat().flatMap(({ error }) => error ?? []);
      const faults = [
        ...errors.filter((code) => INTERNAL.test(code)),
        ...(await oracle.judge(overlap)),
      ];
      const report = faults.join('\n');
      if (report) failures.set(report, [...(failures.get(report) ?? []), point]);
    }
    const reports = [...failures].map(
      ([report, at]) => `Held at the ${at.join(', or the ')}:\n${report}`,
    );
    if (process.env.TESTS_COUNTS)
      (await import('node:fs')).appendFileSync(
        process.env.TESTS_COUNTS,
        JSON.stringify({
          file: expect.getState().testPath.split('/').pop().split('.')[0],
          table: table.name,
          first: pair[0].name,
          second: pair[1].name,
          points: points.length,
          held,
          reports,
        }) + '\n',
      );
    const logged =
      scene.daemon.fixture
        .log()
        .slice(logStart)
        .match(/^.*"level":[56]0.*$/gm) ?? [];
    expect([...reports, ...logged]).toEqual([]);
    expect(held, 'points at which the first operation was held').toBeGreaterThanOrEqual(
      points.length / 2,
    );
  }

  describe(table.name, () => {
    for (const pair of [...regressions, ...sample(others, SAMPLED_PAIRS)]) {
      test(`${pair[0].name} | ${pair[1].name}`, () => testPair(pair), PAIR_TIMEOUT_MS);
    }
  });
}

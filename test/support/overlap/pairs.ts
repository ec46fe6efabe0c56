import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sample } from '../sample.js';
import type { Operation, Result, Scene, Table } from './operations.js';
import { Oracle } from './oracle.js';
import { Trials, type Pair } from './trials.js';

/** Errors that no request may get from a healthy cluster, not even in a serial order. */
const INTERNAL = /Internal|ServiceFailure|^Store|^Vault|Device|DEVICE_|GENERAL_ERROR/;
const LOGGED_ERROR = /^.*"level":[56]0.*$/gm;
/** Without `--exhaustive`, a sampled pair runs at this many points. */
const SAMPLED_POINTS = 2;
/** An HSM's join has many points, and each trial starts a process. */
const PAIR_TIMEOUT_MS = 3_600_000;

/** Each operation with each other one, in both roles, and with itself. */
function listPairs<S>({ operations, against = [] }: Table<S>): Pair<S>[] {
  const all = [...operations, ...against];
  return all
    .flatMap((first) => all.map((second) => [first, second] as const))
    .filter((pair) => pair.some((operation) => operations.includes(operation)))
    .filter(([first, second]) => first === second || !(first.isReadOnly && second.isReadOnly));
}

const listErrors = (results: readonly Result[]): string[] =>
  results.flatMap(({ error }) => error ?? []);

/** Lists the points that an operation passes each time it runs alone. */
async function findPoints<S extends Scene>(
  trials: Trials<S>,
  operation: Operation<S>,
): Promise<string[]> {
  const once = await trials.runAlone(operation);
  const again = await trials.runAlone(operation);
  const errors = listErrors(again.results);
  expect(errors, `the errors of "${operation.name}" alone`).toHaveLength(
    operation.isRefusedAlone ? 1 : 0,
  );
  // a call that is not repeated has filled a cache, or belongs to a timer
  return again.points.filter((point) => once.points.includes(point));
}

/** Holds the first operation at each of the points, and expects the outcome of a serial order. */
async function expectSerial<S extends Scene>(
  trials: Trials<S>,
  pair: Pair<S>,
  points: readonly string[],
): Promise<void> {
  const oracle = new Oracle(trials, pair);
  /** by report, the points at which it was made */
  const failures = new Map<string, string[]>();
  let held = 0;
  for (const point of points) {
    const overlap = await trials.runOverlapping(pair, point);
    if (overlap.wasHeld) held += 1;
    const internal = listErrors(overlap.results.flat()).filter((code) => INTERNAL.test(code));
    const report = [...internal, ...(await oracle.judge(overlap))].join('\n');
    if (report) failures.set(report, [...(failures.get(report) ?? []), point]);
  }
  const reports = [...failures].map(
    ([report, at]) => `Held at the ${at.join(', or the ')}:\n${report}`,
  );
  expect(reports).toEqual([]);
  // which HSM serves a request can vary, and with it a few of the calls
  expect(held, 'the points that were reached').toBeGreaterThanOrEqual(points.length / 2);
}

/** What to test of a table. */
interface Selection<S> {
  readonly regressions?: Table<S>['regressions'];
  readonly pairs?: readonly Pair<S>[];
}

function testSelection<S extends Scene>(
  findScene: () => S,
  table: Table<S>,
  { regressions = [], pairs = [] }: Selection<S>,
): void {
  const knownPoints = new Map<Operation<S>, string[]>();

  async function testPair(pair: Pair<S>, point?: string): Promise<void> {
    const scene = findScene();
    const { fixture } = scene.daemon;
    const logStart = fixture.log().length;
    const trials = new Trials(scene, table);
    await expectSerial(trials, pair, point ? [point] : await samplePoints(trials, pair[0]));
    expect(fixture.log().slice(logStart).match(LOGGED_ERROR)).toBeNull();
  }

  async function samplePoints(trials: Trials<S>, operation: Operation<S>): Promise<string[]> {
    const points = knownPoints.get(operation) ?? (await findPoints(trials, operation));
    knownPoints.set(operation, points);
    return sample(points, SAMPLED_POINTS);
  }

  describe(table.name, () => {
    for (const [first, second, point] of regressions) {
      test(`${first.name} | ${second.name}, at the ${point}`, () =>
        testPair([first, second], point));
    }
    for (const pair of pairs) {
      test(`${pair[0].name} | ${pair[1].name}`, () => testPair(pair), PAIR_TIMEOUT_MS);
    }
  });
}

/**
 * Tests a table's regressions, or else a sample of its pairs (test/README.md, "Overlapping
 * operations").
 */
export function testPairs<S extends Scene>(findScene: () => S, table: Table<S>): void {
  const { regressions = [] } = table;
  const pairs = sample(listPairs(table), regressions.length > 0 ? 0 : 1);
  testSelection(findScene, table, { regressions, pairs });
}

/** A scene, and the tables that run in it. */
export interface Suite<S> {
  readonly name: string;
  readonly open: () => Promise<S & AsyncDisposable>;
  readonly tables: readonly Table<S>[];
}

function testSuite<S extends Scene>(
  { name, open, tables }: Suite<S>,
  select: (table: Table<S>) => Selection<S>,
): void {
  describe(name, () => {
    let scene: S & AsyncDisposable;
    beforeAll(async () => {
      scene = await open();
    });
    afterAll(() => scene[Symbol.asyncDispose]());
    for (const table of tables) testSelection(() => scene, table, select(table));
  });
}

/** Tests one pair of each table, or with `--exhaustive` all pairs. */
export function testSample<S extends Scene>(suite: Suite<S>): void {
  testSuite(suite, (table) => ({ pairs: sample(listPairs(table), 1) }));
}

/** Tests the pairs that have found a bug. A suite without any starts no daemon. */
export function testRegressions<S extends Scene>(suite: Suite<S>): void {
  const tables = suite.tables.filter(({ regressions = [] }) => regressions.length > 0);
  if (tables.length > 0) testSuite({ ...suite, tables }, ({ regressions }) => ({ regressions }));
}

// A run with several places that fails, although no run with fewer of them does.
import { expect, test } from 'vitest';
import { judgeDrill } from '../../../src/verdicts/drill/outcome.js';
import { formatDetails } from '../../../src/verdicts/drill/findings/row-finding.js';
import { drillSuite, type Scene, type Suite } from '../../support/verdicts/simulated-suite.js';

const LOST = { only: ['response-lost'] } as const;
const place = (alias: string): string => `EnableKey with ${alias} in runner`;

/** Repeats a failed request, until the tests have had more failures than `patience`. */
function createSuite(aliases: string, patience: number, broken = ''): Suite {
  const enabling = (alias: string) => (scene: Scene) =>
    scene.send('EnableKey', { alias }).catch(() => {
      scene.state.failures = Number(scene.state.failures ?? 0) + 1;
      if (Number(scene.state.failures) > patience || alias === broken) throw new Error('gave up');
    });
  const tests = Object.fromEntries(aliases.split('').map((alias) => [alias, enabling(alias)]));
  return { tests };
}

const listDoubts = ({ judged }) => judged.filter(({ result }) => result === 'inconclusive');

test('it stays as an inconclusive row, with its places and its output', async () => {
  const drilled = await drillSuite(createSuite('ab', 1), LOST);
  const [row, ...others] = listDoubts(drilled);
  expect(others).toEqual([]);
  expect(row.places).toEqual([place('a'), place('b')]);
  expect(row.warning).toContain('at 2 places ended as "FAILED, exit code 1"');
  expect(formatDetails(row)).toMatch(/The places are EnableKey with a in[^]*gave up/);
  expect(drilled.coverage.untried).toEqual([]);

  const demands = { isAccepted: () => false, isComplete: true };
  expect(judgeDrill(drilled.judged, { ...demands, strict: false }).passed).toBe(true);
  expect(judgeDrill(drilled.judged, { ...demands, strict: true }).passed).toBe(false);
});

test('a program that recovers each time has no such row', async () => {
  const { judged } = await drillSuite(createSuite('ab', Infinity), LOST);
  expect(judged).toMatchObject([{ result: 'passed', warning: undefined }]);
});

test('only the smallest such runs stay', async () => {
  const doubts = listDoubts(await drillSuite(createSuite('abcd', 1), LOST));
  expect(doubts.map(({ places }) => places)).toEqual([
    [place('a'), place('b')],
    [place('c'), place('d')],
  ]);
});

test('a place that fails alone explains only the runs that had it', async () => {
  expect(listDoubts(await drillSuite(createSuite('abcd', Infinity, 'a'), LOST))).toEqual([]);
  const doubts = listDoubts(
    await drillSuite(createSuite('abcd', 1, 'a'), { ...LOST, report: 'file' }),
  );
  expect(doubts.map(({ places }) => places)).toEqual([[place('c'), place('d')]]);
});

test('it also stays if the drill has no runs left to split it', async () => {
  const drilled = await drillSuite(createSuite('ab', Infinity, 'b'), { ...LOST, maxRuns: 1 });
  expect(listDoubts(drilled)).toMatchObject([{ reason: expect.stringContaining('--max-runs') }]);
});

const readPlaces = (repeat: string): string[] =>
  [...repeat.matchAll(/--place '([^']+)'/g)].map(([, name]) => name);

test('its command repeats it with all its places', async () => {
  const suite = createSuite('abcd', 1);
  const [row] = listDoubts(await drillSuite(suite, LOST));
  const repeated = await drillSuite(suite, { ...LOST, places: readPlaces(row.repeat) });
  expect(listDoubts(repeated).map(({ places }) => places)).toEqual([row.places]);
});

test('the command of a row that has hit one of its places repeats all its tests', async () => {
  const tests = {
    a: ({ send, state }: Scene) =>
      send('EnableKey', { alias: 'a' }).catch(() => (state.isBroken = true)),
    next: ({ send }: Scene) => send('EnableKey', { alias: 'a' }),
    far: ({ send, state }: Scene) =>
      state.isBroken ? Promise.reject(new Error('broken')) : send('EnableKey', { alias: 'b' }),
  };
  const findFailed = ({ judged }) => judged.find(({ result }) => result === 'failed');
  const row = findFailed(await drillSuite({ tests }, LOST));
  const plan = { places: readPlaces(row.repeat), exhaustive: row.repeat.includes('--exhaustive') };
  const repeated = await drillSuite({ tests }, { ...LOST, ...plan });
  expect(findFailed(repeated)?.place).toBe(place('a'));
});

// Which runs a drill makes for a program without retries, and what its text says of them.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { judgeDrill } from '../../../src/verdicts/drill/outcome.js';
import { formatReport } from '../../../src/verdicts/drill/report-text.js';
import { judgeRow } from '../../support/verdicts/judged-rows.js';
import { drillSuite, type Scene, type Suite } from '../../support/verdicts/simulated-suite.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 1);
const LOST = { only: ['response-lost'] };
const REFUSED = { only: ['request-refused'] };

/** One test for each alias. It repeats a failed change, unless its alias is among the broken. */
function createSuite(aliases: string, broken: string): Suite {
  const enabling = (alias: string) => (scene: Scene) =>
    scene.send('EnableKey', { alias }).catch((error: unknown) => {
      if (broken.includes(alias)) throw error;
    });
  const tests = Object.fromEntries(aliases.split('').map((alias) => [alias, enabling(alias)]));
  return { tests, runner: 'silent' };
}

async function report(suite: Suite, plan: object): Promise<string> {
  const { judged, coverage } = await drillSuite(suite, plan);
  const outcome = judgeDrill(judged, { isAccepted: () => false, isComplete: true, ...plan });
  return formatReport({ ...coverage, ...outcome, gaps: [], denials: [] }, plan);
}

const listFailed = ({ judged }) => judged.filter(({ result }) => result === 'failed');

test.each([
  [{}, 1],
  [{ report: 'file' }, 3],
  [{ junit: 'file' }, 3],
  [{ exhaustive: true }, 3],
  [{ places: ['a', 'b', 'c'].map((alias) => `EnableKey with ${alias} in runner`) }, 3],
  [{ isAccepted: ({ place }) => place.includes('with a') }, 2],
])('with %j, three broken places get %d failed rows', async (plan, rows) => {
  const drilled = await drillSuite(createSuite('abc', 'abc'), { ...LOST, ...plan });
  expect(listFailed(drilled)).toHaveLength(rows);
});

test('a stop changes no outcome, and no place that it leaves out has passed', async () => {
  const letters = fc.subarray('abcdef'.split(''));
  const property = fc.asyncProperty(letters, letters, async (broken, accepted) => {
    const suite = createSuite('abcdef', broken.join(''));
    const isAccepted = ({ place }) => accepted.some((alias) => place.includes(`with ${alias} `));
    const { judged, coverage } = await drillSuite(suite, { ...LOST, isAccepted });
    const { passed } = judgeDrill(judged, { isAccepted, isComplete: true });
    expect(passed).toBe(broken.every((alias) => accepted.includes(alias)));
    expect(passed && coverage.untried.length > 0).toBe(false);
    const passes = judged.filter(({ result }) => result === 'passed');
    const hit = passes.flatMap(({ place, places }) => places ?? [place]);
    expect(coverage.tallies.get('response-lost')).toEqual({
      passed: hit.length,
      total: 6 - coverage.untried.length,
    });
  });
  await fc.assert(property, { seed: SEED, numRuns: 40 });
});

function createSigner(searches: string[]): Suite {
  const sign = async ({ send }: Scene) => {
    for (const alias of searches) await send('DescribeKey', { alias });
    await send('Sign', { alias: 'a' });
  };
  return { tests: { sign }, runner: 'silent' };
}

test.each([
  [['a', 'b'], {}, [['Sign'], ['DescribeKey', 'DescribeKey']]],
  [['a', 'b'], { report: 'file' }, [['Sign'], ['DescribeKey', 'DescribeKey']]],
  [['a'], {}, [['Sign'], ['DescribeKey', 'Sign']]],
])('after searches for %j, with %j, the runs hit %j', async (searches, plan, runs) => {
  const { judged } = await drillSuite(createSigner(searches), { only: ['kms-throttles'], ...plan });
  const calls = judged.map(({ place, places }) =>
    (places ?? [place]).map((name) => name.split(' ')[0]),
  );
  expect(calls).toEqual(runs);
});

test('the table has the worst run of a failure, and --all has each', async () => {
  const suite = createSuite('abcd', 'b');
  const text = await report(suite, { ...LOST, report: 'file' });
  expect(text.match(/^a response is lost .*/gm)).toEqual([
    expect.stringMatching(/ FAILED +3 of 4 +EnableKey with b in runner$/),
  ]);
  const all = await report(suite, { ...LOST, report: 'file', all: true });
  expect(all.match(/^a response is lost .*/gm)).toHaveLength(3);
});

test('one line says how to try the places that a stop has left out', async () => {
  expect(await report(createSuite('abcd', 'abcd'), LOST)).toMatch(
    /^Not tried: 3 places .* which --exhaustive adds/m,
  );
});

test.each([{ calls: ['Sign'] }, { places: ['Sign with a in runner'] }])(
  'the places that %j excludes are not untried',
  async (choice) => {
    const { coverage } = await drillSuite(createSigner(['a', 'b']), { ...REFUSED, ...choice });
    expect(coverage).toMatchObject({ places: { tried: 1, total: 1 }, untried: [] });
  },
);

test('a key whose alias is new in each run has its number everywhere', async () => {
  const encrypt = async ({ send }: Scene) => {
    const alias = `key-${crypto.randomUUID()}`;
    await send('Encrypt', { alias });
    await send('Decrypt', { alias });
  };
  const text = await report(
    { tests: { encrypt }, runner: 'silent' },
    { ...REFUSED, maxRuns: 1, all: true },
  );
  expect(text.match(/with key\S* \S+/g)).toEqual(['with key 1', 'with key 1']);
});

test('an inconclusive run is explained once', async () => {
  const suite: Suite = {
    tests: {
      both: async ({ send }: Scene) => {
        const results = await Promise.allSettled(
          ['a', 'b'].map((alias) => send('EnableKey', { alias })),
        );
        if (results.every(({ status }) => status === 'rejected')) throw new Error('gave up');
      },
    },
  };
  const text = await report(suite, LOST);
  expect(text.match(/^Warning/gm)).toHaveLength(1);
  expect(text).toContain('no run with fewer of them has failed');
});

test.each([
  ['nobody knows whose it is', {}, false],
  ["it is another test's", { repeatedIn: 'other or unknown test' }, false],
  ["it is the same test's", { repeatedIn: 'same test' }, true],
])('whether a later signature is a recovery, if %s', (_, changes, isClaimed) => {
  const aftermath = {
    failedCalls: 1,
    successes: 1,
    successesInItsTime: 1,
    errors: [],
    stalled: [],
  };
  const run = {
    code: 1,
    fired: { call: 'C_Sign', error: 'CKR_USER_NOT_LOGGED_IN' },
    completed: { C_Sign: 1 },
    aftermath: { ...aftermath, worksIn: 'same process' },
    ...changes,
  };
  const row = judgeRow('login-lost', { run, normal: { completed: { C_Sign: 2 } } });
  expect(row.recovery).toMatchObject({ recovered: true });
  const text = formatReport({
    rows: [row],
    places: { grouped: [] },
    untried: [],
    gaps: [],
    denials: [],
  });
  expect([/recover(?:s|ed) /.test(text), text.includes('Call C_Login again')]).toEqual([
    isClaimed,
    !isClaimed,
  ]);
});

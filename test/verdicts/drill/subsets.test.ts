import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { formatRepeatedTests } from '../../../src/verdicts/drill/subsets/repeated-tests.js';
import { drillSuite, type Scene, type Suite } from '../../support/verdicts/simulated-suite.js';

const REFUSED = { only: ['request-refused'] } as const;
const ignore = (): undefined => undefined;

const encrypting =
  (alias: string) =>
  ({ send }: Scene) =>
    send('Encrypt', { alias });
const swallowing = (alias: string) => (scene: Scene) => encrypting(alias)(scene).catch(ignore);
const listIdle = (count: number): Suite['tests'] =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`idle ${at}`, async () => {}]));

/** The rows that a drill gives without a kit, when each run has the whole suite. */
const drillWhole = async (suite: Suite, plan: object) =>
  (await drillSuite({ ...suite, runner: 'silent' }, plan)).rows;

test('a run has the test of its place, and its neighbors that make the same call', async () => {
  const tests = { a: encrypting('a'), ...listIdle(100), b: swallowing('b'), c: encrypting('c') };
  const plan = { ...REFUSED, report: 'file' };
  const { rows, executions, repeated } = await drillSuite({ tests }, plan);
  expect(rows).toEqual([
    'request-refused at Encrypt with a in runner: passed',
    'request-refused at Encrypt with b in runner: failed',
    'request-refused at Encrypt with c in runner: passed',
  ]);
  // the normal run; a and b twice; all three four times, because b's row has failed; b and c twice
  expect(executions).toBe(103 + 4 + 12 + 4);
  expect(repeated).toEqual({ runs: 3, tests: 3, wholeRuns: {} });
});

/** Recovers from an error, but then leaves out the work of each later test. */
const caching = async ({ send, state }: Scene) => {
  if (state.isBroken) return;
  await send('Encrypt', { alias: 'a' }).catch(() => {
    state.isBroken = true;
    return send('Encrypt', { alias: 'a' });
  });
};

test('an error that is cached for the next test fails the row', async () => {
  const { rows, repeated } = await drillSuite(
    { tests: { a: caching, b: caching, ...listIdle(1) } },
    REFUSED,
  );
  expect(rows).toEqual(['request-refused at Encrypt with a in runner: failed']);
  expect(repeated).toEqual({ runs: 1, tests: 2, wholeRuns: {} });
});

test('with interleaved workers, a run has the next test of the same worker', async () => {
  const tests = { a: caching, b: encrypting('b'), c: caching, d: encrypting('b'), ...listIdle(4) };
  const suite = { tests, workers: 2 };
  const { rows, repeated } = await drillSuite(suite, REFUSED);
  expect(rows).toEqual(await drillWhole(suite, REFUSED));
  expect(rows).toContainEqual(expect.stringMatching(/Encrypt with a .*: failed$/));
  expect(repeated.wholeRuns).toEqual({});
});

describe('a recovery that changes what another call does', () => {
  const moving = (scene: Scene) =>
    encrypting('a')(scene).catch(() => {
      scene.state.hasMoved = true;
      return encrypting('a')(scene);
    });
  const signing = ({ send }: Scene) => send('Sign', { alias: 's' });
  const harmed = (scene: Scene) =>
    scene.state.hasMoved ? Promise.reject(new Error('no such key')) : signing(scene);
  const plan = { ...REFUSED, calls: ['Encrypt'] };

  test.for([
    ['fails the row if that call breaks', harmed, 'hidden error'],
    ['passes if that call still works', signing, 'passed'],
  ] as const)('%s', async ([, next, result]) => {
    const tests = { earlier: signing, moving, ...listIdle(3), next, later: signing };
    const { rows, repeated } = await drillSuite({ tests }, plan);
    expect(rows).toEqual([`request-refused at Encrypt with a in runner: ${result}`]);
    expect(repeated).toEqual({ runs: 1, tests: 2, wholeRuns: {} });
  });

  test('is seen in the next test of the same worker', async () => {
    const tests = { moving, ofOther: signing, harmed, ...listIdle(1), later: signing };
    const { rows, repeated } = await drillSuite({ tests, workers: 2 }, plan);
    expect(rows).toEqual(['request-refused at Encrypt with a in runner: hidden error']);
    expect(repeated).toEqual({ runs: 1, tests: 2, wholeRuns: {} });
  });
});

test('the failure hits a refresh, and not the first use that would precede it', async () => {
  const fetching = async (scene: Scene) => {
    const isWarm = scene.state.isWarm;
    scene.state.isWarm = true;
    await (isWarm ? swallowing('a') : encrypting('a'))(scene);
  };
  const tests = Object.fromEntries(Array.from({ length: 12 }, (_, at) => [at, fetching]));
  const { rows, repeated } = await drillSuite({ tests }, REFUSED);
  expect(rows).toEqual(['request-refused at Encrypt with a in runner: failed']);
  expect(repeated).toEqual({ runs: 1, tests: 3, wholeRuns: {} });
});

describe('a fallback', () => {
  const NOT_FOUND = 'NotFoundException';
  const fallingBack = (scene: Scene) =>
    encrypting('a')(scene).catch(() =>
      scene.send('Encrypt', { alias: 'spare' }, scene.state.hasSpare ? undefined : NOT_FOUND),
    );

  test('passes if a test that was left out creates its key', async () => {
    const provide = async ({ state }: Scene) => (state.hasSpare = true);
    const { rows, repeated } = await drillSuite({ tests: { provide, fallingBack } }, REFUSED);
    expect(rows).toEqual(['request-refused at Encrypt with a in runner: passed']);
    expect(repeated.wholeRuns).toEqual({ dependent: 1 });
  });

  test('fails without its key, although another test expects that error', async () => {
    const negative = ({ send }: Scene) =>
      send('Encrypt', { alias: 'none' }, NOT_FOUND).catch(ignore);
    const { rows } = await drillSuite({ tests: { fallingBack, negative } }, REFUSED);
    expect(rows).toContain('request-refused at Encrypt with a in runner: refused fallback');
  });
});

describe('a run takes the whole suite', () => {
  const prepare = async ({ state }: Scene) => (state.isPrepared = true);
  const ifPrepared = (otherwise: (scene: Scene) => Promise<unknown>) => (scene: Scene) =>
    scene.state.isPrepared ? encrypting('a')(scene) : otherwise(scene);
  const fail = () => Promise.reject(new Error('not prepared'));
  const twice = (scene: Scene) => encrypting('a')(scene).then(() => encrypting('a')(scene));
  const onlyTwice = ({ send, state }: Scene) => {
    alone += state.isPrepared ? 0 : 1;
    return alone > 1 && !state.isPrepared ? Promise.resolve() : send('Encrypt', { alias: 'a' });
  };
  let alone = 0;
  const signing = ({ send }: Scene) => send('Sign', { alias: 's' });

  test.for<[string, Suite, object]>([
    ['if its test fails alone', { tests: { prepare, a: ifPrepared(fail) } }, { dependent: 1 }],
    [
      'if its test lacks work alone',
      { tests: { prepare, a: ifPrepared(async () => {}) } },
      { dependent: 1 },
    ],
    [
      'if its test makes further calls alone',
      { tests: { prepare, a: ifPrepared(twice) } },
      { dependent: 1 },
    ],
    [
      'if the runner demands coverage',
      { tests: { prepare, a: encrypting('a') }, runner: 'coverage' },
      { dependent: 1 },
    ],
    ['if its place is not reached', { tests: { prepare, a: onlyTwice } }, { 'not-reached': 1 }],
    [
      'for a call outside any test',
      { tests: { a: signing }, setUp: encrypting('a') },
      { 'unknown-test': 1 },
    ],
    [
      'if the runner leaves nothing out',
      { tests: { a: encrypting('a'), b: signing }, runner: 'stubborn' },
      { runner: 2 },
    ],
  ])('%s', async ([, suite, wholeRuns]) => {
    const { rows, repeated } = await drillSuite(suite, REFUSED);
    expect(rows).toEqual(await drillWhole(suite, REFUSED));
    expect(rows.join()).not.toMatch(/failed|hidden|not reached/);
    expect(repeated.wholeRuns).toEqual(wholeRuns);
  });

  test('if its test alone uses the key of another place', async () => {
    const tests = {
      other: (scene: Scene) => prepare(scene).then(() => scene.send('Sign', { alias: 'b' })),
      a: ifPrepared(encrypting('b')),
    };
    const { repeated } = await drillSuite({ tests }, REFUSED);
    expect(repeated.wholeRuns).toEqual({ dependent: 1 });
  });

  test('and says so of earlier runs, once the runner proves to leave nothing out', async () => {
    const tests = { b: encrypting('b'), a: encrypting('a'), c: encrypting('c') };
    const suite = { tests, runner: 'stubborn' };
    const { repeated } = await drillSuite(suite, REFUSED);
    expect(repeated).toEqual({ runs: 0, tests: 0, wholeRuns: { runner: 3 } });
  });

  test('with --exhaustive', async () => {
    const suite = { tests: { a: encrypting('a'), ...listIdle(9) } };
    const drilled = await drillSuite(suite, { ...REFUSED, exhaustive: true });
    expect(drilled).toMatchObject({ executions: 20, repeated: undefined });
  });
});

test('generated suites get the same rows with and without leaving tests out', async () => {
  const step = fc.record({
    action: fc.constantFrom('Encrypt', 'Sign'),
    key: fc.constantFrom('a', 'b', 'shared', 'own'),
    handling: fc.constantFrom('throws', 'throws', 'throws', 'swallows', 'hides'),
  });
  const steps = fc.array(step, { maxLength: 4 });
  const hide = () => Promise.reject(new Error('something went wrong'));
  const toBody =
    (all, name: string) =>
    async ({ send }: Scene) => {
      for (const { action, key, handling } of all) {
        const named = { shared: { id: 'shared' }, own: { id: name } }[key] ?? { alias: key };
        await send(action, named).catch({ swallows: ignore, hides: hide }[handling]);
      }
    };
  const plan = { only: ['kms-throttles', 'kms-internal-error', 'request-refused'] };
  const property = fc.property(fc.array(steps, { maxLength: 8 }), async (bodies) => {
    const tests = Object.fromEntries(bodies.map((all, at) => [`t${at}`, toBody(all, `t${at}`)]));
    const { rows, repeated } = await drillSuite({ tests }, plan);
    expect(rows).toEqual(await drillWhole({ tests }, plan));
    expect(repeated?.wholeRuns ?? {}).toEqual({});
  });
  await fc.assert(property, { numRuns: 40 });
});

describe.for(['silent', undefined] as const)(
  'a refusal of Verify, with the runner %s,',
  (runner) => {
    const INVALID = 'KMSInvalidSignatureException';
    async function drillVerifier(signatures: readonly boolean[], isBroken: boolean) {
      const verifying =
        (isGenuine: boolean) =>
        async ({ send }: Scene) => {
          const sending = send('Verify', { alias: 'v' }, isGenuine ? undefined : INVALID);
          const verdict = await sending.then(
            () => true,
            (error) => (isBroken || error.code === INVALID ? false : Promise.reject(error)),
          );
          if (verdict !== isGenuine) throw new Error('wrong verdict');
        };
      const tests = Object.fromEntries(
        signatures.map((isGenuine, at) => [at, verifying(isGenuine)]),
      );
      const { rows } = await drillSuite({ tests, runner }, REFUSED);
      return rows.map((row) => row.split(': ').at(-1));
    }

    test.for([
      [[true, false, true, false, true, false, true, false]],
      [[false, false, false, true]],
      [[true, false, false, false, false, false, false, false]],
    ])('hits a genuine one of the signatures %j', async ([signatures]) => {
      expect(await drillVerifier(signatures, true)).toEqual(['hidden error']);
      expect(await drillVerifier(signatures, false)).toEqual(['passed']);
    });
  },
);

test.for([
  [{ runs: 2, tests: 1, wholeRuns: {} }, '2 runs left tests out, and repeated 1 test in all.'],
  [
    { runs: 0, tests: 0, wholeRuns: { runner: 3 } },
    '3 runs took the whole suite: the test runner leaves no tests out.',
  ],
])('the report says %j', ([repeated, text]) => {
  expect(formatRepeatedTests(repeated)).toBe(text);
});

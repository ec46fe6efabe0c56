import { expect, test } from 'vitest';
import type { ApplicationCall } from '../../../src/core/faults/application-faults.js';
import { formatUntried } from '../../../src/verdicts/drill/places/coverage-text.js';
import { DrillRun } from '../../../src/verdicts/recorder/drills/drill-run.js';
import { drillSuite, type Scene } from '../../support/verdicts/simulated-suite.js';

const PLAN = { only: ['not-yet-visible', 'request-refused'] } as const;

const withFixture =
  (alias: string) =>
  async ({ send, inHook }: Scene) => {
    await inHook(() => send('CreateKey', { alias }));
    await send('Encrypt', { alias });
    await inHook(() => send('ScheduleKeyDeletion', { alias }));
  };

test("no failure hits set-up's changes, its keys are visible, and the report says so", async () => {
  const tests = { a: withFixture('a'), b: withFixture('b') };
  const { rows, coverage, repeated } = await drillSuite({ tests }, PLAN);
  expect(rows.filter((row) => !row.endsWith('not reached'))).toEqual([
    'request-refused at Encrypt with a in runner: passed',
    'request-refused at Encrypt with b in runner: passed',
  ]);
  expect(repeated.wholeRuns).toEqual({});
  expect(coverage.places).toMatchObject({ tried: 2, total: 4 });
  expect(formatUntried(coverage)).toContain(
    "Not tried: CreateKey, ScheduleKeyDeletion in the tests' set-up and tear-down, and " +
      'not-yet-visible for what is created there, which --include-set-up adds;',
  );
});

test.each([{}, { exhaustive: true }])("a test's own key is drilled with %o", async (options) => {
  const own = async ({ send, inHook }: Scene) => {
    await inHook(() => send('CreateKey', { alias: 'other' }));
    await send('CreateKey', { alias: 'own' });
    await send('Encrypt', { alias: 'own' });
  };
  const tests = { a: withFixture('a'), own, b: withFixture('b') };
  const { rows } = await drillSuite({ tests }, { ...PLAN, ...options });
  expect(rows.filter((row) => /CreateKey|not-yet-visible/.test(row))).toEqual([
    'not-yet-visible at Encrypt with new key 1 in runner: failed',
    expect.stringMatching(/^request-refused at CreateKey .*: passed$/),
  ]);
});

test("--include-set-up drills set-up's changes and new keys", async () => {
  const suite = { tests: { a: withFixture('a') } };
  const { rows, coverage } = await drillSuite(suite, { ...PLAN, includeSetUp: true });
  expect(rows).toContain('not-yet-visible at Encrypt with new key 1 in runner: failed');
  expect(rows).toContain('request-refused at ScheduleKeyDeletion with a in runner: passed');
  expect(coverage.untried).toEqual([]);
});

test.each([
  ['kms:CreateKey', []],
  ['kms:GenerateDataKey', ['set-up', 'tear-down']],
  ['kms:DescribeKey', ['set-up', 'tear-down']],
  ['kms:ListAliases', ['set-up']],
  ['C_GenerateKeyPair', []],
  ['C_DestroyObject', []],
  ['C_FindObjectsInit', ['set-up']],
  ['C_FindObjects', ['set-up']],
  ['C_GetAttributeValue', ['set-up']],
  ['C_UnwrapKey', ['set-up', 'tear-down']],
  ['C_Sign', ['set-up', 'tear-down']],
])('an outage hits %s in %j, or in both with --include-set-up', (call, expected) => {
  const phases = ['set-up', 'tear-down'];
  expect(phases.filter((phase) => isHitByOutage(call, { phase }))).toEqual(expected);
  expect(phases.every((phase) => isHitByOutage(call, { phase, includesSetUp: true }))).toBe(true);
});

function isHitByOutage(later: string, { phase, includesSetUp = false }): boolean {
  const [name, first] = later.startsWith('kms:')
    ? ['kms-away', 'kms:Encrypt']
    : ['hsms-away', 'C_Sign'];
  const tests = { findName: () => undefined, findRepeatable: () => undefined };
  using run = new DrillRun(
    { name, ms: 60_000, targets: [{ call: first, nth: 1 }] },
    {
      tests: {
        ...tests,
        findHookPhase: () => phase,
        listAttempts: () => [],
        plain: { list: () => [] },
      },
      includesSetUp,
      claim: () => true,
      findKms: () => undefined,
      clusters: { all: [] },
    },
  );
  const call = (called: string): ApplicationCall => ({ name: called, program: 'runner' });
  expect(run.begin(call(first)).injection).toBeDefined();
  return run.begin(call(later)).injection !== undefined;
}

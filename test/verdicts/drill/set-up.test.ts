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
      'not-yet-visible for what is created there;',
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

test.each([
  ['kms-away', 'kms:Encrypt', 'kms:CreateKey', false],
  ['kms-away', 'kms:Encrypt', 'kms:GenerateDataKey', true],
  ['kms-away', 'kms:Encrypt', 'kms:DescribeKey', true],
  ['hsms-away', 'C_Sign', 'C_GenerateKeyPair', false],
  ['hsms-away', 'C_Sign', 'C_DestroyObject', false],
  ['hsms-away', 'C_Sign', 'C_UnwrapKey', true],
  ['hsms-away', 'C_Sign', 'C_Sign', true],
] as const)("whether %s, begun at %s, hits set-up's %s: %s", (name, first, later, isHit) => {
  const tests = { findName: () => undefined, findRepeatable: () => undefined };
  using run = new DrillRun(
    { name, ms: 60_000, targets: [{ call: first, nth: 1 }] },
    {
      tests: { ...tests, isInSetUp: () => true },
      claim: () => true,
      findKms: () => undefined,
      clusters: { all: [] },
    },
  );
  const call = (called: string): ApplicationCall => ({ name: called, program: 'runner' });
  expect(run.begin(call(first)).injection).toBeDefined();
  expect(run.begin(call(later)).injection !== undefined).toBe(isHit);
});

// What `keyspan permissions` concludes from the runs of a command.
import { expect, onTestFinished, test, vi } from 'vitest';
import { ALLOW_EVERYTHING } from '../../../src/protocol/keyspan/role-actions.js';
import { compareWithRole } from '../../../src/verdicts/permissions/compare.js';
import { learnPolicy } from '../../../src/verdicts/permissions/learn.js';
import type { RecordedRuns } from '../../../src/verdicts/permissions/recorded-runs.js';

const ROLE = 'arn:aws:iam::123456789012:role/app';
const [SIGN, VERIFY] = ['kms:Sign', 'kms:Verify'];
const LISTS = { uses: [], missed: [], held: [], denials: [], gaps: [], refusals: [], warnings: [] };

const use = (action: string, changes = {}) => ({
  holder: ROLE,
  action,
  resource: '*',
  source: 'added',
  hasSucceeded: true,
  ...changes,
});
const using = (...actions: string[]) => ({ uses: actions.map((action) => use(action)) });
const FAILS = { code: 3 };

/** Gives a verdict these runs, in order. It must ask for all of them, and for no more. */
async function play(verdict: (runs: RecordedRuns) => Promise<number>, script: readonly object[]) {
  const [stdout, stderr] = [process.stdout, process.stderr].map((stream) => {
    const write = vi.spyOn(stream, 'write').mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    return () => write.mock.calls.map(([text]) => text).join('');
  });
  const policies: { Statement: object[] }[] = [];
  const run = async ({ policy = 'null' }) => {
    const changes = script[policies.length];
    policies.push(JSON.parse(policy));
    return { ...LISTS, arn: ROLE, code: 0, counts: {}, ...changes };
  };
  const code = await verdict({ run } as never);
  expect(policies).toHaveLength(script.length);
  return { code, policies, stdout: stdout(), stderr: stderr() };
}

test.each([
  ['the first run did not pass', [FAILS], 3],
  ['add --as role/NAME', [{ ...FAILS, hasOtherDenials: true }], 3],
  ['passed only once', [{}, FAILS], 3],
  ['The proof failed', [using(SIGN), using(SIGN), FAILS], 3],
  ['The proof failed', [using(SIGN), using(SIGN), { missed: [VERIFY] }], 1],
])('no policy is printed after "%s"', async (words, script, code) => {
  const stderr = expect.stringContaining(words);
  expect(await play(learnPolicy, script)).toMatchObject({ code, stdout: '', stderr });
});

test("the printed policy has the role's needs in both runs, and is the one proved", async () => {
  const others = [use('kms:Decrypt', { source: 'resource' }), use('kms:Encrypt', { holder: 'b' })];
  const script = [{ uses: [use(SIGN), ...others] }, using(VERIFY), using(VERIFY, SIGN)];
  const { code, stdout, stderr, policies } = await play(learnPolicy, script);
  expect(code).toBe(0);
  expect(JSON.parse(stdout).Statement).toMatchObject([{ Action: [SIGN, VERIFY] }]);
  const everything = JSON.parse(ALLOW_EVERYTHING);
  expect(policies).toEqual([everything, everything, JSON.parse(stdout)]);
  expect(stderr).toContain('passed with only this policy');
  expect(stderr).toMatch(/kms:Encrypt/);
  expect(stderr).not.toMatch(/not proved|passed anyway/);
});

test.each([
  [/not proved them:\s+kms:Verify\n/, [using(SIGN, VERIFY), {}, using(SIGN)]],
  [/passed anyway/, [{ hasOtherDenials: true }, {}, {}]],
  [/passed anyway/, [{ denials: [{}] }, {}, {}]],
])('a pass says %s', async (words, script) => {
  const stderr = expect.stringMatching(words);
  expect(await play(learnPolicy, script)).toMatchObject({ code: 0, stderr });
});

test('a command that needs nothing is proved without a policy', async () => {
  const { code, policies, stderr } = await play(learnPolicy, [{}, {}, {}]);
  expect([code, policies[2]]).toEqual([0, null]);
  expect(stderr).toContain('without any identity policy');
});

test('a policy that is too large for IAM is not proved', async () => {
  const run = using(...Array.from({ length: 200 }, (_, at) => `kms:${'A'.repeat(999)}${at}`));
  await expect(play(learnPolicy, [run, run])).rejects.toThrow('too large for IAM');
});

const compare = (runs: RecordedRuns) => compareWithRole(runs, { json: true });
const ONE = { missed: [SIGN] };
const TWO = { missed: [SIGN, VERIFY] };
const UNUSED = {
  uses: [use(SIGN, { hasSucceeded: false }), use(SIGN, { source: 'own' }), use(VERIFY)],
};

test.each<[string, object[], boolean, string[], string[]]>([
  ['passes', [{}], true, [], []],
  ['fails without a denial', [FAILS], false, [], []],
  ['is denied', [{ ...ONE, ...FAILS }, using(SIGN), using(VERIFY)], false, [SIGN, VERIFY], []],
  ['ignores a denial', [ONE, using(SIGN), {}], false, [SIGN], []],
  ['always fails', [{ ...ONE, ...FAILS }, FAILS, FAILS], false, [], []],
  ['passes only once', [ONE, FAILS, FAILS, FAILS], false, [], []],
  ['expects a denial', [ONE, FAILS, {}], true, [], [SIGN]],
  ['expects two', [TWO, FAILS, {}, { ...using(SIGN), ...FAILS }, FAILS], true, [], TWO.missed],
  ['cannot use one without the other', [TWO, FAILS, {}, UNUSED, {}], true, [], TWO.missed],
  [
    'expects the first',
    [TWO, FAILS, {}, FAILS, using(SIGN, VERIFY), {}],
    false,
    TWO.missed,
    [SIGN],
  ],
  ['expects the second', [TWO, FAILS, {}, using(SIGN), {}], false, [SIGN], [VERIFY]],
])('--as judges a command that %s', async (_, script, passed, lacking, expectedDenials) => {
  const { code, stdout } = await play(compare, script);
  expect(code).toBe(passed ? 0 : 1);
  expect(JSON.parse(stdout)).toMatchObject({
    passed,
    lacking: lacking.length > 0 ? [{ Action: lacking }] : [],
    expectedDenials,
  });
});

test('while one denied action is tried, the other stays denied', async () => {
  const { policies } = await play(compare, [TWO, FAILS, {}, FAILS, using(VERIFY), {}]);
  expect(policies.slice(3).map(({ Statement }) => Statement)).toEqual(
    [VERIFY, SIGN, SIGN].map((action) => [{ Effect: 'Allow', NotAction: [action], Resource: '*' }]),
  );
});

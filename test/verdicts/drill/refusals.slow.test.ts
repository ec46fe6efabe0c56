// Each rule by which a drill judges an error that reaches the program, with a correct twin.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { readReport } from '../../support/faults/drill-command.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';
import { RETHROW, ROTATION_SEED, writeRotationJob } from '../../support/verdicts/rotation-jobs.js';
import type { Handling } from '../../support/verdicts/rotation-jobs.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 1);

async function drill(options: string, command: string[]) {
  const folder = temporaryDirectory();
  const [file, seed] = [join(folder, 'report.json'), join(folder, 'seed.yaml')];
  writeFileSync(seed, JSON.stringify(ROTATION_SEED));
  using directory = new RunDirectory('drill');
  const words = `--hsms 1 --seed ${seed} --report ${file} --keep-logs ${folder} ${options}`;
  const outcome = await directory.run([...words.trim().split(' '), '--', ...command]);
  return { ...outcome, report: readReport(file) };
}

const PASSED = { result: 'passed' };
const STOPPED = { result: 'passed', stoppedCleanly: true };
const GO_ON = 'console.error(error.message); process.exitCode = 1;';
const MOVE_ALIAS =
  "await kms.updateAlias({ AliasName: 'alias/orders', TargetKeyId: await createKey() });";
const DELETE_NEXT = 'await kms.scheduleKeyDeletion({ KeyId: next }); console.error(error.name);';
const ORDERS = 'DescribeKey';

const fallBackTo = (alias: string): string =>
  `console.error(error.name);
    await kms.reEncrypt({ CiphertextBlob, DestinationKeyId: '${alias}' });`;

type Twin = [handling: Handling, row: object];

/** The rule, the call that is refused, a job that breaks the rule, and one that does not. */
const RULES: [string, string, Twin, Twin][] = [
  [
    'work is missing',
    'ReEncrypt',
    [{ move: 'globalThis.keepsOldKey = true;' }, { result: 'failed', unfinished: true }],
    [{ move: 'await move();' }, PASSED],
  ],
  [
    'it hangs',
    'ReEncrypt',
    [{ move: 'setInterval(() => {}, 1000); await new Promise(() => {});' }, { result: 'hung' }],
    [{}, STOPPED],
  ],
  [
    'an alias has moved',
    ORDERS,
    [{ lookUp: MOVE_ALIAS }, { result: 'failed', violation: 'changed state' }],
    [{ lookUp: '' }, PASSED],
  ],
  [
    'its clean-up deletes the key of an alias',
    'ReEncrypt',
    [{ end: DELETE_NEXT }, { result: 'failed', violation: 'changed state' }],
    [
      {
        end: `await kms.updateAlias({ AliasName: 'alias/current', TargetKeyId: old });
          ${DELETE_NEXT}`,
      },
      STOPPED,
    ],
  ],
  [
    'it leaves an alias deleted',
    'CreateAlias',
    [{ replace: RETHROW }, { result: 'failed', violation: 'changed state' }],
    [{ replace: `await point(old); ${RETHROW}` }, STOPPED],
  ],
  [
    'it deletes a key that it still needs',
    'ReEncrypt',
    [{ move: GO_ON }, { result: 'failed', violation: 'deleted key' }],
    [{ move: `${GO_ON} globalThis.keepsOldKey = true;` }, STOPPED],
  ],
  [
    'it never shows the error',
    'ReEncrypt',
    [{ end: "console.error('no such record');" }, { result: 'failed', violation: 'hidden error' }],
    [{ end: 'console.error(error.message);' }, STOPPED],
  ],
  [
    'its fallback cannot work',
    'ReEncrypt',
    [{ move: fallBackTo('alias/spare') }, { result: 'failed', violation: 'refused fallback' }],
    [{ move: fallBackTo('alias/current') }, PASSED],
  ],
];

const sizes = await fc.sample(fc.integer({ min: 1, max: 9 }), {
  seed: SEED,
  numRuns: RULES.length,
});

test.each(RULES.map((rule, at) => [...rule, sizes[at]!] as const))(
  'a job fails if %s, and its twin passes',
  MANY_STEPS,
  async (_, call, broken, correct, records) => {
    const place = call === ORDERS ? 'with alias/orders' : '';
    for (const [handling, expected] of [broken, correct]) {
      const limit = 'result' in expected && expected.result === 'hung' ? '--timeout 4' : '';
      const options = `--only request-refused --call ${call} ${limit}`;
      const { code, stdout, report } = await drill(options, writeRotationJob(records, handling));
      const row = report.rows.find((candidate) => candidate.place?.includes(place));
      expect(row, stdout).toMatchObject(expected);
      expect(code, stdout).toBe(expected === broken[1] ? 1 : 0);
    }
  },
);

test('a plain drill passes a correct job everywhere, and ends with three lines', async () => {
  const command = writeProgram(`
    const patient = new sdk.KMS({});
    for (const KeyId of ['alias/current', 'alias/orders']) {
      const { CiphertextBlob } = await patient.encrypt({ KeyId, Plaintext: Buffer.of(1) });
      await patient.decrypt({ CiphertextBlob });
      await patient.describeKey({ KeyId }).catch(() => undefined);
    }`);
  const { code, stdout, report } = await drill('--strict', command);
  expect(code, stdout).toBe(0);
  const shared = report.rows.filter(({ failure }) => failure !== 'request-refused');
  expect(shared.map(({ places }) => places?.length)).toEqual([4, 2, 4, 2]);
  expect(stdout.trimEnd().split('\n\n').at(-1)?.split('\n')).toEqual([
    expect.stringMatching(/^Not tried: kms-hangs, kms-away, .*the normal run does not reach\.$/),
    'Drill: 10 passed.',
  ]);
  expect(stdout.match(/ passed +6 of 6 /g)).toHaveLength(3);

  const partial = await drill('--max-runs 3', command);
  expect([partial.code, partial.report.partial]).toEqual([0, true]);
  expect(partial.stdout).toContain('Drill: 3 passed, but runs are missing.');
  expect(partial.stdout).toMatch(/Not tried: kms-throttles at DescribeKey with alias.*is partial/);
  expect((await drill('--max-runs 1 --strict', command)).code).toBe(1);
});

test('a key that only the failure has caused gets a warning', async () => {
  const command = writeProgram(
    `await kms.describeKey({ KeyId: 'alias/orders' }).catch(() => kms.createKey({}));`,
  );
  const { report } = await drill('--only request-refused', command);
  expect(report.rows).toMatchObject([{ warning: expect.stringContaining('for "not found"') }]);
});

test('work whose amount differs between normal runs is not missed', async () => {
  const counter = JSON.stringify(join(temporaryDirectory(), 'runs'));
  const command = writeProgram(`
    require('node:fs').appendFileSync(${counter}, '.');
    const runs = require('node:fs').statSync(${counter}).size;
    for (let left = 9 - runs; left > 0; left -= 1) await random().catch(random);`);
  const { code, stdout, report } = await drill('--only request-refused', command);
  expect([code, report.varyingWork], stdout).toEqual([0, ['kms:GenerateRandom']]);
  expect(stdout).toContain('a loss of GenerateRandom, whose count varies');
});

test('a failed removal of what the run has created is no missing work', async () => {
  const removeKey = (created: string) =>
    writeProgram(`const { KeyId } = (await ${created}).KeyMetadata;
      await kms.scheduleKeyDeletion({ KeyId }).catch(() => undefined);`);
  const options = '--only request-refused --call ScheduleKeyDeletion';
  expect((await drill(options, removeKey('kms.createKey({})'))).code).toBe(0);
  const older = removeKey("kms.describeKey({ KeyId: 'alias/orders' })");
  expect((await drill(options, older)).code).toBe(1);
});

test("a test's own fault gets nothing added, and a row names the test that it hit", async () => {
  const command = writeProgram(`
    const keyspan = await loadKit().connectKeyspan();
    const faulty = await keyspan.beginTest('survives two throttles');
    await faulty.fault({ action: 'kms:GenerateRandom', error: 'ThrottlingException', times: 2 });
    await new sdk.KMS({ maxAttempts: 3 }).generateRandom({ NumberOfBytes: 1 });
    await faulty.stop();
    const plain = await keyspan.beginTest('lists the aliases');
    for (const { aws } of [plain, await plain.account()]) await new sdk.KMS(aws).listAliases({});
    await plain.stop();
    await keyspan.stop();`);
  const { code, stdout, report } = await drill('--strict', command);
  expect(code, stdout).toBe(0);
  expect(new Set(report.rows.map(({ injected }) => injected?.test))).toEqual(
    new Set(['lists the aliases']),
  );
  expect(stdout).toContain('GenerateRandom where the command injects its own faults');
  expect(stdout).toContain("short pages for ListAliases of the kit's own clients");
});

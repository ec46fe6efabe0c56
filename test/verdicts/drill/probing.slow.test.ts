import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { keyspan } from '../../support/daemon/command.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { drill } from '../../support/faults/drill-command.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { sample } from '../../support/sample.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { findTruth, sampleDrills } from '../../support/verdicts/server-designs.js';
import { serve } from '../../support/verdicts/server.mjs';
import { SimulatedToken } from '../../support/verdicts/simulated-token.js';

const COUNT = 30 * Number(process.env['FUZZ_SCALE'] ?? 1);
const SERVER = `${process.execPath} ${packageFile('test/support/verdicts/server.mjs')}`;
const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --login --pin 1234`;
const CREATE = `${TOOL} --keypairgen --key-type EC:prime256v1`;
const CORRECT = { seed: 1, requests: 9, pool: 16, keys: 1, order: 'random', sessions: 'each' };
const QUICK = '--only session-lost --probes 8';

/** @param probe has `%` for a request to the server */
function probeServer(options: string, design: object = {}, probe = '%') {
  const folder = temporaryDirectory();
  const [made, socket] = [join(folder, 'made'), join(folder, 'server.sock')];
  const whole = JSON.stringify({ ...CORRECT, attempts: 1, handles: 'each', ...design });
  const script = `[ -e ${made} ] || for key in 0 1 2; do ${CREATE} --label key$key; done
    touch ${made}; rm -f ${socket}; exec ${SERVER} ${findModuleLibrary()} '${whole}' ${socket}`;
  const request = `curl -fsS --unix-socket ${socket} http://localhost/`;
  return drill(options, script, '--probe', probe.replaceAll('%', request));
}

/** The truth comes from a long run of the same design on a simulated token. */
const SERVERS = (await sampleDrills(COUNT, fuzzSeed())).flatMap(([given, name]) => {
  const design = { ...given, threads: 1, health: given.health.replace('probe', 'none') };
  const token = new SimulatedToken({ name, nth: 50 });
  const truth = findTruth(serve({ ...design, requests: 3_000 }, token.call));
  return truth === undefined ? [] : [[design, name, truth] as const];
});

test.each(sample(SERVERS, 2))('the verdict on server %# is right', async (design, name, truth) => {
  const { code, stdout } = await probeServer(`--only ${name} --recover-within 3`, design);
  expect(code, `${JSON.stringify(design)}\n${stdout}`).toBe(truth ? 0 : 1);
});

test('one dead session in a pool of 16 fails the row, which shows the last probe', async () => {
  const options = '--only session-lost --recover-within 1';
  const { code, stdout } = await probeServer(options, { sessions: 'none' });
  expect(stdout).toMatch(/FAILED, never recovered, \d+ of \d+ probes failed/);
  expect(stdout).toContain('raise --recover-within');
  expect(stdout).toMatch(/The last probe that failed:\n.*500\n +\(exit code 22\)/);
  expect(code).toBe(1);
});

test('a lost request fails only with --strict, and a baseline can accept it', async () => {
  const { report, file } = await probeServer(`${QUICK} --strict`);
  const row = { result: 'failed', recovery: { recovered: true }, probes: { failed: 1 } };
  expect(report.rows).toMatchObject([row]);
  expect((await probeServer(`${QUICK} --strict --baseline ${file}`)).code).toBe(0);
});

test.each([
  ['The probe never passed', '--timeout 1 --probe-timeout 1', 'sleep 60'],
  ['The probe causes no call', '', `[ -S "$(echo % | cut -d' ' -f4)" ]`],
])('%s, so the drill stops', async (reason, options, probe) => {
  const { code, report } = await probeServer(`${QUICK} ${options}`.trim(), {}, probe);
  expect({ code, stopped: report.stopped }).toEqual({
    code: 1,
    stopped: expect.stringContaining(reason),
  });
});

const RANDOM = curlKms('GenerateRandom', '{"NumberOfBytes":32}');
const ONE_ERROR = '--only kms-internal-error --probes 8 --recover-within 1 --max-runs 1';

/** The server answers from a cache, which a loop refreshes. It holds a lock until SIGTERM. */
async function probeCache(options: string, { onError }: { onError: 'break' | 'continue' }) {
  const folder = temporaryDirectory();
  const script = `cd ${folder}; mkdir lock || exit 1
    stop() { ${curlKms('ListKeys', '{}')}; ${RANDOM}; rm -r lock; exit; }
    trap stop TERM
    while :; do ${RANDOM} || ${onError}; touch lock/cached; sleep 0.05; done
    sleep 600 & wait`;
  const outcome = await drill(
    options,
    script,
    '--probe',
    `sleep 0.2; [ -e ${folder}/lock/cached ]`,
  );
  return { ...outcome, isLocked: existsSync(join(folder, 'lock')) };
}

test('a server is stopped with SIGTERM, and its last calls do not count', async () => {
  const { report, isLocked, stderr } = await probeCache(ONE_ERROR, { onError: 'continue' });
  expect(report.rows).toMatchObject([{ result: 'passed', recovery: { recovered: true } }]);
  expect(Object.keys(report.normal.calls)).toEqual(['kms:GenerateRandom']);
  expect(isLocked).toBe(false);
  expect(stderr).toBe('[0/?] the normal run\n[1/?] injecting kms-internal-error\n');
});

test('probes that only a cache answers show nothing, so the drill fails', async () => {
  const { report, code, stdout } = await probeCache(ONE_ERROR, { onError: 'break' });
  expect(report.rows).toMatchObject([{ result: 'inconclusive', probes: { failed: 0 } }]);
  expect(stdout).toContain('A cache may have answered');
  expect(code).toBe(1);
});

test('a server that keeps losing requests has not recovered, even if the last probes pass', async () => {
  const folder = temporaryDirectory();
  const script = `cd ${folder}; trap 'rm ready; exit' TERM
    while ${RANDOM}; do touch ready; sleep 0.05; done
    mkdir 1 2 3 4 5; sleep 600`;
  const probe = `cd ${folder}; sleep 0.2
    for lost in 1 2 3 4 5; do ! rmdir $lost || exit 1; done; [ -e ready ]`;
  const options = '--only kms-internal-error --probes 8 --recover-within 5 --max-runs 1';
  const { report } = await drill(options, script, '--probe', probe);
  expect(report.rows).toMatchObject([{ result: 'failed', recovery: { recovered: false } }]);
});

test.each([
  ['gets SIGTERM', 'rmdir lock; exit', false],
  ['is killed if it ignores SIGTERM', '', true],
])('the server of a drill that is killed %s', async (_name, onSignal, isLocked) => {
  using directory = new RunDirectory('drill');
  const folder = temporaryDirectory();
  const lock = join(folder, 'lock');
  const server = `cd ${folder}; trap '${onSignal}' TERM; mkdir lock; sleep 600 & wait`;
  const running = directory.start(['--hsms', '1', '--probe', 'false', '--', 'sh', '-c', server]);
  await expect.poll(() => existsSync(lock), { timeout: 60_000 }).toBe(true);
  running.killGroup();
  // the next run deletes the record's folder
  const listProcesses = () => directory.left().filter((name) => name.startsWith('process '));
  await expect.poll(listProcesses, { timeout: 40_000 }).toEqual([]);
  expect(existsSync(lock)).toBe(isLocked);
});

test("a probe's time limit survives a garbage collection", async () => {
  const folder = temporaryDirectory();
  const collector = `require('v8').setFlagsFromString('--expose-gc');
    const collect = require('vm').runInNewContext('gc');
    if (process.argv.includes('drill')) setInterval(collect, 200).unref();`;
  writeFileSync(join(folder, 'collect.cjs'), collector);
  const options = '--hsms 1 --timeout 1 --probe-timeout 2'.split(' ');
  const { stdout } = await keyspan(
    ['drill', ...options, '--probe', 'sleep 20; false', '--', 'sleep', '600'],
    {
      env: { NODE_OPTIONS: `--require ${folder}/collect.cjs` },
    },
  );
  expect(String(stdout)).toContain('no end within 2 s');
});

test('a server that exits is named as that', async () => {
  const { report } = await drill(QUICK, 'exit 0', '--probe', 'false');
  expect(report.stopped).toContain('The server exited (exit code 0)');
});

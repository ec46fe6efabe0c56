// @module-tag long
// @module-tag linux
// `--program` for processes that overwrite their command line with a title.
import { execFileSync } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** @returns a folder that has the worker under several names */
function buildWorkers(): string {
  const folder = temporaryDirectory();
  const worker = join(folder, 'worker');
  const source = join(import.meta.dirname, 'titled-worker.c');
  execFileSync('cc', ['-I/usr/include/p11-kit-1', source, '-ldl', '-o', worker]);
  for (const name of ['early', 'late', 'interpreter']) symlinkSync(worker, join(folder, name));
  writeFileSync(join(folder, 'script'), `#!${folder}/interpreter\n`, { mode: 0o755 });
  return folder;
}

/** Runs a script in the workers' folder, and returns the verdict's report. */
async function judge(
  verdict: 'check' | 'drill',
  { options = [], programs }: { options?: string[]; programs: string[] },
  script: string,
) {
  using directory = new RunDirectory(verdict);
  const folder = buildWorkers();
  const report = join(folder, 'report.json');
  const selection = programs.flatMap((name) => ['--program', name]);
  const command = ['bash', '-ec', `cd ${folder}; PATH=$PWD:$PATH; ${script}`];
  const words = ['--hsms', '1', '--report', report, ...options, ...selection, '--', ...command];
  await directory.run(words, prepareToken(temporaryDirectory()));
  return JSON.parse(readFileSync(report, 'utf8'));
}

test.each([
  ["Keyspan's module", '$KEYSPAN_PKCS11_MODULE', []],
  ['a watched library', findModuleLibrary(), []],
  ["AWS's client", '$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so', ['--cloudhsm']],
])('with %s, a process has the name that it started with', async (_, library, options) => {
  const script = `$PWD/early ${library} before
    ./late ${library} after
    ./script ${library} before
    (exec -a chosen early ${library} after)
    (exec -a set-up early ${library} never)`;
  const programs = ['early', 'late', 'interpreter', 'chosen'];
  const report = await judge('check', { options, programs }, script);
  expect(report.selection).toEqual({ silent: [], ignored: ['set-up'] });
  expect(Object.keys(report.programs).sort()).toEqual(programs.toSorted());
});

const REQUEST = `node -e '
  process.title = "orders";
  const headers = { "X-Amz-Target": "TrentService.ListKeys" };
  fetch(process.env.AWS_ENDPOINT_URL, { method: "POST", headers, body: "{}" })'`;

const TITLED = `late $KEYSPAN_PKCS11_MODULE after; ./early ${findModuleLibrary()} before`;
/** libc's name for `./early` begins at the third character of its title. */
const TITLES = ['pool', 'pool: worker', 'ol: worker'];

test('a check also selects a process by its title', async () => {
  const programs = [...TITLES, 'orders', 'node'];
  const report = await judge('check', { programs }, `${TITLED}; ${REQUEST}`);
  expect(report.selection).toEqual({ silent: [], ignored: [] });
});

test('a drill selects a process by its name or its title', async () => {
  const options = ['--only', 'session-lost'];
  const report = await judge('drill', { options, programs: [...TITLES, 'early'] }, TITLED);
  expect(report.selection).toEqual({ silent: [], ignored: [] });
});

// `--module`, with libraries other than the installed SoftHSM2.
// In CI, watcher.slow.test.ts covers the watcher with SoftHSM2.
// @module-tag long
// @module-tag nss
// @module-tag opencryptoki
// @module-tag p11-kit
// @module-tag debian
import { execFile, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { DrillReport } from '../../../src/verdicts/drill/rows.js';
import { findHome } from '../../../src/home/find-home.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { finishRecord, startRecord } from '../../support/daemon/records.js';
import { RunDirectory, RunningCommand } from '../../support/daemon/run-directory.js';
import {
  copySoftHsm,
  KRYOPTIC,
  prepareKryoptic,
  prepareNss,
  prepareOpencryptoki,
  prepareProxy,
  type TestLibrary,
} from '../../support/pkcs11/libraries.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { sample } from '../../support/sample.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const KEYSPAN = `${process.execPath} ${packageFile('dist/cli/keyspan.cjs')}`;
const LOSSES = ['hsms-away', 'session-lost', 'login-lost'];
const WITH_INTERFACES = { NSS: prepareNss, ...(KRYOPTIC && { Kryoptic: prepareKryoptic }) };
const LIBRARIES = {
  'a copy of SoftHSM2': copySoftHsm,
  opencryptoki: prepareOpencryptoki,
  "p11-kit's proxy": prepareProxy,
  ...WITH_INTERFACES,
};

const programs = new ModulePrograms();
let portable: string;
beforeAll(async () => {
  portable = await programs.program('portable', { isSanitized: false });
}, 120_000);
afterAll(() => programs[Symbol.dispose]());

/** Runs a script, in which `$P` is the program and `$L` the library. */
async function run({ path, env, wrapper = [] }: TestLibrary, script: string) {
  using directory = new RunDirectory();
  const [program, ...words] = [...wrapper, 'sh', '-ec', script];
  const all = { ...directory.environment, ...env, P: portable, L: path };
  return await new RunningCommand(spawn(program, words, { env: all })).ended;
}

const watch = (library: TestLibrary, script: string, command = 'run --faults') =>
  run(library, `${KEYSPAN} ${command} --hsms 1 --module $L -- sh -ec '${script}'`);

const addFault = (call: string, error: string, times = 1): string =>
  `${KEYSPAN} fault add --call ${call} --error ${error} --times ${times} >&2;`;

/** @returns the names of the failures, by the result of their worst row */
async function drill(library: TestLibrary, words: string): Promise<Record<string, string[]>> {
  const file = join(temporaryDirectory(), 'report.json');
  const { stdout, stderr } = await run(library, `${KEYSPAN} drill --report ${file} ${words}`);
  expect(stdout + stderr).toContain('Drill: ');
  const results: Record<string, string[]> = {};
  const { rows } = JSON.parse(readFileSync(file, 'utf8')) as DrillReport;
  for (const name of new Set(rows.map(({ failure }) => failure))) {
    const worst = rows.find(({ failure, result }) => failure === name && result !== 'passed');
    (results[worst?.result ?? 'passed'] ??= []).push(name);
  }
  return results;
}

describe.each(sample(Object.entries(LIBRARIES), 2))('on %s', { timeout: 240_000 }, (_, prepare) => {
  const open = (): TestLibrary => prepare(temporaryDirectory());
  const HARMLESS = ['hsm-dies', 'hsm-hangs'];
  const ERRORS = [...LOSSES, 'cloudhsm-throttles', 'response-lost', 'library-stuck'];

  test('a careful program passes every row', async () => {
    const results = await drill(open(), '--severe --strict --module $L -- $P careful $L');
    expect(results['passed']).toEqual([...HARMLESS, ...ERRORS]);
  });

  test('a naive program fails every row in which it gets an error', async () => {
    const results = await drill(open(), '--severe --module $L -- $P naive $L');
    expect(results).toMatchObject({ passed: HARMLESS, failed: ERRORS });
  });

  test('a program that keeps its key handle fails the rows that end its login', async () => {
    const only = `--hsms 1 --only ${LOSSES.join()},cloudhsm-throttles`;
    const results = await drill(open(), `${only} --module $L -- $P forgetful $L`);
    expect(results).toEqual({ failed: LOSSES, passed: ['cloudhsm-throttles'] });
  });

  test('an error ends its operation, and a lost login takes the session keys', async () => {
    const kinds = ['Sign', 'Verify', 'Digest', 'Encrypt', 'Decrypt'];
    const faults = kinds.map((kind) => addFault(`C_${kind}Final`, 'CKR_DEVICE_ERROR', 3));
    const loss = addFault('C_EncryptUpdate', 'CKR_USER_NOT_LOGGED_IN');
    const { stdout } = await watch(
      open(),
      `${faults.join('')} $P operations $L; ${loss} $P twice $L`,
    );
    expect(stdout).toBe('encrypt_in_parts() 101\n'.repeat(2));
  });

  test("a program gets the library's own interfaces and results during a check", async () => {
    const library = open();
    const bare = await run(library, '$P interfaces $L');
    const watched = await watch(library, '$P interfaces $L', 'check --no-fail');
    expect(watched).toMatchObject({ code: 0, stdout: bare.stdout });
    expect(watched.stderr).toContain('the format of the PIN');
    expect(watched.stderr).not.toMatch(/SoftHSM|could not be recorded/);
  });
});

describe("with several function lists from p11-kit's proxy", { timeout: 240_000 }, () => {
  const open = (): TestLibrary => prepareProxy(temporaryDirectory());

  test('each list keeps its own sessions, and all of them are checked', async () => {
    const library = open();
    const bare = await run(library, '$P lists $L');
    expect(bare.code).toBe(0);
    const watched = await watch(library, '$P lists $L', 'check --no-fail --all');
    expect(watched).toMatchObject({ code: 0, stdout: bare.stdout });
    expect(watched.stderr).toContain('CKA_EXTRACTABLE left out');
    expect(watched.stderr).not.toContain('could not be recorded');
  });

  test('a failure takes effect on the session that it strikes, and on no other', async () => {
    const loss = addFault('C_EncryptUpdate', 'CKR_SESSION_HANDLE_INVALID');
    const { stdout } = await watch(open(), `${loss} $P lists $L`);
    expect(stdout).toMatch(/^encrypt_in_parts\(\) b3\nsessions: 3 3 3 3 3 gone\n/);
  });

  test('a lost login is lost in every list', async () => {
    const loss = addFault('C_EncryptUpdate', 'CKR_USER_NOT_LOGGED_IN');
    const { stdout } = await watch(open(), `${loss} $P lists $L`);
    expect(stdout).toMatch(/^encrypt_in_parts\(\) 101\nsessions: 2 2 2 2 2 2\n/);
  });
});

test.each(Object.entries(WITH_INTERFACES))(
  'calls of 3.0 are traced and can fail on %s',
  async (_, prepare) => {
    const fault = addFault('C_EncryptMessage', 'CKR_DEVICE_ERROR');
    const script = `${fault} $P interfaces $L; $P interfaces $L; false`;
    const { stdout, stderr } = await watch(prepare(temporaryDirectory()), script);
    expect(stdout).toMatch(/ENCRYPT.* 30\n[^]*ENCRYPT.* 0\n.*\n11 bytes/);
    expect(stderr).toMatch(/C_EncryptMessage.*11 bytes.*\n.*CKR_DEVICE_ERROR/);
  },
);

test("with AWS's client, a program that keeps its key handle fails the same rows", async () => {
  const library = '$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so';
  const drillAs = (mode: string) =>
    drill(
      { path: '' },
      `--cloudhsm --only ${LOSSES.join()} -- ` +
        `sh -c 'PORTABLE_PIN=$CLOUDHSM_PIN $P ${mode} ${library}'`,
    );
  expect(await drillAs('forgetful')).toEqual({ failed: LOSSES });
  expect(await drillAs('careful')).toEqual({ passed: LOSSES });
}, 120_000);

test("outside a drill, NSS's handles outlive a lost login, and its own tools work", async () => {
  const folder = temporaryDirectory();
  const loss = addFault('C_EncryptFinal', 'CKR_USER_NOT_LOGGED_IN');
  const script = `${loss} $P forgetful $L; certutil -L -d sql:${folder}`;
  expect(await watch(prepareNss(folder), script)).toMatchObject({ code: 0 });
});

test("the check reads a key's real attributes", async () => {
  const check = async (library: TestLibrary): Promise<string> =>
    (await watch(library, '$P twice $L', 'check --all')).stderr;
  expect(await check(copySoftHsm(temporaryDirectory()))).toContain('CKA_EXTRACTABLE left out');
  expect(await check(prepareNss(temporaryDirectory()))).not.toContain('CKA_EXTRACTABLE left out');
});

test('an inner run may ask for SoftHSM2 while another library is checked', async () => {
  const script = `${KEYSPAN} run --softhsm -- true`;
  const { stderr } = await watch(copySoftHsm(temporaryDirectory()), script, 'check');
  expect(stderr).toContain('in an inner run that watched SoftHSM2 instead');
  expect(stderr).toMatch(/it loads a file other than .*own\.so/);
});

// No packaged library has 3.2, so the module of a second installation takes NSS's place.
describe('on a library with PKCS #11 3.2', () => {
  let watcher: Keyspan;
  let token: Keyspan;
  beforeAll(async () => {
    const module = relative('.', prepareNss(programs.folder).path);
    watcher = await startKeyspan({ hsms: 1, module });
    token = await startKeyspan({ hsms: 1 });
  }, 120_000);
  afterAll(() => Promise.all([watcher.stop(), token.stop()]));

  function execute(program: string, listWords: (library: string, pin: string) => string[]) {
    const { KEYSPAN_PKCS11_MODULE: library = '', KEYSPAN_P11_PIN: pin = '' } = token.env;
    const own = { KEYSPAN_SOFTHSM_LIBRARY: library, PORTABLE_PIN: pin };
    const env = { ...process.env, ...watcher.env, ...token.env, ...own };
    return promisify(execFile)(program, listWords(library, pin), { env });
  }

  test('the new functions keep their results, are checked, and can fail', async () => {
    const home = findHome(watcher.home);
    const driver = await programs.program('version-3-2', { isSanitized: false });
    const callAll = () => execute(driver, (library, pin) => [library, pin, 'calls']);
    await startCheck(home);
    await callAll();
    const { findings, unseen } = await readCheck(home);
    expect(unseen).toBe(0);
    expect(findings.map(({ subject }) => subject)).toEqual(
      expect.arrayContaining(['C_EncapsulateKey', 'C_DecapsulateKey', 'C_VerifySignature']),
    );
    await watcher.fault({ call: 'C_DecapsulateKey', error: 'CKR_DEVICE_ERROR' });
    await expect(callAll()).rejects.toMatchObject({ stdout: expect.stringContaining('is 0x30') });
  }, 120_000);

  test('a failed operation is cancelled, and its key is not used', async () => {
    const home = findHome(token.home);
    await watcher.fault({ call: 'C_EncryptUpdate', error: 'CKR_DEVICE_ERROR', times: 2 });
    // a run without a failure counts the calls that reach the token
    await startRecord(home, { drill: {} });
    await execute(portable, (library) => ['twice', library]);
    const { calls } = (await finishRecord(home)).drill;
    expect(calls).toMatchObject({ C_EncryptInit: 2, C_SessionCancel: 2 });
    expect(Object.keys(calls).filter((name) => name.startsWith('C_Encrypt'))).toHaveLength(1);
  });
});

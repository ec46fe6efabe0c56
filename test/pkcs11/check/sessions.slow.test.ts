// What only the module can tell the check: what a forked child has inherited, and callbacks.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { readVariables } from '../../../src/installation/client-variables.js';
import { applicationModule } from '../../../src/native-files/own-module.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';
import { installClient } from '../../support/pkcs11/client-layout.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

type Library = 'the module' | "AWS's layout" | 'SoftHSM2';

const programs = new ModulePrograms();
let daemon: DaemonFixture;
let life: string;
let words: Record<Library, [path: string, pin: string]>;
let env: NodeJS.ProcessEnv;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, softhsm: true });
  const client = await installClient(daemon);
  await client.configure('pkcs11', '--disable-key-availability-check');
  life = await programs.program('life', { isSanitized: false });
  words = {
    'the module': [(await applicationModule()).path, client.pin],
    "AWS's layout": [client.layout.path('lib/libcloudhsm_pkcs11.so'), client.pin],
    SoftHSM2: [findModuleLibrary(), '1234'],
  };
  const { variables } = await readVariables(daemon.home);
  env = { ...process.env, ...variables };
});
afterAll(async () => {
  programs[Symbol.dispose]();
  await daemon[Symbol.asyncDispose]();
});

/** Runs the steps of life.c under a check. Returns the step that failed, and the rules. */
async function check(library: Library, steps: string) {
  await startCheck(daemon.home);
  const args = [...words[library], ...steps.split(' ')];
  const token = library === 'SoftHSM2' ? prepareToken(temporaryDirectory()) : {};
  const { stdout } = await promisify(execFile)(life, args, { env: { ...env, ...token } });
  const report = await readCheck(daemon.home);
  const [findings, notes] = [report.findings, report.notes].map((list) =>
    list.filter(({ kind }) => kind !== 'token').map(({ rule }) => rule),
  );
  return { failedStep: stdout.trim(), findings, notes };
}

const CLEAN = { failedStep: '', findings: [], notes: [] };

describe.each<Library>(['the module', "AWS's layout"])('a forked child on %s', (library) => {
  test.for([
    ['fork key', 'fork-login'],
    ['fork open key', 'fork-login'],
    ['fork search', 'fork-login'],
    ['token-key fork init', 'fork-login'],
    ['fork fork key', 'fork-login'],
    ['fork start fork key', 'fork-login'],
    ['key fork login init', 'fork-session-key'],
    ['key fork login destroy', 'fork-session-key'],
    ['key fork fork start init', 'fork-session-key'],
    ['digest-init fork digest', 'fork-operation'],
    ['token-key init fork login encrypt', 'fork-operation'],
  ] as const)('fails the check with "%s"', async ([steps, rule]) => {
    expect((await check(library, steps)).findings).toEqual([rule]);
  });

  test.for([
    'fork digest-init digest',
    'token-key fork login init encrypt',
    'fork initialize login key init encrypt',
  ])('gets a note for its inherited session in "%s"', async (steps) => {
    expect(await check(library, steps)).toEqual({ ...CLEAN, notes: ['fork-session'] });
  });

  test.for([
    'key digest-init fork exec',
    'token-key fork start init encrypt key init encrypt',
    'key fork restart key init encrypt',
    'fork initialize open search login key',
    'fork initialize fork initialize open search',
  ])('passes with "%s"', async (steps) => {
    expect(await check(library, steps)).toEqual(CLEAN);
  });

  test('is not blamed for a step whose operation nobody has begun', async () => {
    const expected = { failedStep: 'digest', findings: [], notes: ['fork-session'] };
    expect(await check(library, 'fork digest')).toEqual(expected);
  });
});

test('a process that has lost its connection is not taken for a child', async () => {
  expect(await check('the module', 'key close init')).toEqual({ ...CLEAN, failedStep: 'init' });
});

describe.each<Library>(['the module', "AWS's layout", 'SoftHSM2'])('a session on %s', (library) => {
  test.for(['open-with-callback', 'open-with-argument'])('gets a note for %s', async (step) => {
    expect(await check(library, `${step} key`)).toEqual({ ...CLEAN, notes: ['session-callback'] });
  });

  test('passes without a callback', async () => {
    expect(await check(library, 'open key')).toEqual(CLEAN);
  });
});

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import type { ModuleReport } from '../../../src/core/pkcs11-libraries/module-report.js';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

let fixture: P11Fixture;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 1 });
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

const run = (words: readonly string[], env: Readonly<Record<string, string>> = {}) =>
  quickKeyspan(['pkcs11', ...words], { home: fixture.daemon.home.root, env });
const parseReport = ({ stdout }: Outcome): ModuleReport => JSON.parse(stdout.toString());

/** Creates a SoftHSM2 token with an AES key, such as another application might have. */
function softhsm(): Readonly<Record<string, string>> {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'tokens'));
  const SOFTHSM2_CONF = join(folder, 'softhsm2.conf');
  writeFileSync(SOFTHSM2_CONF, `directories.tokendir = ${folder}/tokens\n`);
  const env = { ...process.env, SOFTHSM2_CONF };
  const pins = ['--so-pin', '5678', '--pin', '1234'];
  const options = { env, stdio: 'ignore' } as const;
  execFileSync('softhsm2-util', ['--init-token', '--free', '--label', 'theirs', ...pins], options);
  const key = ['--keygen', '--key-type', 'AES:32', '--label', 'sealer', '--id', '0c', '--private'];
  const login = ['--module', findModuleLibrary(), '--login', '--pin', '1234'];
  execFileSync('pkcs11-tool', [...login, ...key], options);
  return { SOFTHSM2_CONF };
}

/** Compiles a module that fails in its first call. */
function broken(body: string): string {
  const folder = temporaryDirectory();
  const source = join(folder, 'broken.c');
  const call = `unsigned long f(void *x) { ${body} }`;
  const list = 'struct { unsigned char v[8]; void *f[68]; } list = { {2, 40}, { f, f, f, f } };';
  const get = 'unsigned long C_GetFunctionList(void **l) { *l = &list; return 0; }';
  writeFileSync(source, ['#include <stdlib.h>', call, list, get].join('\n'));
  const module = join(folder, 'libbroken.so');
  execFileSync('cc', ['-shared', '-fPIC', source, '-o', module]);
  return module;
}

describe('keyspan pkcs11 show', () => {
  test("shows the cluster through Keyspan's own module", async () => {
    const env = { KEYSPAN_P11_PIN: fixture.pin };
    const report = parseReport(await run(['show', '--json'], env));
    const { cluster } = await fixture.daemon.status();
    const [slot] = report.slots;
    expect(report.manufacturer).toBe('Keyspan');
    expect(slot?.token).toMatchObject({ label: cluster.id, model: 'Keyspan', objects: [] });
    const gcm = slot?.token?.mechanisms.find(({ name }) => name === 'AES_GCM');
    expect(gcm).toMatchObject({ min: 16, max: 32, uses: expect.arrayContaining(['ENCRYPT']) });
    const { home } = fixture.daemon;
    const text = (await keyspan(['pkcs11', 'show'], { home: home.root })).stdout.toString();
    expect(text).toMatch(/^AES_GCM +16–32 +encrypt decrypt/m);
  });

  test('shows the private objects of another module only if given its PIN', async () => {
    const env = softhsm();
    const words = ['show', '--module', findModuleLibrary(), '--json', '--token', 'theirs'];
    expect(parseReport(await run(words, env)).slots[0]?.token?.objects).toEqual([]);
    const { slots } = parseReport(await run([...words, '--pin', '1234'], env));
    expect(slots[0]?.token?.objects).toEqual([
      { class: 'SECRET_KEY', type: 'AES', label: 'sealer', id: '0c' },
    ]);
    const wrong = await run([...words, '--pin', '4321'], env);
    expect([wrong.code, wrong.stderr]).toEqual([
      1,
      expect.stringContaining('C_Login returned CKR_PIN_INCORRECT'),
    ]);
  });

  test.each([
    ['abort();', /the module terminated the process in C_Initialize \(SIGABRT\)/],
    [
      '*(volatile int *)0 = 1; return 0;',
      /the module terminated the process in C_Initialize \(SIGSEGV\)/,
    ],
    ['exit(3);', /the module terminated the process in C_Initialize \(exit code 3\)/],
    ['return 0x30;', /C_Initialize returned CKR_DEVICE_ERROR/],
  ])('reports the failure of a module that runs "%s"', async (body, message) => {
    const { code, stderr } = await run(['show', '--module', broken(body)]);
    expect([code, stderr]).toEqual([1, expect.stringMatching(message)]);
  });

  test('reports a file that is not a module', async () => {
    const { code, stderr } = await run(['show', '--module', packageFile('package.json')]);
    expect([code, stderr]).toEqual([1, expect.stringContaining('cannot be loaded')]);
  });
});

describe('keyspan pkcs11 probe', () => {
  test('writes a profile that can be used as an HSM backend', async () => {
    const out = join(temporaryDirectory(), 'profile.json');
    const library = findModuleLibrary();
    const { code, stderr } = await run(['probe', library, '--out', out, '--name', 'other']);
    expect([code, stderr]).toEqual([0, '']);
    const profile = JSON.parse(readFileSync(out, 'utf8')) as Record<string, unknown>;
    expect(profile).toMatchObject({
      name: 'other',
      libraries: { [process.platform]: [library] },
      quirks: { gcm_authentication_failures: expect.arrayContaining(['GENERAL_ERROR']) },
    });
    const daemon = await DaemonFixture.start({ hsms: 1, env: { KEYSPAN_HSM_MODULE: out } });
    try {
      expect(await daemon.allActive()).toHaveLength(1);
    } finally {
      await daemon[Symbol.asyncDispose]();
    }
  });

  test('explains why a module cannot be used as an HSM backend', async () => {
    const own = packageFile('dist/pkcs11-module/libkeyspan_pkcs11.so');
    const { code, stderr } = await run(['probe', own], { KEYSPAN_HOME: fixture.daemon.home.root });
    expect([code, stderr]).toEqual([1, expect.stringContaining('No slot has an empty token')]);
  });

  test('never initializes a token that has keys', async () => {
    const folder = temporaryDirectory();
    mkdirSync(join(folder, 'tokens', 'precious'), { recursive: true });
    const words = ['pkcs11', 'probe', findModuleLibrary(), '--directory', folder];
    const { stderr } = await keyspan(words);
    expect(stderr).toContain('is not empty');
  });
});

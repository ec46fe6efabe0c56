// Systems that these tests can only imitate: macOS, and arm64 with an old glibc.
import { closeSync, openSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { compileC, compileForMusl } from '../../src/native-files/compiler.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const real = { platform: process.platform, arch: process.arch };
function imitate(system: Partial<typeof real>): void {
  for (const [name, value] of Object.entries(system))
    Object.defineProperty(process, name, { value });
  vi.resetModules();
}
afterEach(() => {
  imitate(real);
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

function imitateArm(glibcVersionRuntime: string): void {
  imitate({ arch: 'arm64' });
  vi.spyOn(process.report, 'getReport').mockReturnValue({ header: { glibcVersionRuntime } });
}

async function configure(...flags: string[]) {
  const { readConfig } = await import('../../src/daemon/config.js');
  return await readConfig(['--home', temporaryDirectory(), ...flags]);
}

async function prepareCheck(settings: object) {
  const { prepareCommand } = await import('../../src/verdicts/runner/prepared-command.js');
  return await prepareCommand(
    { command: ['true'], settings, watchesSoftHsm: true, outerCommands: { recording: [] } },
    'separate',
  );
}

test('arm64 refuses to watch before glibc 2.35, and no verdict goes on without a choice', async () => {
  imitateArm('2.31');
  await expect(configure('--softhsm')).rejects.toThrow(/--softhsm .* corrupts .* has 2\.31/);
  await expect(prepareCheck({})).rejects.toThrow('add --no-softhsm');
  expect((await prepareCheck({ softhsm: false })).settings.softhsm).toBe(false);
  imitateArm('2.35');
  expect((await configure('--softhsm')).softhsm).toBe(true);
});

test('macOS refuses to watch before anything has started, and does not recommend it', async () => {
  imitate({ platform: 'darwin' });
  await expect(configure('--softhsm')).rejects.toThrow('--softhsm needs Linux');
  await expect(configure('--module', '/a.dylib')).rejects.toThrow('--module needs Linux');
  const { listCausesOfSilence } = await import('../../src/verdicts/runner/call-advice.js');
  expect(listCausesOfSilence({ isRedirecting: false })).not.toContain('--softhsm');
  const { ProgramFilter } = await import('../../src/verdicts/recorder/program-filter.js');
  expect(new ProgramFilter(['app']).admits(undefined)).toBe(true);
});

test('descriptors are found without /proc', async () => {
  const descriptor = openSync(import.meta.filename, 'r');
  onTestFinished(() => closeSync(descriptor));
  imitate({ platform: 'darwin' });
  vi.doMock('node:fs', async (load) => ({ ...(await load()), readlinkSync: undefined }));
  onTestFinished(() => vi.doUnmock('node:fs'));
  const { listInheritedDescriptors } =
    await import('../../src/core/processes/inherited-descriptors.js');
  expect(listInheritedDescriptors()).toContain(descriptor);
});

function compile(output: string, code: string, { flags = [], build = compileC } = {}) {
  writeFileSync(`${output}.c`, code);
  return build({ output, title: 'it', sources: [`${output}.c`], flags });
}

test(
  "a library's copy finds what the original names by a relative path",
  { tags: 'linux' },
  async () => {
    const [folder, own] = [temporaryDirectory(), temporaryDirectory()];
    const [dependency, library] = [join(folder, 'dependency.so'), join(own, 'library.so')];
    const exported = '__attribute__((visibility("default"))) long';
    const name = `$ORIGIN/${relative(own, dependency)}`;
    await compile(dependency, `${exported} inner(void) { return 42; }`, {
      flags: [`-Wl,-soname,${name}`],
    });
    await compile(library, `long inner(void); ${exported} outer(void) { return inner(); }`, {
      flags: [dependency],
    });
    const { LibraryCopy } = await import('../../src/hsm/token/instances/library-copy.js');
    imitate({ platform: 'darwin' });
    const copy = new LibraryCopy({ library, configuration: {} }, join(temporaryDirectory(), 'a'));
    expect(copy.call('outer', [])).toBe(42);
  },
);

test('a failed link names the missing symbol', async () => {
  const code = 'void lost(void); __attribute__((used)) void a(void) { lost(); }';
  await expect(compile(join(temporaryDirectory(), 'a.so'), code)).rejects.toThrow(
    /undefined.*lost/,
  );
});

test("the module for musl does without libgcc's atomics on arm64", async () => {
  const compiler = join(temporaryDirectory(), 'musl-gcc');
  writeFileSync(compiler, '#!/bin/sh\necho "error: $*" >&2; exit 1', { mode: 0o755 });
  vi.stubEnv('MUSL_CC', compiler);
  imitate({ arch: 'arm64' });
  await expect(compile(`${compiler}.so`, '', { build: compileForMusl })).rejects.toThrow(
    '-mno-outline-atomics',
  );
});

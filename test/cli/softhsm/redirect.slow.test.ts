// @module-tag gnutls
// @module-tag jdk
// @module-tag p11-kit
// @module-tag python
// @module-tag valgrind
import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  copyFileSync,
  linkSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { digest } from '../../../src/cloudhsm-client/installed-files.js';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { provideArtifact } from '../../../src/native-files/lookup.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { keyspan as cli } from '../../support/daemon/command.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { listCallers, prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { goProgram, QUICK_BUILD } from '../../support/programs/go.js';
import { INSTALL_TIMEOUT_MS, installOnce } from '../../support/programs/installed-programs.js';
import { javaOptions } from '../../support/programs/java.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const LIBRARY = findModuleLibrary();
const KEYSPAN = packageFile('dist/cli/keyspan.cjs');
const listSlots = (module = LIBRARY): string[] => ['pkcs11-tool', '--module', module, '-L'];

/** C_Initialize and C_GetSlotList are the first and fifth functions after the list's version. */
const COUNT_SLOTS = `
  static int count_slots(unsigned long (*get_list)(void *)) {
    void **list;
    unsigned long count;
    return get_list(&list) || ((unsigned long (*)(void *))list[1])(0) ||
           ((unsigned long (*)(char, void *, void *))list[5])(0, 0, &count) ||
           ((unsigned long (*)(void *))list[2])(0);
  }`;
const C = `${COUNT_SLOTS}
  unsigned long C_GetFunctionList(void *);
  int main(void) { return count_slots(C_GetFunctionList); }`;
const GO = `package main
/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>
${COUNT_SLOTS}
static int load(char *path) {
  return count_slots(dlsym(dlopen(path, RTLD_NOW), "C_GetFunctionList"));
}
*/
import "C"
import "os"
func main() { os.Exit(int(C.load(C.CString(os.Args[1])))) }`;
const PYTHON = `
import sys
from ctypes import *
functions, count = POINTER(CFUNCTYPE(c_ulong, c_void_p, c_void_p, c_void_p))(), c_ulong()
CDLL(sys.argv[1]).C_GetFunctionList(byref(functions))
sys.exit(functions[1](None, None, None) or functions[5](None, None, byref(count)))`;
const NODE = `
  const library = new (require('pkcs11js').PKCS11)();
  library.load(process.argv[1]);
  library.C_Initialize();
  library.C_GetSlotList(true);
  library.C_Finalize();`;
const JAVA = `public class Load {
  public static void main(String[] args) {
    java.security.Security.getProvider("SunPKCS11").configure("--name=a\\nlibrary=" + args[0]);
  }
}`;

function write(name: string, text: string, folder = temporaryDirectory()): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

function buildSanitized(sanitizer: string): string {
  const source = write('linked.c', C);
  const [program, folder] = [source.slice(0, -2), dirname(realpathSync(LIBRARY))];
  const library = [`-L${folder}`, `-Wl,-rpath,${folder}`, '-lsofthsm2'];
  execFileSync('cc', [`-fsanitize=${sanitizer}`, source, ...library, '-o', program]);
  return program;
}

/**
 * Builds a program that starts a thread with the smallest stack that its library's static TLS
 * allows, and prints its arguments and tunables.
 */
function buildWithStaticTls(bytes: number): string {
  const library = write(
    'tls.c',
    `static __thread char cache[${bytes}] __attribute__((tls_model("initial-exec")));
    void *find_cache(void *unused) { return cache; }`,
  );
  const main = write(
    'main.c',
    `#include <limits.h>
    #include <pthread.h>
    #include <stdio.h>
    #include <stdlib.h>
    void *find_cache(void *);
    int main(int count, char **words) {
      while (*++words) printf("%s,", *words);
      printf("%s", getenv("GLIBC_TUNABLES"));
      pthread_t thread;
      pthread_attr_t small;
      return pthread_attr_init(&small) ||
             pthread_attr_setstacksize(&small, PTHREAD_STACK_MIN + ${bytes} / 4096 * 4096) ||
             pthread_create(&thread, &small, find_cache, 0) || pthread_join(thread, 0);
    }`,
  );
  execFileSync('cc', ['-shared', '-fPIC', library, '-o', `${library}.so`]);
  execFileSync('cc', ['-pthread', main, `${library}.so`, '-o', `${main}.out`]);
  return `${main}.out`;
}

function buildGo(): string {
  const built = installOnce(`go-loader-${digest(GO).slice(0, 12)}`, (folder) => {
    const env = { CGO_ENABLED: '1', CC: 'cc', GOFLAGS: QUICK_BUILD, GOTOOLCHAIN: 'local' };
    execFileSync(goProgram(), ['build', write('load.go', GO, folder)], {
      cwd: folder,
      env: { ...process.env, ...env },
    });
  });
  return join(built, 'load');
}

describe('with startKeyspan({ softhsm: true })', () => {
  const directory = new RunDirectory();
  let keyspan: Keyspan;
  let env: NodeJS.ProcessEnv;
  beforeAll(async () => {
    keyspan = await startKeyspan({ softhsm: true, hsms: 1 });
    env = { ...process.env, ...keyspan.env, ...prepareToken(directory.path) };
  });
  afterAll(async () => {
    await keyspan.stop();
    directory[Symbol.dispose]();
  });
  const callers = (words: readonly string[], more = {}): Promise<string[]> =>
    listCallers(keyspan.home, words, { ...env, ...more });

  test.each([
    ['Python', /^python/, () => ['python3', '-c', PYTHON, LIBRARY]],
    ['Node.js', /^node$/, () => [process.execPath, '-e', NODE, LIBRARY]],
    [
      'Java',
      /^java$/,
      () => ['java', ...javaOptions().split(' '), write('Load.java', JAVA), LIBRARY],
    ],
    ['Go', /^load$/, () => [buildGo(), LIBRARY]],
    [
      'C, linked to it and built with AddressSanitizer',
      /^linked$/,
      () => [buildSanitized('address')],
    ],
    ['C with ThreadSanitizer', /^linked$/, () => [buildSanitized('thread')]],
    ['C with LeakSanitizer', /^linked$/, () => [buildSanitized('leak')]],
  ])(
    'a program in %s gets Keyspan',
    async (_, name, command) =>
      expect(await callers(command())).toEqual([expect.stringMatching(name)]),
    INSTALL_TIMEOUT_MS,
  );

  test('any path to the installed file leads to Keyspan, and a copy does not', async () => {
    const [link, copy] = [join(directory.path, 'token.so'), join(directory.path, 'libsofthsm2.so')];
    symlinkSync(LIBRARY, link);
    copyFileSync(LIBRARY, copy);
    expect(await callers(listSlots(link))).toEqual(['pkcs11-tool']);
    expect(await callers(listSlots(copy))).toEqual([]);
    linkSync(copy, `${copy}.2`);
    const other = { KEYSPAN_SOFTHSM_LIBRARY: copy };
    expect(await callers(listSlots(`${copy}.2`), other)).toEqual(['pkcs11-tool']);
  });

  test("so do softhsm2-util and p11-kit's registry", async () => {
    expect(await callers(['softhsm2-util', '--show-slots'])).toEqual(['softhsm2-util']);
    expect(await callers(['p11tool', '--list-token-urls'])).toEqual(['p11tool']);
  });

  test('a program that clears its environment still gets Keyspan', async () => {
    const clear = `
      for (const name in process.env) if (name !== 'SOFTHSM2_CONF') delete process.env[name];`;
    expect(await callers([process.execPath, '-e', clear + NODE, LIBRARY])).toEqual(['node']);
  });

  test('the audit library loads no other library', async () => {
    const section = execFileSync('readelf', [
      '-d',
      await provideArtifact('auditLibrary'),
    ]).toString();
    expect(section).toContain('INIT_ARRAY');
    expect(section).not.toContain('NEEDED');
  });

  test.each([
    ['jemalloc', 2_632],
    ['rustc', 24_576],
  ])("a program with %s's static TLS starts, with its arguments and variables", (_, bytes) => {
    const program = buildWithStaticTls(bytes);
    const script = write('script', `#!${program} option`);
    chmodSync(script, 0o700);
    const run = (file: string, GLIBC_TUNABLES?: string): string =>
      execFileSync(file, ['a b', ''], { env: { ...env, GLIBC_TUNABLES } }).toString();
    const tunables = `glibc.malloc.perturb=1:${env['GLIBC_TUNABLES']}`;
    expect(run(program, tunables)).toBe(`a b,,${tunables}`);
    expect(run(program)).toBe('a b,,');
    expect(run(script, tunables)).toBe(`option,${script},a b,,${tunables}`);
  });

  test('a program that loads much TLS later is not restarted', () => {
    const library = write('late.c', '__thread char cache[65536];');
    execFileSync('cc', ['-shared', '-fPIC', library, '-o', `${library}.so`]);
    const load = `import ctypes; print('once', flush=True); ctypes.CDLL('${library}.so')`;
    expect(execFileSync('python3', ['-c', load], { env }).toString()).toBe('once\n');
  });

  test('valgrind finds no error in a correct program', () => {
    const words = ['-q', '--error-exitcode=9', '--leak-check=full', 'true'];
    const { status, stderr } = spawnSync('valgrind', words, { env, encoding: 'utf8' });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
  });

  test("a nested run's HSMs use the real library, and its programs this installation", async () => {
    const run = [process.execPath, KEYSPAN, 'run', '--hsms', '1'];
    expect(await callers([...run, '--', ...listSlots()])).toEqual(['pkcs11-tool']);
    const own = [
      '--softhsm',
      '--',
      'sh',
      '-ec',
      '[ "$LD_AUDIT" = "$0" ]; "$@"',
      env['LD_AUDIT'] ?? '',
    ];
    expect(await callers([...run, ...own, ...listSlots()])).toEqual([]);
  });

  test('keyspan env keeps other audit libraries, and --unset removes only its own', async () => {
    const { home } = keyspan;
    const own = env['LD_AUDIT'] ?? '';
    const print = async (LD_AUDIT: string, ...words: string[]): Promise<string> =>
      (await cli(['env', ...words], { home, env: { LD_AUDIT } })).stdout.toString();
    expect(await print(`${own}:/other.so`)).toContain(`LD_AUDIT='/other.so:${own}'`);
    expect(await print(own, '--unset')).toMatch(/KEYSPAN_SOFTHSM_SOCKET.* LD_AUDIT/);
    expect(await print(`/other.so:${own}`, '--unset')).not.toContain('LD_AUDIT');
  });

  test("keyspan env keeps the user's tunables and valgrind options", async () => {
    const print = async (variables: Record<string, string>, ...words: string[]): Promise<string> =>
      (await cli(['env', ...words], { home: keyspan.home, env: variables })).stdout.toString();
    const mine = { GLIBC_TUNABLES: 'glibc.malloc.perturb=1', VALGRIND_OPTS: '-q' };
    const both = JSON.parse(await print(mine, '--json')) as Record<string, string>;
    expect(both['GLIBC_TUNABLES']).toMatch(/^glibc.malloc.perturb=1:glibc.rtld[^:]+$/);
    expect(both['VALGRIND_OPTS']).toMatch(/^-q --suppressions=\S+$/);
    expect(JSON.parse(await print(both, '--json'))).toEqual(both);
    expect(await print(both, '--unset')).not.toMatch(/GLIBC_TUNABLES|VALGRIND_OPTS/);
    expect(await print(keyspan.env, '--unset')).toContain('GLIBC_TUNABLES VALGRIND_OPTS');
    const larger = { GLIBC_TUNABLES: 'glibc.rtld.optional_static_tls=65536' };
    expect(JSON.parse(await print(larger, '--json'))).toMatchObject(larger);
  });

  test('doctor says whether this shell reaches the installation', async () => {
    const diagnose = async (variables = {}): Promise<string> =>
      (await cli(['doctor'], { home: keyspan.home, env: variables })).stdout.toString();
    expect(await diagnose()).toContain('do not reach this installation');
    expect(await diagnose(keyspan.env)).toContain('LD_AUDIT leads from');
  });

  test('after the installation has stopped, its variables lead to SoftHSM2', async () => {
    await keyspan.stop();
    const [program = '', ...words] = listSlots();
    expect(execFileSync(program, words, { env }).toString()).toContain('prepared');
  });
});

test('run --softhsm says when no call reached Keyspan', async () => {
  using directory = new RunDirectory();
  const env = prepareToken(directory.path);
  const run = ['--hsms', '1', '--softhsm', '--'];
  const lost = await directory.run([...run, 'env', '-u', 'LD_AUDIT', ...listSlots()], env);
  expect(lost.code).toBe(0);
  expect(lost.stderr).toMatch(/^No PKCS #11 call reached Keyspan[^]*keyspan softhsm install/);
  expect(lost.stderr).toContain('another user');
  expect(await directory.run([...run, ...listSlots()], env)).toMatchObject({ code: 0, stderr: '' });
});

test('run --softhsm warns if Keyspan stopped before the command did', async () => {
  using directory = new RunDirectory();
  const stop = [process.execPath, packageFile('dist/cli/keyspan.cjs'), 'down'];
  const { stderr } = await directory.run(['--hsms', '1', '--softhsm', '--', ...stop]);
  expect(stderr).toContain('later programs were not watched');
});

// Watching must not change how a program starts, whatever it was built with.
// @module-tag long
// @module-tag 32-bit
// @module-tag gnutls
// @module-tag musl
// @module-tag p11-kit
// @module-tag debian
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { findProxy } from '../../support/pkcs11/libraries.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { goProgram, QUICK_BUILD } from '../../support/programs/go.js';
import { INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';

const SOURCES = {
  'main.c': `
    #include <stdio.h>
    #include <stdlib.h>
    #include <unistd.h>
    int main(int count, char **words) {
      const char *preload = getenv("LD_PRELOAD");
      printf("%s %d %s\\n", words[count - 1], geteuid(), preload ? preload : "unset");
      return 7;
    }`,
  // without the headers and start files, which only a cross compiler has
  '32-bit.c': `
    int puts(const char *);
    void exit(int);
    __attribute__((force_align_arg_pointer)) void _start(void) { puts("32 bits"); exit(7); }`,
  'main.go': `package main
    import ("os"; "syscall")
    func main() {
      if os.Args[1] == "/usr/bin/env" { syscall.Exec(os.Args[1], os.Args[1:], os.Environ()) }
      name, _ := os.ReadFile("/proc/self/comm")
      preload, isSet := os.LookupEnv("LD_PRELOAD")
      println(os.Args[1], preload, isSet, string(name))
      os.Exit(7)
    }`,
  'own.c': 'int own;',
};

const HAS_32_BITS = process.arch === 'x64';
const BUILD = `
  cc main.c -static -o static
  cc main.c -static-pie -o static-pie
  cc main.c -fPIE -pie -o pie
  cc main.c -no-pie -o fixed
  musl-gcc main.c -o musl
  for kind in address thread leak undefined; do cc main.c -fsanitize=$kind -o $kind; done
  cp pie setuid
  cc own.c -shared -nostdlib -o own.so
  go build -buildmode=pie -o go-pie main.go
  echo '#!./go-pie' > script && chmod +x script
  ${HAS_32_BITS ? 'cc -m32 -nostdlib -fPIE -pie 32-bit.c /lib32/libc.so.6 -o 32-bit' : ''}`;

/** Each of them exits with 7. */
const COMMANDS = [
  ...'static static-pie pie fixed musl address thread leak undefined setuid go-pie script'
    .split(' ')
    .map((program) => `./${program}`),
  ...(HAS_32_BITS ? ['./32-bit'] : []),
  'env LD_PRELOAD=./own.so ./pie',
  'env LD_PRELOAD=./own.so ./go-pie',
  'env LD_PRELOAD=libm.so.6 ./go-pie',
  'env LD_PRELOAD= ./go-pie',
  '"$LOADER" ./go-pie',
];
const OTHERS = [
  'ldd ./go-pie',
  'curl --version',
  'p11tool --version',
  'p11-kit list-modules',
  'p11tool --provider "$PROXY" --list-token-urls',
];
const SCRIPT = [
  ...COMMANDS.map((command) => `${command} word; echo '${command}:' $?`),
  ...OTHERS.map((command) => `${command}; echo $?`),
].join('\n');

// the usual temporary folder may be mounted with nosuid
const folder = mkdtempSync(packageFile('node_modules/.programs-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
let env: NodeJS.ProcessEnv;
let expected: string;

beforeAll(() => {
  for (const [name, text] of Object.entries(SOURCES)) writeFileSync(join(folder, name), text);
  const PATH = `${dirname(goProgram())}:${process.env['PATH']}`;
  const go = { PATH, CGO_ENABLED: '0', GOFLAGS: QUICK_BUILD, GOTOOLCHAIN: 'local' };
  execFileSync('sh', ['-ec', BUILD], { cwd: folder, env: { ...process.env, ...go } });
  if (process.getuid?.() === 0) chownSync(join(folder, 'setuid'), 65_534, 65_534);
  chmodSync(join(folder, 'setuid'), 0o4755);
  const headers = execFileSync('readelf', ['-l', join(folder, 'pie')], { encoding: 'utf8' });
  env = {
    ...prepareToken(folder),
    PROXY: findProxy(),
    LOADER: /interpreter: (.*)\]/.exec(headers)?.[1],
  };
  writeFileSync(join(folder, 'all.sh'), `cd '${folder}'; exec > "$1" 2>&1\n${SCRIPT}`);
  execFileSync('sh', ['all.sh', 'expected'], { cwd: folder, env: { ...process.env, ...env } });
  expected = readFileSync(join(folder, 'expected'), 'utf8');
  for (const command of COMMANDS) expect(expected).toContain(`${command}: 7\n`);
}, INSTALL_TIMEOUT_MS);

test.each([
  ['check', 'check', () => []],
  ['drill', 'drill', () => ['--only', 'session-lost']],
  ['run --softhsm', 'run', () => ['--softhsm']],
  ["run --module with p11-kit's proxy", 'run', () => ['--module', findProxy()]],
] as const)(
  'every kind of program has the same output and exit code under %s',
  { timeout: 120_000 },
  async (_, command, options) => {
    using directory = new RunDirectory(command);
    const output = join(folder, 'output');
    rmSync(output, { force: true });
    const words = ['--hsms', '1', ...options(), '--', 'sh', join(folder, 'all.sh'), output];
    const { stderr } = await directory.run(words, env);
    expect(existsSync(output) ? readFileSync(output, 'utf8') : stderr).toBe(expected);
  },
);

test('a Go program without libc may be the command, and the program that it starts is watched', async () => {
  using directory = new RunDirectory('check');
  const child = ['/usr/bin/env', 'pkcs11-tool', '--module', findModuleLibrary(), '-L', '-O'];
  const words = ['--hsms', '1', '--', join(folder, 'go-pie'), ...child];
  const { code, stdout } = await directory.run(words, env);
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringContaining('prepared') });
}, 120_000);

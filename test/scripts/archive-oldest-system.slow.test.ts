// Amazon Linux 2023 and RHEL 9, on which CloudHSM's clients run, have glibc 2.34 and GCC 11.
// @module-tag bwrap
// @module-tag debian
// @module-tag packaging
// @module-tag release
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { inMinimalRoot } from '../support/programs/bare-machine.js';
import { condaPackages } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS, packRelease, unpackArchive } from '../support/programs/release-files.js';
import type { ReleaseFiles } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const LIBRARIES = '/lib/x86_64-linux-gnu';
const root = mkdtempSync(join(tmpdir(), 'keyspan-archive-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

const checkSymbols = (archive: string): Promise<string> =>
  outputIn(packageFile('.'), ['node', 'scripts/archive/check-symbols.mjs', archive]);

/** An archive with one library, which needs a symbol of this version. */
function createArchive(path: string, version: string): string {
  const cwd = temporaryDirectory();
  const run = (program: string, ...words: string[]) => execFileSync(program, words, { cwd });
  writeFileSync(join(cwd, 'system.c'), 'void recent(void) {}');
  writeFileSync(join(cwd, 'versions'), `${version} { global: recent; };`);
  run('cc', '-shared', '-o', 'libsystem.so', 'system.c', '-Wl,--version-script=versions');
  writeFileSync(join(cwd, 'user.c'), 'void recent(void); void use(void) { recent(); }');
  mkdirSync(dirname(join(cwd, 'top', path)), { recursive: true });
  run('cc', '-shared', '-fPIC', '-o', join('top', path), 'user.c', '-L.', '-lsystem');
  run('tar', '-czf', 'archive.tar.gz', 'top');
  return join(cwd, 'archive.tar.gz');
}

test.each([
  ['node_modules/any/index.node', 'GLIBC_2.35', 'GLIBC 2.35'],
  ['dist/native/optional.so', 'GLIBC_ABI_DT_RELR', 'GLIBC 2.36'],
  ['runtime/softhsm2/lib/libany.so.1', 'GLIBCXX_3.4.30', 'GLIBCXX 3.4.30'],
  ['runtime/node', 'UNKNOWN_1', 'UNKNOWN 1'],
])("the release's check refuses a file %s that needs %s", async (path, version, needs) => {
  await expect(checkSymbols(createArchive(path, version))).rejects.toThrow(
    `${path} needs ${needs}`,
  );
});

describe('an archive from Debian 12', { timeout: 180_000 }, () => {
  const isDebian12 = /^VERSION_CODENAME=bookworm$/m.test(readFileSync('/etc/os-release', 'utf8'));
  const applies = isDebian12 && process.arch === 'x64';
  let release: ReleaseFiles;
  let oldSystem: string;

  beforeAll(async () => {
    if (!applies) return;
    release = await packRelease();
    unpackArchive(release, root);
    oldSystem = condaPackages('sysroot_linux-64=2.34', 'libstdcxx-ng=11', 'libgcc-ng=11');
  }, PACK_TIMEOUT_MS);
  beforeEach(({ skip }) => skip(!applies, 'it needs Debian 12 on x64'));

  /** Runs a script in a minimal root that has glibc 2.34, and these libraries of GCC 11. */
  function runOnOldSystem(script: string, compilerLibraries: readonly string[]): Promise<string> {
    const sysroot = join(oldSystem, 'x86_64-conda-linux-gnu/sysroot');
    const glibc = join(sysroot, 'lib64');
    const files = [
      [join(glibc, 'ld-linux-x86-64.so.2'), '/lib64/ld-linux-x86-64.so.2'],
      [join(sysroot, 'usr/bin/getconf'), '/bin/getconf'],
      // the old loader looks only in /lib64
      ...readdirSync(glibc).map((name) => [join(glibc, name), `/lib64/${name}`]),
      [realpathSync(`${LIBRARIES}/libpcre2-8.so.0`), '/lib64/libpcre2-8.so.0'],
      ...compilerLibraries.map((name) => [join(oldSystem, 'lib', name), `/lib64/${name}`]),
      [root, '/opt/keyspan'],
    ];
    const folder = temporaryDirectory();
    const mounts = ['--tmpfs', LIBRARIES, ...files.flatMap((pair) => ['--ro-bind', ...pair])];
    const whole = `export PATH=/opt/keyspan/bin:$PATH KEYSPAN_HOME=$PWD/home\n${script}`;
    return outputIn(folder, [...inMinimalRoot(folder, mounts), 'sh', '-ec', whole]);
  }

  test('has no file that needs more than those systems have', async () => {
    expect(await checkSymbols(release.archive)).toBe('');
    expect(readFileSync(join(root, 'runtime/start-node'), 'utf8')).toContain('oldest=2.34 ');
  });

  test('serves KMS, CloudHSM and SoftHSM2 clients with glibc 2.34', async () => {
    const clients = `cloudhsm-cli user list
      pkcs11-tool --module "$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so" \\
        --pin "$CLOUDHSM_PIN" --keypairgen --key-type EC:prime256v1 --private --usage-sign`;
    const softHsm = `softhsm2-util --init-token --free --label mine --pin 1234 --so-pin 123456
      pkcs11-tool --module /usr/lib64/pkcs11/libsofthsm2.so --list-token-slots`;
    const script = `getconf GNU_LIBC_VERSION
      keyspan up --detach --hsms 2 > /dev/null
      keyspan doctor
      echo 'a letter' | keyspan encrypt - --key "$(keyspan key create)" -o letter
      keyspan hsm kill a
      keyspan decrypt letter
      keyspan down
      unset KEYSPAN_HOME
      keyspan run --hsms 2 --cloudhsm -- sh -ec '${clients}'
      export SOFTHSM2_CONF=$PWD/softhsm2.conf
      echo "directories.tokendir = $PWD" > "$SOFTHSM2_CONF"
      keyspan run --hsms 1 --softhsm -- sh -ec '${softHsm}'`;
    // a slim system has no libatomic
    const output = await runOnOldSystem(script, ['libstdc++.so.6', 'libgcc_s.so.1']);
    expect(output).toMatch(/^glibc 2\.34\n[^]*^a letter$/m);
    expect(output).toMatch(/"username": "admin"[^]*Key pair generated[^]*token label +: mine/);
  });

  test('names the package to install if that system has no C++ library', async () => {
    await expect(runOnOldSystem('keyspan version', [])).rejects.toThrow(
      /^keyspan: Node\.js does not start\. Install the package libstdc\+\+ .*glibc 2\.36.*\n$/,
    );
  });
});

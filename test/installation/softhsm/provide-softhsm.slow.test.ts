// @module-tag bwrap
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { mountLoopDisk } from '../../support/faults/loop-disk.js';
import { expectFlushed } from '../../support/faults/power-failure.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const USUAL = '/usr/lib/softhsm/libsofthsm2.so';
const UTIL = '/usr/bin/softhsm2-util';
const isDebian = existsSync('/usr/bin/apt-get') && existsSync(USUAL);
const LIBRARY = isDebian ? realpathSync(USUAL) : '';
const LIBCRYPTO = join(dirname(dirname(LIBRARY)), 'libcrypto.so.3');
/** The packages may be linked from another checkout, which may be in the hidden /tmp too. */
const CHECKOUT = [packageFile('.'), realpathSync(packageFile('node_modules'))];

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content, { mode: 0o755 });
}

/** A machine without SoftHSM2, a network or package lists. Only its folder is writable. */
class Machine {
  readonly folder: string;
  readonly caches: string;

  constructor(folder = temporaryDirectory()) {
    this.folder = folder;
    this.caches = join(folder, '.cache/keyspan');
    const apt = join(this.folder, 'apt');
    write(`${apt}/sources.list`, `deb [trusted=yes] copy:${this.folder}/archive ./\n`);
    write(`${apt}/status`, '');
    const settings = { 'Dir::Etc': apt, 'Dir::State': apt, 'Dir::State::status': `${apt}/status` };
    const lines = Object.entries(settings).map(([name, value]) => `${name} "${value}";\n`);
    write(`${apt}/settings`, lines.join(''));
    this.addProgram(
      'keyspan',
      `exec ${process.execPath} ${packageFile('dist/cli/keyspan.cjs')} "$@"`,
    );
  }

  addProgram(name: string, script: string): void {
    write(join(this.folder, 'bin', name), `#!/bin/sh\n${script}\n`);
  }

  /** Fills the archive with packages made of the real machine's files. */
  publishSoftHsm(): void {
    const index = [
      this.#publish('softhsm2', UTIL, 'Depends: libsofthsm2\n'),
      this.#publish('libsofthsm2', LIBRARY, 'Depends: libssl3\n'),
      this.#publish('libssl3', LIBCRYPTO, ''),
    ];
    write(join(this.folder, 'archive/Packages'), index.join('\n'));
  }

  #publish(name: string, file: string, depends: string): string {
    const [tree, archive] = [join(this.folder, name), join(this.folder, `archive/${name}.deb`)];
    const about = 'Version: 1\nArchitecture: all\nMaintainer: none\nDescription: a test\n';
    const control = `Package: ${name}\n${about}${depends}`;
    write(join(tree, 'DEBIAN/control'), control);
    for (const path of [join(tree, file), join(tree, USUAL), archive]) {
      mkdirSync(dirname(path), { recursive: true });
    }
    copyFileSync(file, join(tree, file));
    if (file === LIBRARY) symlinkSync(relative(dirname(USUAL), file), join(tree, USUAL));
    execFileSync('dpkg-deb', ['--nocheck', '-Znone', '--build', tree, archive], { stdio: 'pipe' });
    const bytes = readFileSync(archive);
    const digest = createHash('sha256').update(bytes).digest('hex');
    return `${control}Filename: ./${name}.deb\nSize: ${bytes.length}\nSHA256: ${digest}\n`;
  }

  run(script: string, { uid = 1000, hidden = [] as readonly string[] } = {}) {
    const mounts = [
      ['--ro-bind', '/', '/', '--dev', '/dev', '--proc', '/proc', '--tmpfs', '/tmp'],
      ...CHECKOUT.map((path) => ['--ro-bind', path, path]),
      ['--bind', this.folder, this.folder],
      ['--tmpfs', dirname(USUAL), '--tmpfs', dirname(LIBRARY)],
      ...[UTIL, ...hidden].map((path) => ['--ro-bind', '/dev/null', path]),
    ].flat();
    const rights = ['--unshare-all', '--uid', `${uid}`, '--gid', `${uid}`, '--cap-drop', 'ALL'];
    const env = {
      HOME: this.folder,
      PATH: `${this.folder}/bin:${dirname(process.execPath)}:/usr/bin:/bin`,
      APT_CONFIG: join(this.folder, 'apt/settings'),
    };
    const words = [
      ...mounts,
      ...rights,
      '--die-with-parent',
      '--chdir',
      this.folder,
      'bash',
      '-ec',
      script,
    ];
    return spawnSync('bwrap', words, { env, encoding: 'utf8', timeout: 100_000 });
  }
}

describe('without SoftHSM2', { tags: 'debian' }, () => {
  test('the unpacked copy survives a power failure', { tags: 'loop-disk' }, async () => {
    const disk = await mountLoopDisk();
    const machine = new Machine(disk.folder);
    machine.publishSoftHsm();
    machine.run('keyspan doctor --fix');
    const [cache] = readdirSync(machine.caches).filter((name) => name.startsWith('softhsm'));
    await expectFlushed(disk, join('.cache/keyspan', cache));
  });

  test('doctor --fix unpacks it with the libraries that it needs, and everything finds it', () => {
    const machine = new Machine();
    machine.publishSoftHsm();
    const before = machine.run('keyspan run -- true');
    expect(before.stderr).toContain('SoftHSM2 is not installed. Run: keyspan doctor --fix');
    expect(existsSync(machine.caches)).toBe(false);

    // on Debian 13, apt itself needs the library that this test hides
    const libraries = join(machine.folder, 'libssl3', dirname(LIBCRYPTO));
    machine.addProgram('apt-get', `LD_LIBRARY_PATH=${libraries} exec /usr/bin/apt-get "$@"`);
    write(join(machine.folder, 'softhsm2.conf'), `directories.tokendir = ${machine.folder}/t\n`);
    const { status, stdout, stderr } = machine.run(
      `export XDG_CACHE_HOME="$HOME/my caches" SOFTHSM2_CONF=$HOME/softhsm2.conf; mkdir t
      keyspan doctor --fix; keyspan doctor --fix
      keyspan run --hsms 1 --token first:1234 -- softhsm2-util --show-slots
      keyspan run --hsms 1 --softhsm -- sh -ec '
        softhsm2-util --init-token --free --label second --so-pin 5678 --pin 1234
        softhsm2-util --module ${USUAL} --show-slots'`,
      { hidden: [LIBCRYPTO] },
    );
    expect(status, stderr).toBe(0);
    expect(stderr.match(/Downloading SoftHSM2/g)).toHaveLength(1);
    expect(stdout).toMatch(/module is .*my caches\/keyspan\/[^]*Label: +first[^]*Label: +second/);
  }, 120_000);

  test('scripts/up gets it in the same way', () => {
    const machine = new Machine();
    machine.publishSoftHsm();
    const { status, stderr } = machine.run(`cd ${packageFile('.')}; source scripts/lib.sh
      install_modules() { :; }; build() { :; }; ensure_ready`);
    expect(status, stderr).toBe(0);
    expect(readdirSync(machine.caches)).toContainEqual(expect.stringMatching(/^softhsm2-[\w-]+$/));
  });

  test('it is also downloaded if dpkg lists it although its files are gone', () => {
    const machine = new Machine();
    machine.publishSoftHsm();
    const index = readFileSync(join(machine.folder, 'archive/Packages'), 'utf8');
    const installed = index.replaceAll(/^Filename: .*/gm, 'Status: install ok installed');
    write(join(machine.folder, 'apt/status'), installed);
    const { status, stderr } = machine.run('keyspan doctor --fix');
    expect(status, stderr).toBe(0);
  });

  test('a package that differs from its index is refused, and nothing is kept', () => {
    const machine = new Machine();
    machine.publishSoftHsm();
    const file = join(machine.folder, 'archive/libsofthsm2.deb');
    write(file, readFileSync(file).fill(0, 100_000, 100_100));
    const { status, stderr } = machine.run('keyspan doctor --fix');
    expect(stderr).toMatch(/SoftHSM2 could not be downloaded.*Failed to fetch \S+libsofthsm2\.deb/);
    expect([status, readdirSync(machine.caches)]).toEqual([1, []]);
  });

  test.each([
    ['root', 0, ''],
    ['a user whose sudo needs no password', 1000, 'shift; exec "$@"'],
  ])('%s gets it from the package manager', (_, uid, sudo) => {
    const machine = new Machine();
    machine.addProgram('sudo', sudo);
    machine.addProgram('apt-get', `echo "$*" >> calls; [ "$1" = update ] || touch ${USUAL}`);
    const { stdout } = machine.run('keyspan doctor --fix; cat calls', { uid });
    expect(stdout).toContain(`module is ${USUAL}\n`);
    expect(stdout).toMatch(/\nupdate\ninstall -y softhsm2\n$/);
  });

  test("doctor --fix waits while another program holds apt's lock", () => {
    const machine = new Machine();
    machine.addProgram(
      'apt-get',
      `[ "$1" = install ] || exit 0
      [ -e refused ] && exec touch ${USUAL}
      touch refused; echo 'E: Could not get lock /var/lib/dpkg/lock-frontend' >&2; exit 100`,
    );
    const { stdout, stderr } = machine.run('keyspan doctor --fix', { uid: 0 });
    expect(stderr).toContain('Another program is using apt; waiting for up to 5 minutes');
    expect(stdout).toContain(`module is ${USUAL}\n`);
  });

  test('on other systems, a user without privileges is told the command', () => {
    const machine = new Machine();
    machine.addProgram('apk', 'touch called');
    const { status, stderr } = machine.run('PATH=$HOME/bin keyspan doctor --fix');
    expect(stderr).toContain('cannot install SoftHSM2 here. Run: sudo apk add softhsm');
    expect([status, existsSync(join(machine.folder, 'called'))]).toEqual([1, false]);
  });

  test('nothing is installed if KEYSPAN_HSM_MODULE names another library', () => {
    const machine = new Machine();
    const { status, stdout } = machine.run('KEYSPAN_HSM_MODULE=/missing.so keyspan doctor --fix');
    expect(stdout).toContain('KEYSPAN_HSM_MODULE points to a file that does not exist');
    expect([status, existsSync(machine.caches)]).toEqual([1, false]);
  });
});

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { listOnPath } from '../../scripts/testing/programs.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { quoteWord } from '../../src/core/text/shell-words.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

interface Machine {
  /** the packages that apt has. Without them, it has no package lists yet */
  readonly offered?: readonly string[];
  /** further scripts on the PATH, by name; `undefined` removes one */
  readonly programs?: Record<string, string | undefined>;
  readonly system?: string;
}

/** Calls `install_test_tools` as an ordinary user, on a machine with a stand-in for apt. */
function run(tools: string, { offered, programs, system = 'debian bookworm' }: Machine) {
  const folder = temporaryDirectory();
  const log = join(folder, 'installed');
  for (const name of ['cat', 'env', 'mktemp', 'rm', 'true']) {
    symlinkSync(listOnPath(name)[0], join(folder, name));
  }
  const scripts = {
    id: 'echo 1000',
    sudo: 'shift; exec env "$@"',
    'apt-get': `[ "$1" = update ] || { shift 3; echo "$*" >> ${log}; }`,
    'apt-cache': offered
      ? `case " bash ${offered.join(' ')} " in
          *" $2 "*) echo '  Candidate: 2.9.19-1' ;; *) echo '  Candidate: (none)' ;; esac`
      : '',
    ...programs,
  };
  for (const [name, text] of Object.entries(scripts)) {
    if (text !== undefined)
      writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  }
  const script = `set -euo pipefail; source "$0"; read_system() { printf '${system}'; }
    install_test_tools ${tools}`;
  const args = ['--norc', '-c', script, packageFile('scripts/lib.sh')];
  const options = { env: { PATH: folder }, encoding: 'utf8', cwd: packageFile('.') } as const;
  const { status, stderr } = spawnSync('/bin/bash', args, options);
  const installed = existsSync(log) ? readFileSync(log, 'utf8').match(/\S+/g) : [];
  return { status, stderr, installed };
}

function install(offered: readonly string[], programs: Record<string, string> = {}) {
  const { status, stderr, installed } = run('aws chromium', { offered, programs });
  expect(status, stderr).toBe(0);
  const absent: string[] = stderr.match(/\w+(?= cannot be installed here)/g) ?? [];
  // the stand-in for apt puts nothing on the PATH
  const skipped = absent.filter((tool) => !installed?.some((name) => name.startsWith(tool)));
  return { installed, skipped };
}

test.for([
  ['17.0.12', 1],
  ['1.8.0_422', 1],
  ['25', 0],
  ['26-ea', 0],
] as const)('check_jdk with JDK %s exits with %i', ([version, code]) => {
  const script = `set -euo pipefail; source "$0"; have_jdk() { true; }
    javac() { echo 'Picked up JAVA_TOOL_OPTIONS: -Xmx1g' >&2; echo 'javac ${version}'; }
    check_jdk`;
  const args = ['--norc', '-c', script, packageFile('scripts/lib.sh')];
  const { status, stderr } = spawnSync('/bin/bash', args, { encoding: 'utf8' });
  expect(status).toBe(code);
  expect(stderr.includes(`JDK ${version} is too old. Put JDK 25 or newer`)).toBe(code === 1);
});

test.for([
  ['debian bookworm', ''],
  ['debian trixie', 'openjdk-25-jdk-headless'],
])('on %s, require_jdk installs no JDK that it would refuse', ([system, installed]) => {
  const script = `set -euo pipefail; source "$0"; have_jdk() { false; }
    read_system() { printf '${system}'; }
    install_tools() { package_of apt-get "$1"; }
    require_jdk`;
  const args = ['--norc', '-c', script, packageFile('scripts/lib.sh')];
  expect(spawnSync('/bin/bash', args, { encoding: 'utf8' }).stdout).toBe(installed);
});

test.for([
  ['cannot start without it', 'false', 'libatomic.so.1\n'],
  ['starts', 'true', ''],
])('check_node installs libatomic only if needed: Node.js %s', ([, starts, installed]) => {
  const script = `set -euo pipefail; source "$0"; starts=${starts}
    node() { $starts && echo v26.0.0; }
    npm() { true; }
    install_tools() { echo "$@"; starts=true; }
    check_node`;
  const args = ['--norc', '-c', script, packageFile('scripts/lib.sh')];
  const { status, stdout } = spawnSync('/bin/bash', args, { encoding: 'utf8' });
  expect([status, stdout]).toEqual([0, installed]);
});

describe('missing packages', () => {
  const APT = 'apt-get install -y --no-install-recommends';

  test('are named before they are installed', () => {
    const programs = { 'apt-get': 'echo "apt fails"; exit 1' };
    const { status, stderr } = run('jq jdk', { programs });
    expect(stderr).toMatch(/^keyspan: installing .+: jq default-jdk-headless\napt fails/);
    expect(status).toBe(1);
  });

  test('are all in one command for a user without sudo, even without package lists', () => {
    expect(run('jq aws chromium', { programs: { sudo: undefined } })).toEqual({
      status: 1,
      installed: [],
      stderr:
        'keyspan: system packages are missing. Run this as root, then try again:\n' +
        `    apt-get update && ${APT} jq awscli chromium\n`,
    });
  });

  test('are in a command with sudo if that needs a password', () => {
    const { stderr } = run('jq aws', { programs: { sudo: 'exit 1' }, system: 'ubuntu noble' });
    expect(stderr).toContain(`\n    sudo apt-get update && sudo ${APT} jq\n`);
  });

  test("include one from Debian 12's backports in that command", () => {
    const programs = { sudo: undefined, find: '' };
    const ask = (system: string) => run('jq pkcs11-provider', { programs, system }).stderr;
    expect(ask('debian bookworm')).toMatch(/ jq && .+\/install-backport pkcs11-provider\n/);
    expect(ask('debian trixie')).toContain(' jq pkcs11-provider\n');
  });
});

describe.each(['update', 'install'])("while another program holds the lock of apt's %s", (verb) => {
  /** Each pause takes no time, and the lock is released after this many. */
  function installAfter(pauses: number) {
    const count = quoteWord(join(temporaryDirectory(), 'pauses'));
    const readCount = `$(cat ${count} 2>/dev/null || echo 0)`;
    const programs = {
      sleep: `count=${readCount}; echo $((count + 1)) > ${count}`,
      'apt-get': `[ "$1" = ${verb} ] && [ ${readCount} -lt ${pauses} ] || exit 0
        echo 'E: Could not get lock /a/lock. It is held by process 812' >&2; exit 100`,
    };
    return run('jq', { programs });
  }

  test('the set-up waits, and says so once', () => {
    const { status, stderr } = installAfter(3);
    expect(stderr.match(/using apt; waiting for up to 5 minutes/g)).toHaveLength(1);
    expect(status).toBe(0);
  });

  test('the set-up gives up in the end, and names the holder', () => {
    const { status, stderr } = installAfter(1_000);
    expect(stderr).toContain('process 812\nkeyspan: apt is still in use');
    expect(status).toBe(1);
  });
});

describe('on other systems', () => {
  const TOOLS = 'openssl.h pkcs11.h p11-kit-client.so pkcs11-engine p11tool certutil ssh jdk';

  test('dnf is asked for names that outlast its releases', () => {
    const programs = { 'apt-get': undefined, dnf: '', find: '' };
    const { stderr } = run('p11-kit-client.so jdk', { programs });
    expect(stderr).toContain(': /usr/lib64/pkcs11/p11-kit-client.so java-devel\n');
  });

  function askBrew(tools: string, prefix = temporaryDirectory()): string {
    const find = `exec ${quoteWord(listOnPath('find')[0])} "$@"`;
    const programs = { 'apt-get': undefined, brew: `echo ${prefix}`, find };
    return run(tools, { programs }).stderr;
  }

  test('Homebrew is asked for its own formulas', () => {
    expect(askBrew(`${TOOLS} pkcs11-provider`)).toContain(
      ': openssl@3 p11-kit p11-kit libp11 gnutls nss openssh openjdk\n',
    );
  });

  test("Homebrew's headers and libraries are found", () => {
    const prefix = temporaryDirectory();
    for (const path of ['include/openssl/evp.h', 'lib/pkcs11/p11-kit-client.so']) {
      mkdirSync(dirname(join(prefix, path)), { recursive: true });
      writeFileSync(join(prefix, path), '');
    }
    expect(askBrew('openssl.h p11-kit-client.so', prefix)).toBe('');
  });
});

const AWS_2 = 'echo aws-cli/2.31.0';

describe('the AWS CLI and the browser', () => {
  test("are installed from Debian's packages", () => {
    const packages = ['awscli', 'chromium'];
    expect(install(packages)).toEqual({ installed: packages, skipped: [] });
  });

  test('do not stop the tests on Ubuntu 24.04, which has neither package', () => {
    expect(install([])).toEqual({ installed: [], skipped: ['aws', 'chromium'] });
  });

  test("are taken from the PATH, as on GitHub's runners", () => {
    const programs = { aws: AWS_2, 'google-chrome': '' };
    expect(install([], programs)).toEqual({ installed: [], skipped: [] });
  });

  test('do not count version 1 of the AWS CLI', () => {
    expect(install(['awscli'], { aws: 'echo aws-cli/1.42.0' }).installed).toEqual(['awscli']);
  });

  test("do not count Ubuntu's stub for a snap as a browser", () => {
    expect(install([], { aws: AWS_2, 'chromium-browser': 'exit 1' }).skipped).toEqual(['chromium']);
  });

  test('do not stop the tests if installing them fails', () => {
    const programs = { 'apt-get': '[ "$1" = update ]' };
    expect(install(['awscli', 'chromium'], programs).skipped).toEqual(['aws', 'chromium']);
  });
});

import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { launchChromium } from '../../scripts/chromium.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { ConsolePage } from '../support/daemon/console-page.js';
import { outputIn } from '../support/programs/installed-project.js';
import { installTool } from '../support/programs/npm-tool.js';
import { isUnreachable } from '../support/programs/registry.js';

/** Modules that are compiled when they are installed. */
const NATIVE = ['better-sqlite3', 'pkcs11js'];
const INSTALL_MS = 600_000;

let folder: string;
let project: string;
let home: string;
let tarball: string;
let isFound = false;
/** the reason why the package could not be installed, if the network is to blame */
let unreachable: string | undefined;

interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

function run(command: string, args: string[], cwd: string): Promise<Outcome> {
  const NODE_EXTRA_CA_CERTS = process.env['TESTS_CA_CERTS'];
  const env: NodeJS.ProcessEnv = { ...process.env, KEYSPAN_HOME: home, NODE_EXTRA_CA_CERTS };
  // the variables that an outer npm sets for its scripts must not reach the npm that is started
  // here
  for (const name of Object.keys(env)) {
    if (/^npm_(?!config_(registry|cache|offline|nodedir))/i.test(name)) delete env[name];
  }
  return new Promise((resolve) => {
    const options = { cwd, env, maxBuffer: 16 << 20 };
    execFile(command, args, options, (error, stdout, stderr) => {
      const { code = -1 } = (error ?? { code: 0 }) as { code?: unknown };
      resolve({ code: typeof code === 'number' ? code : -1, stdout, stderr });
    });
  });
}

/**
 * Runs the installed program. Only the first call goes through npx, whose lookup takes longer than
 * the program itself.
 */
function keyspan(...args: string[]): Promise<Outcome> {
  const words = isFound ? [join(project, 'node_modules/.bin/keyspan')] : ['npx', '--no', 'keyspan'];
  isFound = true;
  return run(words[0] ?? '', [...words.slice(1), ...args], project);
}

/** Native modules compile for a minute and a half, so those of this checkout are copied. */
async function install(into: string, ...flags: string[]): Promise<Outcome> {
  const quick = ['--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'];
  const installed = await run('npm', ['install', ...quick, ...flags, tarball], into);
  for (const name of installed.code === 0 ? NATIVE : []) {
    const build = join('node_modules', name, 'build');
    cpSync(packageFile(build), join(into, build), { recursive: true });
  }
  return installed;
}

async function expectConsole(url: string): Promise<void> {
  const browser = await launchChromium();
  try {
    const tab = await ConsolePage.open(browser, url);
    await tab.press('Start the load and kill an HSM');
    await tab.sees('served', tab.panel('Failovers'));
    expect(tab.problems).toEqual([]);
  } finally {
    await browser.close();
  }
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'keyspan-package-'));
  project = mkdtempSync(join(folder, 'project-'));
  home = join(folder, 'home');
  writeFileSync(join(project, 'package.json'), '{"name":"somebody","private":true}\n');
  // other tests are running the compiled code, so it must not be rebuilt meanwhile
  const pack = ['pack', '--silent', '--ignore-scripts', '--pack-destination', folder];
  const packed = await run('npm', pack, packageFile('.'));
  expect(packed, packed.stderr).toMatchObject({ code: 0 });
  tarball = join(folder, packed.stdout.trim().split('\n').at(-1) ?? '');
  expect(existsSync(tarball)).toBe(true);
  const installed = await install(project);
  if (installed.code === 0) return;
  if (!isUnreachable(installed.stderr)) {
    expect.unreachable(installed.stderr);
  }
  unreachable = 'the registry cannot be reached';
}, INSTALL_MS);

afterAll(async () => {
  if (existsSync(home)) await keyspan('down', '--delete', '--yes');
  rmSync(folder, { recursive: true, force: true });
}, INSTALL_MS);

describe('the package, installed into an empty folder', () => {
  test('contains what it needs to run, and no development files', ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const root = join(project, 'node_modules', 'keyspan');
    expect(readdirSync(root).sort()).toEqual([
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
      'dist',
      'docs',
      'examples',
      'native-config',
      'package.json',
      'softhsm',
    ]);
    const files = readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' });
    expect(files.filter((name) => /\.(?:map|so)$|^cache/.test(name))).toEqual([]);
    // the licences of packages that are bundled into the programs
    const licences = readFileSync(join(root, 'dist', 'LICENSES.txt'), 'utf8');
    for (const name of ['@peculiar/x509', 'pino', 'preact', 'ws']) {
      expect(licences).toMatch(new RegExp(`^${name} [\\d.]+ \\(MIT\\)$`, 'm'));
    }
  });

  test('compiles its PKCS #11 module on first use at the latest', async ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const root = join(project, 'node_modules', 'keyspan');
    const module = join(root, 'dist/pkcs11-module/libkeyspan_pkcs11.so');
    const told = await keyspan('pkcs11', 'env', '--json', '--socket', '/nowhere.sock');
    expect(told, told.stderr).toMatchObject({ code: 0, stderr: '' });
    expect(JSON.parse(told.stdout)).toMatchObject({ KEYSPAN_PKCS11_MODULE: module });
    rmSync(module);
    // the script that npm runs unless install scripts are disabled
    const installed = await run('npm', ['run', '--silent', 'install'], root);
    expect(installed, installed.stderr).toMatchObject({ code: 0 });
    const { ino } = statSync(module);
    await run(process.execPath, ['native-config/install.mjs'], root);
    expect(statSync(module).ino, 'a current module stays').toBe(ino);
  });

  test(
    'runs a cluster with one command, and serves its console',
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      const up = await keyspan('up', '--ephemeral', '--detach', '--json');
      expect(up, up.stderr).toMatchObject({ code: 0 });
      expect(JSON.parse(up.stdout)).toMatchObject({ state: 'READY', ephemeral: true });
      const random = await keyspan('call', 'GenerateRandom', '{"NumberOfBytes":32}');
      expect(random, random.stderr).toMatchObject({ code: 0 });
      const { Plaintext } = JSON.parse(random.stdout) as { Plaintext: string };
      expect(Buffer.from(Plaintext, 'base64')).toHaveLength(32);
      await expectConsole((await keyspan('console', '--url')).stdout.trim());
      const down = await keyspan('down');
      expect(down, down.stderr).toMatchObject({ code: 0 });
      expect(existsSync(home) ? readdirSync(home) : []).toEqual([]);
      // the next start will find cached compiled code
      const cached = readdirSync(join(project, 'node_modules/keyspan/dist/cache')).join('\n');
      for (const part of ['cli-keyspan-program', 'daemon-program-daemon', 'hsm-program-main']) {
        expect(cached).toContain(`${part}.cjs`);
      }
    },
    INSTALL_MS,
  );

  test(
    'exports the client library',
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      const program = `
      import { KeyspanClient, KeyspanError } from 'keyspan';
      const refused = await KeyspanClient.connect({ endpoints: [] }).catch((error) => error);
      process.stdout.write(String(refused instanceof KeyspanError));
    `;
      const args = ['--input-type=module', '--eval', program];
      const outcome = await run(process.execPath, args, project);
      expect(outcome).toMatchObject({ code: 0, stdout: 'true' });
    },
    INSTALL_MS,
  );

  test('has one copy of each class, for all entry points, import and require', async ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const program = `(async () => {
      const { KeyspanError } = require('keyspan');
      for (const testing of [require('keyspan/testing'), await import('keyspan/testing')]) {
        const error = await testing.connectKeyspan().catch((error) => error);
        console.log(error instanceof KeyspanError);
      }
      console.log((await import('keyspan')).KeyspanError === KeyspanError);
    })()`;
    const outcome = await run(process.execPath, ['--eval', program], project);
    expect(outcome).toMatchObject({ code: 0, stdout: 'true\ntrue\ntrue\n' });
  });

  test('has the right types for every way to load it', async ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const attw = await installTool('@arethetypeswrong/cli@0.18.5', 'attw');
    const { code, stdout } = await run(attw, [tarball], folder);
    expect(stdout).toContain('No problems found');
    expect(code).toBe(0);
  });

  test(
    'has an example for vitest that works in a copy, as its README says',
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      const copy = join(folder, 'example');
      cpSync(join(project, 'node_modules/keyspan/examples/vitest'), copy, { recursive: true });
      expect(readFileSync(join(copy, 'README.md'), 'utf8')).toMatch(
        /npm install --save-dev \S+tgz/,
      );
      const installed = await install(copy, '--save-dev');
      expect(installed, installed.stderr).toMatchObject({ code: 0 });
      expect(await outputIn(copy, ['npm', 'test'])).toMatch(/Tests +2 passed/);
    },
    INSTALL_MS,
  );
});

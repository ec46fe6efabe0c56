// @module-tag bwrap
// @module-tag packaging
// @module-tag release
import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, inject, test } from 'vitest';
import { launchChromium } from '../../scripts/testing/chromium.mjs';
import { ARTIFACTS } from '../../src/native-files/artifacts.js';
import { currentPlatform } from '../../src/native-files/platform.js';
import { packageFile } from '../../src/core/package-file.js';
import { ConsolePage } from '../support/daemon/console-page.js';
import { onBareMachine, type MachineOptions } from '../support/programs/bare-machine.js';
import { outputIn } from '../support/programs/installed-project.js';
import { installTool } from '../support/programs/npm-tool.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { readFiles } from '../support/tidy.js';

const INSTALL_MS = 600_000;
const QUICK = ['--prefer-offline', '--no-audit', '--no-fund'];

/** A KMS operation, and a PKCS #11 operation in the profile that also needs koffi. */
const OPERATIONS = [
  ['node_modules/.bin/keyspan', 'run', '--hsms', '1', '--pkcs11-profile', 'softhsm'],
  ['--token', 'test:1234', '--', 'sh', '-ec'],
  `node_modules/.bin/keyspan call CreateKey '{"KeySpec":"ML_DSA_44","KeyUsage":"SIGN_VERIFY"}'
  pkcs11-tool --module "$KEYSPAN_PKCS11_MODULE" --pin 1234 --keypairgen --key-type EC:prime256v1`,
].flat();
const OPERATED = /"KeyState": "Enabled"[^]*Key pair generated/;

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
  const NODE_EXTRA_CA_CERTS = inject('caCertificates');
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

function runBare(
  words: readonly string[],
  cwd: string,
  options: Omit<MachineOptions, 'folder'> = {},
): Promise<Outcome> {
  const [sandbox = '', ...args] = onBareMachine({ folder, ...options });
  return run(sandbox, [...args, ...words], cwd);
}

function createProject(): string {
  const created = mkdtempSync(join(folder, 'project-'));
  writeFileSync(join(created, 'package.json'), '{"name":"somebody","private":true}\n');
  return created;
}

/** Install scripts are allowed, so one that needs a compiler would fail. */
const install = (into: string, node = process.execPath): Promise<Outcome> =>
  runBare(['npm', 'install', ...QUICK, tarball], into, { node, isOnline: true });

async function expectOperations(cwd: string, options?: Omit<MachineOptions, 'folder'>) {
  const outcome = await runBare(OPERATIONS, cwd, options);
  expect(outcome, outcome.stderr).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(OPERATED) as string,
  });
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
  project = createProject();
  home = join(folder, 'home');
  ({ tarball } = await packRelease());
  const installed = await install(project);
  if (installed.code === 0) return;
  if (!isExcusedOutage(installed.stderr)) {
    expect.unreachable(installed.stderr);
  }
  unreachable = 'the registry cannot be reached';
}, PACK_TIMEOUT_MS);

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
      'SECURITY.md',
      'dist',
      'docs',
      'examples',
      'jce',
      'native-config',
      'package.json',
      'softhsm',
    ]);
    const files = readdirSync(join(root, 'dist'), { recursive: true, encoding: 'utf8' });
    const unbundled = /\.(?:map|js)$|^cache|^(?!library).*\.d\.ts$/;
    const scripts = readdirSync(packageFile('dist/console/pages'))
      .filter((name) => name.endsWith('.js'))
      .map((name) => `console/pages/${name}`);
    expect(files.filter((name) => unbundled.test(name)).toSorted()).toEqual(scripts.toSorted());
    const code = readFiles(packageFile('.'), ['src']).map(({ text }) => text);
    const named = code.join('').match(/(?<=')dist\/[\w./-]+(?=')/g) ?? [];
    // configurations of earlier versions have this path
    const needed = [...named, 'dist/pkcs11-module/libkeyspan_pkcs11.so', 'dist/sbom.cdx.json'];
    needed.push(...Object.values(ARTIFACTS).flatMap(({ sources }) => sources));
    expect(needed.filter((path) => !existsSync(join(root, path)))).toEqual([]);
    // the licences of packages that are bundled into the programs
    const licences = readFileSync(join(root, 'dist', 'LICENSES.txt'), 'utf8');
    for (const name of ['@peculiar/x509', 'graphene-pk11', 'koffi', 'pkcs11js', 'preact', 'ws']) {
      expect(licences).toMatch(new RegExp(`^${name} [\\d.]+ \\(MIT\\)$`, 'm'));
    }
  });

  test('has no install scripts, and neither have its dependencies', ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const lock = readFileSync(join(project, 'package-lock.json'), 'utf8');
    expect(lock).toContain('"node_modules/keyspan"');
    expect(lock).not.toContain('hasInstallScript');
  });

  test('works for an unprivileged user without a compiler', async ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    await expectOperations(project);
  });

  test('works with pnpm, without approving builds', { timeout: INSTALL_MS }, async ({ skip }) => {
    skip(unreachable !== undefined, unreachable);
    const [pnpm, other] = [await installTool('pnpm@10.34.10', 'pnpm'), createProject()];
    const options = ['--config.strict-dep-builds=true', '--config.update-notifier=false'];
    const installed = await run(
      pnpm,
      ['add', '--store-dir', '../pnpm', ...options, tarball],
      other,
    );
    expect(installed, installed.stdout).toMatchObject({ code: 0 });
    expect(await outputIn(other, OPERATIONS, { KEYSPAN_HOME: '' })).toMatch(OPERATED);
  });

  test(
    'compiles what is damaged or missing, or says that it cannot',
    { timeout: INSTALL_MS },
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      const copy = createProject();
      cpSync(project, copy, { recursive: true, verbatimSymlinks: true });
      const native = join(copy, 'node_modules/keyspan/dist/native', currentPlatform());
      // loading this would end the process with SIGBUS
      truncateSync(join(native, ARTIFACTS.binding.file), 5_000);
      rmSync(join(native, ARTIFACTS.module.file));
      const { code, stderr } = await runBare(OPERATIONS, copy);
      expect(stderr).toMatch(/^.*pkcs11js\.node is damaged .* needs a C\+\+ compiler.*\n$/);
      expect(code).toBe(125);
      await expectOperations(copy, { hasCompilers: true });
      expect(existsSync(join(native, ARTIFACTS.module.file))).toBe(true);
    },
  );

  test(
    'runs a cluster with one command, and serves its console',
    { tags: 'chrome', timeout: INSTALL_MS },
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      expect((await keyspan('version')).stdout).toContain('(npm tarball in ');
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
    // vitest itself cannot be required
    for (const scope of [
      ['--exclude-entrypoints', 'vitest'],
      ['--profile', 'esm-only', '--entrypoints', 'vitest'],
    ]) {
      const { code, stdout } = await run(attw, [tarball, ...scope], folder);
      expect(code, stdout).toBe(0);
    }
  });

  test(
    'has examples for vitest that work as its README and the console say',
    async ({ skip }) => {
      skip(unreachable !== undefined, unreachable);
      const copy = join(folder, 'example');
      cpSync(join(project, 'node_modules/keyspan/examples/vitest'), copy, { recursive: true });
      expect(readFileSync(join(copy, 'README.md'), 'utf8')).toMatch(
        /npm install --save-dev \S+tgz/,
      );
      const install = ['install', ...QUICK, '--ignore-scripts', '--save-dev', tarball];
      const installed = await run('npm', install, copy);
      expect(installed, installed.stderr).toMatchObject({ code: 0 });
      // its own build would download the headers of Node.js
      const binding = 'node_modules/pkcs11js/build/Release/pkcs11.node';
      cpSync(packageFile(binding), join(copy, binding));
      // the console's pages are bundled, so `dist` has no such module
      const { KITS } = await import(packageFile('src/console/pages/connect/kit-snippets.ts'));
      const { name, text } = KITS.find(({ id }) => id === 'vitest').file;
      writeFileSync(join(copy, name), text);
      expect(await outputIn(copy, ['npm', 'test'])).toMatch(/Tests +7 passed/);
    },
    INSTALL_MS,
  );
});

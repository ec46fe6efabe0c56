// Each example runs as its README says, with the packed kits and outside the checkout. The files in
// `additions` take its SDK through a key store, in an installation that the examples share.
// @module-tag jdk
// @module-tag maven
// @module-tag release
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { extendEnvironment, pypiPackages } from '../support/programs/current-python.js';
import { goProgram, QUICK_BUILD } from '../support/programs/go.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { QUICK_START } from '../support/programs/java-scene.js';
import { provideKits, type Kits } from '../support/programs/kits.js';
import { step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

type Variables = Readonly<Record<string, string>>;

const PASSWORD = 'kmsPswd1';

let kits: Kits;
let daemon: DaemonFixture;
beforeAll(async () => {
  kits = await provideKits();
  daemon = await DaemonFixture.start({ hsms: 1 });
}, INSTALL_TIMEOUT_MS);
afterAll(() => daemon?.[Symbol.asyncDispose]());

async function command(line: string, input = ''): Promise<string> {
  const options = { home: daemon.home.root, input: Buffer.from(input) };
  const { code, stdout, stderr } = await keyspan(line.split(' '), options);
  expect(code, stderr).toBe(0);
  return stdout.toString();
}

/** Creates a cluster that is ready for a key store. */
async function prepareCluster(): Promise<Variables> {
  const { id } = JSON.parse(await command('cluster create --initialize --json')) as { id: string };
  await command(`user create kmsuser --cluster ${id}`, PASSWORD);
  const env = JSON.parse(await command(`env --cluster ${id} --json`)) as Variables;
  return {
    SHARED_ENDPOINT: env['AWS_ENDPOINT_URL'] ?? '',
    SHARED_CLUSTER: id,
    SHARED_TRUST_ANCHOR: readFileSync(env['KEYSPAN_CA'] ?? '', 'utf8'),
    SHARED_PASSWORD: PASSWORD,
  };
}

/** @param addition where the project gets the file of that name from `additions` */
function copyExample(name: string, kit: string, addition: string): string {
  const project = temporaryDirectory();
  cpSync(packageFile(`examples/${name}`), project, { recursive: true });
  cpSync(packageFile(`test/examples/additions/${basename(addition)}`), join(project, addition));
  symlinkSync(kit, join(project, basename(kit)));
  return project;
}

async function followReadme(project: string, env: Variables): Promise<string> {
  const readme = readFileSync(join(project, 'README.md'), 'utf8');
  const [, script = 'false'] = /```sh\n([^`]+)```/.exec(readme) ?? [];
  const output = await outputIn(project, ['bash', '-ec', `exec 2>&1\n${script}`], {
    KEYSPAN_HOME: '',
    ...env,
  });
  expect(output).not.toContain('would refuse');
  return output;
}

const pathWith = (...folders: string[]): string =>
  [...folders, process.env['PATH']].join(delimiter);

/** A new virtual environment that already sees the example's requirements. */
function preparePython(): Variables {
  const requirements = readFileSync(packageFile('examples/pytest/requirements.txt'), 'utf8');
  const venv = temporaryDirectory();
  extendEnvironment(pypiPackages(requirements.match(/^[^#\s]+/gm) ?? []), venv);
  for (const name of ['pip', 'pytest']) {
    const script = `#!/bin/sh\nexec python -m ${name} "$@"\n`;
    writeFileSync(join(venv, 'bin', name), script, { mode: 0o755 });
  }
  return { PATH: pathWith(join(venv, 'bin')), PIP_DISABLE_PIP_VERSION_CHECK: '1' };
}

/** Maven would keep the first kit of a version for good, so only other groups use its cache. */
function prepareMaven(): Variables {
  const repository = temporaryDirectory();
  for (const group of ['com', 'commons-io', 'io', 'org', 'software']) {
    const cached = join(homedir(), '.m2/repository', group);
    mkdirSync(cached, { recursive: true });
    symlinkSync(cached, join(repository, group));
  }
  return {
    MAVEN_OPTS: `${process.env['MAVEN_OPTS'] ?? ''} -Dmaven.repo.local=${repository}`,
    JAVA_TOOL_OPTIONS: QUICK_START,
  };
}

test(
  'the example for Go passes',
  async () => {
    const project = copyExample('go', kits.go, 'shared_test.go');
    const archive = temporaryDirectory();
    using temporary = new RunDirectory();
    await outputIn(archive, ['tar', 'xzf', kits.archive, '--strip-components=1']);
    const output = await followReadme(project, {
      ...(await prepareCluster()),
      PATH: pathWith(join(archive, 'bin'), dirname(goProgram())),
      // conda-forge's Go has cgo switched off
      CGO_ENABLED: '1',
      CC: 'cc',
      GOFLAGS: `${QUICK_BUILD} -v`,
      TMPDIR: temporary.path,
    });
    // Go has no hook after the last test, so the installation stops only when the runner is gone
    await temporary.isEmpty();
    expect(output.match(/^--- PASS/gm)).toHaveLength(6);
  },
  INSTALL_TIMEOUT_MS,
);

test(
  "the examples for Python and Java pass, and decrypt each other's messages",
  async () => {
    const { KeyMetadata } = JSON.parse(await command('call CreateKey')) as {
      KeyMetadata: { Arn: string };
    };
    const shared = { SHARED_KEY: KeyMetadata.Arn, SHARED_FOLDER: temporaryDirectory() };
    const python = copyExample('pytest', kits.wheel, 'test_shared.py');
    const env = { ...shared, ...(await prepareCluster()), ...preparePython() };

    await step('Python', async () => {
      const PYTEST_ADDOPTS = '-k "not read_from_java"';
      expect(await followReadme(python, { ...env, PYTEST_ADDOPTS })).toContain('6 passed');
    });
    await step('Java', async () => {
      const project = copyExample('java', kits.maven, 'src/test/java/letters/SharedTest.java');
      const own = { ...shared, ...(await prepareCluster()), ...prepareMaven() };
      expect(stripVTControlCharacters(await followReadme(project, own))).toContain(
        'Tests run: 7, Failures: 0, Errors: 0',
      );
    });
    await step('Python reads the answer', async () => {
      const output = await outputIn(python, ['pytest', '-k', 'read_from_java'], env);
      expect(output).toContain('1 passed');
    });
  },
  INSTALL_TIMEOUT_MS,
);

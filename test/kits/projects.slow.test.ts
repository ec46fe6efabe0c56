// Adopts each kit in a project with the manual's own lines, and uses it as a team would.
// @module-tag jdk
// @module-tag maven
// @module-tag release
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { currentPlatform } from '../../src/native-files/platform.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { pythonProgram } from '../support/programs/current-python.js';
import { goProgram, QUICK_BUILD } from '../support/programs/go.js';
import {
  condaPackages,
  INSTALL_TIMEOUT_MS,
  installOnce,
} from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { QUICK_START } from '../support/programs/java-scene.js';
import { provideKits, type Kits } from '../support/programs/kits.js';
import { step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const INSTALLING = { timeout: INSTALL_TIMEOUT_MS };
const recipe = loadRecipes('docs/guides/test-kits.md');

function readExample(heading: string, language: string): string {
  const [block = ''] = blocksByHeading('docs/guides/test-kits.md', language).get(heading) ?? [];
  return block.replace('linux-x64-glibc', currentPlatform());
}

let kits: Kits;
beforeAll(async () => void (kits = await provideKits()), INSTALL_TIMEOUT_MS);

class Project {
  readonly folder = temporaryDirectory();
  readonly #env: NodeJS.ProcessEnv;

  constructor(kit: string, env: NodeJS.ProcessEnv) {
    symlinkSync(kit, join(this.folder, basename(kit)));
    this.#env = { AWS_EC2_METADATA_DISABLED: 'true', ...env };
  }

  write(name: string, text: string): void {
    const path = join(this.folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }

  run(script: string): Promise<string> {
    return outputIn(this.folder, ['bash', '-ec', script], this.#env);
  }
}

const pathWith = (folder: string): string => `${folder}${delimiter}${process.env['PATH']}`;

const expectRegion = (region: string): string =>
  `def test_region(keyspan):\n    assert keyspan.aws["region_name"] == "${region}"\n`;

test('a project of uv', INSTALLING, async () => {
  const project = new Project(kits.wheel, {
    PATH: pathWith(join(condaPackages('uv'), 'bin')),
    UV_PYTHON: pythonProgram(),
    UV_PYTHON_DOWNLOADS: 'never',
    UV_CACHE_DIR: temporaryDirectory(),
  });
  project.write('pytest.ini', readExample('Test with pytest', 'ini'));
  project.write('tests/seed.yaml', 'keys: [{ aliases: [app] }]');
  project.write('tests/test_manual.py', readExample('Test with pytest', 'python'));
  const adopt = recipe('Add the wheel with uv').replace('x86_64', '$(uname -m)');
  expect(await project.run(`uv init --bare --name app\n${adopt}`)).toContain('1 passed');

  await step("from a subfolder, with the wheel's own command", async () => {
    project.write('keyspan.config.yaml', 'region: eu-west-1');
    project.write('tests/test_region.py', expectRegion('eu-west-1'));
    const script = 'cd tests; KEYSPAN_COMMAND=../.venv/bin/keyspan uv run pytest';
    expect(await project.run(script)).toContain('2 passed');
  });
  await step("from the top, with a package's own settings", async () => {
    project.write('billing/pytest.ini', '[pytest]');
    project.write('billing/keyspan.config.yaml', 'hsms: 1\nregion: eu-west-2');
    project.write('billing/test_billing.py', expectRegion('eu-west-2'));
    expect(await project.run('uv run pytest billing')).toContain('1 passed');
  });
  await step('a Mac installs it without Keyspan', async () => {
    const sync = 'uv sync --locked --python-platform aarch64-apple-darwin';
    expect(await project.run(sync)).toContain('- keyspan==');
  });
});

const SEEDING_TEST = `package app
import ("testing"; "example.com/app/internal/keyspan")
func TestSeeds(t *testing.T) { keyspan.Start(t).Seed("added.yaml") }`;

test('a Go library in a subfolder of its repository', INSTALLING, async () => {
  using temporary = new RunDirectory();
  const project = new Project(kits.go, {
    PATH: pathWith(dirname(goProgram())),
    KEYSPAN_COMMAND: packageFile('dist/cli/keyspan.cjs'),
    GOPROXY: 'off',
    GOTOOLCHAIN: 'local',
    GOFLAGS: QUICK_BUILD,
    TMPDIR: temporary.path,
  });
  project.write('app/go.mod', 'module example.com/app\ngo 1.27\n');
  project.write('app/app.go', 'package app');
  project.write('app/app_test.go', readExample('Test with Go', 'go'));
  project.write('app/seed_test.go', SEEDING_TEST);
  project.write('keyspan.config.yaml', 'hsms: 2\nseed: seed.yaml');
  for (const seed of ['seed.yaml', 'app/added.yaml']) project.write(seed, 'keys: []');
  await project.run(`mkdir .git; mv go-keyspan-* app; cd app\n${recipe('Test with Go')}`);

  await step('its users do not need the kit, and Windows does not build it', async () => {
    project.write('user/go.mod', 'module user\ngo 1.27\nreplace example.com/app => ../app\n');
    project.write('user/user.go', 'package user\nimport _ "example.com/app"');
    expect(await project.run('cd user; go mod tidy; go list -m all')).not.toContain('keyspan');
    expect(await project.run('cd app; GOOS=windows go list ./...')).toBe('example.com/app\n');
  });

  const runTests = (): Promise<string> => project.run('cd app; go test .');
  await runTests();
  for (const [file, text] of [
    ['app/added.yaml', 'keys: [{ aliases: [added] }]'],
    ['seed.yaml', 'keys: [{ aliases: [first] }]'],
    ['keyspan.config.yaml', 'hsms: 1'],
    ['app/keyspan.config.yaml', 'hsms: 1'],
  ] as const) {
    expect(await runTests(), file).toContain('(cached)');
    project.write(file, text);
    expect(await runTests(), file).not.toContain('(cached)');
  }
  const withVariable = project.run('cd app; KEYSPAN_ACCESS_KEY_ID=! go test .');
  await expect(withVariable).rejects.toThrow('The variable KEYSPAN_ACCESS_KEY_ID must be');
  await temporary.isEmpty();
});

const nameArtifact = (group: string, artifact: string, version: string): string =>
  `<groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version>`;
const PARENT = nameArtifact('shop', 'parent', '1');
const MODULE = `<project><modelVersion>4.0.0</modelVersion>
  <parent>${PARENT}</parent><artifactId>app</artifactId>
  <dependencies>
    <dependency>${nameArtifact('com.amazonaws', 'aws-java-sdk-kms', '1.12.780')}</dependency>
    <dependency>${nameArtifact('software.amazon.awssdk', 'kms', '2.28.0')}</dependency>
  </dependencies></project>`;

test('a Maven project with a parent POM and old SDKs', INSTALLING, async () => {
  const repository = installOnce('maven-for-projects', () => undefined);
  const forgetKit = (): void =>
    rmSync(join(repository, 'keyspan'), { recursive: true, force: true });
  const env = { XDG_CACHE_HOME: temporaryDirectory(), JAVA_TOOL_OPTIONS: QUICK_START };
  const project = new Project(kits.maven, env);
  project.write(
    'pom.xml',
    `<project><modelVersion>4.0.0</modelVersion>${PARENT}<packaging>pom</packaging>
      <modules><module>app</module></modules>${readExample('Test with JUnit', 'xml')}</project>`,
  );
  project.write('app/pom.xml', MODULE);
  const sources =
    blocksByHeading('test/manual/walkthroughs/old-java-sdks.md', 'java').get('Old SDKs for Java') ??
    [];
  for (const [index, source] of sources.entries())
    project.write(`app/src/test/java/Version${index + 1}Test.java`, source);
  const mvn = `mvn --batch-mode -Dmaven.repo.local='${repository}'`;
  forgetKit();
  const output = await project.run(`${recipe('Test with JUnit')}\ncd app; ${mvn} test`);
  expect(output).toContain('Tests run: 2, Failures: 0, Errors: 0');

  await step('behind a mirror', async () => {
    // the mirror is empty, but its id lets Maven use what it has downloaded from Central
    const mirror = `<id>central</id><url>file://${temporaryDirectory()}</url>`;
    const compile = (mirrorOf: string): Promise<string> => {
      const entry = `<mirror>${mirror}<mirrorOf>${mirrorOf}</mirrorOf></mirror>`;
      project.write('settings.xml', `<settings><mirrors>${entry}</mirrors></settings>`);
      return project.run(`${mvn} --settings settings.xml test-compile`);
    };
    forgetKit();
    await compile('*,!keyspan');
    forgetKit();
    await expect(compile('*')).rejects.toThrow('keyspan:keyspan-junit');
    const unpack = loadRecipes('docs/reference/kit-protocol.md')('Behind a Maven mirror');
    await project.run(unpack.replaceAll('~/.m2/repository', repository));
    await compile('*');
  });
});

test('a Gradle project', INSTALLING, async () => {
  const project = new Project(kits.maven, {
    GRADLE_USER_HOME: installOnce('gradle-home', () => undefined),
    XDG_CACHE_HOME: temporaryDirectory(),
    JAVA_TOOL_OPTIONS: QUICK_START,
  });
  project.write('settings.gradle', '');
  project.write('build.gradle', readExample('Build with Gradle', 'gradle'));
  const source = readExample('Test with JUnit', 'java');
  project.write('src/test/java/FailoverTest.java', source);
  const failing =
    '@keyspan.junit.KeyspanTest("--token=app:1") class BadPin extends FailoverTest {}';
  project.write('src/test/java/BadPin.java', failing);
  const classes = 'src/test/java/Classes.java';
  cpSync(packageFile(`test/kits/puppets/java/${classes}`), join(project.folder, classes));
  await project.run(recipe('Test with JUnit'));
  const listKit = (): unknown[] =>
    readdirSync(join(project.folder, 'keyspan-maven'), { recursive: true });
  const before = listKit();

  const gradle = join(condaPackages('gradle=9'), 'bin/gradle');
  const tests = '--tests FailoverTest --tests BadPin --tests Class5';
  const output = await project.run(`! '${gradle}' --no-daemon test ${tests}`);
  expect(output).toContain('3 tests completed, 2 failed');
  expect(output).toContain('Keyspan did not start: The PIN of --token ');
  expect(output).toMatch(/Class5: Keyspan refused during this test:\n.*C_Login/);
  expect(listKit()).toEqual(before);
});

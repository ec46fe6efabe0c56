// Installs each built kit outside the checkout, as docs/guides/test-kits.md says, and runs the
// scenarios.
// @module-tag jdk
// @module-tag maven
// @module-tag python
// @module-tag release
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { currentPlatform } from '../../src/native-files/platform.js';
import { FLAGS } from '../../src/settings/flags.js';
import { packageFile } from '../../src/core/package-file.js';
import { extendEnvironment, pypiPackages } from '../support/programs/current-python.js';
import { goProgram, QUICK_BUILD } from '../support/programs/go.js';
import { installOnce } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { provideKits, type Kits } from '../support/programs/kits.js';
import { PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS } from '../support/step.js';
import { choose } from './chosen-tests.js';
import { expectAttemptsJudged, REFUSING_DRILL } from './failed-attempts.js';
import { PROTOCOL_SCENARIOS } from './protocol-scenarios.js';
import { IDLE_FAULTS, SCENARIOS, type Runner } from './scenarios.js';
import { expectHooksLeftOut, NORMAL_RUN } from './set-up-changes.js';

const PUPPETS = packageFile('test/kits/puppets');
const PAGE = readFileSync(packageFile('docs/guides/test-kits.md'), 'utf8');
const readExample = (language: string): string =>
  new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'ms').exec(PAGE)?.[1] ?? '';

let kits: Kits;
let top: string;
/** has a `node` that fails */
let PATH: string;
const keyspan = (): string => join(top, 'archive/bin/keyspan');

function write(path: string, text: string, mode = 0o644): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text, { mode });
}

function createProject(language: string): string {
  const folder = join(top, language);
  cpSync(join(PUPPETS, language), folder, { recursive: true });
  return folder;
}

beforeAll(async () => {
  kits = await provideKits();
  top = mkdtempSync(join(tmpdir(), 'keyspan-kits-'));
  write(join(top, 'bin/node'), '#!/bin/sh\nexit 127\n', 0o755);
  PATH = [join(top, 'bin'), process.env['PATH']].join(delimiter);
  mkdirSync(join(top, 'archive'));
  execFileSync('tar', ['-xzf', kits.archive, '-C', join(top, 'archive'), '--strip-components=1']);
}, PACK_TIMEOUT_MS);
afterAll(() => rmSync(top, { recursive: true, force: true }));

const outputOfFailure = (...command: Parameters<typeof outputIn>): Promise<string> =>
  outputIn(...command).catch(String);

/** All kits share the engine of `keyspan/testing`, which runs each of its scenarios. */
const KIT_SCENARIOS = [
  ...sample(Object.entries(SCENARIOS), 1),
  ...sample(Object.entries(PROTOCOL_SCENARIOS), 1),
  IDLE_FAULTS,
];

function runScenarios(runner: Runner, scenarios = KIT_SCENARIOS): void {
  for (const [title, scenario] of scenarios)
    test(title, MANY_STEPS, () => scenario(runner, keyspan()));
}

test("the console shows the manual's tests", async () => {
  // the console's pages are bundled, so `dist` has no such module
  const snippets = packageFile('src/console/pages/connect/kit-snippets.ts');
  const { KITS } = (await import(snippets)) as { KITS: { file: { text: string } }[] };
  const examples = ['python', 'java', 'go'].map(readExample);
  expect(KITS.slice(0, 3).map(({ file }) => `${file.text}\n`)).toEqual(examples);
});

describe('keyspan/testing', () => {
  const puppet = [join(PUPPETS, 'javascript/puppet.mjs'), packageFile('dist/library/testing.mjs')];
  runScenarios(
    (options, workers) => ({
      command: [process.execPath, ...puppet, ...(options === '' ? [] : [`${workers}`])],
      folder: top,
      env: { ...process.env, PUPPET_OPTIONS: options },
    }),
    [...Object.entries(SCENARIOS), IDLE_FAULTS],
  );
});

describe('the Python kit', () => {
  let folder: string;
  let tools: string;
  const bin = (name: string): string => join(folder, 'venv/bin', name);
  beforeAll(async () => {
    folder = createProject('python');
    const forTests = ['pytest==9.2.0', 'pytest-xdist==3.9.0', 'boto3==1.45.16', 'moto==5.2.7'];
    const neighbors = ['pyfakefs==6.3.2', 'freezegun==1.5.5', 'pytest-socket==0.8.1'];
    const retries = 'pytest-rerunfailures==16.7';
    tools = pypiPackages([...forTests, ...neighbors, retries, 'mypy==2.5.0', 'ruff==0.17.9']);
    extendEnvironment(tools, join(folder, 'venv'));
    await outputIn(folder, [bin('python'), '-m', 'pip', 'install', '--no-index', kits.wheel]);
  }, PACK_TIMEOUT_MS);

  runScenarios((options, workers) => ({
    command: [
      bin('python'),
      '-m',
      'pytest',
      'test_puppet.py',
      `--keyspan-options=${options}`,
    ].concat(workers > 1 ? ['-n', `${workers}`, '--dist=each'] : []),
    folder,
    env: { ...process.env, PATH },
  }));

  test("passes the manual's test, and has the command", MANY_STEPS, async () => {
    write(join(folder, 'test_manual.py'), readExample('python'));
    const pytest = [bin('python'), '-m', 'pytest', '-W', 'error', 'test_manual.py'];
    expect(await outputIn(folder, pytest, { PATH })).toContain('1 passed');
    expect(await outputIn(folder, [bin('keyspan'), 'version'], { PATH })).toContain('archive');
  });

  test('serves and reports on fixtures of every scope', MANY_STEPS, async () => {
    const AWS_CONFIG_FILE = join(folder, 'aws-config');
    write(AWS_CONFIG_FILE, '[default]\nignore_configured_endpoint_urls = true\n');
    const pytest = [
      bin('python'),
      '-m',
      'pytest',
      '--keyspan-options=--hsms=1',
      'test_fixtures.py',
    ];
    const output = await outputOfFailure(folder, pytest, { PATH, AWS_CONFIG_FILE });
    expect(output).toContain('1 failed, 8 passed, 3 errors');
    expect(output.match(/(?<=^The fault for .*::)\w+(?= never fired)/gm)).toEqual([
      'test_fails_for_its_fault',
    ]);
    const reported = [...output.matchAll(/refused during this test:\n.*\n.*alias\/(\w+)/g)];
    expect(reported.map(([, phase]) => phase)).toEqual(['setup', 'teardown', 'call']);
  });

  test("takes every option's path from the folder in which pytest starts", async () => {
    const paths = FLAGS.filter(({ type }) => type.kind === 'path').map(({ long }) => `--${long}`);
    const help = await outputIn(folder, [bin('keyspan'), 'kit', '--help', '--all'], { PATH });
    const options = paths.filter((option) => help.includes(`  ${option} <`));
    const program = `import pathlib, sys; from keyspan.plugin import _split_options
print(*_split_options(sys.argv[1], [pathlib.Path('/start')]))`;
    const given = options.map((option) => `${option} a`).join(' ');
    const words = await outputIn(folder, [bin('python'), '-c', program, given]);
    expect(options).toEqual(expect.arrayContaining(['--reports', '--seed']));
    expect(words.trim()).toBe(options.map((option) => `${option}=/start/a`).join(' '));
    const inHome = [bin('python'), '-c', program, '--reports ~/a'];
    expect(await outputIn(folder, inHome, { HOME: '/user' })).toBe('--reports=/user/a\n');
  });

  test("shares only botocore's own data between tests", MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', '--keyspan-options=--hsms=1'];
    const env = { PATH, AWS_EC2_METADATA_DISABLED: 'true' };
    expect(await outputIn(folder, [...pytest, 'test_sessions.py'], env)).toContain('14 passed');
  });

  test('works beside pyfakefs, freezegun, pytest-socket and mocks', MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', '--keyspan-options=--hsms=1'];
    const env = { PATH, AWS_EC2_METADATA_DISABLED: 'true' };
    expect(await outputIn(folder, [...pytest, 'test_neighbors.py'], env)).toContain('10 passed');
  });

  test('copes with long lines, and with a command that hangs or ends', MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', 'test_engine.py'];
    expect(await outputIn(folder, pytest, { PATH })).toContain('4 passed');
  });

  test("keeps a drill from its fixtures' changes", MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', 'test_hooks.py'];
    await outputOfFailure(folder, [bin('keyspan'), ...NORMAL_RUN, ...pytest], { PATH });
    expectHooksLeftOut(folder);
  });

  test('shows a drill the attempts that have failed', MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', '--reruns=1', 'test_retried.py'];
    await outputOfFailure(folder, [bin('keyspan'), ...REFUSING_DRILL, ...pytest], { PATH });
    expectAttemptsJudged(folder);
  });

  test('requires the faults of a test that has skipped a subtest', MANY_STEPS, async () => {
    const pytest = [bin('python'), '-m', 'pytest', '--keyspan-options=--hsms=1'];
    const output = await outputOfFailure(folder, [...pytest, 'test_subtests.py'], { PATH });
    expect(output.match(/(?<=^The fault for .*\[)\w+(?=\] never fired)/gm)).toEqual(['False']);
  });

  test('repeats only the tests that a drill needs, and in one process', MANY_STEPS, async () => {
    const drill = [bin('keyspan'), 'drill', '--hsms=1', '--only=request-refused', '--'];
    const pytest = [bin('python'), '-m', 'pytest', '-n2', '--dist=loadfile', 'test_drilled.py'];
    const EXECUTIONS = join(folder, 'executions');
    const output = await outputOfFailure(folder, [...drill, ...pytest], { PATH, EXECUTIONS });
    // the kit's own list of refusals must not count as showing the error
    expect(output).toContain('Drill: 1 passed, 1 failed.');
    expect(output).toContain('2 runs left tests out, and repeated 2 tests in all.');
    const afterNormalRun = readFileSync(EXECUTIONS, 'utf8').trim().split('\n').slice(3);
    expect(new Set(afterNormalRun)).toEqual(
      new Set(['test_passes_errors_on master', 'test_hides_errors master']),
    );
  });

  test('satisfies ruff and mypy', MANY_STEPS, async () => {
    const source = packageFile('kits/python');
    const run = (tool: string, ...words: string[]): Promise<string> =>
      outputIn(source, [join(tools, 'bin/python'), '-m', tool, ...words]);
    const ofImage = packageFile('container/localstack/install-wheels.py');
    const files = ['--no-cache', '--config=pyproject.toml', '.', join(PUPPETS, 'python'), ofImage];
    const ruff = join(tools, 'bin/ruff');
    expect(await outputIn(source, [ruff, 'check', ...files])).toContain('All checks passed');
    await outputIn(source, [ruff, 'format', '--diff', ...files]);
    const cache = `--cache-dir=${packageFile('node_modules/.cache/keyspan/mypy')}`;
    expect(await run('mypy', cache, 'src', ofImage)).toContain('Success');
  });
});

describe('the Go kit', () => {
  let folder: string;
  let go: string;
  const env = (): NodeJS.ProcessEnv => ({
    PATH: [dirname(keyspan()), PATH].join(delimiter),
    GOFLAGS: QUICK_BUILD,
    GOPROXY: 'off',
    GOTOOLCHAIN: 'local',
  });
  beforeAll(() => {
    [folder, go] = [createProject('go'), goProgram()];
    execFileSync('tar', ['-xzf', kits.go], { cwd: folder });
    cpSync(join(folder, 'first'), join(folder, 'second'), { recursive: true });
    // projects.slow.test.ts has the kit as an internal package
    const example = readExample('go').replace('example.com/app/internal', 'keyspan.test');
    write(join(folder, 'app_test.go'), example);
  }, PACK_TIMEOUT_MS);

  runScenarios((options, workers) => ({
    command: [go, 'test', '-count=1', '-p=2', ...['./first', './second'].slice(0, workers)],
    folder,
    env: { ...process.env, ...env(), PUPPET_OPTIONS: options },
  }));

  test("passes the manual's test, or says how to get the command", MANY_STEPS, async () => {
    const command = [go, 'test', '-count=1', '.'];
    expect(await outputIn(folder, command, env())).toMatch(/^ok/);
    const missing = outputIn(folder, command, { ...env(), KEYSPAN_COMMAND: 'no-keyspan' });
    await expect(missing).rejects.toThrow("Unpack Keyspan's archive");
  });

  test("skips the tests that a drill does not need, outside Go's cache", MANY_STEPS, async () => {
    const [, name] = /func (Test\w+)/.exec(readExample('go')) ?? [];
    const run = (chosen: object) =>
      outputIn(folder, [go, 'test', '-v', '.'], { ...env(), ...chosen });
    expect(await run(choose(`${name}Other`))).toContain(`--- SKIP: ${name}`);
    expect(await run({})).toContain(`--- PASS: ${name}`);
    expect(await run(choose(`${name}/subtest`))).toContain(`--- PASS: ${name}`);
  });

  test('shows a drill the attempts that have failed', MANY_STEPS, async () => {
    await outputIn(folder, [go, 'test', '-c', './retried'], env());
    const twice = ['sh', '-c', './retried.test || ./retried.test'];
    await outputOfFailure(folder, [keyspan(), ...REFUSING_DRILL, ...twice], env());
    expectAttemptsJudged(folder, { seesErrors: false });
  });

  test('satisfies go vet and gofmt', MANY_STEPS, async () => {
    expect(await outputIn(folder, [go, 'vet', './...', 'keyspan.test/keyspan'], env())).toBe('');
    const gofmt = join((await outputIn(folder, [go, 'env', 'GOROOT'])).trim(), 'bin/gofmt');
    expect(await outputIn(folder, [gofmt, '-d', '.'])).toBe('');
  });
});

// packing compiles the kit with all of javac's warnings as errors
describe('the Java kit', () => {
  let folder: string;
  let mvn: string[];
  let repository: string;
  const CLASSES = {
    Token: '--hsms 2 --token app:1234',
    First: '--hsms 2',
    Second: '--hsms 2',
    Joining: '',
    Failing: '--hsms 1 --token app:1',
  };
  const MAVEN_OPTS = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC';
  beforeAll(async () => {
    folder = createProject('java');
    vi.stubEnv('XDG_CACHE_HOME', join(top, 'cache'));
    execFileSync('tar', ['-xzf', kits.maven], { cwd: folder });
    const head = '<modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>a</artifactId>';
    const lint = '<compilerArgs><arg>-Xlint:all</arg><arg>-Werror</arg></compilerArgs>';
    const lines = readExample('xml')
      .replace('linux-x64-glibc', currentPlatform())
      .replace(/(?<=compiler-plugin.*<\/version>)/, `<configuration>${lint}</configuration>`);
    write(join(folder, 'pom.xml'), `<project>${head}<version>1</version>${lines}</project>`);
    write(join(folder, 'src/test/java/FailoverTest.java'), readExample('java'));
    const again = readExample('java').replace('FailoverTest', 'AgainTest');
    write(join(folder, 'src/test/java/AgainTest.java'), again);
    for (const [name, options] of Object.entries(CLASSES)) {
      const words = JSON.stringify(options.split(' ').filter(Boolean)).slice(1, -1);
      const source = `@keyspan.junit.KeyspanTest({${words}}) class ${name} extends Puppet {}`;
      write(join(folder, `src/test/java/${name}.java`), source);
    }
    // Maven would prefer its copy of an earlier build with the same version
    repository = installOnce('maven-for-kits', () => undefined);
    rmSync(join(repository, 'keyspan'), { recursive: true, force: true });
    mvn = ['mvn', '--batch-mode', `-Dmaven.repo.local=${repository}`, `-DargLine=${MAVEN_OPTS}`];
    await outputIn(folder, [...mvn, 'test-compile'], { MAVEN_OPTS });
  }, PACK_TIMEOUT_MS);

  runScenarios((options, workers) => {
    const names = Object.entries(CLASSES).flatMap(([name, own]) => (own === options ? name : []));
    return {
      command: [...mvn, 'surefire:test', `-Dtest=${names.join()}`, `-DforkCount=${workers}`],
      folder,
      env: { ...process.env, PATH, MAVEN_OPTS },
    };
  });

  test("passes the manual's test twice, and repairs the unpacked archive", MANY_STEPS, async () => {
    const run = (): Promise<string> =>
      outputIn(folder, [...mvn, 'surefire:test'], { PATH, MAVEN_OPTS });
    expect(await run()).toContain('Tests run: 2, Failures: 0, Errors: 0');
    const files = readdirSync(join(top, 'cache'), { recursive: true, encoding: 'utf8' });
    const command = files.find((file) => file.endsWith('/keyspan.cjs')) ?? expect.unreachable();
    write(join(top, 'cache', command), '');
    expect(await run()).toContain('Tests run: 2, Failures: 0, Errors: 0');
  });

  test('runs only the tests that a drill needs', MANY_STEPS, async () => {
    const plain = 'class Unneeded { @org.junit.jupiter.api.Test void fails() { assert false; } }';
    write(join(folder, 'src/test/java/Unneeded.java'), plain);
    const [, method] = /void (\w+)\(/.exec(readExample('java')) ?? [];
    const command = [...mvn, 'test', '-Dtest=*Test,Unneeded'];
    const output = await outputIn(folder, command, {
      PATH,
      MAVEN_OPTS,
      ...choose(`AgainTest#${method}`),
    });
    expect(output).toMatch(/Tests run: 1, .* in AgainTest/);
    expect(output).not.toMatch(/FailoverTest|Running Unneeded/);
  });

  test("keeps a drill from its hooks' changes", MANY_STEPS, async () => {
    const command = [keyspan(), ...NORMAL_RUN, ...mvn, 'surefire:test', '-Dtest=Hooks'];
    await outputOfFailure(folder, command, { PATH, MAVEN_OPTS });
    expectHooksLeftOut(folder);
  });

  test('shows a drill the attempts that have failed', MANY_STEPS, async () => {
    // Surefire would print the errors itself
    const quiet = ['--log-file=maven.log', '-Dsurefire.rerunFailingTestsCount=1', '-Dtest=Retried'];
    const command = [keyspan(), ...REFUSING_DRILL, ...mvn, 'surefire:test', ...quiet];
    await outputOfFailure(folder, command, { PATH, MAVEN_OPTS });
    expectAttemptsJudged(folder);
  });

  test('does not share with the other jobs of a CI agent', MANY_STEPS, async () => {
    // Surefire refuses options for a JVM that it does not start
    const unforked = mvn.filter((word) => !word.startsWith('-DargLine='));
    const job = [...unforked, 'surefire:test', '-Dtest=FailoverTest', '-DforkCount=0'];
    const env = { PATH, MAVEN_OPTS, KEYSPAN_COMMAND: 'echo' };
    const output = await outputIn(folder, ['java', 'Agent.java', ...job], env);
    expect(output).toContain('kit --protocol=1');
    expect(output).not.toContain('--share');
  });

  test('fails a class whose fault never fired, if all its tests passed', MANY_STEPS, async () => {
    const command = [...mvn, 'surefire:test', '-Dtest=ClassFault*'];
    const output = await outputOfFailure(folder, command, { PATH, MAVEN_OPTS });
    const blamed = output.match(/(?<=The fault for kms:Sign in )\w+(?= never fired)/g);
    expect([...new Set(blamed)]).toEqual(['ClassFaultUnused']);
    expect(output).toMatch(
      /Tests run: \d+, Failures: 1, Errors: 1, Skipped: 2\n.*\n.*\n.*BUILD FAILURE/,
    );
  });

  test('keeps the classes of one JVM apart', MANY_STEPS, async () => {
    const command = [...mvn, 'surefire:test', '-Dtest=Class?', '-Dsurefire.runOrder=alphabetical'];
    const output = await outputOfFailure(folder, command, { PATH, MAVEN_OPTS });
    expect(output).toContain('Tests run: 12, Failures: 0, Errors: 3');
    expect(output).toContain('cannot run while one with [--hsms, 1] does');
    expect(output).toContain('not of a constructor');
    expect(output).toMatch(/refused during this test:\n.*C_Login/);
  });
});

// Installs the Python kit as docs/guides/test-kits.md says. In CI, projects.slow.test.ts uses it.
// @module-tag long
// @module-tag python
// @module-tag release
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { FLAGS } from '../../src/settings/flags.js';
import { readReport } from '../support/faults/drill-command.js';
import { extendEnvironment, pypiPackages } from '../support/programs/current-python.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { MANY_STEPS } from '../support/step.js';
import { expectAttemptsJudged, REFUSING_DRILL } from './failed-attempts.js';
import { expectHooksLeftOut, NORMAL_RUN } from './set-up-changes.js';
import { outputOfFailure, readExample, useUnpackedKits, write } from './unpacked-kits.js';

const { PATH, kits, createProject, runScenarios } = useUnpackedKits();

let folder: string;
const bin = (name: string): string => join(folder, 'venv/bin', name);
beforeAll(async () => {
  folder = createProject('python');
  const forTests = ['pytest==9.2.0', 'pytest-xdist==3.9.0', 'boto3==1.45.16', 'moto==5.2.7'];
  const neighbors = ['pyfakefs==6.3.2', 'freezegun==1.5.5', 'pytest-socket==0.8.1'];
  const retries = 'pytest-rerunfailures==16.7';
  const tools = pypiPackages([...forTests, ...neighbors, retries]);
  extendEnvironment(tools, join(folder, 'venv'));
  await outputIn(folder, [bin('python'), '-m', 'pip', 'install', '--no-index', kits().wheel]);
}, PACK_TIMEOUT_MS);

runScenarios((options, workers) => ({
  command: [bin('python'), '-m', 'pytest', 'test_puppet.py', `--keyspan-options=${options}`].concat(
    workers > 1 ? ['-n', `${workers}`, '--dist=each'] : [],
  ),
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
  const pytest = [bin('python'), '-m', 'pytest', '--keyspan-options=--hsms=1', 'test_fixtures.py'];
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

test('shows a drill the attempts of tests without its fixtures', MANY_STEPS, async () => {
  const pytest = [bin('python'), '-m', 'pytest', '-n2', '--reruns=1', 'test_plain.py'];
  await outputOfFailure(folder, [bin('keyspan'), ...REFUSING_DRILL, ...pytest], { PATH });
  expectAttemptsJudged(folder);
});

test('tells a drill nothing else about tests without its fixtures', MANY_STEPS, async () => {
  const fixture =
    'import boto3, pytest\n@pytest.fixture\ndef key(): boto3.client("kms").create_key()';
  write(join(folder, 'test_own.py'), `${fixture}\ndef test_a(key): pass\n`);
  const pytest = [bin('python'), '-m', 'pytest', 'test_own.py'];
  await outputOfFailure(folder, [bin('keyspan'), ...NORMAL_RUN, ...pytest], { PATH });
  const { normal, untried } = readReport(join(folder, 'drill.json'));
  expect(normal.code, normal.output).toBe(0);
  expect(untried).toMatchObject([{ call: 'kms:CreateKey' }]);
  expect(untried).not.toMatchObject([{ reason: 'set-up' }]);
  expect(JSON.stringify(untried)).not.toContain('test_a');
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

// Installs the Java kit as docs/guides/test-kits.md says. In CI, projects.slow.test.ts uses it, and
// packing compiles it with all of javac's warnings as errors.
// @module-tag long
// @module-tag jdk
// @module-tag maven
// @module-tag release
import { execFileSync } from 'node:child_process';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { assert, beforeAll, expect, test, vi } from 'vitest';
import { currentPlatform } from '../../src/native-files/platform.js';
import { installOnce } from '../support/programs/installed-programs.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { MANY_STEPS } from '../support/step.js';
import { choose } from './chosen-tests.js';
import { expectAttemptsJudged, REFUSING_DRILL } from './failed-attempts.js';
import { expectHooksLeftOut, NORMAL_RUN } from './set-up-changes.js';
import { outputOfFailure, readExample, useUnpackedKits, write } from './unpacked-kits.js';

const { top, keyspan, PATH, kits, createProject, runScenarios } = useUnpackedKits();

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
  execFileSync('tar', ['-xzf', kits().maven], { cwd: folder });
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
  const command = files.find((file) => file.endsWith('/keyspan.cjs'));
  assert(command);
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
  const command = [keyspan, ...NORMAL_RUN, ...mvn, 'surefire:test', '-Dtest=Hooks'];
  await outputOfFailure(folder, command, { PATH, MAVEN_OPTS });
  expectHooksLeftOut(folder);
});

test('shows a drill the attempts that have failed', MANY_STEPS, async () => {
  // Surefire would print the errors itself
  const quiet = ['--log-file=maven.log', '-Dsurefire.rerunFailingTestsCount=1', '-Dtest=Retried'];
  const command = [keyspan, ...REFUSING_DRILL, ...mvn, 'surefire:test', ...quiet];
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

// Installs the Go kit as docs/guides/test-kits.md says, and runs the scenarios.
// @module-tag release
import { execFileSync } from 'node:child_process';
import { cpSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { goProgram, QUICK_BUILD } from '../support/programs/go.js';
import { outputIn } from '../support/programs/installed-project.js';
import { PACK_TIMEOUT_MS } from '../support/programs/release-files.js';
import { MANY_STEPS } from '../support/step.js';
import { choose } from './chosen-tests.js';
import { expectAttemptsJudged, REFUSING_DRILL } from './failed-attempts.js';
import { outputOfFailure, readExample, useUnpackedKits, write } from './unpacked-kits.js';

const { keyspan, PATH, kits, createProject, runScenarios } = useUnpackedKits();

let folder: string;
let go: string;
const env = (): NodeJS.ProcessEnv => ({
  PATH: [dirname(keyspan), PATH].join(delimiter),
  GOFLAGS: QUICK_BUILD,
  GOPROXY: 'off',
  GOTOOLCHAIN: 'local',
});
beforeAll(() => {
  [folder, go] = [createProject('go'), goProgram()];
  execFileSync('tar', ['-xzf', kits().go], { cwd: folder });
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
  await outputOfFailure(folder, [keyspan, ...REFUSING_DRILL, ...twice], env());
  expectAttemptsJudged(folder, { seesErrors: false });
});

test('satisfies go vet and gofmt', MANY_STEPS, async () => {
  expect(await outputIn(folder, [go, 'vet', './...', 'keyspan.test/keyspan'], env())).toBe('');
  const gofmt = join((await outputIn(folder, [go, 'env', 'GOROOT'])).trim(), 'bin/gofmt');
  expect(await outputIn(folder, [gofmt, '-d', '.'])).toBe('');
});

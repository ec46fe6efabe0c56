import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { withoutComments } from '../../scripts/testing/imports.mjs';
import {
  findTier,
  listTests,
  listToolLines,
  readTags,
  selectForChanges,
  selectTests,
  TOOL_LINES,
} from '../../scripts/testing/test-files.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { resetEnvironment } from '../support/runner/environment.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { readFiles } from '../support/tidy.js';

const tests: string[] = listTests();
const TOOL_TAGS = TOOL_LINES.map(({ tag }) => tag).filter((tag) => !/^(given|always)$/.test(tag));

describe('a test of the default tier', () => {
  test('has no tag that installs a tool', () => {
    const needsTool = (path: string) => readTags(path).some((tag) => TOOL_TAGS.includes(tag));
    const misplaced = tests.filter((path) => findTier(path) === 'default' && needsTool(path));
    expect(misplaced, 'name these *.slow.test.ts').toEqual([]);
  });

  test('finds no program that belongs to a tag, or that is not listed', () => {
    const isFound = (name: string) => spawnSync('sh', ['-c', 'command -v "$0"', name]).status === 0;
    const names = ['openssl', 'curl', 'java', 'python3', 'ssh-keygen', 'etcd', 'tsort'];
    expect(names.filter(isFound)).toEqual(['openssl', 'curl']);
  });

  test('cannot start a daemon, and leaves a mark that fails its file', async () => {
    const TESTS_DAEMON_MARK = join(temporaryDirectory(), 'mark');
    await expect(DaemonFixture.start({ env: { TESTS_DAEMON_MARK } })).rejects.toThrow('exited');
    expect(existsSync(TESTS_DAEMON_MARK)).toBe(true);
  });
});

test.each([
  ['test/core/arn.test.ts test/tour/kms.test.ts', []],
  ['test/jce/provider-tools.slow.test.ts', ['jdk']],
  ['test/console/pages/keys.slow.test.ts test/clients/https.slow.test.ts', ['aws', 'chromium']],
])('for %s, the large tools to install are %j', (paths, expected) => {
  const args = [packageFile('scripts/testing/test-files.mjs'), 'tools', ...paths.split(' ')];
  const tools = spawnSync(process.execPath, args, { encoding: 'utf8' }).stdout.split('\n');
  const large = ['aws', 'chromium', 'jdk', 'nginx'];
  expect(large.filter((tool) => tools.includes(tool))).toEqual(expected);
  expect(tools).toContain('softhsm2-util');
});

test('each tool is needed by some test', () => {
  const used = tests.flatMap((path) => readTags(path));
  expect(TOOL_TAGS.filter((tag) => !used.includes(tag))).toEqual([]);
});

test('no test reaches an undeclared program by its absolute path', () => {
  const files = readFiles(packageFile('.'), ['test']).filter(({ path }) => path.endsWith('.ts'));
  const undeclared = files.flatMap(({ path, text }) => {
    const names = withoutComments(text).match(/(?<=\/usr\/s?bin\/)[\w+-]+/g) ?? [];
    const lines = path.endsWith('.test.ts') ? listToolLines(readTags(path)) : TOOL_LINES;
    const allowed = lines.flatMap(({ programs }) => programs);
    return names.filter((name) => !allowed.includes(name)).map((name) => `${path}: ${name}`);
  });
  expect(undeclared, 'give these a tag of scripts/testing/test-tools.txt').toEqual([]);
});

test("the user's variables do not reach the tests, except those for package registries", () => {
  const kept = { PATH: '/bin', https_proxy: 'http://proxy.test', FUZZ_SEED: '1' };
  const env = { ...kept, AWS_PROFILE: 'live', AWS_EC2_METADATA_DISABLED: 'false', LANG: 'de_DE' };
  resetEnvironment(env);
  expect(env).toMatchObject({ ...kept, AWS_EC2_METADATA_DISABLED: 'true', LANG: 'C.UTF-8' });
  expect(env).not.toHaveProperty('AWS_PROFILE');
});

describe('--changed', () => {
  test.each([
    ['src/aws/kms/actions/grants.ts', 'aws/kms/actions/grants'],
    ['src/store/move.ts', 'store/move.slow'],
    ['src/verdicts/drill/rows.ts', 'verdicts/drill/verdict.slow'],
    ['src/pkcs11/module/connection/peer.c', 'pkcs11/module/module.slow'],
    ['jce/keyspan/jce/bridge/Bridge.java', 'jce/provider.slow'],
    ['src/console/pages/keys/list.tsx', 'console/pages/keys.slow'],
    ['native-config/redirect/audit.c', 'tour/verdicts'],
    ['docs/guides/cloudhsm-api.md', 'aws/ec2/resources.slow'],
    ['scripts/testing/test-files.mjs', 'scripts/test-files'],
    ['test/support/faults/kill-moments.ts', 'faults/ceremony.slow'],
    ['test/core/arn.test.ts', 'core/arn'],
  ])('after a change to %s, runs %s', (path, name) => {
    expect(selectTests(path, tests)).toContain(`test/${name}.test.ts`);
  });

  test('also runs the quick tests that import a changed file, even through a fixture', () => {
    const selected = selectForChanges(['src/auth/policies/evaluate.ts'], tests);
    expect(selected).toContain('test/aws/kms/identity-policies.test.ts');
    expect(selected).not.toContain('test/core/arn.test.ts');
    expect(selected.filter((path) => findTier(path) !== 'default')).toEqual([]);
  });

  test('does not select the whole folder of a file that has its own test', () => {
    const selected = selectTests('src/core/arn.ts', tests);
    const others = selected.filter((path) => !path.startsWith('test/tour/'));
    expect(others).toEqual(['test/core/arn.test.ts']);
  });
});

// @module-tag long
// @module-tag release
import { mkdirSync, symlinkSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { packageFile } from '../../src/core/package-file.js';
import { choose } from '../kits/chosen-tests.js';
import { expectAttemptsJudged, REFUSING_DRILL, RETRIED_TESTS } from '../kits/failed-attempts.js';
import { expectHooksLeftOut, JAVASCRIPT_SUITE, NORMAL_RUN } from '../kits/set-up-changes.js';
import { InstalledPackage, outputIn } from '../support/programs/installed-project.js';
import { installTool } from '../support/programs/npm-tool.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { expectTutorial } from '../support/manual/tutorial.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

/** Runs the recipes for CI and for JavaScript verbatim, in projects that have Keyspan installed. */
const CI = 'docs/guides/ci.md';
const KITS = 'docs/guides/test-kits.md';
function findBlock(page: string, heading: string, language: string, at = 0): string {
  const found = blocksByHeading(page, language).get(heading)?.[at];
  if (found === undefined) throw new Error(`${page} has no such block below ${heading}`);
  return found;
}
const [JEST_HOOKS, OWN_SETUP, NODE_HOOKS] = [0, 1, 2].map((at) =>
  findBlock(KITS, 'Test with Jest or node:test', 'js', at),
);

/** The program behind the project's `npm test`. It needs a cluster. */
const TEST = `
import { GenerateRandomCommand, KMSClient } from '@aws-sdk/client-kms';
const { Plaintext } = await new KMSClient().send(new GenerateRandomCommand({ NumberOfBytes: 8 }));
console.log('tested with', Plaintext.length, 'bytes');
`;
const JEST_FAILURES = `
const describeKey = async (alias) => (await keyspan.client()).kms.describeKey(alias);
test('expects a refusal', () => expect(describeKey('alias/expected')).rejects.toThrow(/expected/), 60_000);
const inject = () => keyspan.fault({ action: 'kms:Sign', drop: true });
test('fails', () => inject().then(() => describeKey('alias/unexpected')), 60_000);
test('has a fault that never fires', inject, 60_000);
test.failing('is meant to fail', () => inject().then(() => describeKey('alias/none')), 60_000);
describe('with a short hook', () => {
  let other;
  beforeEach(async () => {
    await keyspan.stop();
    other = await installation.beginTestOf({ pid: 1 }, 'a slow test');
    await other.clock.advance('1d');
  }, 60_000);
  beforeEach(() => installation.beginTest('late'), 2_000);
  afterEach(() => other.stop(), 60_000);
  test('times out', () => {});
});
test('finds no test left over', async () => {
  await keyspan.stop();
  const other = await installation.beginTestOf({ pid: 1, gone: AbortSignal.abort() }, 'other');
  await other.clock.advance('1d');
  await other.stop();
}, 60_000);
`;
/** Stubs for programs that would change this machine. */
const STUBS = {
  sudo: 'exec "$@"',
  'apt-get': 'echo "apt-get $*"',
};

const OWN_CLUSTER = `
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { CreateKeyCommand, EncryptCommand, KMSClient } from '@aws-sdk/client-kms';
import { startKeyspan } from 'keyspan/testing';

let keyspan;
before(async () => (keyspan = await startKeyspan({ hsms: 2 })));
after(() => keyspan.stop());

test('encrypts while an HSM is down', async () => {
  const kms = new KMSClient(keyspan.aws);
  const { KeyMetadata } = await kms.send(new CreateKeyCommand());
  await keyspan.hsm('a').kill();
  const letter = { KeyId: KeyMetadata.KeyId, Plaintext: Buffer.from('hello') };
  assert.ok((await kms.send(new EncryptCommand(letter))).CiphertextBlob);
  await keyspan.hsm('a').start();
});
`;

const SNAPSHOTS = `
import assert from 'node:assert/strict';
import { after, afterEach, before, test } from 'node:test';
import { startKeyspan } from 'keyspan/testing';

let keyspan, kms, KeyId, snapshot;
before(async () => {
  keyspan = await startKeyspan();
  ({ kms } = await keyspan.client());
  ({ KeyId } = await kms.createKey());
  snapshot = await keyspan.snapshot();
});
afterEach(() => keyspan.restore(snapshot));
after(() => keyspan.stop());

test('a deleted key is gone after seven days', async () => {
  await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  await keyspan.clock.advance('8d');
  await assert.rejects(kms.describeKey({ KeyId }));
});

test('the next test has the key again, and the current date', async () => {
  await kms.encrypt({ KeyId, Plaintext: Buffer.from('hello') });
});
`;

const RUN = ['node_modules/.bin/keyspan', 'run', '--', 'node'];
/** For recipes that kill no HSM. */
const ONE_HSM = { KEYSPAN_HSMS: '1' };

const installed = new InstalledPackage();
afterAll(() => installed[Symbol.dispose]());
let archive: string;
beforeAll(async () => void ({ archive } = await packRelease()), PACK_TIMEOUT_MS);

function newProject(): string {
  const project = installed.project();
  writeFileSync(join(project, 'test.mjs'), TEST);
  writeFileSync(join(project, 'package.json'), '{"scripts": {"test": "node test.mjs"}}');
  symlinkSync(archive, join(project, basename(archive)));
  mkdirSync(join(project, 'stubs'));
  for (const [name, script] of Object.entries(STUBS)) {
    writeFileSync(join(project, 'stubs', name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  return project;
}

async function runScript(script: string, variables: NodeJS.ProcessEnv = {}): Promise<string> {
  const project = newProject();
  const PATH = `${join(project, 'stubs')}:${variables['PATH'] ?? installed.withoutNpm.PATH}`;
  const env = { ...variables, PATH, KEYSPAN_HOME: join(project, 'home') };
  return await outputIn(project, ['bash', '-euo', 'pipefail', '-c', script], env);
}

/**
 * Commands that create Keyspan's repository in `$HOME/origin`. Its `scripts/package` only links the
 * files that the real one has packed for all tests, and prints `packed`.
 */
const createRepository = (): string => `
  export HOME=$PWD/user
  mkdir -p ~/origin/scripts
  cat > ~/origin/scripts/package <<'END'
#!/bin/sh
mkdir -p "$1" && ln -s '${dirname(archive)}'/* "$1" && echo packed
END
  chmod +x ~/origin/scripts/package
  git -C ~/origin init -q
  git -C ~/origin add .
  git -C ~/origin -c user.name=test -c user.email=test@example.com commit -qm first
  export EMULATOR_COMMIT=$(git -C ~/origin rev-parse HEAD)`;

/** Runs a job with an empty cache and then with a full one, and expects only one build. */
async function expectCachedJob(first: string, second: string): Promise<void> {
  // the project's packages are installed already
  const runs = [first, second].map((job) => `(\n${job.replace(/^npm ci$/m, '')}\n)`);
  const script = [createRepository(), ...runs, 'test ! -e keyspan-source'].join('\n');
  const output = await runScript(script, { ...ONE_HSM, PATH: process.env['PATH'] });
  const tested = 'tested with 8 bytes';
  expect(output.match(/^(?:packed|tested .*)$/gm)).toEqual(['packed', tested, tested]);
}

interface Step {
  readonly if?: string;
  readonly run?: string;
  readonly with?: { repository?: string; path?: string };
}

/** The commands that GitHub's runner would run for these steps, on a new machine. */
function translateSteps(steps: readonly Step[]): string {
  const commands = steps.map(({ run = '', with: inputs }) =>
    inputs?.repository ? `git clone -q ~/origin ${inputs.path}` : run,
  );
  const start = 'rm -rf ~/keyspan; GITHUB_PATH=~/path; : > ~/path\n';
  return start + commands.join('\nPATH=$(tr "\\n" : < ~/path)$PATH\n');
}

describe('a pipeline', () => {
  test('can be set up by following the tutorial', async () => {
    await expectTutorial(['docs/tutorials/test-in-ci.md'], runScript);
  }, 120_000);

  test('on GitHub builds Keyspan once, and runs the tests', async () => {
    const { jobs } = parse(findBlock(CI, 'Run on GitHub Actions', 'yaml')) as {
      jobs: { test: { steps: Step[] } };
    };
    const { steps } = jobs.test;
    const cached = steps.filter((step) => step.if !== "steps.cache.outputs.cache-hit != 'true'");
    await expectCachedJob(translateSteps(steps), translateSteps(cached));
  });

  test('on GitLab builds Keyspan once, and runs the tests', async () => {
    const { test: job } = parse(findBlock(CI, 'Run on GitLab', 'yaml')) as {
      test: { before_script: string[]; script: string[] };
    };
    const lines = [...job.before_script, ...job.script].join('\n');
    const script = lines.replace(/https:\S+/, '~/origin');
    await expectCachedJob(script, script);
  });

  test('can install the archive as the manual says', async () => {
    const recipe = loadRecipes('docs/guides/installing.md')('Install the archive');
    const script = `export HOME=$PWD\n${recipe}`;
    const output = await runScript(script, { ...ONE_HSM, PATH: process.env['PATH'] });
    expect(output).toMatch(/^[0-9a-f-]{36}$/m);
  });

  test('shares a cluster between steps', async () => {
    const told = await runScript(findBlock(CI, 'Share a cluster between steps', 'sh'), ONE_HSM);
    expect(told).toContain('tested with 8 bytes');
    expect(told).toMatch(/^Stopped /m);
  });
});

describe('a program', () => {
  test('using node:test starts its own cluster', async () => {
    const project = newProject();
    writeFileSync(join(project, 'own.test.mjs'), OWN_CLUSTER);
    expect(await outputIn(project, ['node', '--test', 'own.test.mjs'])).toMatch(/pass 1\b/);
  });

  test("using node:test gets a failed test's reasons from the hooks", async () => {
    const project = newProject();
    const body = `import { test } from 'node:test';
      ${NODE_HOOKS}
      const describeKey = async (id) => (await keyspan.client()).kms.describeKey(id);
      test('passes', () => describeKey('alias/expected').catch(() => {}));
      test('fails', () => describeKey('alias/missing'));`;
    writeFileSync(join(project, 'hooks.test.mjs'), body);
    const output = await outputIn(project, [...RUN, 'hooks.test.mjs'], ONE_HSM).catch(String);
    expect(output).toMatch(/refused during this test:\n.*DescribeKey.*\n.*alias\/missing/);
    expect(output).not.toMatch(/refused during this test:\n.*\n.*alias\/expected/);
  });

  test('using node:test fails for a fault that never fired, if the test has passed', async () => {
    const project = newProject();
    const body = `import { test } from 'node:test';
      ${NODE_HOOKS}
      const inject = (action) => keyspan.fault({ action, drop: true });
      test('passes', () => inject('kms:Sign'));
      test('is skipped', (t) => inject('kms:Decrypt').then(() => t.skip('a reason')));
      test('fails', () => inject('kms:Verify').then(() => Promise.reject(new Error('its own'))));`;
    writeFileSync(join(project, 'faults.test.mjs'), body);
    const output = await outputIn(project, [...RUN, 'faults.test.mjs'], ONE_HSM).catch(String);
    expect(output).toMatch(/fail 2\n.*\n.*skipped 1[^]*kms:Sign in passes never fired[^]*its own/);
    expect(output).not.toContain('kms:Verify');
  });

  test('undoes what a test changed', async () => {
    const project = newProject();
    writeFileSync(join(project, 'undone.test.mjs'), SNAPSHOTS);
    const output = await outputIn(project, ['node', '--test', 'undone.test.mjs'], ONE_HSM);
    expect(output).toMatch(/pass 2\b/);
  });

  test('using vitest passes options to the setup', async () => {
    const project = newProject();
    const setup = OWN_SETUP.replace('test/seed.yaml', 'seed.yaml');
    writeFileSync(join(project, 'setup.mjs'), setup);
    writeFileSync(
      join(project, 'seed.yaml'),
      'keys: [{ id: 1234abcd-12ab-34cd-56ef-1234567890ab }]',
    );
    const config = "export default { test: { globalSetup: './setup.mjs', pool: 'threads' } };";
    writeFileSync(join(project, 'vitest.config.mjs'), config);
    const body = `import { expect, test } from 'vitest';
      import { connectKeyspan } from 'keyspan/testing';
      test('x', async () => {
        const keyspan = await connectKeyspan();
        const { kms } = await keyspan.client();
        expect((await kms.listKeys()).Keys.length).toBe(1);
        await keyspan.stop();
      });`;
    writeFileSync(join(project, 'seeded.test.mjs'), body);
    const words = ['node_modules/.bin/vitest', 'run'];
    expect(await outputIn(project, words)).toMatch(/Tests +1 passed/);
  });

  test('using Jest shares a cluster with the same setup line', async ({ skip }) => {
    let program = '';
    const problem = await installTool('jest@30', 'jest')
      .then((path) => ((program = path), ''))
      .catch((error: Error) => error.message);
    skip(isExcusedOutage(problem), 'the registry cannot be reached');
    expect(problem).toBe('');
    const project = installed.project();
    const [, line] = /`(globalSetup: [^`]+)`/.exec(readFileSync(packageFile(KITS), 'utf8')) ?? [];
    writeFileSync(join(project, 'jest.config.js'), `module.exports = { ${line} };`);
    const body = `${JEST_HOOKS}
      test('x', async () => {
        const { kms } = await keyspan.client();
        await kms.createKey();
        await keyspan.fault({ action: 'kms:CreateKey', drop: true, optional: true });
      }, 60_000);`;
    for (const name of ['a', 'b']) writeFileSync(join(project, `${name}.test.js`), body);
    expect(await outputIn(project, ['node', program], ONE_HSM)).toMatch(/Tests: +2 passed/);

    const nested = "describe('a', () => { test('b', () => {}); test('c', () => {}); });";
    writeFileSync(join(project, 'chosen.test.js'), JEST_HOOKS + nested);
    const inDrill = { ...ONE_HSM, ...choose('a c') };
    expect(await outputIn(project, ['node', program, 'chosen'], inDrill)).toMatch(
      /Tests: +1 skipped, 1 passed/,
    );

    writeFileSync(join(project, 'hooks.test.js'), JEST_HOOKS + JAVASCRIPT_SUITE);
    const drill = ['node_modules/.bin/keyspan', ...NORMAL_RUN, 'node', program, 'hooks'];
    await outputIn(project, drill, ONE_HSM).catch(String);
    expectHooksLeftOut(project);

    const retried = `jest.retryTimes(1); ${JEST_HOOKS} ${RETRIED_TESTS}`;
    writeFileSync(join(project, 'retried.test.js'), retried);
    const refusing = ['node_modules/.bin/keyspan', ...REFUSING_DRILL, 'node', program, 'retried'];
    await outputIn(project, refusing, ONE_HSM).catch(String);
    expectAttemptsJudged(project);

    writeFileSync(join(project, 'reasons.test.js'), JEST_HOOKS + JEST_FAILURES);
    const words = `node ${program} reasons --json --outputFile results.json || true`;
    await outputIn(project, ['sh', '-c', words], ONE_HSM);
    const [results] = JSON.parse(readFileSync(join(project, 'results.json'), 'utf8')).testResults;
    expect(
      results.assertionResults.map(({ failureMessages }) => failureMessages.join('\n')),
    ).toEqual([
      '',
      expect.stringMatching(
        /Keyspan refused during this test:\n.*\n.*alias\/unexpected(?![^]*never fired)/,
      ),
      expect.stringMatching(/The fault for kms:Sign in .* never fired/),
      '',
      expect.stringMatching(/^This test could not begin\. It waited .* for a slow test .*separate/),
      '',
    ]);
  });
});

test('seeds work as their guide says', async () => {
  await expectWalkthrough(['docs/guides/seeds.md'], (script) => runScript(script, ONE_HSM));
});

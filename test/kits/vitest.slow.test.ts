// @module-tag release
// @module-tag long
import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, type TestContext } from 'vitest';
import { RunDirectory, RunningCommand } from '../support/daemon/run-directory.js';
import { blocksByHeading } from '../support/manual/recipes.js';
import { installTool } from '../support/programs/npm-tool.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS, step } from '../support/step.js';
import { choose } from './chosen-tests.js';
import { IDLE_FAULTS, SCENARIOS, type Runner } from './scenarios.js';
import { expectAttemptsJudged, REFUSING_DRILL, RETRIED_TESTS } from './failed-attempts.js';
import { expectHooksLeftOut, JAVASCRIPT_SUITE, NORMAL_RUN } from './set-up-changes.js';
import { UnpackedTarball } from './vitest-project.js';

const VITEST = 'node_modules/vitest/vitest.mjs';
const REFUSED = '3.2.4';
const OLDEST = '4.1.0';
const PREVIOUS = '4.1.12';

let tarball: UnpackedTarball;
beforeAll(async () => {
  tarball = new UnpackedTarball((await packRelease()).tarball);
}, PACK_TIMEOUT_MS);
afterAll(() => tarball?.[Symbol.dispose]());

/** Without the variables of the vitest that runs this file. */
function createEnvironment(given: NodeJS.ProcessEnv, options = '--hsms 1'): NodeJS.ProcessEnv {
  const kept = Object.entries(given).filter(([name]) => !/^(?:VITEST|TEST$)/.test(name));
  const own = { NO_COLOR: '1', AWS_EC2_METADATA_DISABLED: 'true', PUPPET_OPTIONS: options };
  return { ...Object.fromEntries(kept), ...own };
}

function start(cwd: string, [program, ...words]: string[], env = createEnvironment(process.env)) {
  return new RunningCommand(spawn(program, words, { cwd, env, detached: true }));
}

function write(project: string, name: string, text: string): void {
  mkdirSync(dirname(join(project, name)), { recursive: true });
  writeFileSync(join(project, name), text);
}

/** Runs a project with these files, and returns its exit code and all its output. */
async function runFiles(files: Record<string, string>, ...words: string[]) {
  const project = tarball.createProject();
  for (const [name, text] of Object.entries(files)) write(project, name, text);
  const { code, stdout, stderr } = await start(project, ['node', VITEST, 'run', ...words]).ended;
  return { code, output: stdout + stderr };
}

/** The errors of each test by its title, from the JSON report. */
function readErrors(project: string): Record<string, string[]> {
  const { testResults } = JSON.parse(readFileSync(join(project, 'results.json'), 'utf8'));
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  const failed = tests.filter(({ status }) => status === 'failed');
  return Object.fromEntries(failed.map(({ title, failureMessages }) => [title, failureMessages]));
}
const REPORTERS = ['--reporter=default', '--reporter=json', '--outputFile.json=results.json'];

const runPuppets =
  (pool: string): Runner =>
  (options, workers) => {
    const files = ['puppets/first', 'puppets/second'].slice(0, workers);
    return {
      command: ['node', VITEST, 'run', `--pool=${pool}`, '--maxWorkers=2', ...files],
      folder: tarball.createProject(),
      env: createEnvironment(process.env, options),
    };
  };

describe('like every kit, it', () => {
  for (const [title, scenario] of [...sample(Object.entries(SCENARIOS), 1), IDLE_FAULTS]) {
    test(title, MANY_STEPS, () => scenario(runPuppets('forks'), tarball.command));
  }
  const [, [sharing, share]] = Object.entries(SCENARIOS);
  test(`${sharing}, with threads`, MANY_STEPS, () => share(runPuppets('threads'), tarball.command));
});

async function provide(version: string | undefined, { skip }: TestContext): Promise<string> {
  if (!version) return tarball.createProject();
  const program = await installTool(`vitest@${version}`, 'vitest').catch((error: Error) => {
    skip(isExcusedOutage(error.message), 'the registry cannot be reached');
    throw error;
  });
  return tarball.createProject(join(program, '../../vitest'));
}

const LASTING_THREADS = ['--pool=threads', '--no-isolate'];

const containing = (pattern: RegExp): unknown[] => [expect.stringMatching(pattern)];

const VERSIONS = [
  ['the oldest vitest', ['--pool=forks'], OLDEST],
  ['the oldest vitest, in threads that stay', LASTING_THREADS, OLDEST],
  ["the checkout's vitest, in threads", ['--pool=threads'], undefined],
  ['the previous vitest', ['--pool=forks'], PREVIOUS],
] as const;

test('an older vitest is refused by name, before anything starts', async (context) => {
  const project = await provide(REFUSED, context);
  const { code, stderr } = await start(project, ['node', VITEST, 'run', 'features/']).ended;
  expect(stderr).toContain(`vitest ${REFUSED} is too old for Keyspan's plugin, which needs 4.1`);
  expect(code).toBe(1);
});

test.for(sample(VERSIONS, 1))(
  'only the files and tests that a drill needs run with %s',
  MANY_STEPS,
  async ([, pool, wanted], context) => {
    const project = await provide(wanted, context);
    write(project, 'drilled/other.spec.mjs', "throw new Error('imported');");
    const source = `import { beforeAll, describe, expect, test } from 'vitest';
      test('other', () => expect.unreachable());
      describe('others', () => { beforeAll(() => expect.unreachable()); test('a', () => {}); });
      describe('group', () => { test('a', () => {}); test('a', () => {}); });`;
    write(project, 'drilled/chosen.spec.mjs', source);
    const chosen = choose('drilled/chosen.spec.mjs > group > a (2)');
    const env = { ...createEnvironment(process.env), ...chosen };
    const { code, stdout } = await start(
      project,
      ['node', VITEST, 'run', 'drilled/', '--maxWorkers=3', ...pool],
      env,
    ).ended;
    expect(stdout).toMatch(/Test Files +1 passed \(1\)\s+Tests +2 passed .*\(4\)/);
    expect(code).toBe(0);
  },
);

test.for(sample(VERSIONS, 1))(
  'a drill leaves the changes of hooks alone with %s',
  MANY_STEPS,
  async ([, pool, wanted], context) => {
    const project = await provide(wanted, context);
    const imports = "import { connectKeyspan } from 'keyspan/testing';";
    write(project, 'hooks/own.spec.mjs', imports + JAVASCRIPT_SUITE);
    const vitest = ['node', VITEST, 'run', 'hooks/', '--globals', ...pool];
    await start(project, ['node', tarball.command, ...NORMAL_RUN, ...vitest]).ended;
    expectHooksLeftOut(project);
  },
);

test.for(sample(VERSIONS, 1))(
  'a drill sees the failed attempts with %s',
  MANY_STEPS,
  async ([, pool, wanted], context) => {
    const project = await provide(wanted, context);
    const imports = "import { connectKeyspan } from 'keyspan/testing';";
    write(project, 'retried/own.spec.mjs', imports + RETRIED_TESTS);
    const vitest = ['node', VITEST, 'run', 'retried/', '--globals', '--retry=1', ...pool];
    await start(project, ['node', tarball.command, ...REFUSING_DRILL, ...vitest]).ended;
    expectAttemptsJudged(project);
  },
);

test('requests() needs an account if files may run in parallel, even in a lone test', async () => {
  const files = {
    'own/a.spec.mjs': `import { test } from 'keyspan/vitest';
test('asks', ({ keyspan }) => keyspan.requests());`,
    'own/b.spec.mjs': "import { test } from 'vitest';\ntest.skip('idle');",
  };
  const parallel = await runFiles(files, 'own/', '--maxWorkers=2');
  expect(parallel).toMatchObject({ code: 1, output: expect.stringContaining('with account()') });
  expect(await runFiles(files, 'own/', '--no-file-parallelism')).toMatchObject({ code: 0 });
});

test.for(sample(VERSIONS, 2))(
  'fixtures and reasons work with %s',
  MANY_STEPS,
  async ([, pool, wanted], context) => {
    const project = await provide(wanted, context);
    const command = ['node', VITEST, 'run', 'features/', '--maxWorkers=3', ...pool, ...REPORTERS];
    const env = createEnvironment(process.env, '--hsms 2');
    const { stderr } = await start(project, command, env).ended;
    const disturbing = containing(/would disturb the tests that run concurrently/);
    expect(readErrors(project), stderr).toEqual({
      'fails for a missing key': containing(
        /during this test:\n.*DescribeKey.*\n.*alias\/unchanged/,
      ),
      'fails twice': [1, 2].flatMap((attempt) =>
        containing(new RegExp(`refused during this test:\\n.*\\n.*alias/attempt-${attempt}`)),
      ),
      'creates a key on one of two HSMs': containing(/must be stored on two HSMs/),
      'has a fault that never fires': containing(/The fault for kms:Sign in .* never fired/),
      'is not made to fail by its fault': containing(/Expect test to fail/),
      'ignores its account': containing(/has an empty account of its own, but sent kms:ListKeys/),
      'cannot kill an HSM': disturbing,
      'cannot move the clock': disturbing,
      'cannot have its account in the variables': containing(/Call keyspan\.account\(\)/),
      'fails beside another test': containing(/DescribeKey.*\(may be from another test\)/),
    });
    expect(stderr).toMatch(/refused during the hooks of .* > a suite:\n.*\n.*alias\/in-hook/);
    expect(stderr).not.toContain('kms:Verify');
    expect(stderr).toContain('the teardown is broken');
  },
);

test.for(sample(['forks', 'threads'], 1))(
  'in a check, parallel %s each get their own reasons and names',
  MANY_STEPS,
  async (pool) => {
    const project = tarball.createProject();
    const check = ['node', tarball.command, 'check', '--hsms', '1', '--report', 'check.json', '--'];
    const vitest = ['node', VITEST, 'run', 'parallel/', `--pool=${pool}`, '--maxWorkers=2'];
    const { stderr } = await start(project, [...check, ...vitest, ...REPORTERS]).ended;
    const { findings } = JSON.parse(readFileSync(join(project, 'check.json'), 'utf8'));
    for (const [name, other] of [
      ['left', 'right'],
      ['right', 'left'],
    ]) {
      const [error] = readErrors(project)[`${name} grants`];
      expect(error, stderr).toMatch(new RegExp(`refused during this test:\\n.*\\n.*alias/${name}`));
      expect(error).not.toMatch(new RegExp(`alias/${other}|may be from`));
      const own = findings.map(JSON.stringify).filter((text) => text.includes(`role/${name}`));
      expect(own).toEqual([expect.stringContaining(`parallel/${name}.spec.mjs > ${name} grants`)]);
    }
  },
);

const CREATES_ALIAS = `
import { test } from 'keyspan/vitest';
test('creates an alias', async ({ keyspan }) => {
  const { kms } = await keyspan.client();
  await kms.createAlias({ name: 'alias/own', targetKeyId: (await kms.createKey()).KeyId });
  const { Aliases } = await kms.listAliases({});
  const names = Aliases.map(({ AliasName }) => AliasName).filter((name) => !name.includes('aws/'));
  process.stdout.write('aliases: ' + names.toSorted() + ' in ' + keyspan.home + '\\n');
});`;

test('in watch mode each run starts clean, and Ctrl-C leaves nothing', MANY_STEPS, async () => {
  using temporary = new RunDirectory();
  const project = tarball.createProject();
  write(project, 'seed.yaml', 'keys: [{ aliases: [first] }]');
  write(project, 'watched.spec.mjs', CREATES_ALIAS);
  const env = createEnvironment(temporary.environment, '--hsms 1 --seed seed.yaml');
  const vitest = start(project, ['node', VITEST, '--watch', 'watched'], env);
  let runs = 0;
  const awaitRun = async (): Promise<string> => {
    runs += 1;
    const countEnds = () => vitest.stdout.match(/Waiting for file/g)?.length;
    await expect.poll(countEnds, { timeout: 120_000 }).toBe(runs);
    const lines = vitest.stdout.match(/^aliases: .*/gm) ?? [];
    expect(lines, vitest.stderr).toHaveLength(runs);
    return lines.at(-1);
  };
  const rerun = (): Promise<string> => {
    write(project, 'watched.spec.mjs', `${CREATES_ALIAS} // ${runs}`);
    return awaitRun();
  };

  const first = await awaitRun();
  expect(first).toContain('alias/first,alias/own');
  await step('a rerun has the same installation', async () => expect(await rerun()).toBe(first));
  await step('a damaged seed fails the run, and says so', async () => {
    write(project, 'seed.yaml', 'keys: 7');
    write(project, 'watched.spec.mjs', CREATES_ALIAS);
    await expect.poll(() => vitest.stderr).toMatch(/FAIL.*\n.*Keyspan did not start/);
    await expect.poll(() => vitest.stdout).toContain('Watching for file');
  });
  await step('a changed seed applies', async () => {
    write(project, 'seed.yaml', 'keys: [{ aliases: [second] }]');
    expect(await rerun()).toContain('aliases: alias/own,alias/second');
  });
  process.kill(-Number(vitest.child.pid), 'SIGINT');
  await vitest.ended;
  const isOurs = (name: string): boolean => /^(?:keyspan|process)/.test(name);
  await expect.poll(() => temporary.left().filter(isOurs), { timeout: 60_000 }).toEqual([]);
});

test("passes the manual's test", MANY_STEPS, async () => {
  const blocks = blocksByHeading('docs/guides/test-kits.md', 'ts');
  const [config, example] = blocks.get('Test with vitest');
  const files = { 'own.config.ts': config, 'failover.test.ts': example };
  const { code, output } = await runFiles(files, '--config=own.config.ts', 'failover');
  expect(code, output).toBe(0);
  expect(output).toMatch(/Tests +1 passed/);
});

const configure = (fields: string): string =>
  `import { keyspan } from 'keyspan/vitest/config'; export default { ${fields} };`;

test.each([
  // without the plugin, the linked package would not find the project's vitest
  [
    'test: { server: { deps: { inline: [/library.vitest.mjs/] } } }',
    "Keyspan's fixtures need its plugin",
  ],
  ['plugins: [keyspan({ hsm: 2 })]', 'Keyspan has no option hsm.'],
  ['plugins: [keyspan({ hsms: -1 })]', "Keyspan did not start: error: option '--hsms"],
  ['plugins: [keyspan({ seed: {} })]', "Keyspan's option seed must be a string"],
  ["plugins: [keyspan({ fips: 'false' })]", "Keyspan's option fips must be true or false"],
  [
    'plugins: [keyspan()], test: { projects: [{ extends: false }] }',
    "Keyspan's plugin applies to none of the projects.",
  ],
  [
    'plugins: [keyspan()], test: { projects: [{}, { extends: false }] }',
    'the tests of the project "1" do not get Keyspan',
  ],
])('explains the configuration { %s }', async (fields, message) => {
  const files = { 'vitest.config.mjs': configure(fields), 'alias.spec.mjs': CREATES_ALIAS };
  const { code, output } = await runFiles(files, 'alias.spec');
  expect([code, output]).toEqual([1, expect.stringContaining(message)]);
});

test('--project may select only projects without Keyspan', async () => {
  const projects = "[{}, { extends: false, test: { name: 'unit' } }]";
  const files = {
    'vitest.config.mjs': configure(`plugins: [keyspan()], test: { projects: ${projects} }`),
    'unit.spec.mjs': "import { test } from 'vitest'; test('passes', () => {});",
  };
  const { code, output } = await runFiles(files, '--project=unit', 'unit.spec');
  expect(code, output).toBe(0);
});

test("a project gets the root's options beside its own", MANY_STEPS, async () => {
  const project = "{ extends: true, plugins: [keyspan({ region: 'eu-west-1' })] }";
  const root = "keyspan({ hsms: 1, region: 'eu-west-2', seed: 'seed.yaml' })";
  const files = {
    'vitest.config.mjs': configure(`plugins: [${root}], test: { projects: [${project}] }`),
    'seed.yaml': 'keys: [{ aliases: [seeded] }]',
    'region.spec.mjs': `import { test } from 'keyspan/vitest';
      test('prints', async ({ keyspan }) => {
        const { kms } = await keyspan.client();
        process.stdout.write((await kms.describeKey('alias/seeded')).Arn);
      });`,
  };
  const { code, output } = await runFiles(files, 'region.spec');
  expect([code, output]).toEqual([0, expect.stringContaining('arn:aws:kms:eu-west-1:')]);
});

test.each(['forks', 'threads'])("with tls, a test's own clients work in %s", async (pool) => {
  const files = {
    'vitest.config.mjs': configure('plugins: [keyspan({ hsms: 1, tls: true })]'),
    'tls.spec.mjs': `import { KMS } from '@aws-sdk/client-kms';
      import { expect, test } from 'vitest';
      test('connects', async () => {
        expect(process.env.AWS_ENDPOINT_URL).toMatch(/^https:/);
        await new KMS().listKeys({});
      });`,
  };
  const { code, output } = await runFiles(files, 'tls.spec', `--pool=${pool}`);
  expect(code, output).toBe(0);
});

const WAITING = {
  'vitest.config.mjs': configure('plugins: [keyspan({ hsms: 1 })]'),
  'waiting/slow.spec.mjs': `import { existsSync, writeFileSync } from 'node:fs';
    import { expect, test } from 'vitest';
    test('is slow', async () => {
      writeFileSync('started', '');
      await expect.poll(() => existsSync('ended'), { timeout: 50_000 }).toBe(true);
    });`,
  'waiting/clock.spec.mjs': `import { existsSync, writeFileSync } from 'node:fs';
    import { test } from 'keyspan/vitest';
    import { afterAll, vi } from 'vitest';
    await vi.waitUntil(() => existsSync('started'), 50_000);
    afterAll(() => writeFileSync('ended', ''));
    test('moves the clock', ({ keyspan }) => keyspan.clock.advance('1d'), 2_000);`,
};

test('a time-out names the awaited test, and the way out', MANY_STEPS, async () => {
  const { output } = await runFiles(WAITING, 'waiting/', '--maxWorkers=2');
  expect(output).toMatch(/It waited .* for waiting.slow.spec.mjs > is slow .*separate: true/);
});

const REPEATED_SET_UP = `
import { KMS } from '@aws-sdk/client-kms';
import { beforeAll, describe, test } from 'vitest';
const kms = new KMS();
const { KeyId } = (await kms.createKey({})).KeyMetadata;
const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('secret') });
const decrypt = async () => void (await kms.decrypt({ CiphertextBlob }));
const sixty = Array.from({ length: 60 });
test.for(sixty)('has the same name', decrypt);
describe.for(sixty)('a suite', () => {
  beforeAll(decrypt);
  test('passes', () => {});
});`;

test('set-up that each test or suite repeats is no waste', MANY_STEPS, async () => {
  const project = tarball.createProject();
  for (const name of ['a', 'b']) write(project, `repeated/${name}.spec.mjs`, REPEATED_SET_UP);
  const check = ['node', tarball.command, 'check', '--hsms', '1', '--fail-on-waste', '--'];
  const vitest = ['node', VITEST, 'run', 'repeated/', '--pool=threads', '--maxWorkers=2'];
  const { code, stderr } = await start(project, [...check, ...vitest]).ended;
  expect([code, stderr]).toEqual([0, expect.stringContaining('kms:Decrypt (240)')]);
});

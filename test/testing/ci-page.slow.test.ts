// @module-tag release
import { mkdirSync, symlinkSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { packageFile } from '../../src/core/package-file.js';
import { InstalledPackage, outputIn } from '../support/programs/installed-project.js';
import { installTool } from '../support/programs/npm-tool.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

/** Runs the recipes of docs/guides/ci.md verbatim, in projects that have Keyspan installed. */
const PAGE = 'docs/guides/ci.md';
const blockIn = (heading: string, language: string, at = 0): string => {
  const found = blocksByHeading(PAGE, language).get(heading)?.[at];
  if (found === undefined) throw new Error(`${PAGE} has no such block below ${heading}`);
  return found;
};

/** The program behind the project's `npm test`. It needs a cluster. */
const TEST = `
import { GenerateRandomCommand, KMSClient } from '@aws-sdk/client-kms';
const { Plaintext } = await new KMSClient().send(new GenerateRandomCommand({ NumberOfBytes: 8 }));
console.log('tested with', Plaintext.length, 'bytes');
`;
/** Stubs for programs that would change this machine. */
const STUBS = {
  sudo: 'exec "$@"',
  'apt-get': 'echo "apt-get $*"',
};

const HOOKS = 'Hooks for Jest and node:test';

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

describe('a pipeline', () => {
  test('can be set up by following the tutorial', async () => {
    await expectWalkthrough(['docs/tutorials/test-in-ci.md'], runScript);
  }, 120_000);

  test('on GitHub and on GitLab runs the tests, with the same commands', async () => {
    const { jobs } = parse(blockIn('GitHub Actions', 'yaml')) as {
      jobs: { test: { steps: { run?: string }[] } };
    };
    const { test: gitLab } = parse(blockIn('GitLab', 'yaml')) as {
      test: { before_script: string[]; script: string[] };
    };
    const lines = jobs.test.steps.flatMap(({ run }) => run?.trim().split('\n') ?? []);
    expect([...gitLab.before_script, ...gitLab.script]).toEqual(lines);
    const output = await runScript(lines.join('\n'), { ...ONE_HSM, PATH: process.env['PATH'] });
    expect(output).toContain('tested with 8 bytes');
  });

  test('can install the archive as the manual says', async () => {
    const script = `export HOME=$PWD\n${loadRecipes('docs/guides/installing.md')('The archive')}`;
    const output = await runScript(script, { ...ONE_HSM, PATH: process.env['PATH'] });
    expect(output).toMatch(/^[0-9a-f-]{36}$/m);
  });

  test('shares a cluster between steps', async () => {
    const told = await runScript(blockIn('Several steps with one cluster', 'sh'), ONE_HSM);
    expect(told).toContain('tested with 8 bytes');
    expect(told).toMatch(/^Stopped /m);
  });
});

describe('a program', () => {
  test('using node:test starts its own cluster', async () => {
    const project = newProject();
    writeFileSync(join(project, 'own.test.mjs'), blockIn('JavaScript', 'js'));
    expect(await outputIn(project, ['node', '--test', 'own.test.mjs'])).toMatch(/pass 1\b/);
  });

  test("using node:test gets a failed test's reasons from the hooks", async () => {
    const project = newProject();
    const body = `import { test } from 'node:test';
      ${blockIn(HOOKS, 'js', 1)}
      const describeKey = async (id) => (await keyspan.client()).kms.describeKey(id);
      test('passes', () => describeKey('alias/expected').catch(() => {}));
      test('fails', () => describeKey('alias/missing'));`;
    writeFileSync(join(project, 'hooks.test.mjs'), body);
    const output = await outputIn(project, ['node', 'hooks.test.mjs'], ONE_HSM).catch(String);
    expect(output).toMatch(/refused during this test:\n.*DescribeKey.*\n.*alias\/missing/);
    expect(output).not.toContain('alias/expected');
  });

  test('undoes what a test changed', async () => {
    const project = newProject();
    const source = blockIn('Undoing what a test changed', 'js');
    writeFileSync(join(project, 'undone.test.mjs'), source);
    const output = await outputIn(project, ['node', '--test', 'undone.test.mjs'], ONE_HSM);
    expect(output).toMatch(/pass 2\b/);
  });

  test('using vitest passes options to the setup', async () => {
    const project = newProject();
    const setup = blockIn('JavaScript', 'js', 1).replace('test/seed.yaml', 'seed.yaml');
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
    const [, line] = /`(globalSetup: [^`]+)`/.exec(readFileSync(packageFile(PAGE), 'utf8')) ?? [];
    writeFileSync(join(project, 'jest.config.js'), `module.exports = { ${line} };`);
    const body = `${blockIn(HOOKS, 'js')}
      test('x', async () => {
        const { kms } = await keyspan.client();
        await kms.createKey();
        await keyspan.fault({ action: 'kms:CreateKey', error: 'ThrottlingException' });
      }, 60_000);`;
    for (const name of ['a', 'b']) writeFileSync(join(project, `${name}.test.js`), body);
    expect(await outputIn(project, ['node', program], ONE_HSM)).toMatch(/Tests: +2 passed/);
  });
});

test('a seed takes the RSA and EC keys that OpenSSL writes', async () => {
  const script = loadRecipes('docs/guides/seeds.md')('Keys');
  expect((await runScript(script, ONE_HSM)).match(/"KeyId"/g)).toHaveLength(2);
});

test('faults fire as their page describes', async () => {
  const page = 'docs/guides/inject-a-fault.md';
  const faults = loadRecipes(page)('Faults inside an HSM');
  const [source = ''] = blocksByHeading(page, 'js').get('Over WebSocket') ?? [];
  const program = `cat > fault.mjs <<'END'\n${source}\nEND\nnode fault.mjs`;
  const start = 'keyspan up --ephemeral --detach --faults';
  const told = await runScript([start, faults, program, 'keyspan down'].join('\n'));
  expect(told).toContain('Removed all faults.');
  const [, dead, other] = /(hsm-\w+) died, (hsm-\w+) took over/.exec(told) ?? [];
  expect(other).toBeDefined();
  expect(other).not.toBe(dead);
});

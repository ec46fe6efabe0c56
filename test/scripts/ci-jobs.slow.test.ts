// @module-tag packaging
// @module-tag release
import { spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { findHome } from '../../src/home/find-home.js';
import { packageFile, readVersion } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { prepareToken } from '../support/pkcs11/softhsm-programs.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import type { ReleaseFiles } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

interface Step {
  readonly name?: string;
  readonly uses?: string;
  readonly run?: string;
  readonly if?: string;
  readonly env?: Readonly<Record<string, string>>;
}

interface Job {
  /** the names, or the `uses` values, of the steps that ran */
  readonly steps: readonly string[];
  readonly failed: boolean;
  readonly output: string;
  readonly runtime: string;
  /** the programs that were added to the PATH */
  readonly commands: readonly string[];
  /** the lines of GITHUB_ENV, which the job's later steps get */
  readonly variables: readonly string[];
}

type Values = Readonly<Record<string, string>>;

let release: ReleaseFiles;
beforeAll(async () => void (release = await packRelease()), PACK_TIMEOUT_MS);

/**
 * Runs the steps of action.yml as GitHub's runner would.
 * @param github its context; the default is that of `uses: ./`
 */
function runAction(inputs: Values, github: Values = { action_path: `${packageFile('.')}./` }): Job {
  const { runs } = parse(readFileSync(packageFile('action.yml'), 'utf8')) as {
    runs: { steps: readonly Step[] };
  };
  const temp = temporaryDirectory();
  const [environment, path] = ['env', 'path'].map((name) => join(temp, name));
  for (const file of [environment, path]) writeFileSync(file ?? '', '');
  const files = {
    GITHUB_ENV: environment,
    GITHUB_PATH: path,
    GITHUB_SERVER_URL: github['server_url'],
  };
  const runner = {
    RUNNER_TEMP: temp,
    RUNNER_OS: 'Linux',
    RUNNER_ARCH: process.arch.toUpperCase(),
    ...files,
  };
  const lines = (file = ''): string[] => readFileSync(file, 'utf8').split('\n').filter(Boolean);
  const evaluate = (text: string): string =>
    text.replace(
      /\$\{\{ (\w+)\.(\w+) \}\}/g,
      (_, context: string, name: string) => (context === 'inputs' ? inputs : github)[name] ?? '',
    );
  const job = { steps: [] as string[], failed: false, output: '' };
  for (const step of runs.steps) {
    const wanted = !step.if?.includes(inputs['run'] ? "inputs.run == ''" : "inputs.run != ''");
    const due = step.if?.includes('failure()') ? job.failed : !job.failed;
    if (!wanted || !(due || step.if?.includes('always()'))) continue;
    job.steps.push(step.name ?? step.uses ?? '');
    if (step.run === undefined) continue;
    const given = Object.entries(step.env ?? {}).map(([name, text]) => [name, evaluate(text)]);
    const set = lines(environment).map((line) => line.split(/=([^]*)/, 2));
    const env = {
      ...process.env,
      ...runner,
      ...(Object.fromEntries([...set, ...given]) as object),
      PATH: [...lines(path), process.env['PATH']].join(':'),
    };
    const args = ['--noprofile', '--norc', '-eo', 'pipefail', '-c', step.run];
    const ended = spawnSync('bash', args, { cwd: packageFile('.'), env, encoding: 'utf8' });
    job.output += ended.stdout + ended.stderr;
    job.failed ||= ended.status !== 0;
  }
  const commands = lines(path).flatMap((folder) => readdirSync(folder));
  const home = findHome(join(temp, 'keyspan'));
  onTestFinished(async () => void (await keyspan(['down'], { home: home.root })));
  return { ...job, commands, variables: lines(environment), runtime: home.runtime };
}

/** The context of an action at a release's tag, whose files are served from a folder. */
function createRelease(checksums = readFileSync(join(release.folder, 'SHA256SUMS'))): Values {
  const folder = temporaryDirectory();
  for (const name of ['package.json', 'scripts/lib.sh', 'scripts/install-action']) {
    cpSync(packageFile(name), join(folder, name));
  }
  writeFileSync(join(folder, 'CHANGELOG.md'), `## ${readVersion()}\n`);
  const files = join(folder, `owner/keyspan/releases/download/v${readVersion()}`);
  mkdirSync(files, { recursive: true });
  symlinkSync(release.archive, join(files, basename(release.archive)));
  writeFileSync(join(files, 'SHA256SUMS'), checksums);
  return {
    action_path: folder,
    action_repository: 'owner/keyspan',
    server_url: `file://${folder}`,
  };
}

test('the action refuses an archive that does not match its checksum', () => {
  const checksums = Buffer.from(`${'0'.repeat(64)}  ${basename(release.archive)}\n`);
  const job = runAction({ run: 'true' }, createRelease(checksums));
  expect(job).toMatchObject({ failed: true, commands: [] });
  expect(job.output).toContain("does not match the release's checksum");
});

test("the action runs a step's commands against the release's archive, and then stops it", () => {
  const run = `keyspan call GenerateRandom '{"NumberOfBytes":8}'; echo "at $AWS_ENDPOINT_URL"
    keyspan version`;
  const job = runAction({ options: '--hsms 1 --port 0', run }, createRelease());
  expect(job, job.output).toMatchObject({ failed: false, variables: [] });
  expect(job.output).toMatch(/"Plaintext": "[^]*at http:\/\/127[^]*\(archive in /);
  expect(job.steps.slice(-2)).toEqual(['Run', 'Stop Keyspan']);
  expect(existsSync(job.runtime)).toBe(false);
});

test('without commands, the action leaves Keyspan and its variables to the later steps', () => {
  const job = runAction({ options: '--hsms 1 --port 0', archive: release.archive });
  expect(job.variables).toContainEqual(expect.stringMatching(/^AWS_ENDPOINT_URL=http:/));
  expect(existsSync(job.runtime)).toBe(true);
});

test('it reads options of several lines, takes a given archive, and adds only its commands', () => {
  const seed = join(temporaryDirectory(), 'my seed.yaml');
  writeFileSync(seed, 'keys: [{ id: 1234abcd-12ab-34cd-56ef-1234567890ab }]');
  const options = `--hsms 1 \\\n  --port 0\n# the job's keys\n--seed "${seed}"\n`;
  const job = runAction({ options, archive: release.archive, run: 'keyspan call ListKeys' });
  expect(job.output).toContain('"KeyId": "1234abcd-');
  expect(job.commands).toEqual(['cloudhsm-cli', 'keyspan']);
});

test("with --softhsm, the programs of the job's steps get Keyspan instead of SoftHSM2", () => {
  const { SOFTHSM2_CONF } = prepareToken(temporaryDirectory());
  const run = `LD_DEBUG=files SOFTHSM2_CONF=${SOFTHSM2_CONF} softhsm2-util --show-slots`;
  const job = runAction({ options: '--hsms 1 --port 0 --softhsm', run });
  expect(job, job.output).toMatchObject({ failed: false });
  expect(job.output).toContain('libkeyspan_softhsm.so');
});

test('the action shows the log when the commands fail', () => {
  const job = runAction({ options: '--hsms 1 --port 0', run: 'exit 3' });
  expect(job.failed).toBe(true);
  expect(job.output).toContain('the daemon is ready');
  expect(job.steps.slice(-3)).toEqual(['Run', "Show Keyspan's log", 'Stop Keyspan']);
  expect(existsSync(job.runtime)).toBe(false);
});

test('the GitLab job runs its script against Keyspan, and then stops it', () => {
  const { '.keyspan': job } = parse(readFileSync(packageFile('container/gitlab.yml'), 'utf8')) as {
    '.keyspan': Record<'before_script' | 'after_script', string[]>;
  };
  const project = temporaryDirectory();
  const [bin, home] = [join(project, 'node_modules', '.bin'), join(project, 'home')];
  mkdirSync(bin, { recursive: true });
  symlinkSync(packageFile('dist/cli/keyspan.cjs'), join(bin, 'keyspan'));
  const env = {
    ...process.env,
    KEYSPAN_HOME: home,
    KEYSPAN_OPTIONS: '--hsms 1 --port 0',
    CI_JOB_STATUS: 'failed',
  };
  const run = (lines: readonly string[]): string => {
    // the machine has SoftHSM2 already
    const script = lines.filter((line) => !line.startsWith('apt-get')).join('\n');
    const ended = spawnSync('bash', ['-eo', 'pipefail', '-c', script], {
      cwd: project,
      env,
      encoding: 'utf8',
    });
    expect(ended.status, ended.stderr).toBe(0);
    return ended.stdout;
  };
  const script = 'npx --no keyspan call ListKeys; echo "at $AWS_ENDPOINT_URL"';
  expect(run([...job.before_script, script])).toMatch(/"Keys": \[[^]*at http:\/\/127/);
  expect(run(job.after_script)).toContain('the daemon is ready');
  expect(existsSync(findHome(home).runtime)).toBe(false);
});

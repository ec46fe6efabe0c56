import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { keyspan } from '../support/daemon/command.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'keyspan-cli-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

test.each(['--version', '-V'])('%s', async (flag) => {
  const { version } = JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as {
    version: string;
  };
  expect(await keyspan([flag])).toEqual({
    code: 0,
    stdout: Buffer.from(`${version}\n`),
    stderr: '',
  });
  expect((await keyspan(['--json', flag])).stdout.toString()).toBe(`${version}\n`);
});

test('--help lists every command', async () => {
  const { code, stdout } = await keyspan(['--help', '--all']);
  expect(code).toBe(0);
  const verbs = `up run down status credentials env aws call encrypt decrypt sign verify hsm cluster
    fault top logs cert`;
  for (const verb of verbs.split(/\s+/))
    expect(stdout.toString()).toMatch(new RegExp(`^ +${verb}[ |]`, 'm'));
});

test("--help leaves out a group's hidden commands", async () => {
  const { stdout } = await quickKeyspan(['--help', '--all']);
  expect(stdout.toString()).toMatch(/install,\s+uninstall,\s+jar$/m);
});

test('each command is available when only its own part of the program is loaded', async () => {
  const { stdout } = await quickKeyspan(['--help', '--all']);
  const [, listed = ''] = stdout.toString().split('Starting and watching:');
  const names = listed.matchAll(/^ {2}([a-z][a-z0-9-]+)/gm);
  const program = JSON.stringify(packageFile('dist/cli/program.js'));
  const source = `import { runProgram } from ${program};
    for (const name of process.argv.slice(1)) {
      const code = name === 'help' ? 0 : await runProgram([name, '--help']);
      if (code === 252) console.log(name, 'is not a command');
    }`;
  const words = ['--input-type=module', '-e', source, ...[...names].map(([, name = '']) => name)];
  const { stdout: told } = await promisify(execFile)(process.execPath, words);
  expect(words.length).toBeGreaterThan(25);
  expect(told).not.toContain('is not a command');
  expect(told).toContain('Usage: keyspan up');
});

describe('a usage error exits with 252', () => {
  test.each([
    [[]],
    [['dance']],
    [['up', '--hsms', '0']],
    [['up', '--hsms', '29']],
    [['up', '--hsms', 'three']],
    [['up', '--region', 'nowhere']],
    [['up', '--account', '12']],
    [['up', '--eni-mode', 'magic']],
    [['up', '--metrics', '65536']],
    [['up', '--port', '65536']],
    [['run']],
    [['run', '--hsms', '0', '--', 'true']],
    [['call']],
    [['call', 'Encrypt', 'not json']],
    [['call', 'Encrypt', '[1]']],
    [['call', 'Encrypt', '{"Plaintext":"fileb:///does/not/exist"}']],
    [['encrypt', 'x']],
    [['encrypt', '/does/not/exist', '--key', 'k', '-o', '/dev/null']],
    [['encrypt', '/tmp', '--key', 'k', '-o', '/dev/null']],
    [['encrypt', 'x', '--key', 'k', '--context', 'pair']],
    [['encrypt', 'x', '--key', 'k', '--context', 'a=1', '--context', 'a=2']],
    [['sign', 'x']],
    [['sign', '/does/not/exist', '--key', 'k', '-o', '/dev/null']],
    [['verify', 'x', '--key', 'k']],
    [['hsm']],
    [['hsm', 'kill']],
    [['hsm', 'remove']],
    [['hsm', 'wipe']],
    [['cluster']],
    [['fault']],
    [['fault', 'add', '--crash']],
    [['fault', 'add', '--hsm', 'next']],
    [['fault', 'add', '--hsm', 'next', '--crash', '--drop']],
    [['fault', 'add', '--hsm', 'next', '--crash', '--when', 'during']],
    [['fault', 'add', '--hsm', 'next', '--crash', '--nth', '0']],
    [['fault', 'add', '--hsm', 'next', '--delay', '600001']],
    [['cert', 'issue']],
    [['cert', 'issue', '--principal', 'a', '--days', '0']],
    [['status', '--nonsense']],
  ])('%j', async (args) => {
    const { code, stdout, stderr } = await quickKeyspan(args, { home: join(folder, 'none') });
    expect(code).toBe(252);
    expect(stdout.toString()).toBe('');
    expect(stderr).not.toBe('');
  });

  test.each([
    ['hsm lsit --json', "unknown command 'lsit' (Did you mean `keyspan hsm list`?"],
    ['--json hsm', 'a command is missing'],
    ['up --hsms x --json', "argument 'x' is invalid"],
    ['policy explain --json --principal p --action sqs:SendMessage', 'such as kms:Decrypt'],
  ])('%s says why in JSON', async (command, why) => {
    const { code, stderr } = await quickKeyspan(command.split(' '), { home: join(folder, 'none') });
    const error = { code: 'KeyspanUsage', message: expect.stringContaining(why) as string };
    expect([code, JSON.parse(stderr)]).toMatchObject([252, { error }]);
  });
});

describe('without a daemon', () => {
  const here = (): { home: string } => ({ home: join(folder, 'none') });

  test.each([
    [['hsm', 'list']],
    [['hsm', 'kill', 'hsm-aaaaaaaaaaa']],
    [['hsm', 'add']],
    [['hsm', 'remove', 'hsm-aaaaaaaaaaa']],
    [['hsm', 'replace', 'hsm-aaaaaaaaaaa']],
    [['cluster', 'check']],
    [['fault', 'add', '--hsm', 'next', '--crash']],
    [['fault', 'list']],
    [['fault', 'clear']],
    [['credentials']],
    [['env']],
    [['aws', 'cloudhsmv2', 'describe-clusters']],
    [['logs']],
    [['top']],
    [['call', 'ListKeys', '{}']],
    [['cert', 'issue', '--principal', 'arn:aws:iam::000000000000:user/a']],
    [['encrypt', packageFile('package.json'), '--key', 'k', '-o', '/does/not/matter']],
  ])('%j exits with 255', async (args) => {
    const { code, stdout, stderr } = await quickKeyspan(args, here());
    expect(code).toBe(255);
    expect(stdout.toString()).toBe('');
    const { error } = JSON.parse(stderr) as { error: { code: string; message: string } };
    expect(error.code).toBe('KeyspanNotRunning');
    expect(error.message).not.toBe('');
  });

  test('status exits with 3', async () => {
    const { code, stdout } = await keyspan(['status', '--json'], here());
    expect(code).toBe(3);
    expect(JSON.parse(stdout.toString())).toEqual({ state: 'STOPPED' });
    const home = join(folder, 'elsewhere');
    for (const args of [
      ['--home', home, 'status'],
      ['status', '--home', home],
    ]) {
      const other = await quickKeyspan(args, here());
      expect(other.code).toBe(3);
      expect(other.stdout.toString()).toContain(home);
    }
  });

  test.each(['clock show', 'snapshot list', 'backup list', 'hsm list'])(
    '--home applies when it comes before %s',
    async (command) => {
      const home = join(folder, 'elsewhere');
      const { stderr } = await quickKeyspan(['--home', home, ...command.split(' ')], here());
      expect(stderr).toContain(`no daemon is running for ${home}`);
    },
  );

  test('down exits with 0', async () => {
    const { code, stdout } = await keyspan(['down', '--json'], here());
    expect(code).toBe(0);
    expect(JSON.parse(stdout.toString())).toEqual({ state: 'STOPPED' });
  });
});

import { symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Command } from 'commander';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { runCloudhsmCli } from '../../src/cloudhsm-client/cli/run.js';
import { refuseRepeatedFiles } from '../../src/terminal/repeated-files.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

let folder: string;
beforeEach(() => {
  folder = temporaryDirectory();
});

/** `@` stands for the test's folder. Every command fails early, because nothing exists. */
async function findRefusal(line: string): Promise<{ code: number; message: string } | undefined> {
  const args = line.split(' ').map((word) => word.replace('@', `${folder}/`));
  const { code, stderr } = await quickKeyspan(args, { home: join(folder, 'home') });
  const [message] =
    /--\S+ takes only one path[^"]*/.exec(stderr.replaceAll(`${folder}/`, '')) ?? [];
  return message === undefined ? undefined : { code, message };
}

test.each([
  ['run --seed @a --seed @b -- true', '--seed'],
  ['check --baseline @a --baseline=@b -- true', '--baseline'],
  ['report --baseline @a --baseline @b --json', '--baseline'],
  ['key create --policy @a --policy @b', '--policy'],
  ['key-store connect vault --ca @a --ca @b', '--ca'],
  ['encrypt @in --key app --out @a -o @b', '--output'],
  ['status --home @a --home @b', '--home'],
  ['--home @a key list --home @b', '--home'],
  ['report --baseline @a --baseline @a --baseline @b --baseline @a', '--baseline'],
])('"%s" is a usage error', async (line, option) => {
  const message = `${option} takes only one path, but got a and b.`;
  expect(await findRefusal(line)).toEqual({ code: 252, message });
});

test('the same file drops nothing, however it is named', async () => {
  const file = join(folder, 'a');
  writeFileSync(file, '');
  symlinkSync(file, join(folder, 'link'));
  const names = ['@a', '@a', '@link', relative('.', file)].map((name) => `--baseline ${name}`);
  const line = `report ${names.join(' ')} --junit @new --junit @./new`;
  expect(await findRefusal(line)).toBeUndefined();
});

test.each([
  'key list --region us-east-1 --region eu-west-1',
  'run --seed @a -- true --seed @b --seed @c',
])('"%s" drops no file', async (line) => {
  expect(await findRefusal(line)).toBeUndefined();
});

test('an option that collects its files drops none', () => {
  const program = new Command().option('--in <file>', '', (file, all) => [...all, file], ['']);
  refuseRepeatedFiles(program);
  program.action(() => undefined).parse(['--in', 'a', '--in', 'b'], { from: 'user' });
  expect(program.opts()).toEqual({ in: ['', 'a', 'b'] });
});

test('cloudhsm-cli refuses it too', async () => {
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => output.mockRestore());
  const homes = ['--home', join(folder, 'a'), '--home', join(folder, 'b')];
  expect(await runCloudhsmCli([...homes, 'user', 'list'])).not.toBe(0);
  expect(output.mock.calls.join()).toContain('--home takes only one path');
});

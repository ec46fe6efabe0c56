import { symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { Command } from 'commander';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { runCloudhsmCli } from '../../src/cloudhsm-client/cli/run.js';
import { warnOfDroppedFiles } from '../../src/terminal/dropped-files.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

let folder: string;
beforeEach(() => {
  folder = temporaryDirectory();
});

const findWarnings = (stderr: string): string[] =>
  stderr.replaceAll(`${folder}/`, '').match(/^Warning: .*/gm) ?? [];

/** `@` stands for the test's folder. Every command fails early, because nothing exists. */
async function listWarnings(line: string): Promise<string[]> {
  const args = line.split(' ').map((word) => word.replace('@', `${folder}/`));
  return findWarnings((await quickKeyspan(args, { home: join(folder, 'home') })).stderr);
}

function captureWarnings(): () => string[] {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  return () => findWarnings(write.mock.calls.map(([text]) => String(text)).join(''));
}

const dropped = (option: string, used: string, ignored: string): string =>
  `Warning: ${option} takes only one path, so ${used} is used instead of ${ignored}.`;

test.each([
  ['run --seed @a --seed @b -- true', '--seed'],
  ['check --baseline @a --baseline=@b -- true', '--baseline'],
  ['report --baseline @a --baseline @b --json', '--baseline'],
  ['key create --policy @a --policy @b', '--policy'],
  ['key-store connect vault --ca @a --ca @b', '--ca'],
  ['encrypt @in --key app --out @a -o @b', '--output'],
  ['status --home @a --home @b', '--home'],
  // an option before the command wins
  ['--home @b key list --home @a', '--home'],
])('"%s" names the file that it drops', async (line, option) => {
  expect(await listWarnings(line)).toEqual([dropped(option, 'b', 'a')]);
});

test('each dropped file is named once', async () => {
  const line = 'report --baseline @a --baseline @b --baseline @a --baseline @c --baseline @b';
  expect(await listWarnings(line)).toEqual([dropped('--baseline', 'b', 'a, c')]);
});

test('the same file drops nothing, however it is named', async () => {
  const file = join(folder, 'a');
  writeFileSync(file, '');
  symlinkSync(file, join(folder, 'link'));
  const names = ['@a', '@a', '@link', relative('.', file)].map((name) => `--baseline ${name}`);
  expect(await listWarnings(`report ${names.join(' ')} --junit @new --junit @./new`)).toEqual([]);
});

test.each([
  'key list --region us-east-1 --region eu-west-1',
  'run --seed @a -- true --seed @b --seed @c',
])('"%s" drops no file', async (line) => {
  expect(await listWarnings(line)).toEqual([]);
});

test('an option that collects its files drops none', () => {
  const readWarnings = captureWarnings();
  const program = new Command().option('--in <file>', '', (file, all) => [...all, file], ['']);
  warnOfDroppedFiles(program);
  program.action(() => undefined).parse(['--in', 'a', '--in', 'b'], { from: 'user' });
  expect(readWarnings()).toEqual([]);
});

test('cloudhsm-cli warns too', async () => {
  const readWarnings = captureWarnings();
  const output = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => output.mockRestore());
  await runCloudhsmCli(['--home', join(folder, 'a'), '--home', join(folder, 'b'), 'user', 'list']);
  expect(readWarnings()).toEqual([dropped('--home', 'b', 'a')]);
});

// @module-tag python
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { cloneCluster } from '../../support/cluster/cloned-cluster.js';
import { cloudhsmCli } from '../../support/daemon/command.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';

/** These tests simulate a user at a terminal. */
const { daemon, home, path, json } = useCommands();
const login = 'login --username crypto_user --role crypto-user';
let password: string;
beforeAll(async () => {
  ({ password } = (await json('credentials')).cryptoUser);
});
beforeEach(() => rmSync(history(), { force: true }));

const prompt = 'aws-cloudhsm > ';
const UP = '\u001b[A';
const CTRL_C = '\u0003';
const PROGRAM = 'dist/cli/cloudhsm-cli.cjs';
type Steps = readonly (readonly [string, string])[];
const talk = (...steps: Steps) => atTerminal(PROGRAM, ['interactive'], { home, steps });
const history = (): string => path('cloudhsm-cli-history');

test('the history survives a session, without passwords', async () => {
  await talk(
    [prompt, 'user list\n'],
    ['"users": [', ''],
    [prompt, `${login} --password ${password}\n`],
    ['"error_code": 0', ''],
    [prompt, 'logout\n'],
    ['Logout successful', ''],
    [prompt, `${login}\n`],
    ['Enter password:', `${password}\n`],
    ['"error_code": 0', ''],
    [prompt, 'quit\n'],
  );
  expect(readFileSync(history(), 'utf8')).toBe(`quit\n${login}\nlogout\nuser list\n`);
  expect(statSync(history()).mode & 0o777).toBe(0o600);
  const { screen } = await talk(
    [prompt, `${UP}${UP}${UP}${UP}`],
    ['user list', '\n'],
    ['"users": [', ''],
    [prompt, 'quit\n'],
  );
  expect(screen).not.toContain(password);
});

test('a continued command is one entry of the history, unless it has a password', async () => {
  await talk(
    [prompt, 'user \\\n'],
    ['> ', 'list\n'],
    ['"users": [', ''],
    // pasted, so all lines arrive before the first one is read
    [prompt, `${login} --password \\\n${password}\n`],
    ['"error_code": 0', ''],
    [prompt, 'quit\n'],
  );
  expect(readFileSync(history(), 'utf8')).toBe('quit\nuser list\n');
});

test.each(['', 'half'])('Ctrl-C discards a continued command after %j', async (typed) => {
  const { screen } = await talk(
    [prompt, 'bogus \\\n'],
    ['> ', `${typed}${CTRL_C}`],
    [prompt, 'user list\n'],
    ['"users": [', ''],
    [prompt, 'quit\n'],
  );
  expect(screen).not.toContain('"error_code": 1');
  expect(readFileSync(history(), 'utf8')).toBe('quit\nuser list\n');
});

test('a backslash continues a line from a pipe, also with CRLF and before a password', async () => {
  const lines = ['login \\', '  --username crypto_user \\', '  --role crypto-user', password];
  const input = Buffer.from([...lines, 'logout \\', ''].join('\r\n'));
  const { code, stdout } = await cloudhsmCli(['interactive'], { home, input });
  expect(code).toBe(0);
  expect(stdout.toString()).toMatch(/"username": "crypto_user".*the command was not run/s);
});

test('a single command with a prompt does not change the history', async () => {
  const before = 'user list\n';
  writeFileSync(history(), before);
  const args = login.split(' ');
  const steps: Steps = [['Enter password:', `${password}\n`]];
  const { code } = await atTerminal(PROGRAM, args, { home, steps });
  expect([code, readFileSync(history(), 'utf8')]).toEqual([0, before]);
});

test('Ctrl-C discards the typed text, and quits on an empty line', async () => {
  const { code, screen } = await talk(
    [prompt, 'bogus'],
    ['bogus', CTRL_C],
    // a new, empty prompt
    [prompt, 'user list\n'],
    ['"users": [', ''],
    [prompt, CTRL_C],
  );
  expect(code).toBe(0);
  expect(screen).not.toContain('unknown command');
});

test('the prompt shows the cluster of the newest login', async () => {
  const [own, other] = [(await daemon.status()).cluster.id, await cloneCluster(daemon)];
  const loginOn = (id: string): string => `${login} --password ${password} --cluster-id ${id}\n`;
  await talk(
    [prompt, loginOn(own)],
    [`crypto_user@${own} > `, loginOn(other)],
    [`crypto_user@${other} > `, 'logout\n'],
    [`crypto_user@${own} > `, 'logout\n'],
    ['Logout successful', ''],
    [prompt, 'quit\n'],
  );
});

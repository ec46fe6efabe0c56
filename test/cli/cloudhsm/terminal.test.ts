import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { atTerminal } from '../../support/daemon/terminal-dialogue.js';

/** These tests simulate a user at a terminal, against a fake daemon. */
const installation = useFakeInstallation((action, params) => {
  if (action === 'UserLogin') return { ...params, session: 'token' };
  return action === 'UserList' ? { users: [] } : {};
});

const prompt = 'aws-cloudhsm > ';
const UP = '\u001b[A';
const CTRL_C = '\u0003';
const PROGRAM = 'dist/cli/cloudhsm-cli.cjs';
type Steps = readonly (readonly [string, string])[];
const talk = (...steps: Steps) =>
  atTerminal(PROGRAM, ['interactive'], { home: installation.home.root, steps });
const history = (): string => join(installation.home.root, 'cloudhsm-cli-history');

test('the history survives a session, without passwords', async () => {
  const login = 'login --username cu1 --role crypto-user';
  await talk(
    [prompt, 'user list\n'],
    ['"users": []', ''],
    [prompt, `${login} --password in-the-line\n`],
    ['"error_code": 0', ''],
    [prompt, 'logout\n'],
    ['Logout successful', ''],
    [prompt, `${login}\n`],
    ['Enter password:', 'at-the-question\n'],
    ['"error_code": 0', ''],
    [prompt, 'quit\n'],
  );
  expect(readFileSync(history(), 'utf8')).toBe(`quit\n${login}\nlogout\nuser list\n`);
  expect(statSync(history()).mode & 0o777).toBe(0o600);
  const { screen } = await talk(
    [prompt, `${UP}${UP}${UP}${UP}`],
    ['user list', '\n'],
    ['"users": []', ''],
    [prompt, 'quit\n'],
  );
  expect(screen).not.toMatch(/in-the-line|at-the-question/);
});

test('a single command with a prompt does not change the history', async () => {
  const before = readFileSync(history(), 'utf8');
  const args = ['login', '--username', 'cu1', '--role', 'crypto-user'];
  const steps: Steps = [['Enter password:', 'at-the-question\n']];
  const { code } = await atTerminal(PROGRAM, args, { home: installation.home.root, steps });
  expect([code, readFileSync(history(), 'utf8')]).toEqual([0, before]);
});

test('Ctrl-C discards the typed text, and quits on an empty line', async () => {
  const { code, screen } = await talk(
    [prompt, 'bogus'],
    ['bogus', CTRL_C],
    // a new, empty prompt
    [prompt, 'user list\n'],
    ['"users": []', ''],
    [prompt, CTRL_C],
  );
  expect(code).toBe(0);
  expect(screen).not.toContain('unknown command');
});

test('the prompt shows the cluster of the newest login', async () => {
  const login = 'login --username cu1 --role crypto-user --password password-1';
  await talk(
    [prompt, `${login} --cluster-id cluster-bbbbbbbbbbb\n`],
    ['cu1@cluster-bbbbbbbbbbb > ', `${login} --cluster-id cluster-ccccccccccc\n`],
    ['cu1@cluster-ccccccccccc > ', 'logout\n'],
    ['cu1@cluster-bbbbbbbbbbb > ', 'logout\n'],
    ['Logout successful', ''],
    [prompt, 'quit\n'],
  );
});

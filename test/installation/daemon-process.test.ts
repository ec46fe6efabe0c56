import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  checkEphemeral,
  waitForExit,
  daemonArgs,
  stopDaemon,
  parseReady,
} from '../../src/installation/daemon-process.js';
import { findHome } from '../../src/home/find-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('an ephemeral home is not mistaken for a persistent one while a daemon replaces its marker file', async () => {
  const home = findHome(temporaryDirectory());
  mkdirSync(home.store);
  const checked = checkEphemeral(home);
  writeFileSync(home.ephemeralMark, '');
  await expect(checked).resolves.toBeUndefined();
});

test('the daemon gets only the given options', () => {
  const home = findHome('/h');
  expect(daemonArgs(home, {})).toEqual(['--home', '/h', '--ready-fd', '3']);
  const all = { hsms: 2, ephemeral: true, region: 'r', account: 'a', eniMode: 'ports', bind: 'b' };
  expect(daemonArgs(home, all).join(' ')).toBe(
    '--home /h --ephemeral --hsms 2 --region r --account a --eni-mode ports --bind b --ready-fd 3',
  );
});

test('the status line contains a status or an error', () => {
  expect(parseReady('{"ready":{"state":"READY"}}')).toEqual({ state: 'READY' });
  const failed =
    (line: string): (() => unknown) =>
    (): unknown =>
      parseReady(line);
  expect(failed('{"failed":{"code":"StoreInUse","message":"taken"}}')).toThrow('taken');
  expect(failed('{"failed":{"code":"Odd"}}')).toThrow('the daemon did not start');
});

const sleeper = (script: string): ReturnType<typeof spawn> =>
  spawn(process.execPath, ['-e', script], { stdio: ['ignore', 'pipe', 'ignore'] });
const started = (child: ReturnType<typeof spawn>): Promise<unknown> =>
  new Promise((resolve) => child.stdout?.once('data', resolve));

test('detects whether a process has exited', async () => {
  const child = sleeper("console.log('up'); setInterval(() => {}, 1000)");
  await started(child);
  expect(await waitForExit(child.pid ?? 0, 10)).toBe(false);
  child.kill('SIGKILL');
  expect(await waitForExit(child.pid ?? 0, 60_000)).toBe(true);
});

test('kills a daemon that ignores SIGTERM', async () => {
  const deaf = "process.on('SIGTERM', () => {}); console.log('up'); setInterval(() => {}, 1000)";
  const child = sleeper(deaf);
  await started(child);
  await stopDaemon(child);
  expect(child.signalCode).toBe('SIGKILL');
  await stopDaemon(child);
});

import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { orderEndpoints } from '../../src/installation/cluster-client.js';
import {
  clientVariables,
  formatVariables,
  VARIABLES,
} from '../../src/installation/client-variables.js';
import { formatLine } from '../../src/cli/installation/logs.js';
import { findHome } from '../../src/home/find-home.js';
import type { InstallationStatus } from '../../src/protocol/keyspan/operator.js';
import { keyspan } from '../support/daemon/command.js';
import { progressBar } from '../../src/terminal/progress.js';

test('a shell reads back what env printed', () => {
  const NASTY = `a'b"c $HOME \`x\` \\`;
  const script = `${formatVariables({ NASTY }, 'shell')}\nprintf %s "$NASTY"`;
  expect(execFileSync('sh', ['-c', script], { encoding: 'utf8' })).toBe(NASTY);
  expect(formatVariables({ A: 'b c', D: 'e' }, 'github')).toBe('A=b c\nD=e');
});

test('env --unset removes every variable that env sets, even if no daemon is running', async () => {
  const user = { username: 'crypto_user', password: 'x' };
  const rootAccessKey = { accessKeyId: 'test', secretAccessKey: 'test' };
  const endpoints = { aws: 'http://127.0.0.1:1', websocket: ['wss://127.0.0.1'] };
  const status = { endpoints, region: 'us-east-1' } as unknown as InstallationStatus;
  const given = clientVariables({
    home: findHome('/nowhere'),
    status,
    credentials: { cryptoUser: user, rootAccessKey },
    module: '/m.so',
  });
  expect(given).toMatchObject({ CLOUDHSM_PIN: 'crypto_user:x', KEYSPAN_P11_PIN: 'crypto_user:x' });
  expect(Object.keys(given).filter((name) => !VARIABLES.includes(name as 'KEYSPAN_CA'))).toEqual(
    [],
  );
  const { stdout } = await keyspan(['env', '--unset'], { home: '/nowhere' });
  const script = `set -e\n${formatVariables(given, 'shell')}\n${stdout.toString()}env`;
  const left = execFileSync('sh', ['-c', script], { encoding: 'utf8', env: {} });
  expect(left).not.toMatch(/KEYSPAN|AWS|CLOUDHSM|P11/);
});

test('ENIs of active HSMs come first', () => {
  const hsm = { id: 'h', az: 'a', pid: 1, keys: 0 };
  const status = {
    cluster: {
      hsms: [
        { ...hsm, state: 'KILLED', eniIp: '127.0.0.2' },
        { ...hsm, state: 'ACTIVE', eniIp: '127.0.0.3' },
      ],
    },
    endpoints: { websocket: ['wss://127.0.0.2:2225/v1/r', 'wss://127.0.0.3:2225/v1/r'] },
  } as unknown as Parameters<typeof orderEndpoints>[0];
  for (const random of [0, 0.99]) {
    expect(orderEndpoints(status, () => random)[0]).toBe('wss://127.0.0.3:2225/v1/r');
  }
});

test('formats a progress bar', () => {
  expect(progressBar(1 << 20, 2 << 20, 1000)).toBe(
    `[${'#'.repeat(15)}${'.'.repeat(15)}]  50 %  1.0 MiB, 1.0 MiB/s`,
  );
  expect(progressBar(1 << 20, undefined, 500)).toBe('1.0 MiB, 2.0 MiB/s');
});

test('log lines that Keyspan did not write are left unchanged', () => {
  expect(formatLine('not json')).toBe('not json');
  expect(formatLine('7')).toBe('7');
});

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { useCommands } from '../support/daemon/everyday.js';
import { findRunning } from '../../src/core/processes/process-identity.js';

const { daemon, home } = useCommands();

test('a command says that it waits for a suspended daemon, and goes on with it', async () => {
  const pid = findRunning(daemon.home.daemonRecord)?.pid as number;
  process.kill(pid, 'SIGSTOP');
  const args = ['dist/cli/keyspan.cjs', 'key', 'list', '--home', home];
  const command = spawn(process.execPath, args);
  const exit = once(command, 'exit');
  try {
    const [said] = await once(command.stderr, 'data', { signal: AbortSignal.timeout(10_000) });
    expect(`${said}`).toContain(`kill -CONT ${pid}`);
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  expect(await exit).toEqual([0, null]);
});

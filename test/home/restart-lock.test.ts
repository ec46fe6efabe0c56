import { readdirSync, writeFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { newHome } from '../../src/core/home-paths.js';
import { findRunning } from '../../src/core/processes/process-identity.js';
import { lockRestart } from '../../src/home/restart-lock.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

vi.mock('../../src/core/processes/process-identity.js', { spy: true });

test('only one of two restarts takes over the lock of a killed one', async () => {
  const home = newHome(temporaryDirectory());
  writeFileSync(home.restartLock, JSON.stringify({ v: 1, pid: process.pid, startedAt: '1' }));
  let second: Promise<Disposable> | undefined;
  // the second one overtakes the first, which has just found the owner dead
  vi.mocked(findRunning).mockImplementationOnce(() => void (second = lockRestart(home, 0)));
  await expect(lockRestart(home, 0)).rejects.toThrow('is still restarting');
  (await second)?.[Symbol.dispose]();
  expect(readdirSync(home.root)).toEqual([]);
});

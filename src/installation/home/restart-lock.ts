import { rmSync } from 'node:fs';
import { deadlineIn, hasPassed, pause, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { createExclusively } from '../../core/system/exclusive-file.js';
import type { Home } from '../../core/system/home.js';
import { findRunning, ownIdentity } from '../../core/system/process-identity.js';
import { withFile } from '../../core/text/input-file.js';

const POLL_MS = 100;

/** Makes other restarts and `down` wait, so that they do not act between the stop and the start. */
export async function lockRestart(home: Home, timeoutMs: number): Promise<Disposable> {
  const path = home.restartLock;
  const deadline = deadlineIn(timeoutMs);
  const content = JSON.stringify({ v: 1, ...ownIdentity() });
  const release = (): void => rmSync(path, { force: true });
  while (!withFile(path, 'written', () => createExclusively(path, content))) {
    if (findRunning(path)) await waitForRestart(home, deadline);
    // its owner was killed
    else release();
  }
  return { [Symbol.dispose]: release };
}

/** @throws KeyspanError KeyspanRefused if a restart is still in progress at the deadline */
export async function waitForRestart(home: Home, deadline: Deadline): Promise<void> {
  for (;;) {
    const owner = findRunning(home.restartLock);
    if (!owner) return;
    if (hasPassed(deadline)) {
      const message = `Process ${owner.pid} is still restarting the installation. Try again later.`;
      throw new KeyspanError('KeyspanRefused', message);
    }
    await pause(POLL_MS);
  }
}

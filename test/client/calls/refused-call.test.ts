import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { World } from '../../support/daemon/client-methods.js';

const files = makeTlsFiles();

test('fake timers do not end the wait for a login', async () => {
  const world = await World.start(files, { requestTimeoutMs: 600_000 });
  await world.enter('logging in again');
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const search = world.session.find({});
  const ended = vi.fn();
  search.then(ended, ended);
  while (ended.mock.calls.length === 0) {
    await setImmediate();
    vi.advanceTimersByTime(600_000);
  }
  await expect(search).resolves.toBeDefined();
});

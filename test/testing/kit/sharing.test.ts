import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { pause } from '../../../src/core/deadline.js';
import { shareInstallation } from '../../../src/testing/kit/sharing.js';

test('a worker stops waiting for another worker whose start hangs', async () => {
  const [run, ended] = [randomUUID(), new AbortController()];
  const hang = async (): Promise<never> => {
    await pause(600_000, ended.signal);
    throw new Error('The start has failed.');
  };
  const first = shareInstallation(run, hang, 50);
  await expect(shareInstallation(run, hang, 50)).rejects.toThrow('Waiting for another worker');
  ended.abort();
  await expect(first).rejects.toThrow('The start has failed.');
});

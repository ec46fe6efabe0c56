import { expect, test } from 'vitest';
import type { Outcome } from '../../support/daemon/command.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const taken = { id: 'snapshot-1', created: '2030-01-01T00:00:00.000Z' };

const installation = useFakeInstallation((action) =>
  action === 'SnapshotList' ? { snapshots: [taken] } : taken,
);

const run = (...args: readonly string[]): Promise<Outcome> =>
  quickKeyspan(['snapshot', ...args], { home: installation.home.root });

test.each<[string[], string, object, string, unknown]>([
  [['take'], 'SnapshotTake', {}, 'snapshot-1\n', taken],
  [['list'], 'SnapshotList', {}, `snapshot-1  ${taken.created}\n`, [taken]],
  [['restore', 'snapshot-1'], 'SnapshotRestore', { id: taken.id }, 'Restored snapshot-1.\n', taken],
  [['delete', 'snapshot-1'], 'SnapshotDelete', { id: taken.id }, 'Deleted snapshot-1.\n', taken],
])('%j', async (args, action, params, text, json) => {
  const outcome = await run(...args);
  expect([outcome.code, outcome.stdout.toString()]).toEqual([0, text]);
  expect(JSON.parse((await run(...args, '--json')).stdout.toString())).toEqual(json);
  expect(installation.calls).toEqual([1, 2].map(() => ({ action, params })));
});

test('restore and delete require exactly one id', async () => {
  for (const args of [['restore'], ['delete'], ['restore', 'a', 'b']]) {
    expect((await run(...args)).code).toBe(252);
  }
  expect(installation.calls).toEqual([]);
});

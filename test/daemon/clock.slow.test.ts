import { afterEach, beforeEach, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { BackupStatus } from '../../src/protocol/keyspan/backup-actions.js';
import { DaemonFixture, eventually } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const DAY_MS = 86_400_000;

let daemon: DaemonFixture;
beforeEach(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterEach(() => daemon?.[Symbol.asyncDispose]());

const run = (...args: readonly string[]) =>
  quickKeyspan(['clock', ...args], { home: daemon.home.root });

/** Runs a `keyspan clock` command that destroys nothing, and returns its output. */
async function clock(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  expect([code, stderr]).toEqual([0, '']);
  return stdout.toString();
}

const backups = async (): Promise<readonly BackupStatus[]> =>
  (await callOperator(daemon.home, 'BackupList')).backups;

test('moving the simulated clock takes effect immediately, and persists', async () => {
  await using client = await daemon.client();
  const { KeyId } = await client.kms.createKey();
  await client.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
  const first = await eventually(async () => (await backups())[0]?.id, 'the first backup');
  expect(await clock('show')).toMatch(/, the same as the machine's clock\n$/);
  const advanced = await run('advance', '13w');
  expect(advanced.code).toBe(0);
  expect(advanced.stdout.toString()).toMatch(/, 91d ahead of the machine's clock \(/);
  expect(advanced.stderr).toContain(first);
  // the effects are visible as soon as the command returns
  const { result } = await client.call('ListKeyRotations', { KeyId });
  expect(result['Rotations']).toHaveLength(1);
  // a daily backup is due, and the first one has passed its ninety days of retention
  await eventually(async () => {
    const ids = (await backups()).map(({ id }) => id);
    return ids.length > 0 && !ids.includes(first) ? true : undefined;
  }, 'a new backup replaces the first');
  const [newest] = await backups();
  const aheadMs = Date.parse(newest?.created ?? '') - Date.now();
  expect(Math.round(aheadMs / DAY_MS)).toBe(91);
  await client.close();
  await daemon.down();
  await daemon.up({ hsms: 1, port: 0 });
  expect((await callOperator(daemon.home, 'ClockShow')).offsetMs).toBe(91 * DAY_MS);
});

test('the clock moves back only with force, which is audited', async () => {
  expect((await run('advance', '13w')).code).toBe(0);
  const back = await run('reset');
  expect(back).toMatchObject({ code: 254, stderr: expect.stringContaining('KeyspanRefused') });
  expect(await clock('advance', '--force', '--', '-1w')).toContain(', 84d ahead');
  expect(await clock('reset', '--force')).toMatch(/, the same as the machine's clock\n$/);
  expect(await daemon.auditLog()).toMatch(
    /"action":"clock advance","target":"7862400000 ms"[^]*"action":"clock reset"/,
  );
});

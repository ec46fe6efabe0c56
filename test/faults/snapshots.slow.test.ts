import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import type { KeyspanClient } from '../../src/client/client.js';
import { LIMITS } from '../../src/core/limits.js';
import { FaultScene, PLAINTEXT } from '../support/faults/fault-scene.js';
import { expectRecovered, killDaemonAt, operate } from '../support/faults/stepped-fault.js';
import { refused } from '../support/refusal.js';

const WEEK_MS = 604_800_000;
let scene: FaultScene;
/** a ciphertext of a key that is deleted after the snapshot */
let letter: { readonly KeyId: string; readonly CiphertextBlob: Uint8Array };
let id = '';

beforeAll(async () => {
  scene = await FaultScene.start(2, { faults: true });
});
beforeEach(async () => {
  const client = await scene.client();
  const { KeyId } = await client.kms.createKey();
  letter = await client.kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
  ({ id } = await operate(scene, 'SnapshotTake'));
  await client.kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  await operate(scene, 'ClockAdvance', { byMs: WEEK_MS + 1_000 });
  await expect(open(client)).rejects.toThrow(refused('AccessDeniedException'));
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

async function open({ kms }: KeyspanClient): Promise<boolean> {
  const { CiphertextBlob } = letter;
  return PLAINTEXT.equals((await kms.decrypt({ CiphertextBlob })).Plaintext);
}

/**
 * Checks that the snapshot was discarded with its daemon, and that the HSMs keep nothing for it.
 */
async function expectSnapshotGone(): Promise<void> {
  await expectRecovered(scene);
  expect(await operate(scene, 'SnapshotList')).toEqual({ snapshots: [] });
  await expect(operate(scene, 'SnapshotRestore', { id })).rejects.toThrow('There is no snapshot');
}

test.each(['kill', 'down'] as const)('the daemon stops and restarts: %s', async (how) => {
  await scene.daemon[how]();
  await scene.daemon.up(scene.options);
  await expectSnapshotGone();
  const client = await scene.client();
  await expect(open(client)).rejects.toThrow(refused('AccessDeniedException'));
});

test.each(['users.kept', 'create.intended', 'create.made', 'create.spread'] as const)(
  'the daemon is killed in the middle of a restore: %s',
  async (step) => {
    await killDaemonAt(scene, step, () => operate(scene, 'SnapshotRestore', { id }));
    await expectSnapshotGone();
    const client = await scene.client();
    // the key is either fully restored or absent
    const isThere = (await client.kms.listKeys()).Keys.some(
      ({ KeyArn }) => KeyArn === letter.KeyId,
    );
    expect(isThere).toBe(step === 'users.kept');
    expect(await open(client).catch(() => false)).toBe(isThere);
  },
);

const listObjects = (): string[] =>
  readdirSync(scene.daemon.home.hsms, { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.object'),
  );

test.each(['ends', 'is killed'])('newer keys leave the tokens if a restore %s', async (how) => {
  const { kms } = await scene.client();
  const before = new Set(listObjects());
  await Promise.all(Array.from({ length: 30 }, () => kms.createKey()));
  const files = new Set(listObjects().filter((name) => !before.has(name)));
  const restore = () => operate(scene, 'SnapshotRestore', { id });
  if (how === 'ends') {
    await restore();
  } else {
    await killDaemonAt(scene, 'bury.discarded', restore);
    await expectSnapshotGone();
  }
  // a repair may have written each HSM's watermark meanwhile
  expect(listObjects().filter((name) => files.has(name)).length).toBeLessThanOrEqual(2);
});

test('a restore that is killed leaves all of it or none, however large it is', async () => {
  const client = await scene.client();
  const { KeyId } = await client.kms.createKey();
  ({ id } = await operate(scene, 'SnapshotTake'));
  await client.call('RotateKeyOnDemand', { KeyId });
  const grants = 5 * LIMITS.store_commit_writes_max;
  for (let at = 0; at < grants; at += 20) {
    const grant = { KeyId, GranteePrincipal: 'arn:aws:iam::123456789012:root' };
    const create = () => client.call('CreateGrant', { ...grant, Operations: ['Decrypt'] });
    await Promise.all(Array.from({ length: 20 }, create));
  }
  const late = await client.kms.createKey();
  await client.call('CreateAlias', { AliasName: 'alias/late', TargetKeyId: late.KeyId });
  // right after the HSMs' users are committed, so everything else must be committed too
  await killDaemonAt(scene, 'users.kept', () => operate(scene, 'SnapshotRestore', { id }));
  await expectSnapshotGone();
  const { kms } = await scene.client();
  expect((await kms.listGrants({ KeyId })).Grants).toEqual([]);
  expect((await kms.listKeys()).Keys.map((key) => key.KeyId)).not.toContain(late.KeyId);
  expect((await kms.listAliases({})).Aliases.map((one) => one.AliasName)).not.toContain(
    'alias/late',
  );
  await kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
});

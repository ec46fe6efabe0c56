import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { StepName } from '../../src/cluster/fault-injector.js';
import { pause } from '../../src/core/deadline.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import {
  PLAINTEXT,
  useFaultScene,
  type FaultScene,
  type AcknowledgedKey,
} from '../support/faults/fault-scene.js';
import {
  advance,
  expectFaultsFired,
  expectRecovered,
  killDaemonAt,
  operate,
} from '../support/faults/stepped-fault.js';
import { listTokens } from '../support/pkcs11/token-listing.js';

let scene: FaultScene;
useFaultScene((made) => (scene = made), 2, { faults: true });

const UNKNOWN = {
  code: 'AccessDeniedException',
  message: expect.stringContaining('because the resource does not exist in this Region') as string,
};

/**
 * Creates a key with a grant, and with more materials and aliases than one commit can remove. Also
 * returns a ciphertext from its first material.
 */
async function largeKey(): Promise<AcknowledgedKey & { readonly Arn: string }> {
  await using client = await scene.daemon.client();
  const { KeyId, Arn } = await client.kms.createKey();
  const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
  for (let n = 0; n < 25; n += 1) await client.call('RotateKeyOnDemand', { KeyId });
  for (let n = 0; n < 20; n += 1) {
    await client.kms.createAlias({ name: `alias/${KeyId}-${n}`, targetKeyId: KeyId });
  }
  const GranteePrincipal = 'arn:aws:iam::111122223333:user/alice';
  await client.call('CreateGrant', { KeyId, GranteePrincipal, Operations: ['Decrypt'] });
  return { KeyId, Arn, CiphertextBlob };
}

async function schedule(KeyId: string, PendingWindowInDays: number): Promise<void> {
  await using client = await scene.daemon.client();
  await client.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays });
}

/** Checks that the key and all its aliases are gone, and that the other keys still work. */
async function expectKeyRemoved({
  KeyId,
  Arn,
  CiphertextBlob,
}: AcknowledgedKey & { Arn: string }): Promise<void> {
  await using client = await scene.daemon.client();
  const gone = { code: 'NotFoundException', message: `Key '${Arn}' does not exist` };
  await expect(client.kms.decrypt({ CiphertextBlob })).rejects.toMatchObject(UNKNOWN);
  await expect(client.call('Decrypt', { CiphertextBlob, KeyId })).rejects.toMatchObject(gone);
  await expect(client.call('CancelKeyDeletion', { KeyId })).rejects.toMatchObject(gone);
  await eventually(async () => {
    const { result } = await client.call('ListAliases', {});
    const aliases = result['Aliases'] as { TargetKeyId?: string }[];
    return aliases.some(({ TargetKeyId }) => TargetKeyId === KeyId) ? undefined : true;
  }, "the key's aliases are gone");
}

describe("a key's waiting period ends", () => {
  test('while an HSM is down, and its copies are removed from every token', async () => {
    const { daemon } = scene;
    const { cluster } = await daemon.status();
    const ids = cluster.hsms.map(({ id }) => id);
    const away = ids[1] ?? expect.unreachable();
    const listed = async (): Promise<string[][]> => {
      await daemon.down();
      return Object.values(await listTokens(daemon.home, cluster.id, ids));
    };
    const others = (await listed())[0] ?? expect.unreachable();
    expect(others).toHaveLength(scene.kept.length);
    await daemon.up(scene.options);
    await daemon.allActive();
    const key = await largeKey();
    await expectRecovered(scene);
    await schedule(key.KeyId, 30);
    await operate(scene, 'HsmKill', { id: away });
    await advance(scene, 31);
    await expectKeyRemoved(key);
    await eventually(async () => {
      const held = (await daemon.hsms()).filter(({ id }) => id !== away);
      return held.every(({ keys }) => keys === others.length + 1) ? true : undefined;
    }, 'the running HSMs have destroyed the key');
    // the stopped HSM still has all of the key's materials
    const [first, second, third] = await listed();
    expect([first, third]).toEqual([others, others]);
    expect(second).toHaveLength(others.length + 26);
    await daemon.up(scene.options);
    await operate(scene, 'HsmStart', { id: away });
    await expectRecovered(scene);
    await expectKeyRemoved(key);
    expect(await listed()).toEqual([others, others, others]);
    await daemon.up(scene.options);
    await expectRecovered(scene);
  });
});

describe('a key is removed completely when the daemon is killed', () => {
  const steps: StepName[] = ['removal.begun', 'removal.portion', 'removal.done'];
  test.each(steps)('at %s', async (step) => {
    const key = await largeKey();
    await schedule(key.KeyId, 7);
    await killDaemonAt(scene, step, () => advance(scene, 8));
    await expectKeyRemoved(key);
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });
});

test('an older copy of the store removes no key until it is adopted', async () => {
  const { daemon } = scene;
  const key = await largeKey();
  await schedule(key.KeyId, 7);
  const aliasesLeft = async (): Promise<number> => {
    await using client = await daemon.client();
    const { result } = await client.call('ListAliases', {});
    const aliases = result['Aliases'] as { TargetKeyId?: string }[];
    return aliases.filter(({ TargetKeyId }) => TargetKeyId === key.KeyId).length;
  };
  await daemon.down();
  const copy = mkdtempSync(join(tmpdir(), 'keyspan-copy-'));
  cpSync(daemon.home.store, copy, { recursive: true, preserveTimestamps: true });
  await daemon.up(scene.options);
  await daemon.allActive();
  // the copy does not know that the deletion was cancelled
  await using client = await daemon.client();
  await client.call('CancelKeyDeletion', { KeyId: key.KeyId });
  await scene.keep(client);
  await client.close();
  await expectRecovered(scene);
  await daemon.down();
  rmSync(daemon.home.store, { recursive: true });
  cpSync(copy, daemon.home.store, { recursive: true, preserveTimestamps: true });
  rmSync(copy, { recursive: true });
  await daemon.up(scene.options);
  await daemon.allActive();
  expect((await daemon.status()).cluster.storeBehind).toBe(true);
  await advance(scene, 8);
  await pause(1_500);
  expect(await aliasesLeft()).toBe(20);
  await operate(scene, 'StoreAdopt');
  await expectKeyRemoved(key);
});

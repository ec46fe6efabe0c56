import { expect, test, vi } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { step } from '../../support/step.js';

// AWS's own numbers would take minutes to reach
vi.mock(import('../../../src/core/limits.js'), async (importOriginal) => {
  const original = await importOriginal();
  const quotas: object = { hsm_keys_max: 6, hsm_asymmetric_keys_max: 3, hsm1_keys_max: 5 };
  return { ...original, LIMITS: { ...original.LIMITS, ...quotas } };
});

const call = (): Call => ({ requestId: 'capacity', deadline: deadlineIn(30_000) });
const key = { label: 'key', given: {} };
const AES = { key, fields: { spec: { type: 'aes', length: 32 } } } as const;
const EC = { spec: { type: 'ec', curve: 'secp256r1' } } as const;

test("a cluster takes only as many keys as AWS's quotas allow", async () => {
  await using fixture = await ClusterFixture.start(1);
  const { cluster, secrets } = fixture;
  const { keys, objects, vault } = cluster;
  const session = await cluster.login(
    USERS.cryptoUser,
    await secrets.getPassword(cluster.id, USERS.cryptoUser),
  );
  const addKey = () => keys.create(session, 'key-generate', AES, call());
  const addPair = () => keys.generatePair(session, { publicKey: key, privateKey: key }, EC, call());
  const addKmsKey = async (): Promise<void> => {
    const prepared = await vault.createKey({ spec: 'AES_256', purpose: 'encrypt' }, call());
    await fixture.store.commit(prepared.part);
    prepared.committed();
  };
  await addKmsKey();
  const first = await addKey();

  await step('a pair counts as two asymmetric keys', async () => {
    await addPair();
    await expect(addPair()).rejects.toThrow('at most 3 asymmetric keys');
  });

  await step('concurrent requests fill the cluster exactly', async () => {
    const outcomes = await Promise.allSettled(Array.from({ length: 6 }, addKey));
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).toHaveLength(3);
  });

  await step('a deletion makes room', async () => {
    await objects.delete(session, first.id, call());
    await addKey();
    await expect(addKey()).rejects.toThrow('at most 6 keys');
  });

  await step("KMS and clients without CloudHSM's rules are not limited", async () => {
    await addKmsKey();
    await objects.create(session, 'key-generate', AES, call());
  });

  await step('hsm1.medium has its own quota', async () => {
    await cluster.changeRecord((record) => ({ ...record, hsmType: 'hsm1.medium' }));
    await expect(addKey()).rejects.toThrow('at most 5 keys');
  });
});

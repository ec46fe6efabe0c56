import { KMS, type KMSClientConfig } from '@aws-sdk/client-kms';
import { createPublicKey, verify } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_FAULTS, NO_SNAPSHOTS } from '../../support/machines/follower.js';

/**
 * The KMS keys of Ireland are in a cluster that was created from a backup of the default
 * cluster.
 */
const IRELAND = 'eu-west-1';
const OPTIONS = { cluster: true, hsms: 1, faults: true };
const Message = Buffer.from('a message');
const Plaintext = Buffer.from('secret');

let account: CloudHsmAccount;
let cluster = '';
beforeAll(async () => {
  account = await CloudHsmAccount.open(OPTIONS);
  const SourceBackupId = await eventually(async () => {
    const { backups } = await callOperator(account.daemon.home, 'BackupList');
    return backups.find(({ state }) => state === 'READY')?.id;
  }, 'the first backup');
  const made = await account.create({ SourceBackupId });
  cluster = made.ClusterId ?? expect.unreachable();
  await account.createHsm(cluster);
  await account.active(cluster, 1);
  await restart({ [IRELAND]: cluster });
});
afterAll(async () => {
  await account?.[Symbol.asyncDispose]();
});

async function restart(regions: Record<string, string>): Promise<void> {
  const { daemon } = account;
  await daemon.down();
  writeFileSync(daemon.home.config, JSON.stringify({ regions }));
  await account.up(OPTIONS);
}

/** Runs `work` as the account's root user in a region. */
async function inRegion<T>(region: string, work: (kms: KMS) => Promise<T>): Promise<T> {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const config: KMSClientConfig = { endpoint: account.url, region, credentials, maxAttempts: 1 };
  const kms = new KMS(config);
  try {
    return await work(kms);
  } finally {
    kms.destroy();
  }
}

async function replicated(input: object): Promise<string> {
  return await inRegion(REGION, async (kms) => {
    const { KeyMetadata } = await kms.createKey({ ...input, MultiRegion: true });
    const { KeyId } = KeyMetadata ?? {};
    await kms.replicateKey({ KeyId, ReplicaRegion: IRELAND });
    return KeyId ?? expect.unreachable();
  });
}

/** Runs `work` while no HSM of the default cluster is active. */
async function withoutOwnHsm(work: () => Promise<void>): Promise<void> {
  const { daemon } = account;
  const [{ id } = expect.unreachable()] = await daemon.hsms();
  await callOperator(daemon.home, 'HsmStop', { id });
  await daemon.hsm(id, 'STOPPED');
  try {
    await work();
  } finally {
    await callOperator(daemon.home, 'HsmStart', { id }, 60_000);
    await daemon.hsm(id);
  }
}

test("a region's own HSMs are enough to use the replica of another region's key", async () => {
  const SIGNING = {
    ECC_NIST_P256: 'ECDSA_SHA_256',
    RSA_2048: 'RSASSA_PKCS1_V1_5_SHA_256',
  } as const;
  const [aes, mac, ed25519, ec, rsa] = await Promise.all([
    replicated({}),
    replicated({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' }),
    replicated({ KeySpec: 'ECC_NIST_EDWARDS25519', KeyUsage: 'SIGN_VERIFY' }),
    replicated({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' }),
    replicated({ KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' }),
  ]);
  const authenticate = { KeyId: mac, Message, MacAlgorithm: 'HMAC_SHA_256' } as const;
  const [blobs, Mac] = await inRegion(REGION, async (kms) => {
    const before = await kms.encrypt({ KeyId: aes, Plaintext });
    await kms.rotateKeyOnDemand({ KeyId: aes });
    const after = await kms.encrypt({ KeyId: aes, Plaintext });
    const sealed = [before.CiphertextBlob, after.CiphertextBlob];
    return [sealed, (await kms.generateMac(authenticate)).Mac] as const;
  });
  const signed: [string, 'ED25519_SHA_512' | (typeof SIGNING)[keyof typeof SIGNING]][] = [
    [ed25519, 'ED25519_SHA_512'],
    [ec, SIGNING.ECC_NIST_P256],
    [rsa, SIGNING.RSA_2048],
  ];
  await withoutOwnHsm(async () => {
    const unavailable = { name: 'KeyUnavailableException' };
    await inRegion(REGION, (kms) =>
      expect(kms.encrypt({ KeyId: aes, Plaintext })).rejects.toMatchObject(unavailable),
    );
    await inRegion(IRELAND, async (kms) => {
      for (const CiphertextBlob of blobs) {
        const opened = await kms.decrypt({ CiphertextBlob });
        expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
      }
      expect((await kms.generateMac(authenticate)).Mac).toEqual(Mac);
      for (const [KeyId, SigningAlgorithm] of signed) {
        const { Signature = Buffer.of() } = await kms.sign({ KeyId, Message, SigningAlgorithm });
        const { PublicKey = Buffer.of() } = await kms.getPublicKey({ KeyId });
        const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
        const hash = SigningAlgorithm === 'ED25519_SHA_512' ? null : 'sha256';
        expect(verify(hash, Message, key, Signature)).toBe(true);
      }
      // the region's other keys are on those HSMs as well
      const { KeyMetadata } = await kms.createKey({});
      await kms.encrypt({ KeyId: KeyMetadata?.KeyId, Plaintext });
    });
  });
});

test("a region's HSMs have the material of a seeded replica", async () => {
  const { daemon } = account;
  const id = `mrk-${'5'.repeat(32)}`;
  const material = Buffer.alloc(32, 'seeded').toString('base64');
  const path = daemon.writeSeed({ keys: [{ id, material, replicas: [IRELAND] }] });
  expect(await callOperator(daemon.home, 'Seed', { path })).toEqual({ made: 1, present: 0 });
  const { CiphertextBlob } = await inRegion(REGION, (kms) => kms.encrypt({ KeyId: id, Plaintext }));
  await withoutOwnHsm(async () => {
    const opened = await inRegion(IRELAND, (kms) => kms.decrypt({ CiphertextBlob }));
    expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
  });
});

test('a snapshot has the keys of both clusters', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  const { home } = account.daemon;
  const KeyId = await replicated({});
  const { CiphertextBlob } = await inRegion(REGION, (kms) => kms.encrypt({ KeyId, Plaintext }));
  const { id } = await callOperator(home, 'SnapshotTake');
  const deletion = { KeyId, PendingWindowInDays: 7 };
  for (const region of [IRELAND, REGION]) {
    await inRegion(region, (kms) => kms.scheduleKeyDeletion(deletion));
    await callOperator(home, 'ClockAdvance', { byMs: 691_200_000 });
    await inRegion(region, (kms) =>
      expect(kms.decrypt({ CiphertextBlob })).rejects.toThrow('does not exist'),
    );
  }
  await callOperator(home, 'SnapshotRestore', { id });
  for (const region of [IRELAND, REGION]) {
    const opened = await inRegion(region, (kms) => kms.decrypt({ CiphertextBlob }));
    expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
  }
});

test('a replication that was killed while copying can be repeated', async () => {
  needsOneMachine(NO_FAULTS);
  const { daemon } = account;
  const KeyId = await inRegion(REGION, async (kms) => {
    const { KeyMetadata } = await kms.createKey({ MultiRegion: true });
    return KeyMetadata?.KeyId ?? expect.unreachable();
  });
  const replicate = (): Promise<unknown> =>
    inRegion(REGION, (kms) => kms.replicateKey({ KeyId, ReplicaRegion: IRELAND }));
  const step = { operation: 'replication.prepared', when: 'after', nth: 1, times: 1 };
  const rule = { ...step, action: { do: 'crash' } };
  await callOperator(daemon.home, 'FaultAdd', { hsm: 'daemon', rule });
  await expect(replicate()).rejects.toMatchObject({ code: 'ECONNRESET' });
  await daemon.kill();
  await account.up(OPTIONS);
  await account.active(cluster, 1);
  await inRegion(IRELAND, (kms) =>
    expect(kms.describeKey({ KeyId })).rejects.toMatchObject({ name: 'NotFoundException' }),
  );
  await replicate();
  await inRegion(IRELAND, (kms) => kms.encrypt({ KeyId, Plaintext }));
});

test('the cluster keeps its last HSM', async () => {
  const [hsm] = await account.active(cluster, 1);
  await expect(account.deleteHsm(cluster, { HsmId: hsm?.HsmId })).rejects.toMatchObject({
    name: 'CloudHsmInvalidRequestException',
    message: `Cluster '${cluster}' backs KMS keys: its last HSM cannot be deleted.`,
  });
});

test('without the setting, the cluster still serves and protects its keys', async () => {
  const CiphertextBlob = await inRegion(IRELAND, async (kms) => {
    const { KeyMetadata } = await kms.createKey({});
    return (await kms.encrypt({ KeyId: KeyMetadata?.KeyId, Plaintext })).CiphertextBlob;
  });
  await restart({});
  const [hsm] = await account.active(cluster, 1);
  const opened = await inRegion(IRELAND, (kms) => kms.decrypt({ CiphertextBlob }));
  expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
  await expect(account.deleteHsm(cluster, { HsmId: hsm?.HsmId })).rejects.toThrow('backs KMS keys');
});

test('the daemon does not start with an unrelated or nonexistent cluster', async () => {
  const { ClusterId: other = '' } = await account.create();
  const { id: own } = (await account.daemon.status()).cluster;
  const related = `was not created from a backup of the default cluster ${own}`;
  await expect(restart({ [IRELAND]: other })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: `The setting regions.${IRELAND}: ${other} ${related}.`,
  });
  await expect(restart({ [IRELAND]: 'cluster-aaaaaaaaaaa' })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: `The setting regions.${IRELAND}: cluster-aaaaaaaaaaa does not exist.`,
  });
  await expect(restart({ Ireland: cluster })).rejects.toMatchObject({
    code: 'KeyspanConfig',
    message: 'The setting regions names Ireland, which is not a region.',
  });
  await restart({ [IRELAND]: cluster });
});

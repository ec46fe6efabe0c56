import { describe, expect, test } from 'vitest';
import { KeyspanError } from '../../../../src/core/errors.js';
import { ACCOUNT, inRegion, KmsFixture, ROOT, text } from '../../../support/kms/kms-fixture.js';
import { SoftwareVault, SoftwareVaults } from '../../../support/kms/software-vault.js';

const DAY_MS = 86_400_000;
const [OHIO, TOKYO] = ['us-east-2', 'ap-northeast-1'] as const;
const [IN_OHIO, IN_TOKYO] = [inRegion(ROOT, OHIO), inRegion(ROOT, TOKYO)];
const arnIn = (region: string, id: string): string => `arn:aws:kms:${region}:${ACCOUNT}:key/${id}`;
const Plaintext = (): Buffer => Buffer.from('secret');

describe('a region with a vault of its own', () => {
  /** Ohio and Oregon share the second vault. */
  async function openWithTwoVaults(): Promise<{
    at: KmsFixture;
    home: SoftwareVault;
    away: SoftwareVault;
  }> {
    const [home, away] = [new SoftwareVault(), new SoftwareVault('cluster-away2345')];
    const vaults = new SoftwareVaults(home, away);
    vaults.regional.set(OHIO, away).set('us-west-2', away);
    return { at: await KmsFixture.open(vaults), home, away };
  }
  const live = ({ keys }: SoftwareVault): number =>
    [...keys.values()].filter(({ state }) => state === 'live').length;
  const stored = async (at: KmsFixture, { id }: SoftwareVault): Promise<number> =>
    (await at.store.range(`ledger/${id}/`)).entries.length;

  test('gets copies of all materials, and of each new one', async () => {
    const { at, home, away } = await openWithTwoVaults();
    await using _ = at;
    const { KeyId } = await at.createKey({ MultiRegion: true });
    const seal = async (caller = ROOT): Promise<Uint8Array> =>
      (await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, caller)).CiphertextBlob;
    const blobs = [await seal()];
    await at.call('RotateKeyOnDemand', { KeyId });
    blobs.push(await seal());
    expect([live(home), live(away)]).toEqual([2, 0]);
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
    expect([live(home), live(away)]).toEqual([2, 2]);
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: 'us-west-2' });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: TOKYO });
    expect([live(home), live(away)]).toEqual([2, 2]);
    await at.call('RotateKeyOnDemand', { KeyId });
    expect([live(home), live(away)]).toEqual([3, 3]);
    blobs.push(await seal(IN_OHIO), await seal(IN_TOKYO));
    home.asked.length = 0;
    for (const CiphertextBlob of blobs) {
      const opened = await at.call('Decrypt', { CiphertextBlob }, IN_OHIO);
      expect(text(opened.Plaintext)).toBe('secret');
    }
    expect(home.asked).toEqual([]);
    expect((await at.call('ListKeyRotations', { KeyId }, IN_OHIO)).Rotations).toHaveLength(2);
  });

  test('loses its copies when its last key is deleted, and other regions keep theirs', async () => {
    const { at, home, away } = await openWithTwoVaults();
    await using _ = at;
    const { KeyId } = await at.createKey({ MultiRegion: true });
    for (const ReplicaRegion of [OHIO, 'us-west-2']) {
      await at.call('ReplicateKey', { KeyId, ReplicaRegion });
    }
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const end = async (caller: typeof ROOT): Promise<void> => {
      await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 }, caller);
      at.time.simulated += 7 * DAY_MS;
      await at.kms.jobs.run();
    };
    await end(IN_OHIO);
    expect([await stored(at, home), await stored(at, away)]).toEqual([1, 1]);
    await end(inRegion(ROOT, 'us-west-2'));
    expect([await stored(at, home), await stored(at, away)]).toEqual([1, 0]);
    await at.call('Decrypt', { CiphertextBlob });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
    // the primary key moves with its material, and the copy in the old region is deleted
    await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OHIO });
    await end(ROOT);
    expect([await stored(at, home), await stored(at, away)]).toEqual([0, 1]);
    expect(text((await at.call('Decrypt', { CiphertextBlob }, IN_OHIO)).Plaintext)).toBe('secret');
  });

  test('gets nothing when a copy fails', async () => {
    const { at, home, away } = await openWithTwoVaults();
    await using _ = at;
    const { KeyId } = await at.createKey({ MultiRegion: true });
    await at.call('RotateKeyOnDemand', { KeyId });
    let copies = 0;
    away.whileCreating = async () => {
      copies += 1;
      if (copies === 2) throw new KeyspanError('VaultNotDurable');
    };
    const request = { KeyId, ReplicaRegion: OHIO };
    expect(await at.refused('ReplicateKey', request)).toMatch(/^KMSInternalException: The key/);
    expect(away.states()).toEqual(['abandoned']);
    expect(await at.refused('DescribeKey', { KeyId }, IN_OHIO)).toMatch(/^NotFoundException/);
    away.whileCreating = async () => undefined;
    await at.call('ReplicateKey', request);
    away.whileCreating = () => Promise.reject(new KeyspanError('VaultNotDurable'));
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toMatch(/^KMSInternalException/);
    expect(home.states()).toEqual(['live', 'live', 'abandoned']);
    expect((await at.call('ListKeyRotations', { KeyId }, IN_OHIO)).Rotations).toHaveLength(1);
  });

  test('does not delay rotations in other regions when it fails', async () => {
    const { at, home, away } = await openWithTwoVaults();
    await using _ = at;
    const there = await at.createKey({}, IN_OHIO);
    const here = await at.createKey();
    const request = { RotationPeriodInDays: 90 };
    await at.call('EnableKeyRotation', { KeyId: there.KeyId, ...request }, IN_OHIO);
    at.time.simulated += 1_000;
    await at.call('EnableKeyRotation', { KeyId: here.KeyId, ...request });
    away.failWith('VaultUnavailable');
    at.time.simulated += 90 * DAY_MS;
    await at.kms.jobs.run();
    expect([live(home), live(away)]).toEqual([2, 1]);
    away.failWith(undefined);
    await at.kms.jobs.run();
    expect([live(home), live(away)]).toEqual([2, 2]);
  });

  test('does not miss a rotation that happens during replication', async () => {
    const { at, home, away } = await openWithTwoVaults();
    await using _ = at;
    const { KeyId } = await at.createKey({ MultiRegion: true });
    let isFirst = true;
    away.whileCreating = async () => {
      if (!isFirst) return;
      isFirst = false;
      await at.call('RotateKeyOnDemand', { KeyId });
    };
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
    expect([live(home), live(away)]).toEqual([2, 2]);
    const request = { KeyId, Plaintext: Plaintext() };
    const { CiphertextBlob } = await at.call('Encrypt', request, IN_OHIO);
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');

    // a replica that is created during a rotation is not missed either
    const other = await at.createKey({ MultiRegion: true });
    home.whileCreating = async () => {
      home.whileCreating = async () => undefined;
      await at.call('ReplicateKey', { KeyId: other.KeyId, ReplicaRegion: OHIO });
    };
    await at.call('RotateKeyOnDemand', { KeyId: other.KeyId });
    const again = { KeyId: other.KeyId, Plaintext: Plaintext() };
    expect((await at.call('Encrypt', again, IN_OHIO)).KeyId).toBe(arnIn(OHIO, other.KeyId));
  });
});

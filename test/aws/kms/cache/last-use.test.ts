import { afterEach, describe, expect, test, vi } from 'vitest';
import type { KmsKeyId } from '../../../../src/core/ids.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  KmsFixture,
  OTHER_ROOT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const Plaintext = (): Buffer => Buffer.from('secret');
const CREATED = 1_800_000_000.123;

/** Returns the ids of the keys whose usage is stored. */
async function written(at: KmsFixture): Promise<string[]> {
  const { entries } = await at.store.range('kms-usage/');
  return entries.map(({ key }) => key.slice(key.lastIndexOf('/') + 1));
}

const polling = { timeout: 30_000 };
afterEach(() => vi.useRealTimers());

describe('GetKeyLastUsage', () => {
  test('returns the record of the last cryptographic use of a key', async () => {
    await using at = await KmsFixture.open();
    const [{ KeyId }, other] = [await at.createKey(), await at.createKey()];
    const lastUse = async (id = KeyId) =>
      (await at.call('GetKeyLastUsage', { KeyId: id })).KeyLastUsage;
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const uses = [await lastUse()];
    const operations: [string, object][] = [
      ['Decrypt', { CiphertextBlob }],
      ['GenerateDataKey', { KeyId, KeySpec: 'AES_256' }],
      ['GenerateDataKeyWithoutPlaintext', { KeyId, KeySpec: 'AES_256' }],
      ['ReEncrypt', { CiphertextBlob, DestinationKeyId: other.KeyId }],
    ];
    for (const [action, params] of operations) {
      at.time.simulated += 1_000;
      await at.call(action as 'Encrypt', params);
      uses.push(await lastUse());
    }
    // both keys of ReEncrypt were used
    expect(await lastUse(other.KeyId)).toEqual(uses.at(-1));
    const lines = (await at.auditLines()) as Record<string, string>[];
    const records = lines.filter(({ eventName = '' }) => /crypt|DataKey/.test(eventName));
    expect(uses).toEqual(
      records.map(({ eventName, eventTime = '', eventID, requestID }) => ({
        Operation: eventName,
        Timestamp: Date.parse(eventTime) / 1_000,
        CloudTrailEventId: eventID,
        KmsRequestId: requestID,
      })),
    );
    expect(uses.length).toBe(5);
  });

  test('ignores requests that failed or performed no cryptography', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const { KeyLastUsage } = await at.call('GetKeyLastUsage', { KeyId });
    const DryRun = true;
    await at.refused('Encrypt', { KeyId, Plaintext: Plaintext(), DryRun });
    await at.refused('Decrypt', { CiphertextBlob, DryRun });
    await at.refused('ReEncrypt', { CiphertextBlob, DestinationKeyId: KeyId, DryRun });
    await at.refused('GenerateDataKey', { KeyId, KeySpec: 'AES_256', DryRun });
    await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    await at.refused('Decrypt', { CiphertextBlob, EncryptionContext: { a: 'b' } });
    await at.call('DescribeKey', { KeyId });
    await at.call('RotateKeyOnDemand', { KeyId });
    await at.call('GenerateRandom', { NumberOfBytes: 1 });
    at.vault.failWith('VaultBusy');
    await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() });
    expect((await at.call('GetKeyLastUsage', { KeyId })).KeyLastUsage).toEqual(KeyLastUsage);
  });

  test('returns the start of tracking for a key that was never used', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const unused = { KeyId, KeyLastUsage: {}, KeyCreationDate: CREATED };
    expect(await at.call('GetKeyLastUsage', { KeyId: Arn })).toEqual({
      ...unused,
      TrackingStartDate: CREATED,
    });
    // simulate a store in which usage was not tracked from the beginning
    const write = { op: 'delete', key: KEYSPACE.kmsUsageSince } as const;
    await at.store.commit({ compares: [], writes: [write] });
    at.time.simulated += 5_000;
    await using later = await at.another();
    const answer = { ...unused, TrackingStartDate: 1_800_000_005.123 };
    expect(await at.call('GetKeyLastUsage', { KeyId }, ROOT, later)).toEqual(answer);
    at.time.simulated += 5_000;
    await using again = await at.another();
    expect(await at.call('GetKeyLastUsage', { KeyId }, ROOT, again)).toEqual(answer);
  });

  test("needs the key policy's permission in every state, and accepts no alias", async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(
      allow(ROOT.principal.arn),
      allow(ALICE.principal.arn, 'kms:GetKeyLastUsage'),
    );
    const { KeyId, Arn } = await at.createKey({ Policy });
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const { KeyLastUsage } = await at.call('GetKeyLastUsage', { KeyId }, ALICE);
    for (const action of ['DisableKey', 'ScheduleKeyDeletion'] as const) {
      await at.call(action, { KeyId });
      const answer = await at.call('GetKeyLastUsage', { KeyId }, ALICE);
      expect(answer.KeyLastUsage).toEqual(KeyLastUsage);
    }
    const bare = await at.createKey({ Policy: makePolicy(allow(ROOT.principal.arn)) });
    const refused = (id: string, caller = ROOT) =>
      at.refused('GetKeyLastUsage', { KeyId: id }, caller);
    expect(await refused(bare.KeyId, ALICE)).toMatch(
      /^AccessDeniedException: User: .* is not authorized to perform: kms:GetKeyLastUsage/,
    );
    expect(await refused(Arn, OTHER_ROOT)).toMatch(/^AccessDeniedException: /);
    expect(await refused('alias/a')).toBe(
      'InvalidArnException: Key Aliases are not supported for this operation.',
    );
  });
});

describe('the last uses of keys', () => {
  test('are stored at a clean shutdown, for the next daemon', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const before = await at.call('GetKeyLastUsage', { KeyId });
    expect(await written(at)).toEqual([]);
    await at.kms[Symbol.asyncDispose]();
    expect(await written(at)).toEqual([KeyId]);
    await using another = await at.another();
    expect(await at.call('GetKeyLastUsage', { KeyId }, ROOT, another)).toEqual(before);
  });

  test('are stored periodically, only for keys used since the last write', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    await using at = await KmsFixture.open();
    const [first, second] = [await at.createKey(), await at.createKey()];
    const use = ({ KeyId }: { KeyId: string }) =>
      at.call('GenerateDataKeyWithoutPlaintext', { KeyId, NumberOfBytes: 1 });
    const revisions = async (): Promise<number[]> => {
      const getEntry = ({ KeyId }: { KeyId: string }) =>
        at.store.get(KEYSPACE.kmsUsage(ACCOUNT, REGION, KeyId as KmsKeyId));
      const entries = await Promise.all([first, second].map(getEntry));
      return entries.map((entry) => entry?.modRevision ?? 0);
    };
    await use(first);
    await use(second);
    vi.advanceTimersByTime(LIMITS.kms_usage_write_ms - 1);
    expect(await revisions()).toEqual([0, 0]);
    vi.advanceTimersByTime(1);
    await vi.waitFor(async () => expect(await revisions()).not.toContain(0), polling);
    const [before, unused] = await revisions();
    // even if the key was changed in the meantime
    await at.call('UpdateKeyDescription', { KeyId: first.KeyId, Description: 'changed' });
    await use(first);
    vi.advanceTimersByTime(LIMITS.kms_usage_write_ms);
    await vi.waitFor(
      async () => expect((await revisions())[0]).toBeGreaterThan(before ?? 0),
      polling,
    );
    expect((await revisions())[1]).toBe(unused);
    await vi.waitFor(() => expect(vi.getTimerCount()).toBe(0), polling);
  });

  test('are deleted with the key, even if not stored yet', async () => {
    await using at = await KmsFixture.open();
    const [first, second, third] = [
      await at.createKey(),
      await at.createKey(),
      await at.createKey(),
    ];
    for (const { KeyId } of [first, third]) {
      await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    }
    await at.kms[Symbol.asyncDispose]();
    await using another = await at.another();
    const call = (action: 'Encrypt' | 'ScheduleKeyDeletion', params: object) =>
      at.call(action, params, ROOT, another);
    await call('Encrypt', { KeyId: second.KeyId, Plaintext: Plaintext() });
    for (const { KeyId } of [first, second]) {
      await call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    }
    at.time.simulated += 7 * DAY_MS;
    await another.jobs.run();
    await another[Symbol.asyncDispose]();
    expect(await written(at)).toEqual([third.KeyId]);
  });

  test('are stored in commits of limited size', async () => {
    const sizes: number[] = [];
    await using at = await KmsFixture.open(undefined, (store) => {
      const commit = store.commit.bind(store);
      store.commit = (part) => {
        if (part.writes[0]?.key.startsWith('kms-usage/')) sizes.push(part.writes.length);
        return commit(part);
      };
      return store;
    });
    const max = LIMITS.kms_usage_writes_max;
    const count = 2 * max + 1;
    const keys = await Promise.all(Array.from({ length: count }, () => at.createKey()));
    for (const { KeyId } of keys) await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    await at.kms[Symbol.asyncDispose]();
    expect((await written(at)).toSorted()).toEqual(keys.map(({ KeyId }) => KeyId).toSorted());
    expect(sizes).toEqual([max, max, 1]);
  });
});

test('a policy prevents recently used keys from being disabled and deleted', async () => {
  await using at = await KmsFixture.open();
  const Condition = { NumericLessThanEquals: { 'kms:TrailingDaysWithoutKeyUsage': '30' } };
  const Action = ['kms:DisableKey', 'kms:ScheduleKeyDeletion'];
  const deny = { ...allow('*', Action), Effect: 'Deny', Condition };
  const Policy = makePolicy(allow(ROOT.principal.arn), deny);
  const [used, unused] = [await at.createKey({ Policy }), await at.createKey({ Policy })];
  const refusals = async (): Promise<number> => {
    const ends = [used, unused].flatMap(({ KeyId }) =>
      Action.map((action) =>
        at.call(action.slice('kms:'.length) as 'DisableKey', { KeyId }).then(
          () => 0,
          (error: unknown) => Number((error as { code: string }).code === 'AccessDeniedException'),
        ),
      ),
    );
    return (await Promise.all(ends)).reduce((sum, one) => sum + one, 0);
  };
  at.time.simulated += 20 * DAY_MS;
  await at.call('Encrypt', { KeyId: used.KeyId, Plaintext: Plaintext() });
  expect(await refusals()).toBe(4);
  at.time.simulated += 11 * DAY_MS;
  // one key has been unused for thirty-one days, the other for eleven
  expect(await refusals()).toBe(2);
  const { KeyMetadata } = await at.call('DescribeKey', { KeyId: used.KeyId });
  expect(KeyMetadata.KeyState).toBe('Enabled');
});

import { describe, expect, test } from 'vitest';
import type { CommitPart } from '../../../../src/core/commit.js';
import { KeyspanError } from '../../../../src/core/errors.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import type { Store } from '../../../../src/store/store.js';
import { ACCOUNT, ALICE, KmsFixture, REGION } from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const Plaintext = (): Buffer => Buffer.from('secret');

/** Lists the store paths of all records of KMS and its vaults. */
async function storedPaths(at: KmsFixture): Promise<string[]> {
  const prefixes = [KEYSPACE.kms, KEYSPACE.kmsDue, 'ledger/'];
  const ranges = await Promise.all(prefixes.map((prefix) => at.store.range(prefix)));
  return ranges.flatMap(({ entries }) => entries.map(({ key }) => key));
}

/**
 * Creates a key with the given numbers of materials, aliases and grants, and makes it due for
 * deletion.
 */
async function createDueKey(
  at: KmsFixture,
  count: { materials: number; aliases: number; grants?: number },
) {
  const { KeyId, Arn } = await at.createKey();
  for (let n = 1; n < count.materials; n += 1) await at.call('RotateKeyOnDemand', { KeyId });
  for (let n = 0; n < count.aliases; n += 1) {
    await at.call('CreateAlias', { AliasName: `alias/${KeyId}-${n}`, TargetKeyId: KeyId });
  }
  for (let n = 0; n < (count.grants ?? 0); n += 1) {
    const grant = { GranteePrincipal: ALICE.principal.arn, Operations: ['Decrypt'] };
    await at.call('CreateGrant', { KeyId, ...grant, ...(n % 2 === 0 && { Name: `grant-${n}` }) });
  }
  await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  at.time.simulated += 7 * DAY_MS;
  return { KeyId, Arn };
}

/** Lets a test inspect each commit before it is applied, and reject it. */
class CommitInterceptor {
  before: (part: CommitPart) => Promise<void> | void = () => undefined;
  commits = 0;

  wrap = (store: Store): Store =>
    new Proxy(store, {
      get: (target, name) => {
        if (name === 'commit') {
          return async (part: CommitPart): Promise<number> => {
            await this.before(part);
            this.commits += 1;
            return await target.commit(part);
          };
        }
        const value: unknown = Reflect.get(target, name);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
}

describe('the deletion of a key', () => {
  test('leaves nothing of it, and does not touch other keys', async () => {
    await using at = await KmsFixture.open();
    const other = await at.createKey();
    await at.call('CreateAlias', { AliasName: 'alias/other', TargetKeyId: other.KeyId });
    const before = await storedPaths(at);
    const { KeyId, Arn } = await createDueKey(at, { materials: 3, aliases: 2, grants: 3 });
    await at.kms.jobs.run();
    expect(await storedPaths(at)).toEqual(before);
    expect(await at.refused('DescribeKey', { KeyId })).toBe(
      `NotFoundException: Key '${Arn}' does not exist`,
    );
    await at.call('Encrypt', { KeyId: 'alias/other', Plaintext: Plaintext() });
    // "Logging AWS KMS API calls with AWS CloudTrail", DeleteKey
    const [record] = await at.serviceEvents('DeleteKey');
    const resources = [{ accountId: ACCOUNT, type: 'AWS::KMS::Key', ARN: Arn }];
    expect(record).toEqual({
      eventVersion: '1.11',
      userIdentity: { accountId: ACCOUNT, invokedBy: 'AWS Internal' },
      eventTime: '2027-01-22T08:00:00Z',
      eventSource: 'kms.amazonaws.com',
      eventName: 'DeleteKey',
      awsRegion: REGION,
      sourceIPAddress: 'AWS Internal',
      userAgent: 'AWS Internal',
      requestParameters: null,
      responseElements: { keyId: Arn },
      eventID: expect.any(String) as string,
      readOnly: false,
      resources,
      eventType: 'AwsServiceEvent',
      managementEvent: true,
      recipientAccountId: ACCOUNT,
      eventCategory: 'Management',
      sequence: expect.any(Number) as number,
    });
  });

  test('does not happen before its date, to the millisecond', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    const before = await storedPaths(at);
    at.time.simulated += 7 * DAY_MS - 1;
    expect(await at.kms.jobs.run()).toBe(1);
    expect(await storedPaths(at)).toEqual(before);
    at.time.simulated += 1;
    expect(await at.kms.jobs.run()).toBe(LIMITS.kms_jobs_poll_ms);
    expect(await storedPaths(at)).toEqual([]);
  });

  test('uses as many commits as a large key needs, each within the limit', async () => {
    const interceptor = new CommitInterceptor();
    await using at = await KmsFixture.open(undefined, interceptor.wrap);
    await createDueKey(at, { materials: 26, aliases: 50 });
    const sizes: number[] = [];
    interceptor.before = ({ writes }) => void sizes.push(writes.length);
    await at.kms.jobs.run();
    // two writes for each material, one for each alias, two for the key
    expect(sizes.length).toBe(2);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(LIMITS.kms_removal_writes_max + 2);
    expect(await storedPaths(at)).toEqual([]);
  });

  test('resumes after an interruption, and cannot be undone by moving the clock', async () => {
    const interceptor = new CommitInterceptor();
    await using at = await KmsFixture.open(undefined, interceptor.wrap);
    const { KeyId, Arn } = await createDueKey(at, { materials: 26, aliases: 50 });
    const { commits } = interceptor;
    interceptor.before = () => {
      if (interceptor.commits > commits) throw new KeyspanError('StoreFailed');
    };
    expect(await at.kms.jobs.run()).toBe(LIMITS.kms_jobs_retry_first_ms);
    expect((await storedPaths(at)).length).toBeGreaterThan(0);
    at.time.simulated -= 3 * DAY_MS;
    const gone = `NotFoundException: Key '${Arn}' does not exist`;
    expect(await at.refused('CancelKeyDeletion', { KeyId })).toBe(gone);
    expect(await at.refused('DescribeKey', { KeyId })).toBe(gone);
    at.time.simulated += 3 * DAY_MS;
    interceptor.before = () => undefined;
    // another daemon resumes the deletion
    await using another = await at.another();
    await another.jobs.run();
    expect(await storedPaths(at)).toEqual([]);
  });

  test('is retried with growing delays while the vault fails', async () => {
    await using at = await KmsFixture.open();
    await createDueKey(at, { materials: 1, aliases: 1 });
    const { vault } = at;
    const destroyKey = vault.destroyKey.bind(vault);
    vault.destroyKey = async () => {
      throw new KeyspanError('VaultUnavailable');
    };
    const rests = [await at.kms.jobs.run(), await at.kms.jobs.run(), await at.kms.jobs.run()];
    expect(rests).toEqual([1_000, 2_000, 4_000]);
    expect((await storedPaths(at)).length).toBeGreaterThan(0);
    vault.destroyKey = destroyKey;
    await at.kms.jobs.run();
    expect(await storedPaths(at)).toEqual([]);
  });

  test('ignores a material that no vault has any more', async () => {
    await using at = await KmsFixture.open();
    await createDueKey(at, { materials: 2, aliases: 0 });
    at.vault.destroyKey = async () => {
      throw new KeyspanError('VaultKeyMissing');
    };
    await at.kms.jobs.run();
    expect(await at.store.range(KEYSPACE.kms)).toMatchObject({ entries: [] });
  });

  test('keeps an alias that was moved to another key meanwhile', async () => {
    const interceptor = new CommitInterceptor();
    await using at = await KmsFixture.open(undefined, interceptor.wrap);
    const { KeyId } = await createDueKey(at, { materials: 1, aliases: 1 });
    const newTarget = await at.createKey();
    const AliasName = `alias/${KeyId}-0`;
    let isFirst = true;
    interceptor.before = async () => {
      if (!isFirst) return;
      isFirst = false;
      await at.call('UpdateAlias', { AliasName, TargetKeyId: newTarget.KeyId });
    };
    await at.kms.jobs.run();
    await at.kms.jobs.run();
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: AliasName });
    expect(KeyMetadata.KeyId).toBe(newTarget.KeyId);
    expect((await storedPaths(at)).filter((path) => path.includes(KeyId))).toEqual([
      KEYSPACE.kmsAlias(KeyMetadata.AWSAccountId, 'eu-central-1', AliasName),
    ]);
  });

  test('happens once with two daemons', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const keys = [];
    for (let n = 0; n < 5; n += 1) keys.push(await at.createKey());
    for (const { KeyId } of keys) {
      await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    }
    at.time.simulated += 7 * DAY_MS;
    await Promise.all([at.kms.jobs.run(), another.jobs.run()]);
    await at.kms.jobs.run();
    expect(await storedPaths(at)).toEqual([]);
    const told = await at.serviceEvents('DeleteKey');
    const gone = told.map(({ responseElements }) => (responseElements as { keyId: string }).keyId);
    expect(gone.sort()).toEqual(keys.map(({ Arn }) => Arn).sort());
  });
});

describe('the jobs', () => {
  /** Waits until the jobs have removed all records of the keys. */
  const waitUntilEmpty = async (at: KmsFixture): Promise<void> => {
    await expect.poll(() => storedPaths(at), { timeout: 10_000 }).toEqual([]);
  };

  test('delete due keys, including those that become due while the jobs sleep', async () => {
    await using at = await KmsFixture.open();
    await createDueKey(at, { materials: 1, aliases: 1 });
    at.kms.jobs.start();
    await waitUntilEmpty(at);
    const { KeyId } = await at.createKey();
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    // the jobs sleep until the deletion date; the operator advances the simulated clock, which
    // wakes them
    at.time.simulated += 7 * DAY_MS;
    at.kms.jobs.wake();
    await waitUntilEmpty(at);
  });

  test('report when all due keys were tried, and when they stop', async () => {
    await using at = await KmsFixture.open();
    at.kms.jobs.start();
    await createDueKey(at, { materials: 26, aliases: 50 });
    await at.kms.jobs.runDueJobs();
    expect(await storedPaths(at)).toEqual([]);
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId });
    at.time.simulated += 365 * DAY_MS;
    at.vault.failWith('VaultUnavailable');
    await at.kms.jobs.runDueJobs();
    const ended = at.kms.jobs.runDueJobs();
    await at.kms.jobs[Symbol.asyncDispose]();
    await ended;
    await at.kms.jobs.runDueJobs();
  });

  test('wake when a change makes a key due', async () => {
    await using at = await KmsFixture.open();
    at.kms.jobs.start();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    await at.call('DisableKey', { KeyId });
    at.time.simulated += 100 * DAY_MS;
    await at.call('EnableKey', { KeyId });
    await expect
      .poll(async () => (await at.call('ListKeyRotations', { KeyId })).Rotations.length)
      .toBe(1);
  });

  test('do nothing while they are paused', async () => {
    await using at = await KmsFixture.open();
    await createDueKey(at, { materials: 1, aliases: 0 });
    let isHeld = true;
    await using held = await at.another({ jobs: { isHeld: () => isHeld } });
    const before = await storedPaths(at);
    await held.jobs.run();
    expect(await storedPaths(at)).toEqual(before);
    isHeld = false;
    await held.jobs.run();
    expect(await storedPaths(at)).toEqual([]);
  });

  test('read none of a thousand keys that are not due', async () => {
    await using at = await KmsFixture.open();
    const value = Buffer.from('no record: whoever reads it fails');
    for (let from = 0; from < 1_000; from += 100) {
      const writes = Array.from({ length: 100 }, (_, n) => {
        const id = `00000000-0000-4000-8000-${String(from + n).padStart(12, '0')}`;
        return { op: 'put' as const, key: `kms/key/111122223333/eu-central-1/${id}`, value };
      });
      await at.store.commit({ compares: [], writes });
    }
    const { KeyId } = await at.createKey();
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 7 * DAY_MS;
    expect(await at.kms.jobs.run()).toBe(LIMITS.kms_jobs_poll_ms);
    expect((await at.store.range(KEYSPACE.kms)).entries.length).toBe(1_000);
  });
});

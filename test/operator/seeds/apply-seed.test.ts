import { describe, expect, test, vi } from 'vitest';
import type { OperatorEvent } from '../../../src/audit/events.js';
import { systemClock } from '../../../src/core/clock.js';
import { KeyspanError } from '../../../src/core/errors.js';
import type { KmsKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { SeededKey } from '../../../src/operator/seeds/key-schema.js';
import type { Seed } from '../../../src/operator/seeds/seed-file.js';
import { applySeed } from '../../../src/operator/seeds/apply-seed.js';
import type { SeedTarget } from '../../../src/operator/seeds/seed-target.js';
import { MemoryStore } from '../../../src/store/memory.js';
import type { Directory } from '../../../src/auth/directory/directory.js';
import {
  ACCOUNT,
  makeCaller,
  KmsFixture,
  OTHER_ACCOUNT,
  REGION,
} from '../../support/kms/kms-fixture.js';
import { PrincipalsFixture } from '../../support/aws/principals-fixture.js';
import { refused } from '../../support/refusal.js';
import { silentLog } from '../../support/silent-log.js';

const buildKeyId = (at: number): KmsKeyId =>
  `00000000-0000-4000-8000-${String(at).padStart(12, '0')}` as KmsKeyId;

const buildKey = (at: number, changes: Partial<SeededKey> = {}): SeededKey => ({
  id: buildKeyId(at),
  materials: [Buffer.alloc(32, at + 1)],
  isEnabled: true,
  aliases: [`alias/${at}`],
  grants: [],
  params: {},
  ...changes,
});

const NO_KEYS = {} as Kms;
const NONE = { roots: [], policies: [], groups: [], users: [], roles: [] };
const buildSeed = (keys: readonly SeededKey[]): Seed => ({ accounts: NONE, keys });

type Kms = SeedTarget['served']['kms'];

/** A seed target with this KMS, and without principals unless given. */
const buildTarget = (kms: Kms, changes: Partial<SeedTarget> = {}): SeedTarget => ({
  served: { kms, callers: { directory: undefined as unknown as Directory } },
  store: new MemoryStore(),
  tokens: { apply: () => Promise.reject(new Error('no token is wanted')) },
  own: { account: ACCOUNT, region: REGION },
  config: { account: OTHER_ACCOUNT, region: 'us-east-1' },
  clock: systemClock(),
  signal: new AbortController().signal,
  log: silentLog(),
  events: { operatorEvent: () => undefined, seedCheckEvent: () => undefined },
  ...changes,
});

const many = (count: number): SeededKey[] => Array.from({ length: count }, (_, at) => buildKey(at));

describe('a seed', () => {
  test('is applied once, and then only what is new', async () => {
    await using at = await KmsFixture.open();
    expect(await applySeed(buildSeed(many(100)), buildTarget(at.kms))).toEqual({
      made: 100,
      present: 0,
    });
    expect(await applySeed(buildSeed(many(103)), buildTarget(at.kms))).toEqual({
      made: 3,
      present: 100,
    });
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: 'alias/102' });
    expect(KeyMetadata.KeyId).toBe(buildKeyId(102));
    expect(at.vault.keys.size).toBe(103);
  });

  test('is audited, even when it is refused', async () => {
    await using at = await KmsFixture.open();
    const audited: OperatorEvent[] = [];
    const events = { operatorEvent: (event: OperatorEvent) => void audited.push(event) };
    await applySeed(buildSeed([buildKey(0)]), buildTarget(at.kms, { events }));
    const other = buildKey(0, { materials: [Buffer.alloc(32, 9)] });
    await expect(applySeed(buildSeed([other]), buildTarget(at.kms, { events }))).rejects.toThrow(
      refused('KeyspanConfig'),
    );
    expect(audited).toEqual([{ action: 'seed' }, { action: 'seed', code: 'KeyspanConfig' }]);
  });

  test("applies to the installation's account and region, unless a key names others", async () => {
    await using at = await KmsFixture.open();
    const location = { account: OTHER_ACCOUNT, region: 'us-west-2' };
    await applySeed(buildSeed([buildKey(0), buildKey(1, location)]), buildTarget(at.kms));
    expect((await at.call('ListKeys')).Keys.map(({ KeyId }) => KeyId)).toEqual([buildKeyId(0)]);
    const there = makeCaller(`arn:aws:iam::${OTHER_ACCOUNT}:root`, 'us-west-2');
    const { Keys } = await at.call('ListKeys', {}, there);
    expect(Keys.map(({ KeyId }) => KeyId)).toEqual([buildKeyId(1)]);
  });

  test('leaves no key material in memory, whether applied or refused', async () => {
    await using at = await KmsFixture.open();
    const wiped = (keys: readonly SeededKey[]): void => {
      for (const { materials } of keys) {
        for (const one of materials) expect(Buffer.from(one)).toEqual(Buffer.alloc(32));
      }
    };
    const rounds = [many(3), many(3)];
    for (const keys of rounds) await applySeed(buildSeed(keys), buildTarget(at.kms));
    rounds.forEach(wiped);
    const wrong = [buildKey(0, { materials: [Buffer.alloc(32, 9)] })];
    await expect(applySeed(buildSeed(wrong), buildTarget(at.kms))).rejects.toThrow(
      refused('KeyspanConfig'),
    );
    wiped(wrong);
  });

  test('that contradicts an existing key is refused with the location', async () => {
    await using at = await KmsFixture.open();
    await applySeed(buildSeed(many(3)), buildTarget(at.kms));
    const keys = [buildKey(0), buildKey(1, { materials: [Buffer.alloc(32, 9)] })];
    await expect(applySeed(buildSeed(keys), buildTarget(at.kms))).rejects.toMatchObject({
      code: 'KeyspanConfig',
      message: expect.stringMatching(
        /^The seed cannot be used: keys\[1\]: The key 0{8}-/,
      ) as string,
    });
  });

  test('stops at the first failure, and reports it', async () => {
    await using at = await KmsFixture.open();
    const asked: string[] = [];
    vi.spyOn(at.kms.seeder, 'seedKey').mockImplementation(async ({ id }) => {
      asked.push(id);
      await Promise.resolve();
      throw new KeyspanError('KeyUnavailableException', 'No HSM is active.');
    });
    await expect(applySeed(buildSeed(many(500)), buildTarget(at.kms))).rejects.toMatchObject({
      code: 'KeyUnavailableException',
      message: 'The seed cannot be used: keys[0]: No HSM is active.',
    });
    expect(new Set(asked).size).toBe(LIMITS.seed_keys_concurrent_max);
  });

  test('is retried while HSMs are briefly unavailable', async () => {
    await using at = await KmsFixture.open();
    let refused = 0;
    const { seeder } = at.kms;
    const seedKey = seeder.seedKey.bind(seeder);
    vi.spyOn(seeder, 'seedKey').mockImplementation(async (seed, call) => {
      refused += 1;
      if (refused > 2) return await seedKey(seed, call);
      throw new KeyspanError('KeyUnavailableException', 'No HSM is active.');
    });
    expect(await applySeed(buildSeed(many(3)), buildTarget(at.kms))).toEqual({
      made: 3,
      present: 0,
    });
  });

  test('needs a cluster only for keys', async () => {
    const target = buildTarget(NO_KEYS, { own: undefined });
    await expect(applySeed(buildSeed(many(1)), target)).rejects.toMatchObject({
      code: 'KeyspanConfig',
    });
    expect(await applySeed(buildSeed([]), target)).toMatchObject({ made: 0, present: 0 });
  });

  test('creates principals, even without a cluster', async () => {
    await using at = await PrincipalsFixture.open();
    const { directory } = at;
    const accounts: Seed['accounts'] = {
      ...NONE,
      roots: [{ account: OTHER_ACCOUNT, accessKeys: [{ id: 'AKIDROOT', secret: 'secret' }] }],
      users: [{ account: ACCOUNT, name: 'bob', accessKeys: [{ id: 'AKIDBOB', secret: 's' }] }],
    };
    const served = { kms: NO_KEYS, callers: { directory } };
    const target = buildTarget(NO_KEYS, { own: undefined, served });
    await applySeed({ accounts, keys: [] }, target);
    expect(directory.keys.stored('AKIDROOT')?.value.principal.arn).toMatch(/^arn:.*:root$/);
    const bob = directory.user(ACCOUNT, 'bob');
    expect(bob).toMatchObject({ arn: `arn:aws:iam::${ACCOUNT}:user/bob` });
    await applySeed({ accounts, keys: [] }, target);
    expect(directory.user(ACCOUNT, 'bob')).toEqual(bob);
  });

  test('with invalid principals creates no keys', async () => {
    await using at = await PrincipalsFixture.open();
    const { directory } = at;
    const accessKeys = [{ id: 'AKIDBOB', secret: 'secret' }];
    const users = ['bob', 'carol'].map((name) => ({ account: ACCOUNT, name, accessKeys }));
    const target = buildTarget(NO_KEYS, { served: { kms: NO_KEYS, callers: { directory } } });
    const accounts = { ...NONE, users };
    await applySeed({ accounts: { ...NONE, users: users.slice(0, 1) }, keys: [] }, target);
    await expect(applySeed({ accounts, keys: many(1) }, target)).rejects.toMatchObject({
      code: 'EntityAlreadyExists',
      message: expect.stringMatching(/^The seed cannot be used: accounts: /) as string,
    });
  });
});

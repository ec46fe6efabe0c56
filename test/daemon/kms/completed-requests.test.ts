import { expect, test } from 'vitest';
import { joinParts } from '../../../src/core/commit.js';
import { LIMITS } from '../../../src/core/limits.js';
import { Completions } from '../../../src/daemon/kms/completed-requests.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { KmsFixture, newCall, ROOT } from '../../support/kms/kms-fixture.js';
import { silentLog } from '../../support/silent-log.js';

const PRINCIPAL: string = ROOT.principal.arn;
const named = (token: string, request = 'r', principal = PRINCIPAL): CompletionRequest => ({
  principal,
  token,
  request,
});
type CompletionRequest = Parameters<Completions['of']>[0];

interface Recorded {
  readonly readOnly: boolean;
  readonly resources: readonly object[];
}

class Fixture implements AsyncDisposable {
  readonly time = { real: 1_800_000_000_000 };
  readonly store = new MemoryStore();

  /** Opens the completed requests as a newly started daemon would. */
  async daemon(): Promise<Completions> {
    const clock = { real: () => this.time.real };
    return await Completions.open({ store: this.store, clock, log: silentLog() });
  }

  async count(): Promise<number> {
    let count = 0;
    for (let after = ''; ;) {
      const page = await this.store.range(KEYSPACE.completions, { after });
      count += page.entries.length;
      after = page.entries.at(-1)?.key ?? '';
      if (!page.more) return count;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.store[Symbol.asyncDispose]();
  }
}

test('the next daemon knows completed requests, by caller and content', async () => {
  await using scene = new Fixture();
  await using first = await scene.daemon();
  const completion = first.of(named('t'));
  expect(completion.result).toBe(undefined);
  await scene.store.commit(completion.part({ id: 'one', at: 1.5 }));

  await using second = await scene.daemon();
  expect(second.of(named('t')).result).toEqual({ id: 'one', at: 1.5 });
  expect(() => second.of(named('t', 'other')).result).toThrow(/another request/);
  expect(second.of(named('t', 'r', `${PRINCIPAL}x`)).result).toBe(undefined);
  expect(second.of(named('t2')).result).toBe(undefined);
});

test('only one of two daemons completes concurrent identical requests', async () => {
  await using scene = new Fixture();
  await using first = await scene.daemon();
  await using second = await scene.daemon();
  const parts = [first, second].map((one) => one.of(named('t')).part({}));
  const outcomes = await Promise.allSettled(parts.map((part) => scene.store.commit(part)));
  expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected']);
  await expect.poll(() => second.of(named('t')).result).toEqual({});
  expect(() => second.of(named('t')).part({})).toThrow(/just been completed/);
});

test('expired records are ignored and deleted', async () => {
  await using scene = new Fixture();
  await using completions = await scene.daemon();
  const put = async (token: string): Promise<void> => {
    await scene.store.commit(completions.of(named(token)).part({ token }));
  };
  await put('old');
  scene.time.real += LIMITS.idempotency_ttl_ms - 1_000;
  await put('young');
  await expect.poll(() => completions.of(named('old')).result).toEqual({ token: 'old' });
  scene.time.real += 1_000;
  expect(completions.of(named('old')).result).toBe(undefined);
  // an expired token can be reused
  await put('old');
  await completions.sweep();
  expect(await scene.count()).toBe(2);
  scene.time.real += LIMITS.idempotency_ttl_ms;
  await completions.sweep();
  expect(await scene.count()).toBe(0);
});

test('the number of records is limited, and the oldest are deleted first', async () => {
  await using scene = new Fixture();
  await using completions = await scene.daemon();
  const { idempotency_entries_max: max, store_commit_writes_max: atOnce } = LIMITS;
  const total = max + 2 * atOnce;
  for (let from = 0; from < total; from += atOnce) {
    const tokens = Array.from({ length: Math.min(atOnce, total - from) }, (_, at) => from + at);
    const parts = tokens.map((token) => completions.of(named(String(token))).part({}));
    await scene.store.commit(joinParts(...parts));
  }
  await expect.poll(() => scene.count()).toBeLessThanOrEqual(max + atOnce);
  await completions.sweep();
  expect(await scene.count()).toBe(max);
  expect(completions.of(named('0')).result).toBe(undefined);
  expect(completions.of(named(String(total - 1))).result).toEqual({});
});

test('a corrupt record is deleted', async () => {
  await using scene = new Fixture();
  const key = KEYSPACE.completion('x');
  const value = Uint8Array.of(1, 2);
  await scene.store.commit({ compares: [], writes: [{ op: 'put', key, value }] });
  await using completions = await scene.daemon();
  await completions.sweep();
  expect(await scene.count()).toBe(0);
});

test('KMS applies a change once, and returns the same result when it is repeated', async () => {
  await using fixture = await KmsFixture.open();
  const { store, kms } = fixture;
  const options = { store, clock: { real: Date.now }, log: silentLog() };
  const perform = async (by: Completions, action: string, params: object): Promise<object> => {
    const completion = by.of(named(action, JSON.stringify(params)));
    return await kms.perform(action, params, 'cbor', ROOT, { ...newCall(), completion }, 'test');
  };
  const Tags = [{ TagKey: 'a', TagValue: 'b' }];
  await using first = await Completions.open(options);
  const made = await perform(first, 'CreateKey', { Description: 'd', Tags });
  const { KeyId } = (made as { KeyMetadata: { KeyId: string } }).KeyMetadata;
  // later changes to the key do not affect the stored response
  await fixture.call('RotateKeyOnDemand', { KeyId });
  await fixture.call('DisableKey', { KeyId });
  await using second = await Completions.open(options);
  expect(await perform(second, 'CreateKey', { Description: 'd', Tags })).toEqual(made);
  expect((await fixture.call('ListKeys')).Keys).toHaveLength(1);

  const description = { KeyId, Description: 'other' };
  await perform(first, 'UpdateKeyDescription', description);
  await perform(second, 'UpdateKeyDescription', description);
  const records = (await fixture.auditLines()) as unknown as Recorded[];
  const nameless = records.filter(({ readOnly, resources }) => !readOnly && resources.length === 0);
  expect(nameless).toEqual([]);
});

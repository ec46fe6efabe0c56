import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest';
import { makeClusterKey } from '../../../src/cluster/keys/cluster-key.js';
import type { Generate } from '../../../src/cluster/keys/replicator.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { channelLost } from '../../../src/cluster/supervision/channel.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { refusedWith } from '../../support/refusal.js';

const MASKED_KEY = { masked: Buffer.alloc(1), proof: Buffer.alloc(16) };

let fixture: ClusterFixture;
beforeAll(async () => {
  fixture = await ClusterFixture.start(2, { repairsPeriodically: false });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await fixture.clean();
});
afterAll(() => fixture?.[Symbol.asyncDispose]());

const newCall = (timeoutMs = 30_000): Call => ({
  requestId: 'a-create',
  deadline: deadlineIn(timeoutMs),
});
const create = (generate: Generate, call = newCall()): Promise<string> =>
  refusedWith(fixture.cluster.replicator.create('kms', generate, call));

test.each([
  ['proof', { proof: Buffer.alloc(16) }],
  ['revision', { revision: 2 }],
])('a copy with the wrong %s does not count', async (_what, wrong) => {
  const [, member] = fixture.cluster.members;
  const ask = member.ask.bind(member);
  vi.spyOn(member, 'ask').mockImplementation(async (operation, ...rest) => {
    const answer = await ask(operation, ...rest);
    return operation === 'insert' ? { ...answer, ...wrong } : answer;
  });
  expect(await refusedWith(fixture.makeKey())).toBe('VaultNotDurable');
});

describe('a create', () => {
  test('says why all HSMs have refused their copies', async () => {
    const detail = { kind: 'unavailable', cause: 'disk-full' } as const;
    for (const member of fixture.cluster.members) {
      const ask = member.ask.bind(member);
      vi.spyOn(member, 'ask').mockImplementation(async (operation, ...rest) => {
        if (operation === 'insert') throw new KeyspanError('HsmDeviceError', 'full', { detail });
        return await ask(operation, ...rest);
      });
    }
    await expect(fixture.makeKey()).rejects.toMatchObject({ code: 'VaultUnavailable', detail });
  });

  test.each([
    ['an HSM has refused it', new KeyspanError('HsmBusy'), 30_000],
    ['its deadline has passed', channelLost(), -1],
  ])('is not retried if %s', async (_why, error, timeoutMs) => {
    const generate = vi.fn<Generate>().mockRejectedValue(error);
    expect(await create(generate, newCall(timeoutMs))).toBe(error.code);
    expect(generate).toHaveBeenCalledOnce();
  });

  test('fails if its intent cannot be stored', async () => {
    vi.spyOn(fixture.cluster.ledger, 'createIntent').mockRejectedValue(
      new KeyspanError('StoreUnavailable'),
    );
    expect(await create(vi.fn<Generate>().mockResolvedValue(MASKED_KEY))).toBe('StoreUnavailable');
  });

  test('fails if all HSMs are lost after it has started', async () => {
    const generate: Generate = async () => {
      for (const member of fixture.cluster.members)
        vi.spyOn(member, 'isReachable', 'get').mockReturnValue(false);
      return MASKED_KEY;
    };
    expect(await create(generate)).toBe('VaultUnavailable');
  });

  test('waits for a restarting HSM only until its deadline', async () => {
    vi.spyOn(fixture.cluster.members[1], 'channel', 'get').mockReturnValue(undefined);
    expect(await create(vi.fn(), newCall(30))).toBe('VaultNotDurable');
  });

  test('does not wait at all for an HSM that is not expected back', async () => {
    const { members, replicator } = fixture.cluster;
    vi.spyOn(members[1], 'channel', 'get').mockReturnValue(undefined);
    vi.spyOn(members[1].supervisor, 'isExpected', 'get').mockReturnValue(false);
    const waiting = replicator.waitForEnough(newCall());
    // a create that waited would now find both HSMs
    vi.restoreAllMocks();
    expect(await refusedWith(waiting)).toBe('VaultNotDurable');
  });

  test('is refused as busy if too many are waiting', async () => {
    vi.spyOn(fixture.cluster.members[1], 'channel', 'get').mockReturnValue(undefined);
    const length = LIMITS.replicate_concurrent_max + LIMITS.create_concurrent_max + 1;
    const codes = await Promise.all(Array.from({ length }, () => create(vi.fn(), newCall(-1))));
    expect(codes.slice(-2)).toEqual(['VaultNotDurable', 'VaultBusy']);
  });
});

describe("the cluster's own key is not created", () => {
  test('without an active HSM', async () => {
    const parts = { members: [], replicator: fixture.cluster.replicator, store: fixture.store };
    expect(await refusedWith(makeClusterKey(parts, 'P-256'))).toBe('VaultUnavailable');
  });

  test('if its commit fails', async () => {
    const { members, replicator } = fixture.cluster;
    await using store = new MemoryStore();
    vi.spyOn(store, 'commit').mockRejectedValue(new KeyspanError('StoreConflict'));
    expect(await refusedWith(makeClusterKey({ members, replicator, store }, 'P-256'))).toBe(
      'StoreConflict',
    );
  });
});

// What must be proved before an HSM's token is erased. The faults come from fake HSMs.
import { beforeEach, describe, expect, test } from 'vitest';
import { Membership, type MembershipOptions } from '../../../src/cluster/repair/membership.js';
import { WriteGate } from '../../../src/cluster/write-gate.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { newBackupId, newHsmKeyId, type HsmId } from '../../../src/core/ids.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { refused } from '../../support/refusal.js';

const KEYS = [newHsmKeyId(), newHsmKeyId()] as const;

function newHsm() {
  const record = hsmRecord();
  return {
    id: record.id,
    record,
    channel: {} as object | undefined,
    isReachable: true,
    isLeaving: false,
    isSound: true,
    held: new Set(KEYS),
    ask: async () => undefined,
    supervisor: { setIntent: () => undefined, [Symbol.asyncDispose]: async () => undefined },
  };
}
type Hsm = ReturnType<typeof newHsm>;

let leaving: Hsm, second: Hsm, third: Hsm;
let hsms: Hsm[];
let erased: HsmId[];
let record: ReturnType<typeof clusterRecord>;
let ledger: Map<string, { state: string }>;
let failing: 'users' | 'policies' | 'age' | undefined;
let givenUp: Set<string>;
let afterProof: () => void;
let gate: WriteGate;
let membership: Membership;

const check = (name: typeof failing) => (): void => {
  if (failing === name) throw new KeyspanError('KeyspanRefused');
};

beforeEach(() => {
  hsms = [leaving, second, third] = [newHsm(), newHsm(), newHsm()];
  erased = [];
  record = clusterRecord();
  ledger = new Map(KEYS.map((key) => [key, { state: 'live' }]));
  failing = undefined;
  givenUp = new Set();
  afterProof = () => undefined;
  gate = new WriteGate();
  const nothing = async (): Promise<void> => undefined;
  const options = {
    gate,
    members: () => hsms,
    record: () => record,
    ledger: { refresh: nothing, all: () => ledger, get: (key: string) => ledger.get(key) },
    replicator: { settled: nothing },
    copier: {
      catchUp: async ({ held }: Hsm) => held,
      examine: async ({ held }: Hsm) => ({
        differences: { missing: KEYS.filter((key) => !held.has(key)) },
      }),
    },
    tokens: { repair: async ({ isSound }: Hsm) => isSound, requireUsersOn: check('users') },
    users: { requirePoliciesOn: check('policies') },
    age: { requireCurrent: check('age') },
    clusterRecords: {
      changeMembership: async ({ also }: { also?: (now: typeof record) => typeof record }) =>
        (record = also?.(record) ?? record),
      forgetRemoved: nothing,
    },
    applyChange: ({ leave }: { leave: HsmId }) => (hsms = hsms.filter(({ id }) => id !== leave)),
    host: { erase: async (id: HsmId) => erased.push(id) },
    omitGivenUp: (keys: readonly string[]) => keys.filter((key) => !givenUp.has(key)),
    step: async () => afterProof(),
    membersChanged: nothing,
  };
  membership = new Membership(options as unknown as MembershipOptions);
});

const takeDown = (...some: Hsm[]): void => {
  for (const hsm of some) Object.assign(hsm, { channel: undefined, isReachable: false });
};
const loseKey = (...some: Hsm[]): void => {
  for (const { held } of some) held.delete(KEYS[1]);
};

test.each<[string, () => unknown]>([
  ['the others have all keys', () => undefined],
  ['it is down itself', () => takeDown(leaving)],
  [
    'it is down and may have the only copy of a key that is given up',
    () => {
      takeDown(leaving);
      loseKey(second, third);
      givenUp.add(KEYS[1]);
    },
  ],
  ['a key is lost on all HSMs', () => loseKey(...hsms)],
  [
    'a key that only it has was never committed',
    () => {
      loseKey(second, third);
      ledger.set(KEYS[1], { state: 'abandoned' });
    },
  ],
])('an HSM leaves if %s', async (_, arrange) => {
  arrange();
  await membership.remove(leaving.id);
  expect([hsms, erased]).toEqual([[second, third], [leaving.id]]);
});

test.each<[string, () => unknown]>([
  ['the third lacks a key', () => loseKey(third)],
  ['it has the only copy of a key', () => loseKey(second, third)],
  [
    'the deletion of a key that only it may have is cancelled after the proof',
    () => {
      takeDown(leaving);
      loseKey(second, third);
      givenUp.add(KEYS[1]);
      afterProof = () => givenUp.clear();
    },
  ],
  ['the third is down', () => takeDown(third)],
  ["the third's token is damaged", () => (third.isSound = false)],
  [
    'it is down and may have the only copy of a key',
    () => {
      takeDown(leaving);
      loseKey(second, third);
    },
  ],
  [
    'it is down and one of two active HSMs lacks a key',
    () => {
      takeDown(leaving);
      loseKey(third);
    },
  ],
  ['the others lack a user', () => (failing = 'users')],
  ['the others lack a policy', () => (failing = 'policies')],
  ['the store is an old copy', () => (failing = 'age')],
])('an HSM stays if %s', async (_, arrange) => {
  arrange();
  await expect(membership.remove(leaving.id)).rejects.toThrow(refused('KeyspanRefused'));
  expect([hsms.length, erased, leaving.isLeaving]).toEqual([3, [], false]);
});

describe('while the third is down too, an HSM that is down', () => {
  beforeEach(() => takeDown(leaving, third));

  test('leaves if the active one has everything', async () => {
    await membership.remove(leaving.id);
    expect([hsms, erased]).toEqual([[second, third], [leaving.id]]);
  });

  test.each<[string, () => unknown]>([
    ['it has the only copy of a key', () => loseKey(second, third)],
    ['only the third may have a key', () => loseKey(leaving, second)],
    ["the active one's token is damaged", () => (second.isSound = false)],
    ['the second is still catching up', () => (second.channel = undefined)],
    ['the active one lacks a user', () => (failing = 'users')],
    ['the active one lacks a policy', () => (failing = 'policies')],
    ['the store is an old copy', () => (failing = 'age')],
  ])('stays if %s', async (_, arrange) => {
    arrange();
    await expect(membership.remove(leaving.id)).rejects.toThrow(refused('KeyspanRefused'));
    expect([hsms.length, erased, leaving.isLeaving]).toEqual([3, [], false]);
  });
});

test('an HSM that is removed together with another needs no keys', async () => {
  loseKey(third);
  await membership.remove(leaving.id, [third as never]);
  expect(erased).toEqual([leaving.id]);
});

test('the only HSM in service cannot be wiped', async () => {
  takeDown(second, third);
  await expect(membership.wipe(leaving.id)).rejects.toThrow(refused('KeyspanRefused'));
  expect(erased).toEqual([]);
});

describe('the last HSM', () => {
  const backup = newBackupId();

  test('leaves on a backup, during which nothing can be written', async () => {
    hsms = [leaving];
    await membership.retire(leaving.id, async () => {
      expect([gate.isClosed, leaving.isLeaving]).toEqual([true, true]);
      return backup;
    });
    expect([record.restoreFrom, erased]).toEqual([backup, [leaving.id]]);
  });

  test('stays if there is no backup', async () => {
    hsms = [leaving];
    const retired = membership.retire(leaving.id, () => Promise.reject(new Error('no backup')));
    await expect(retired).rejects.toThrow('no backup');
    expect([erased, gate.isClosed, leaving.isLeaving]).toEqual([[], false, false]);
  });

  test('needs no backup if another has joined meanwhile', async () => {
    hsms = [leaving, second];
    await membership.retire(leaving.id, async () => backup);
    expect([record.restoreFrom, erased]).toEqual([null, [leaving.id]]);
  });
});

import { describe, expect, test, vi } from 'vitest';
import { removeHsmWhenDue } from '../../../src/cluster/control-plane/hsm-removal.js';
import { planRemoval, type RemovalPlan } from '../../../src/cluster/repair/removal-plan.js';
import type { ClusterRecord, HsmRecord } from '../../../src/cluster/records/cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { newBackupId, newHsmKeyId, type BackupId, type HsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { Store } from '../../../src/store/store.js';
import { useFakeTimers } from '../../support/cluster/backup-scene.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { silentLog } from '../../support/silent-log.js';

const [SOURCE, COMPLETE] = [newBackupId(), newBackupId()];
const RESTORING = { restoreFrom: SOURCE };

test.each<[Partial<ClusterRecord>, number, boolean, RemovalPlan]>([
  [{ state: 'INITIALIZE_IN_PROGRESS' }, 1, true, { keysKeptBy: 'nothing' }],
  [{}, 2, true, { keysKeptBy: 'other-hsms' }],
  [RESTORING, 2, false, { keysKeptBy: 'other-hsms' }],
  [{}, 1, true, { keysKeptBy: 'complete-backup' }],
  [{}, 1, false, { keysKeptBy: 'complete-backup' }],
  [RESTORING, 1, true, { keysKeptBy: 'complete-backup' }],
  [RESTORING, 1, false, { keysKeptBy: 'source-backup', backup: SOURCE }],
])('the plan for a cluster with %j and %i HSMs, joined %s', (changes, hsmCount, joined, plan) => {
  const evidence = { cluster: clusterRecord(changes), leaving: hsmRecord({ joined }), hsmCount };
  expect(planRemoval(evidence)).toEqual(plan);
});

/** A cluster whose last-listed HSM is due to leave, and whose membership fails on demand. */
class Removal {
  record: ClusterRecord;
  members: { id: HsmId; record: HsmRecord }[];
  readonly leaving: Removal['members'][number];
  readonly events: string[] = [];
  readonly stopping = new AbortController();
  failure: Error | undefined;
  recordChanges = 0;
  nowMs = 0;

  constructor(count: number, cluster: Partial<ClusterRecord> = {}, hsm: Partial<HsmRecord> = {}) {
    useFakeTimers();
    const toMember = (record: HsmRecord) => ({ id: record.id, record });
    this.record = clusterRecord(cluster);
    this.leaving = toMember(hsmRecord({ leaveMs: 0, ...hsm }));
    this.members = [
      ...Array.from({ length: count - 1 }, () => toMember(hsmRecord())),
      this.leaving,
    ];
  }

  readonly member = (id: HsmId) => this.members.find((member) => member.id === id);
  readonly ledger = { tombstone: (key: string) => `delete ${key}` };
  readonly clusterRecords = {
    changeHsm: async (_id: HsmId, change: (record: HsmRecord) => HsmRecord) => {
      this.recordChanges += 1;
      return change(this.leaving.record);
    },
  };
  readonly membership = {
    remove: async (id: HsmId) => this.#leave(id, 'remove'),
    retire: async (id: HsmId, save: () => Promise<BackupId>) =>
      this.#leave(id, `retire on ${await save()}`),
    removeLast: async (id: HsmId, change: (record: ClusterRecord) => ClusterRecord) => {
      // an HSM that has been added meanwhile keeps the cluster's key
      if (this.members.length === 1) this.record = change(this.record);
      this.#leave(id, 'remove the first');
    },
  };

  #leave(id: HsmId, event: string): void {
    if (this.failure) throw this.failure;
    this.members = this.members.filter((member) => member.id !== id);
    this.events.push(event);
  }

  /** Starts the removal, and lets some time pass. */
  async runFor(ms: number): Promise<void> {
    void removeHsmWhenDue(this as unknown as RunningCluster, this.leaving.id, {
      jobs: { takeComplete: async () => COMPLETE },
      store: { commit: async (part: string) => this.events.push(part) } as unknown as Store,
      steady: () => this.nowMs,
      log: silentLog(),
      signal: this.stopping.signal,
    });
    await vi.advanceTimersByTimeAsync(ms);
  }
}

describe('an HSM leaves', () => {
  const clusterKey = newHsmKeyId();
  const UNCLAIMED = { state: 'INITIALIZE_IN_PROGRESS', clusterKey } as const;

  test.each<[string, ConstructorParameters<typeof Removal>, string[]]>([
    ['its keys to another', [2], ['remove']],
    ['its keys in a backup', [1], [`retire on ${COMPLETE}`]],
    ['before it was restored', [1, RESTORING, { joined: false }], [`retire on ${SOURCE}`]],
    ["with the cluster's key", [1, UNCLAIMED], ['remove the first', `delete ${clusterKey}`]],
    ["the cluster's key to another", [2, UNCLAIMED], ['remove the first']],
    ['a cluster without a key', [1, { ...UNCLAIMED, clusterKey: null }], ['remove the first']],
  ])('%s', async (_, setup, events) => {
    const removal = new Removal(...setup);
    await removal.runFor(0);
    expect(removal.events).toEqual(events);
  });

  test('an unactivated cluster, which must be claimed again', async () => {
    const removal = new Removal(1, { ...UNCLAIMED, certificate: 'signed', dueMs: 9 });
    await removal.runFor(0);
    expect(removal.record).toMatchObject({
      state: 'UNINITIALIZED',
      certificate: null,
      dueMs: null,
    });
  });

  test('only when it is due by the simulated clock', async () => {
    const removal = new Removal(2, {}, { leaveMs: 60_000 });
    removal.nowMs = 1;
    await removal.runFor(1_000);
    expect(removal.events).toEqual([]);
    removal.nowMs = 60_000;
    await vi.advanceTimersByTimeAsync(1_000);
    expect(removal.events).toEqual(['remove']);
  });

  test('as soon as an obstacle has gone', async () => {
    const removal = new Removal(2);
    removal.failure = new KeyspanError('KeyspanRefused');
    await removal.runFor(1_000);
    removal.failure = undefined;
    await vi.advanceTimersByTimeAsync(1_000);
    expect(removal.events).toEqual(['remove']);
  });
});

describe('an HSM stays', () => {
  const LONG = 'x'.repeat(LIMITS.hsm_state_message_max_chars);

  test.each([
    ['a refusal', new KeyspanError('KeyspanRefused', 'Too few copies.'), 'Too few copies.'],
    ['a long refusal', new KeyspanError('KeyspanRefused', `${LONG}y`), LONG],
    ['an internal error', new Error('a private path'), 'See keyspan logs.'],
  ])('after %s, with the reason', async (_, failure, removalRefusal) => {
    const removal = new Removal(2);
    removal.failure = failure;
    await removal.runFor(LIMITS.hsm_step_timeout_ms - 1);
    expect(removal.leaving.record).toMatchObject({ leaveMs: 0, removalRefusal });
    await vi.advanceTimersByTimeAsync(1_000);
    expect(removal.leaving.record).toMatchObject({ leaveMs: null, removalRefusal });
    expect(removal.recordChanges).toBe(2);
  });

  test('if it is the last one during a rollback', async () => {
    const removal = new Removal(1, { state: 'ROLLBACK_IN_PROGRESS', rollbackBackup: SOURCE });
    await removal.runFor(0);
    expect(removal.events).toEqual([]);
    expect(removal.leaving.record.removalRefusal).toBe('The cluster is being rolled back.');
  });

  test('scheduled for the next daemon if this one stops', async () => {
    const removal = new Removal(2, {}, { leaveMs: 60_000 });
    await removal.runFor(0);
    removal.nowMs = 60_000;
    removal.stopping.abort();
    await vi.advanceTimersByTimeAsync(1_000);
    expect([removal.events, removal.leaving.record.leaveMs]).toEqual([[], 60_000]);
  });
});

// The backup jobs with fake timers and without HSMs or files, so that any fault is one line.
import { onTestFinished, vi } from 'vitest';
import type { BackupRecord } from '../../../src/cluster/backups/backup-record.js';
import {
  BackupJobs,
  type BackupJobsOptions,
} from '../../../src/cluster/control-plane/backup-jobs.js';
import type { TakeBackupOptions } from '../../../src/cluster/backups/take-backup.js';
import { MaterialUses } from '../../../src/cluster/keys/material-uses.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { newBackupId, newHsmKeyId, type BackupId, type HsmKeyId } from '../../../src/core/ids.js';
import { KeyedQueue } from '../../../src/core/tasks/keyed-queue.js';
import { silentLog } from '../silent-log.js';
import { neverRewound } from '../simulated-time.js';
import { backupRecord } from './backup-content.js';
import { clusterRecord, hsmRecord } from './cluster-record.js';

/** Fakes the timers and the monotonic clock until the test ends. */
export function useFakeTimers(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
}

export const liveKey = (revision: number) => ({ state: 'live', purpose: 'user', revision });

function newMember() {
  const record = hsmRecord();
  const channel = { request: async () => ({ users: [{ username: 'alice' }] }) };
  const supervisor = { state: 'KILLED', isExpected: false };
  return { id: record.id, record, channel: channel as typeof channel | undefined, supervisor };
}

/** An active cluster with two HSMs and two keys. */
class FakeCluster {
  record = clusterRecord({ certificate: 'signed', retentionDays: 7 });
  readonly id = this.record.id;
  readonly members = [newMember(), newMember()] as const;
  readonly keyIds = [newHsmKeyId(), newHsmKeyId()] as const;
  readonly keys = new Map(this.keyIds.map((id) => [id, liveKey(1)]));
  /** the keys that the HSMs do not provide */
  omitted: HsmKeyId[] = [];
  /** how many of the next backups fail */
  failures = 0;
  attempts = 0;
  holdsKmsKeys = false;
  isStoreBehind = false;
  readonly ledger = {
    refresh: async () => undefined,
    all: () => this.keys,
    get: (id: HsmKeyId) => this.keys.get(id),
  };
  readonly missingCopies = {
    missingKeys: () => new Map([[this.members[0].id, this.omitted]]),
    hsmsWithout: (key: HsmKeyId) =>
      new Set(this.omitted.includes(key) ? this.members.map(({ id }) => id) : []),
  };

  get running(): RunningCluster {
    return this as unknown as RunningCluster;
  }

  omitGivenUp(keys: readonly HsmKeyId[]): HsmKeyId[] {
    return [...keys];
  }

  killAll(): void {
    for (const member of this.members) member.channel = undefined;
  }
}

export class BackupScene {
  readonly clusters = [new FakeCluster(), new FakeCluster()] as const;
  records: BackupRecord[] = [];
  /** simulated time */
  nowMs = 0;
  /** what a search for lost keys finds */
  found: { holders: BackupRecord[]; unreadable: BackupId[] } = { holders: [], unreadable: [] };
  readonly undeletable = new Set<BackupId>();
  readonly jobs: BackupJobs;
  readonly #files = new Map<string, Map<HsmKeyId, object>>();

  constructor() {
    useFakeTimers();
    const materialUses = new MaterialUses();
    materialUses.follow(() => []);
    const options = {
      ...neverRewound(() => this.nowMs),
      backups: this.#fakeBackups(),
      search: {
        list: (isCandidate: (record: BackupRecord) => boolean) => this.records.filter(isCandidate),
        search: async () => this.found,
      },
      clusters: () => this.clusters,
      materialUses,
      timeScale: 0,
      log: silentLog(),
    };
    this.jobs = new BackupJobs(options as unknown as BackupJobsOptions, this.#write);
    onTestFinished(() => this.jobs[Symbol.asyncDispose]());
  }

  readonly #write = async (options: TakeBackupOptions): Promise<HsmKeyId[]> => {
    const cluster = options.cluster as unknown as FakeCluster;
    cluster.attempts += 1;
    if (cluster.failures > 0 || cluster.members.every(({ channel }) => !channel)) {
      cluster.failures -= 1;
      throw new Error('no HSM has answered');
    }
    const saved = [...cluster.keys].filter(([id]) => !cluster.omitted.includes(id));
    this.#files.set(options.path, new Map(saved.map(([id, entry]) => [id, { entry }])));
    return cluster.omitted;
  };

  #fakeBackups(): object {
    return {
      turns: new KeyedQueue(),
      present: () => this.records,
      all: () => this.records,
      getPath: (id: BackupId) => id,
      getSealing: () => undefined,
      findEpoch: () => undefined,
      read: async (id: BackupId) => ({ keys: this.#files.get(id) }),
      add: async (of: BackupRecord, write: (id: BackupId) => Promise<void>, readyMs: number) => {
        const record = { ...of, id: newBackupId(), readyMs };
        await write(record.id);
        this.records = [...this.records, record];
        return record;
      },
      remove: async (id: BackupId) => {
        if (this.undeletable.has(id)) throw new Error('the file cannot be deleted');
        this.records = this.records.filter((record) => record.id !== id);
      },
    };
  }

  /** Adds the record of an earlier backup. */
  addRecord({ id }: FakeCluster, createdMs: number): BackupRecord {
    const record = backupRecord({ cluster: id, createdMs });
    this.records = [...this.records, record];
    return record;
  }

  /** Lets real time pass, and counts each cluster's backups. */
  async countAfter(ms: number): Promise<number[]> {
    await vi.advanceTimersByTimeAsync(ms);
    return this.clusters.map(({ id }) => this.records.filter((r) => r.cluster === id).length);
  }
}

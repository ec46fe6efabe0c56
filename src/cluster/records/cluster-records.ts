import { joinParts, type CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { isClusterId, isHsmId, type ClusterId, type HsmId } from '../../core/ids.js';
import { changeValue, retryOnConflict } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Store } from '../../store/store.js';
import { encodeValue } from '../../store/value.js';
import {
  decodeCluster,
  decodeHsm,
  encodeCluster,
  encodeHsm,
  type ClusterRecord,
  type HsmRecord,
} from './cluster.js';

/** The records of all clusters in the store. */
export async function listClusterRecords(store: Store): Promise<ClusterRecord[]> {
  const entries = await readAll(store, KEYSPACE.clusters);
  return entries.map(({ value }) => decodeCluster(value));
}

/** The ids of the clusters in the store. */
export const listClusters = async (store: Store): Promise<ClusterId[]> =>
  (await listClusterRecords(store)).map(({ id }) => id);

export interface ClusterHsm {
  readonly cluster: ClusterId;
  readonly hsm: HsmId;
}

/** The HSMs that have left the clusters of an account and region, including deleted clusters. */
export async function listFormerHsms(
  store: Store,
  { account, region }: Pick<ClusterRecord, 'account' | 'region'>,
): Promise<ClusterHsm[]> {
  const prefix = KEYSPACE.formerHsms(account, region);
  return (await readAll(store, prefix)).flatMap(({ key }) => {
    const [cluster = '', hsm = ''] = key.slice(prefix.length).split('/');
    return isClusterId(cluster) && isHsmId(hsm) ? { cluster, hsm } : [];
  });
}

const deleteInterface = ({ account, region }: ClusterRecord, id: string): CommitPart => ({
  compares: [],
  writes: [{ op: 'delete', key: KEYSPACE.network(account, region) + id }],
});

interface JoiningRecords {
  readonly record: HsmRecord;
  readonly secret: CommitPart;
}

/** The records of a cluster and its HSMs. Each change is one conditional commit. */
export class ClusterRecords {
  readonly #store: Store;
  readonly #id: ClusterId;

  constructor(store: Store, id: ClusterId) {
    this.#store = store;
    this.#id = id;
  }

  async cluster(): Promise<ClusterRecord> {
    const entry = await this.#store.get(KEYSPACE.cluster(this.#id));
    if (!entry) throw new KeyspanError('StoreCorrupt', `cluster ${this.#id} is missing`);
    return decodeCluster(entry.value);
  }

  async hsms(): Promise<HsmRecord[]> {
    const entries = await readAll(this.#store, KEYSPACE.hsms(this.#id));
    const hsms = entries.map(({ value }) => decodeHsm(value));
    // avoid localeCompare, whose first use takes 10 ms
    return hsms.sort((a, b) =>
      a.eniIp === b.eniIp ? a.eniPort - b.eniPort : a.eniIp < b.eniIp ? -1 : 1,
    );
  }

  changeCluster(change: (record: ClusterRecord) => ClusterRecord): Promise<ClusterRecord> {
    const codec = { decode: decodeCluster, encode: encodeCluster };
    return this.#change(KEYSPACE.cluster(this.#id), codec, change);
  }

  changeHsm(id: HsmId, change: (record: HsmRecord) => HsmRecord): Promise<HsmRecord> {
    const codec = { decode: decodeHsm, encode: encodeHsm };
    return this.#change(KEYSPACE.hsm(this.#id, id), codec, change);
  }

  /**
   * Changes the membership in one commit, which also increments the epoch. The id of a departing
   * HSM is kept until its directory has been deleted.
   */
  async changeMembership(change: {
    readonly join?: JoiningRecords;
    readonly leave?: HsmId;
    /** the departing HSM's network interface, which EC2 may not know */
    readonly deletedEni?: string;
    /** committed together with the change */
    readonly part?: CommitPart;
    /** only one HSM remains, so one copy of a key is enough */
    readonly alone?: boolean;
    /** makes additional changes to the record */
    readonly also?: (record: ClusterRecord) => ClusterRecord;
  }): Promise<ClusterRecord> {
    const key = KEYSPACE.cluster(this.#id);
    return await retryOnConflict(async () => {
      const entry = await this.#store.get(key);
      if (!entry) throw new KeyspanError('StoreCorrupt', `${key} is missing`);
      const before = decodeCluster(entry.value);
      const { join, leave, alone, also = (same) => same } = change;
      const subnets = {
        ...before.subnets,
        ...(join && { [join.record.az]: join.record.subnetId }),
      };
      const availability = alone ? 1 : before.availability;
      const founder = before.founder ?? join?.record.id ?? null;
      const epoch = before.epoch + 1;
      const record = also({ ...before, subnets, availability, founder, epoch });
      const cluster: CommitPart = {
        compares: [{ key, modRevision: entry.modRevision }],
        writes: [{ op: 'put', key, value: encodeCluster(record) }],
      };
      const parts = [cluster, ...(join ? this.#joining(join) : [])];
      if (leave) parts.push(this.#leaving(before, leave));
      if (change.deletedEni) parts.push(deleteInterface(before, change.deletedEni));
      if (change.part) parts.push(change.part);
      await this.#store.commit(joinParts(...parts));
      return record;
    });
  }

  #joining(join: JoiningRecords): CommitPart[] {
    const key = KEYSPACE.hsm(this.#id, join.record.id);
    const value = encodeHsm(join.record);
    const record: CommitPart = {
      compares: [{ key, modRevision: null }],
      writes: [{ op: 'put', key, value }],
    };
    return [record, join.secret];
  }

  #leaving(cluster: ClusterRecord, id: HsmId): CommitPart {
    return joinParts(this.#becomingFormer(cluster, id), {
      compares: [],
      writes: [
        { op: 'delete', key: KEYSPACE.hsmSecret(this.#id, id) },
        { op: 'put', key: KEYSPACE.removedHsm(this.#id, id), value: Buffer.from(id) },
      ],
    });
  }

  #becomingFormer({ account, region }: ClusterRecord, id: HsmId): CommitPart {
    const former = `${KEYSPACE.formerHsms(account, region)}${this.#id}/${id}`;
    return {
      compares: [],
      writes: [
        { op: 'delete', key: KEYSPACE.hsm(this.#id, id) },
        { op: 'put', key: former, value: encodeValue(1, {}) },
      ],
    };
  }

  /** The part of a commit that replaces an HSM whose token is kept, and so are its PINs. */
  replacing(cluster: ClusterRecord, leave: HsmId, join: JoiningRecords): CommitPart {
    return joinParts(this.#becomingFormer(cluster, leave), ...this.#joining(join));
  }

  /** HSMs that left and whose directories may still exist. */
  async removed(): Promise<HsmId[]> {
    const prefix = KEYSPACE.removedHsms(this.#id);
    const entries = await readAll(this.#store, prefix);
    return entries.map(({ key }) => key.slice(prefix.length)).filter(isHsmId);
  }

  /** Called after the directory of an HSM was deleted. */
  async forgetRemoved(id: HsmId): Promise<void> {
    const key = KEYSPACE.removedHsm(this.#id, id);
    await this.#store.commit({ compares: [], writes: [{ op: 'delete', key }] });
  }

  async #change<T>(
    key: string,
    codec: { decode: (value: Uint8Array) => T; encode: (record: T) => Uint8Array },
    change: (record: T) => T,
  ): Promise<T> {
    let record: T | undefined;
    await changeValue(this.#store, key, (entry) => {
      if (!entry) throw new KeyspanError('StoreCorrupt', `${key} is missing`);
      record = change(codec.decode(entry.value));
      return codec.encode(record);
    });
    return record as T;
  }
}

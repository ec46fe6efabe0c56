import type { ClusterId } from '../../core/ids.js';
import type { Logger } from '../../core/logs/log.js';
import type { Store } from '../../store/store.js';
import type { ClusterRecords } from '../records/cluster-records.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { Step } from '../fault-injector.js';
import type { Member } from '../records/member.js';
import type { Secrets } from '../records/secrets.js';
import type { KeyUsers } from './key-users.js';
import type { WriteGate } from '../write-gate.js';
import type { CopyDiscarder } from './copy-discarder.js';
import type { KeyLedger } from './key-ledger.js';
import type { KeysInFlight } from './keys-in-flight.js';
import type { MissingCopies } from './missing-copies.js';
import type { StoreAge } from './store-age.js';

/** What a cluster shares with its parts, on any daemon. */
export interface ServedState {
  readonly id: ClusterId;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly ledger: KeyLedger;
  readonly missingCopies: MissingCopies;
  readonly members: () => readonly Member[];
  readonly record: () => ClusterRecord;
  /** how many HSMs must have a key, or a change to one, before it is acknowledged */
  readonly needed: () => number;
  /** converts a store revision to a watermark, for key records */
  readonly watermarkAt: (revision: number) => number;
  readonly log: Logger;
}

/** What a running cluster shares with the parts that create, replicate and repair its keys. */
export interface ClusterState extends ServedState {
  readonly clusterRecords: ClusterRecords;
  readonly discarder: CopyDiscarder;
  readonly inFlight: KeysInFlight;
  readonly keyUsers: KeyUsers;
  readonly age: StoreAge;
  readonly gate: WriteGate;
  readonly epoch: () => number;
  /** requests a repair of an HSM that is missing a copy or has an old record */
  readonly repair: (member: Member, reason: string) => void;
  /** kills an HSM's process, which is then restarted */
  readonly crash: (member: Member) => void;
  /** set only when fault injection is enabled */
  readonly step?: Step | undefined;
}

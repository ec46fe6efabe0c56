import type { KeyAndCertificate } from '../cluster/trust/certificates.js';
import type { Store } from '../store/store.js';
import { ClusterCatalog } from './hsms/cluster-catalog.js';
import { HsmAccess } from './hsms/hsm-access.js';
import { SharedDirectory } from './joining/shared-directory.js';
import { ReadLease } from './leases/read-lease.js';
import { LeaderLink } from './peers/leader-link.js';
import { PeerServer } from './peers/peer-server.js';
import { Peers } from './peers/peers.js';
import type { MachineIdentity } from './records/identity.js';
import type { MachineRecord } from './records/records.js';
import { Roster } from './records/roster.js';

/** The parts that make a daemon one of several machines. They last as long as the process. */
export interface Machine {
  readonly record: MachineRecord;
  readonly identity: MachineIdentity;
  readonly authority: KeyAndCertificate;
  readonly shared: SharedDirectory | undefined;
  /** for everything that the follower serves from; the leader makes its commits */
  readonly store: Store;
  readonly roster: Roster;
  readonly catalog: ClusterCatalog;
  readonly server: PeerServer;
  readonly peers: Peers;
  readonly leader: LeaderLink;
  readonly lease: ReadLease;
  readonly access: HsmAccess;
  /** work that follows from the store's changes, which must be done before they count as applied */
  readonly catchUps: (() => Promise<void>)[];
  readonly reach: (revision: number) => Promise<void>;
}

import type { ClusterStatus, HsmStatus, InstallationStatus } from '../keyspan/operator.js';
import type { LoadStatus } from '../keyspan/console-actions.js';
import type { KeyStoreSummary } from '../keyspan/key-stores.js';
import type { KeyTrouble } from '../keyspan/key-actions.js';

/**
 * What the console's pages receive from `GET /api/live`: one JSON object per line. Each frame is
 * complete, so a page that misses frames or reconnects has nothing to catch up on.
 */
export interface LiveFrame extends Pick<
  InstallationStatus,
  'state' | 'version' | 'home' | 'region' | 'account' | 'machine' | 'machines' | 'warnings'
> {
  /** the machine's time, in milliseconds since 1970 */
  readonly atMs: number;
  /** how far the simulated time is ahead of the machine's */
  readonly offsetMs: number;
  /** the default cluster comes first */
  readonly clusters: readonly LiveCluster[];
  /** at most `console_recent_max` of them */
  readonly failedKeyStores: readonly KeyStoreSummary[];
  readonly keyTroubles?: readonly KeyTrouble[] | undefined;
  /** a sentence for each token that has lost something */
  readonly tokenLosses?: readonly string[] | undefined;
  /** the URL of this machine's XKS proxy, if it has one */
  readonly xksProxy?: string | undefined;
  /** newest first */
  readonly changes: readonly StateChange[];
  readonly load?: LoadStatus | undefined;
}

/** The requests of one cluster. Those that concern none count for the first cluster. */
export interface ClusterActivity {
  readonly traffic: Traffic;
  /** newest first, like `failovers` */
  readonly requests: readonly SampledRequest[];
  readonly failovers: readonly SampledRequest[];
}

export interface LiveCluster extends Omit<ClusterStatus, 'hsms'>, ClusterActivity {
  /** whether it is the cluster that backs KMS */
  readonly isOwn: boolean;
  /** whether KMS keeps its own keys in it, which is also true of another region's cluster */
  readonly isForKms: boolean;
  /** its `Name` tag */
  readonly name?: string | undefined;
  /** the id of the backup that it was restored from */
  readonly sourceBackup?: string | undefined;
  /** the name of the custom key store that it backs */
  readonly keyStore?: string | undefined;
  readonly zones: readonly string[];
  readonly hsms: readonly LiveHsm[];
}

export interface LiveHsm extends HsmStatus {
  /** operations per second */
  readonly rate: number;
  /** absent if it has served no request recently */
  readonly latency?: Latency | undefined;
}

export interface Latency {
  readonly medianMs: number;
  readonly p99Ms: number;
}

/** The requests of all endpoints and machines. The counts start when the first page opens. */
export interface Traffic {
  /** requests per second */
  readonly rate: number;
  readonly latency?: Latency | undefined;
  readonly failed: number;
  readonly failedOver: number;
}

export interface SampledRequest {
  readonly id: string;
  readonly atMs: number;
  readonly action: string;
  readonly hsm?: string | undefined;
  /** absent if it was not timed */
  readonly durationMs?: number | undefined;
  /** absent after a success */
  readonly code?: string | undefined;
  readonly attempts: readonly SampledAttempt[];
}

export interface SampledAttempt {
  readonly hsm: string;
  /** since the request arrived */
  readonly startMs: number;
  readonly durationMs: number;
  /** absent after a success */
  readonly code?: string | undefined;
}

export interface StateChange {
  readonly atMs: number;
  readonly cluster: string;
  readonly hsm: string;
  readonly state: HsmStatus['state'] | 'REMOVED';
}

/** The stream's last line after `keyspan console --close`, in place of a frame. */
export const CLOSED_LINE = '"closed"';

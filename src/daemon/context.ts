import type { SimulatedTime } from '../core/clock.js';
import type { Events } from '../audit/events.js';
import type { LogHost, LogHosts } from '../aws/logs/log-host.js';
import type { EniLocation } from '../cluster/records/eni-addresses.js';
import type { Member } from '../cluster/records/member.js';
import type { Secrets } from '../cluster/records/secrets.js';
import type { HsmHost } from '../cluster/startup/hsm-host.js';
import type { Logger } from '../core/logs/log.js';
import type { StreamRelay } from '../websocket/application-streams.js';
import type { InstallationStatus, ListenerName } from '../protocol/keyspan/operator.js';
import type { Leniencies } from '../protocol/keyspan/request-check.js';
import type { Sealer } from '../store/sealed.js';
import type { Store } from '../store/store.js';
import type { Cleanup } from '../core/tasks/cleanup.js';
import type { DaemonConfig } from './config.js';
import type { SocketKeeper } from './home/socket-keeper.js';
import type { CallFaults } from '../operator/faults/call-faults.js';
import type { ProxyMonitors } from './kms/proxy-monitors.js';
import type { OperatorClock } from './operator-clock.js';
import type { RunningTests } from '../verdicts/recorder/running-tests.js';
import type { PermissionLog } from '../verdicts/recorder/permissions/permission-log.js';
import type { RequiredWaits } from '../core/tasks/required-waits.js';
import type { ProgramFiles } from './program-files.js';

/** Where a listener is bound. */
export interface ListenAddress {
  readonly listener: ListenerName;
  readonly host: string;
  readonly port: number;
  readonly path?: string;
}

/** What an endpoint contributes to `keyspan status` and to the metrics. */
export interface Endpoint {
  readonly urls?: Partial<InstallationStatus['endpoints']>;
  /** requests in progress */
  readonly inflight?: number;
  /** every endpoint that can be bound beyond loopback must have this */
  readonly listening?: () => readonly ListenAddress[];
}

export const describeEndpoint = (
  server: { inflight: number },
  urls: Endpoint['urls'],
  addresses: readonly ListenAddress[],
): Endpoint => ({
  urls,
  listening: () => addresses,
  get inflight() {
    return server.inflight;
  },
});

export type DaemonState = 'STARTING' | 'READY' | 'STOPPING';

/** The parts that every service is built from. */
export interface DaemonContext extends SimulatedTime {
  readonly config: DaemonConfig;
  readonly version: string;
  readonly program: ProgramFiles;
  readonly log: Logger;
  readonly store: Store;
  readonly sealer: Sealer;
  /** derives a secret for one purpose, which stays the same across restarts */
  readonly deriveSecret: (purpose: string) => Uint8Array;
  readonly secrets: Secrets;
  readonly clock: OperatorClock;
  readonly events: Events;
  readonly tests: RunningTests;
  readonly proxies: ProxyMonitors;
  /** those that all callers have used, for `keyspan report` */
  readonly permissions: PermissionLog;
  /** writes a line to the log, and to the terminal or container that the daemon runs in */
  readonly announce: (text: string) => void;
  /** a service adds here what the command that starts the daemon should print */
  readonly warnings: string[];
  /** what `--recover` has changed, which that command prints even if the start fails */
  readonly recoveryChanges: string[];
  /** absent if the closing line is switched off */
  readonly leniencies: Leniencies | undefined;
  /** absent in a leader's services, because its follower injects the faults */
  readonly faults?: CallFaults | undefined;
  /** present with `--require-waits` */
  readonly waits?: RequiredWaits | undefined;
  /** whether another daemon has served this home before */
  readonly isRestarted: boolean;
  readonly state: () => DaemonState;
  /** aborted to stop the daemon */
  readonly ending: AbortController;
  /** present if there is a seed, and aborted once that is applied */
  readonly seeding: AbortController | undefined;
  /** a service registers here what must be closed when the daemon stops */
  readonly cleanup: Cleanup;
  /** a service opens its sockets in the runtime directory through this */
  readonly sockets: SocketKeeper;
  /** a service adds its endpoint here */
  readonly endpoints: Endpoint[];

  // only on several machines (src/machines/DESIGN.md)
  /** where the HSMs run */
  readonly host?: HsmHost;
  /** true for the leader's services, which have no listeners and get their requests forwarded */
  readonly isUnlisted?: boolean;
  /** true for the services of a leader that was already serving clients when it was elected */
  readonly isTakingOver?: boolean;
  readonly locateEni?: (member: Member) => EniLocation;
  readonly streamRelay?: StreamRelay;
  /** has all machines store when keys were last used */
  readonly collectUsage?: () => Promise<void>;
  /** all machines with their audit logs, given this one */
  readonly listLogHosts?: (local: LogHost) => LogHosts;
  readonly describeMachines?: (status: InstallationStatus) => InstallationStatus;
}

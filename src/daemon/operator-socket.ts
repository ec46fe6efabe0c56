import type { ServedClusters } from '../cluster/clusters.js';
import { KeyspanError } from '../core/errors.js';
import { locateRuntime } from '../core/files/runtime-folder.js';
import type { DataPlane } from '../cluster/users/actions/data-plane.js';
import { repairHandlers, type UnknownFileSource } from '../operator/repair-actions.js';
import { OperatorServer, type OperatorHandlers } from '../operator/server.js';
import { tokenHandlers } from '../operator/token-actions.js';
import { keepingHandlers, turnHandlers } from '../operator/turn-actions.js';
import { backupHandlers } from '../operator/backup-actions.js';
import { certificateHandlers, csrHandlers } from '../operator/certificate-actions.js';
import { clockHandlers } from '../operator/clock-actions.js';
import { watchLosses } from '../operator/clock-losses.js';
import { clusterHandlers } from '../operator/cluster-actions.js';
import { credentialHandlers } from '../operator/credential-actions.js';
import { faultHandlers } from '../operator/faults/fault-actions.js';
import { hsmHandlers } from '../operator/hsm-actions.js';
import { keyHandlers } from '../operator/key-actions.js';
import { MetricsServer } from '../operator/metrics.js';
import { policyHandlers } from '../operator/policy-actions.js';
import { snapshotHandlers } from '../operator/snapshots/snapshot-actions.js';
import type { CONSOLE_ACTIONS } from '../protocol/keyspan/console-actions.js';
import type { MACHINE_ACTIONS } from '../protocol/keyspan/machines.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import type { AwsOptions } from './aws/services.js';
import { clusterMetrics } from './clusters/cluster-metrics.js';
import type { HsmServices } from './clusters/startup.js';
import { listenOnConfiguredPort } from './configured-port.js';
import type { DaemonContext } from './context.js';
import type { Recorder } from '../verdicts/recorder/recorder.js';
import { copyHome } from '../installation/nested-runs/daemon/home-copy.js';
import type { LeaderServices } from './kms/kms-services.js';
import type { Tracing } from './pkcs11/tracing.js';
import { seedHandlers } from '../operator/seeds/apply-seed.js';
import type { SeedTarget } from '../operator/seeds/seed-target.js';
import { InstallationSnapshots } from '../operator/snapshots/installation-snapshots.js';
import type { XksEndpoint } from './xks/endpoint.js';
import type { Pkcs11Services } from './pkcs11/endpoint.js';
import { Roles } from '../verdicts/recorder/permissions/roles.js';
import { revocationHandlers } from '../operator/revocation-actions.js';
import type { StoredKey } from '../aws/kms/records/records.js';
import { diagnoseKmsKey, type NameLost } from '../operator/diagnosis/key-troubles.js';
import { equalConstantTime } from '../core/bytes.js';
import { discardHandlers } from '../operator/discard-actions.js';
import { recoverRunning } from './clusters/recover-tokens.js';
import { describeHomeChange } from './home/home-watch.js';

/** The actions that need KMS or IAM, and are refused until the daemon accepts clients. */
type ServiceAction = keyof ReturnType<typeof serviceHandlers>;

/** The other actions that are added later: with the socket, the console or PKCS #11. */
type LaterAction =
  | keyof typeof CONSOLE_ACTIONS
  | keyof Pkcs11Services['handlers']
  | 'TurnKeep'
  | 'Credentials'
  | 'AwsListen';

interface OperatorParts {
  readonly hsms: HsmServices;
  readonly dataPlane: DataPlane;
  readonly xks: XksEndpoint;
  readonly tracing: Tracing;
  readonly recorder: Recorder;
  readonly nameLost: NameLost;
  readonly findObjectFiles: () => UnknownFileSource | undefined;
  readonly status: () => Promise<InstallationStatus>;
}

/** Opens the operator socket and the metrics port early, so that they can report on startup. */
export async function openOperatorSocket(
  context: DaemonContext,
  { hsms, dataPlane, xks, tracing, recorder, status, nameLost, findObjectFiles }: OperatorParts,
): Promise<OperatorServer> {
  const { config, secrets, clock, events, log } = context;
  const { clusters, jobs, recovery } = hsms;
  const handlers: Omit<OperatorHandlers, ServiceAction | LaterAction> = {
    ...dataPlane.operator(),
    ...hsmHandlers({ ...hsms, waits: context.waits }, events),
    ...clusterHandlers(clusters, context.locateEni),
    ...repairHandlers({ clusters, jobs, recovery, events, status, nameLost, findObjectFiles }),
    ClusterRecoverHsms: async ({ backupFile }) => ({
      messages: await recoverRunning(context, hsms, backupFile),
    }),
    ...faultHandlers(context.faults, clusters),
    ...recorder.handlers(),
    ...backupHandlers({ ...context, ...hsms, region: config.region, nameLost }),
    ...csrHandlers(hsms.control, secrets, events),
    ...clockHandlers(clock, events, async () => undefined),
    ...xks.handlers(),
    ...tracing.handlers,
    ...context.tests.handlers(
      () => (config.ephemeral ? clusters.own?.users.locks.failedLogins : undefined),
      async () => await (context.faults?.drill && tracing.tracer.settle()),
    ),
    ...context.tests.plain.handlers(),
    ...context.tests.requests.handlers(context.store),
    ...tokenHandlers({ clusters: () => clusters.all, events }),
    ...turnHandlers(),
    ...daemonHandlers(context, status),
    HomeCopy: ({ to }) => copyHome(config.home, context.store, to).then(() => ({})),
    ...SINGLE_MACHINE_HANDLERS,
  };
  const operator = new OperatorServer({ handlers, metrics: events.metrics, log });
  if (!context.isUnlisted) await listenForOperator(context, operator, clusters);
  return operator;
}

function refuseMachines(): never {
  const message =
    'This installation keeps its records in SQLite, so it has only this machine. ' +
    'Move them to etcd first, with keyspan store move.';
  throw new KeyspanError('KeyspanRefused', message);
}

const SINGLE_MACHINE_HANDLERS: Pick<OperatorHandlers, keyof typeof MACHINE_ACTIONS> = {
  MachineInvite: refuseMachines,
  MachineRemove: refuseMachines,
  MachineAudit: async () => ({ chunks: [], unreachable: [] }),
};

/** The actions that concern this process, not the installation. */
export const daemonHandlers = (
  { config, events, ending, leniencies, proxies, version }: DaemonContext,
  status: OperatorParts['status'],
) =>
  ({
    ...proxies.handlers(),
    Version: async () => ({ version }),
    Status: status,
    StartSettings: async () => config.startedWith,
    SecretCompare: async ({ secret }) => ({
      differs:
        config.pkcs11Port !== undefined &&
        !equalConstantTime(Buffer.from(secret), Buffer.from(config.pkcs11Secret ?? '')),
    }),
    AuditHead: async () => {
      await events.flushed();
      return events.auditHead;
    },
    LenienciesTake: async () => {
      const none = { requests: 0, calls: 0 };
      const taken = { ...none, ...leniencies };
      if (leniencies) Object.assign(leniencies, none);
      return taken;
    },
    Shutdown: async () => {
      setImmediate(() => ending.abort());
      return { pid: process.pid, leniencies, ...describeHomeChange() };
    },
  }) satisfies Partial<OperatorHandlers>;

export async function listenForOperator(
  context: DaemonContext,
  operator: OperatorServer,
  clusters: ServedClusters['clusters'],
): Promise<void> {
  const { config, log, cleanup, sockets, endpoints, ending } = context;
  const { metrics } = context.events;
  const inflight = (): number => endpoints.reduce((sum, one) => sum + (one.inflight ?? 0), 0);
  metrics.addSource(() => clusterMetrics(clusters.all));
  metrics.addSource(() => [{ name: 'keyspan_inflight_requests', value: inflight() }]);
  operator.add(keepingHandlers(operator, ending.signal));
  const locate = (): string => locateRuntime(config.home).operatorSocket;
  await sockets.keep({ listPaths: () => [locate()], open: () => operator.listen(locate()) });
  cleanup.use(operator);
  if (config.metricsPort !== undefined) {
    const server = new MetricsServer(metrics, log);
    const url = await listenOnConfiguredPort(context, 'metricsPort', (port) => server.listen(port));
    endpoints.push({ urls: { metrics: url } });
    cleanup.use(server);
  }
}

function reviewHandlers(options: AwsOptions) {
  const collect = async (cluster: string) =>
    await (await import('./aws/cluster-evidence.js')).collectEvidence(options, cluster);
  return {
    ClusterEvidence: async ({ cluster }) => ({ files: await collect(cluster) }),
    ClusterReview: async ({ cluster }) => {
      const { reviewCluster } = await import('../verdicts/review/review.js');
      return await reviewCluster({ files: await collect(cluster), nowMs: options.simulated() });
    },
  } satisfies Partial<OperatorHandlers>;
}

export function serviceHandlers(
  context: DaemonContext,
  parts: { hsms: HsmServices; served: LeaderServices; seedTarget: SeedTarget; recorder: Recorder },
) {
  const { config, store, clock, simulated, events, cleanup } = context;
  const { clusters, control, search, recovery, account, region } = parts.hsms;
  const { kms, callers, s3 } = parts.served;
  const options = {
    store,
    sealer: context.sealer,
    events,
    kms: kms.memory,
    s3,
    clusters: () => control.present(),
    guard: context.tests,
  };
  const roles = new Roles({ callers, account, events, simulated, isEphemeral: config.ephemeral });
  parts.recorder.roles = roles;
  const { secrets } = context;
  const certificateParts = { store, events, secrets, directory: callers.directory };
  const diagnose = (key: StoredKey) => diagnoseKmsKey({ kms, control, search, recovery }, key);
  let snapshots: InstallationSnapshots | undefined;
  return {
    ...policyHandlers({ kms, s3, diagnose }, { callers, account }, config.region),
    ...keyHandlers({ kms, callers, clusters, control, search, recovery, account, region }),
    ...discardHandlers({ kms, clusters, recovery, events }),
    ...credentialHandlers({ callers, account, events }),
    ...certificateHandlers({ ...certificateParts, home: config.home }),
    ...revocationHandlers(certificateParts),
    ...roles.handlers(),
    ...reviewHandlers({ ...context, ...parts.served, hsms: parts.hsms }),
    ...seedHandlers(parts.seedTarget),
    // nothing is set up until snapshots are first used
    ...snapshotHandlers(() => (snapshots ??= cleanup.use(new InstallationSnapshots(options)))),
    // from now on, moving the clock also waits for the KMS jobs that become due
    ...clockHandlers(
      clock,
      events,
      async () => {
        await kms.jobs.runDueJobs();
        // now, because a key's deletion may be cancelled before the next purge
        await parts.hsms.jobs.purge.restoreNeeded();
        // a cluster that is deleted meanwhile has nothing left to wait for
        await Promise.allSettled(control.present().map((cluster) => cluster.waitForDiscards()));
      },
      () => watchLosses({ ...parts.hsms, kms, simulated }),
    ),
  } satisfies Partial<OperatorHandlers>;
}

import type { DataPlane } from '../front/hsm-users/data-plane.js';
import { AdminServer, type AdminHandlers } from '../front/operator/admin.js';
import { tokenHandlers } from '../front/operator/token-actions.js';
import { backupHandlers } from '../front/operator/backup-actions.js';
import { certificateHandlers, csrHandlers } from '../front/operator/certificate-actions.js';
import { clockHandlers } from '../front/operator/clock-actions.js';
import { clusterHandlers } from '../front/operator/cluster-actions.js';
import { credentialHandlers } from '../front/operator/credential-actions.js';
import { faultHandlers } from '../front/operator/fault-actions.js';
import { hsmHandlers } from '../front/operator/hsm-actions.js';
import { keyHandlers } from '../front/operator/key-actions.js';
import { MetricsServer } from '../front/operator/metrics.js';
import { policyHandlers } from '../front/operator/policy-actions.js';
import { snapshotHandlers, type SnapshotAction } from '../front/operator/snapshot-actions.js';
import type { InstallationStatus } from '../protocol/keyspan/admin.js';
import type { KeyResults } from '../protocol/keyspan/key-actions.js';
import { clusterMetrics } from './clusters/cluster-metrics.js';
import type { HsmServices } from './clusters/startup.js';
import type { DaemonContext } from './context.js';
import type { ClientServices } from './kms/kms-services.js';
import type { Tracing } from './pkcs11/tracing.js';
import { seedHandlers, type SeedTarget } from './seed/apply-seed.js';
import { InstallationSnapshots } from './snapshots/installation-snapshots.js';
import type { XksEndpoint } from './xks/endpoint.js';

/** The actions that need KMS or IAM, and are refused until the daemon accepts clients. */
type ServiceAction =
  | 'PolicyExplain'
  | 'IssueCredentials'
  | 'Seed'
  | 'TokenSeed'
  | SnapshotAction
  | keyof KeyResults;

/** The actions that `prepareConsole` adds. */
type ConsoleAction = 'ConsoleOpen' | 'ConsoleClose' | 'LoadStart' | 'LoadStop';

interface AdminParts {
  readonly hsms: HsmServices;
  readonly dataPlane: DataPlane;
  readonly xks: XksEndpoint;
  readonly tracing: Tracing;
  readonly status: () => Promise<InstallationStatus>;
}

/** Opens the operator's socket and the metrics port early, so that they can report on startup. */
export async function openAdminSocket(
  context: DaemonContext,
  { hsms, dataPlane, xks, tracing, status }: AdminParts,
): Promise<AdminServer> {
  const { config, secrets, clock, events, log, cleanup, endpoints } = context;
  const { clusters, backups, account } = hsms;
  const { metrics } = events;
  const inflight = (): number => endpoints.reduce((sum, one) => sum + (one.inflight ?? 0), 0);
  metrics.addSource(() => clusterMetrics(clusters.all));
  metrics.addSource(() => [{ name: 'keyspan_inflight_requests', value: inflight() }]);
  const handlers: Omit<
    AdminHandlers,
    ServiceAction | ConsoleAction | 'Credentials' | 'TokenDefault'
  > = {
    ...dataPlane.operator(),
    ...hsmHandlers({ ...hsms, signal: context.ending.signal }, events),
    ...clusterHandlers(clusters, events, status),
    ...faultHandlers(clusters),
    ...backupHandlers({ ...context, backups, account, region: config.region }),
    ...certificateHandlers(config.home, secrets, events),
    ...csrHandlers(hsms.control, secrets, events),
    ...clockHandlers(clock, events, async () => undefined),
    ...xks.handlers(),
    ...tracing.handlers,
    ...tokenHandlers({ clusters: () => clusters.all, events }),
    Status: status,
    AuditHead: async () => events.auditHead,
    Shutdown: async () => {
      setImmediate(() => context.ending.abort());
      return { pid: process.pid };
    },
  };
  const admin = new AdminServer({ handlers, metrics, log });
  await admin.listen(config.home.adminSocket);
  cleanup.use(admin);
  if (config.metricsPort !== undefined) {
    const server = new MetricsServer(metrics, log);
    endpoints.push({ urls: { metrics: await server.listen(config.metricsPort) } });
    cleanup.use(server);
  }
  return admin;
}

export function serviceHandlers(
  { config, store, clock, events, cleanup }: DaemonContext,
  parts: { hsms: HsmServices; served: ClientServices; seedTarget: SeedTarget },
): Pick<AdminHandlers, ServiceAction> {
  const { clusters, control, account, region } = parts.hsms;
  const { kms, callers } = parts.served;
  const options = { store, events, kms: kms.memory, clusters: () => control.present() };
  let snapshots: InstallationSnapshots | undefined;
  return {
    ...policyHandlers(kms, { callers, account }, config.region),
    ...keyHandlers({ kms, callers, clusters, account, region }),
    ...credentialHandlers({ callers, account, events }),
    ...seedHandlers(parts.seedTarget),
    // nothing is set up until snapshots are first used
    ...snapshotHandlers(() => (snapshots ??= cleanup.use(new InstallationSnapshots(options)))),
    // from now on, moving the clock also waits for the KMS jobs that become due
    ...clockHandlers(clock, events, () => kms.jobs.runDueJobs()),
  };
}

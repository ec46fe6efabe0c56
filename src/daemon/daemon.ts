import { Events } from '../audit/events.js';
import { Secrets } from '../cluster/records/secrets.js';
import { readVersion } from '../core/package-file.js';
import type { Logger } from '../core/system/log.js';
import { rootCredentialHandlers } from '../front/operator/credential-actions.js';
import type { InstallationStatus } from '../protocol/keyspan/admin.js';
import { Sealer } from '../store/sealed.js';
import { openAdminSocket, serviceHandlers } from './admin-socket.js';
import { openAwsEndpoint } from './aws/endpoint.js';
import { openClusters, waitForCluster, waitForOtherClusters } from './clusters/startup.js';
import { prepareConsole } from './console/startup.js';
import type { DaemonConfig } from './config.js';
import type { DaemonContext, DaemonState } from './context.js';
import { prepareEnis } from './enis/enis.js';
import { openAudit } from './home/audit-log.js';
import type { OpenedHome } from './open-home.js';
import { openKmsServices } from './kms/kms-services.js';
import { OperatorClock } from './operator-clock.js';
import { openPkcs11 } from './pkcs11/endpoint.js';
import { createTracing } from './pkcs11/tracing.js';
import { applySeed } from './seed/apply-seed.js';
import type { Seed } from './seed/seed-file.js';
import { collectStatus } from './status.js';
import { XksEndpoint } from './xks/endpoint.js';

export interface Daemon {
  status(): Promise<InstallationStatus>;
  stop(): Promise<void>;
}

/**
 * Starts the daemon and returns once it is serving requests.
 * @param ending aborted to stop the daemon, either by the daemon or by the caller
 */
export async function startDaemon(
  config: DaemonConfig,
  log: Logger,
  ending: AbortController,
  { parts, cleanup }: OpenedHome,
): Promise<Daemon> {
  let state: DaemonState = 'STARTING';
  const stop = async (): Promise<void> => {
    state = 'STOPPING';
    await cleanup.run((err) => log.error({ err }, 'a service could not be stopped cleanly'));
  };
  try {
    if ('error' in parts) throw parts.error;
    const { key, store, seed } = parts;
    const sealer = new Sealer(key);
    const clock = cleanup.use(await OperatorClock.open(store));
    const audit = cleanup.use(await openAudit({ home: config.home, store, sealer, log }));
    const context: DaemonContext = {
      config: seed?.tokens?.length ? { ...config, pkcs11Profile: 'softhsm' } : config,
      version: readVersion(),
      log,
      store,
      sealer,
      secrets: new Secrets(store, sealer),
      clock,
      simulated: () => clock.simulated(),
      events: new Events(audit, clock),
      state: () => state,
      ending,
      cleanup,
      endpoints: [],
    };
    const { status, jobs } = await startServices(context, seed);
    state = 'READY';
    for (const job of jobs) job.start();
    clock.onMove(() => jobs.forEach((job) => job.wake()));
    context.events.daemonEvent({ step: 'started', version: context.version, pid: process.pid });
    return { status, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Builds each service in order. They are stopped in reverse order. */
async function startServices(
  context: DaemonContext,
  seed: Seed | undefined,
): Promise<Pick<Daemon, 'status'> & { jobs: { start(): void; wake(): void }[] }> {
  const { config, cleanup, ending } = context;
  const hsms = await openClusters(context);
  const { clusters } = hsms;
  const enis = prepareEnis(context, hsms);
  const xks = cleanup.use(await XksEndpoint.open(context, clusters));
  await Promise.all(clusters.all.map((cluster) => cluster.start()));

  // these open while the HSM processes start, so that they do not delay startup
  const status = (): Promise<InstallationStatus> => collectStatus(context, hsms);
  const tracing = createTracing(clusters, context.log);
  const { dataPlane } = enis;
  const admin = await openAdminSocket(context, { hsms, dataPlane, xks, tracing, status });
  cleanup.use(tracing.tracer);
  const pkcs11 = await openPkcs11(context, clusters, tracing.tracer);
  const served = await openKmsServices(context, hsms);
  await openAwsEndpoint({ ...context, ...served, hsms });
  admin.add(rootCredentialHandlers(clusters, context.secrets, served.callers));
  admin.add(pkcs11.handlers);

  const own = clusters.own?.record;
  const seedTarget = { ...context, served, own, tokens: pkcs11.tokens, signal: ending.signal };
  const acceptClients = (): void => {
    enis.admit(served, pkcs11.endpoint);
    admin.add(serviceHandlers(context, { hsms, served, seedTarget }));
  };
  // with a seed, clients are accepted only after it has been applied
  if (!seed) acceptClients();
  const others = waitForOtherClusters(context, clusters);
  if (clusters.own) await waitForCluster(context, clusters.own);
  if (seed) {
    // the seed's keys may belong in a region's cluster
    if (Object.keys(config.regions).length > 0) await others;
    await applySeed(seed, seedTarget);
    acceptClients();
  }
  await enis.open();
  await xks.listen();
  await others;
  await prepareConsole({ ...context, ...served, hsms, admin, dataPlane, status });
  return { status, jobs: [hsms.jobs, served.kms.jobs] };
}

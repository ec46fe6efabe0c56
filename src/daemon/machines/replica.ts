import { Secrets } from '../../cluster/records/secrets.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { AdminServer } from '../../operator/admin.js';
import { tokenHandlers } from '../../operator/token-actions.js';
import type { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import type { InstallationStatus } from '../../protocol/keyspan/admin.js';
import { currentRevision } from '../../store/revision.js';
import type { Store } from '../../store/store.js';
import { daemonHandlers, listenForOperator } from '../admin-socket.js';
import { createAwsServer, listenForAws } from '../aws/endpoint.js';
import { createKmsService } from '../aws/services.js';
import type { ServedClusters } from '../clusters/startup.js';
import type { DaemonConfig } from '../config.js';
import { prepareConsole } from '../console/startup.js';
import type { DaemonContext } from '../context.js';
import { prepareEnis, type Enis } from '../enis/enis.js';
import { publishCertificates } from '../home/installation.js';
import { openKms } from '../kms/kms-services.js';
import { OperatorClock } from '../operator-clock.js';
import { openPkcs11 } from '../pkcs11/endpoint.js';
import { createTracing } from '../pkcs11/tracing.js';
import { collectStatus } from '../status.js';
import { XksEndpoint } from '../xks/endpoint.js';
import { auditHandlers } from './audit-files.js';
import { WRITE_USAGE } from './calls.js';
import { connectConsole } from './console.js';
import { FORWARDED_COMPLETIONS, forwardKms } from './forward-calls.js';
import { forwardHttp } from './forward-http.js';
import { forwardOperator } from './forward-operator.js';
import { serveHsmUsers } from './hsm-users.js';
import { locateEni } from './locate-eni.js';
import type { Machine } from './machine.js';
import { followClusters } from './replica-clusters.js';
import { completeStatus, machineMetrics } from './status.js';
import { createStreamRelay } from './stream-relay.js';

export interface Replica {
  readonly hsms: ServedClusters;
  readonly status: () => Promise<InstallationStatus>;
  /** opens the listeners that need an HSM */
  readonly open: () => Promise<void>;
}

/**
 * Starts every listener of this machine. It builds only the services that read and compute, and
 * forwards all else, so a new service runs on the leader unless it is added here.
 * @param local the home's own store
 */
export async function startReplica(
  daemon: DaemonContext,
  machine: Machine,
  local: Store,
): Promise<Replica> {
  const context = await createContext(daemon, machine);
  const { config, cleanup, log, events } = context;
  const hsms = await followClusters(context, machine);
  const { clusters } = hsms;
  await publishCertificates(context.secrets, config.home, hsms.account);
  const enis = prepareEnis(context, hsms, await serveHsmUsers(context, machine, hsms));
  const xks = cleanup.use(await XksEndpoint.open(context, clusters));
  await hsms.start();

  const status = async (): Promise<InstallationStatus> =>
    await completeStatus(await collectStatus(context, hsms), machine);
  const handlers = { ...forwardOperator(machine), ...daemonHandlers(context, status) };
  const admin = new AdminServer({ handlers, metrics: events.metrics, log });
  admin.add(auditHandlers(config.home, machine));
  events.metrics.addSource(() => machineMetrics(machine));
  await listenForOperator(context, admin, clusters);
  const pkcs11 = await serveApplications(context, hsms, admin);

  const { kms, callers } = await openKms(context, hsms, forwardKms(machine));
  machine.server.handle(WRITE_USAGE, () => kms.memory.write());
  // caches that were being opened took no part in the leader's waits
  await machine.reach(await currentRevision(machine.store));
  const aws = createAwsServer(
    { ...context, callers },
    {
      services: [createKmsService(kms)],
      isReady: () => machine.lease.isHeld && canServeKms(clusters.own),
      forward: (request, response) => forwardHttp(machine, request, response),
    },
  );
  await listenForAws(aws, { ...context, callers, store: local });
  enis.admit({ kms, callers, completions: FORWARDED_COMPLETIONS }, pkcs11);
  const shown = { ...context, kms, hsms, admin, status };
  await prepareConsole({ ...shown, ...connectConsole(context, machine, hsms) });
  return { hsms, status, open: () => openListeners(enis, xks) };
}

const canServeKms = (own: RunningCluster | undefined): boolean =>
  own?.members.some(({ supervisor }) => supervisor.laggingChannel) ?? true;

async function openListeners(enis: Enis, xks: XksEndpoint): Promise<void> {
  await enis.open();
  await xks.listen();
}

async function createContext(daemon: DaemonContext, machine: Machine): Promise<DaemonContext> {
  const { store, identity, record } = machine;
  const { advertise, shared } = identity;
  const remembered = {
    advertise,
    shared,
    machine: record.name,
    zone: record.zone as DaemonConfig['zone'],
  };
  const clock = daemon.cleanup.use(await OperatorClock.open(store));
  return {
    ...daemon,
    // the leader stores the root's access key
    config: { ...daemon.config, ...remembered, accessKey: undefined },
    store,
    secrets: new Secrets(store, daemon.sealer),
    clock,
    simulated: () => clock.simulated(),
    locateEni: (member) => locateEni(member, machine, daemon),
    streamRelay: createStreamRelay(machine),
  };
}

/** Opens the PKCS #11 endpoint, and adds the operator's actions that concern its applications. */
async function serveApplications(
  context: DaemonContext,
  { clusters }: ServedClusters,
  admin: AdminServer,
): Promise<P11Endpoint> {
  const tracing = createTracing(clusters, context.log);
  context.cleanup.use(tracing.tracer);
  const { endpoint, handlers } = await openPkcs11(context, clusters, tracing.tracer);
  const { TokenList } = tokenHandlers({ clusters: () => clusters.all, events: context.events });
  admin.add({ ...tracing.handlers, TokenList });
  // the leader has applied the seed, and remembers its token
  if (context.config.pkcs11Profile !== 'softhsm') admin.add(handlers);
  return endpoint;
}

import { ResourceTags } from '../../cluster/records/resource-tags.js';
import { EventEmitter } from 'node:events';
import { pickSimulatedTime } from '../../core/clock.js';
import type { ServedClusters } from '../../cluster/clusters.js';
import { CloudHsmOpener } from '../../cluster/key-stores/cloudhsm-connector.js';
import { shownState } from '../../cluster/records/cluster-states.js';
import { Secrets } from '../../cluster/records/secrets.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import { FollowedClusters } from '../../machines/hsms/followed-clusters.js';
import { forwardChanges } from '../../machines/hsms/forwarded-changes.js';
import { faultHandlers } from '../../operator/faults/fault-actions.js';
import type { Machine } from '../../machines/machine.js';
import { OperatorServer } from '../../operator/server.js';
import { listTokens } from '../../operator/token-actions.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { currentRevision } from '../../store/revision.js';
import type { Store } from '../../store/store.js';
import { daemonHandlers, listenForOperator } from '../operator-socket.js';
import { createAwsServer, listenForAws } from '../aws/endpoint.js';
import { keepHsmSockets } from '../clusters/kept-files.js';
import { createKmsService } from '../aws/services.js';
import type { DaemonConfig } from '../config.js';
import { prepareConsole } from '../../console/startup.js';
import { listRegionalClusters } from '../clusters/region-clusters.js';
import type { DaemonContext } from '../context.js';
import { prepareEnis } from '../enis/enis.js';
import { publishCertificates } from '../home/authorities.js';
import { readAddressBlock } from '../home/installation.js';
import { openKms } from '../kms/kms-services.js';
import { OperatorClock } from '../operator-clock.js';
import { openPkcs11, type Pkcs11Services } from '../pkcs11/endpoint.js';
import { openPkcs11Port } from '../pkcs11/port.js';
import { Recorder } from '../../verdicts/recorder/recorder.js';
import { createTracing } from '../pkcs11/tracing.js';
import { collectStatus, type KeyStoreSource } from '../status.js';
import { XksEndpoint } from '../xks/endpoint.js';
import { auditHandlers } from '../../machines/forwarding/audit-files.js';
import { CERTIFY, WRITE_USAGE } from '../../machines/forwarding/calls.js';
import { connectConsole } from '../../machines/forwarding/console.js';
import { forwardKms } from '../../machines/forwarding/forward-calls.js';
import { forwardHttp } from '../../machines/forwarding/forward-http.js';
import { forwardOperator } from '../../machines/forwarding/forward-operator.js';
import { serveHsmUsers } from '../../machines/forwarding/hsm-users.js';
import { locateEni } from '../../machines/hsms/locate-eni.js';
import { serveLogs } from '../../machines/forwarding/log-hosts.js';
import { completeStatus, machineMetrics } from '../../machines/forwarding/status.js';
import { createStreamRelay } from '../../machines/forwarding/stream-relay.js';
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { listClusterNames } from '../enis/cluster-certificate.js';

export interface Follower {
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
export async function startFollower(
  daemon: DaemonContext,
  machine: Machine,
  local: Store,
): Promise<Follower> {
  const context = await createContext(daemon, machine);
  const { config, cleanup, log, events } = context;
  const hsms = await followClusters(context, machine);
  const { clusters } = hsms;
  await publishCertificates(context.store, context.secrets, config.home, {
    account: hsms.account,
    log,
  });
  const enis = prepareEnis(context, hsms, await serveHsmUsers(context, machine, hsms));
  const xks = cleanup.use(await XksEndpoint.open(context, clusters));
  await hsms.start();

  const opened: { kms?: KeyStoreSource } = {};
  const status = async (): Promise<InstallationStatus> =>
    await completeStatus(await collectStatus(context, hsms, opened.kms), machine);
  const handlers = { ...forwardOperator(machine), ...daemonHandlers(context, status) };
  const operator = new OperatorServer({ handlers, metrics: events.metrics, log });
  operator.add(faultHandlers(context.faults));
  operator.add(auditHandlers(config.home, events, machine));
  serveLogs(context.config.home, context.events, machine);
  events.metrics.addSource(() => machineMetrics(machine));
  await listenForOperator(context, operator, clusters);
  const pkcs11 = await serveApplications(context, hsms, operator);

  const keyStores = new CloudHsmOpener(() => hsms.control.present());
  const served = await openKms(context, hsms, keyStores, { forward: forwardKms(machine, config) });
  const { kms, callers, revocations, installation } = served;
  opened.kms = kms;
  machine.server.handle(WRITE_USAGE, () => kms.memory.write());
  // caches that were being opened took no part in the leader's waits
  await machine.reach(await currentRevision(machine.store));
  const aws = createAwsServer({ ...context, callers }, enis, {
    services: [createKmsService(kms)],
    isReady: () => machine.lease.isHeld && canServeKms(clusters.own),
    forward: (request, response) =>
      forwardHttp({ machine, localUsers: callers.localUsers }, request, response),
  });
  await listenForAws(aws, { ...context, callers, store: local });
  const forClients = { kms, callers, revocations, installation, faults: context.faults };
  enis.admit({ ...forClients, awsPorts: () => aws.ports }, pkcs11.endpoint);
  const tags = new ResourceTags(context.store);
  const shown = { ...context, tags, kms, hsms, pkcs11, operator, status };
  context.endpoints.push(
    await prepareConsole({ ...shown, ...connectConsole(context, machine, hsms) }),
  );
  const open = async (): Promise<void> => {
    await machine.leader
      .call(CERTIFY, listClusterNames(config, hsms.block), deadlineIn(LIMITS.request_timeout_ms))
      .catch((err: unknown) => log.warn({ err }, "could not renew the cluster's certificate"));
    await enis.open();
    await xks.listen();
    await openPkcs11Port(context, pkcs11.endpoint);
  };
  return { hsms, status, open };
}

const canServeKms = (own: ServedCluster | undefined): boolean =>
  own?.members.some(({ supervisor }) => supervisor.laggingChannel) ?? true;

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
    ...pickSimulatedTime(clock),
    locateEni: (member) => locateEni(member, machine, daemon.config),
    streamRelay: createStreamRelay(machine),
  };
}

/** Opens the clusters as the follower's endpoints use them, without connecting to the HSMs yet. */
async function followClusters(
  context: DaemonContext,
  machine: Machine,
): Promise<ServedClusters & { start(): Promise<void> }> {
  const { config, store, secrets, log, cleanup, steady } = context;
  const block = await readAddressBlock(store);
  if (!block) throw new KeyspanError('StoreCorrupt', 'The store has no installation.');
  const changes: ServedClusters['changes'] = new EventEmitter();
  const clusters = await FollowedClusters.open({
    ...machine,
    secrets,
    log,
    regional: await listRegionalClusters(store, config.regions),
    reachLeader: forwardChanges(machine.record.id, machine.server, machine.leader),
    changed: (cluster, hsm, state) => changes.emit('hsm', cluster, hsm, state),
    claimed: (cluster) => changes.emit('claimed', cluster),
  });
  cleanup.use(clusters);
  const present = (): ServedCluster[] =>
    clusters.all.filter(({ record }) => shownState(record, steady()) !== 'DELETED');
  const { account, region } = clusters.own?.record ?? config;
  const start = async (): Promise<void> => {
    machine.catchUps.push(() => clusters.idle());
    // the HSMs' ENIs close while this machine has no lease
    machine.lease.on('change', () => clusters.applyViews());
    await clusters.start();
  };
  return { clusters, control: { present }, block, changes, account, region, start };
}

/** Opens the PKCS #11 endpoint, and adds the operator's actions that concern its applications. */
async function serveApplications(
  context: DaemonContext,
  { clusters, changes }: ServedClusters,
  operator: OperatorServer,
): Promise<Pkcs11Services> {
  const tracing = createTracing(clusters, context);
  const { tracer } = tracing;
  const isFips = (): boolean => clusters.own?.record.mode === 'FIPS';
  const recorder = new Recorder({ ...context, tracer, isFips, injection: undefined });
  await keepHsmSockets(context, clusters);
  context.cleanup.use(tracer);
  const pkcs11 = await openPkcs11(context, { clusters, changes }, tracer);
  await context.cleanup.use(recorder).begin();
  operator.add({
    ...tracing.handlers,
    ...recorder.handlers(),
    TokenList: async () => ({ tokens: listTokens(clusters.all) }),
  });
  // the leader has applied the seed, and remembers its token
  if (context.config.pkcs11Profile !== 'softhsm') operator.add(pkcs11.handlers);
  return pkcs11;
}

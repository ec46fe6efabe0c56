import { ResourceTags } from '../cluster/records/resource-tags.js';
import type { AwsServer } from '../aws/endpoint/server.js';
import { DataPlane } from '../cluster/users/actions/data-plane.js';
import type { LoginSessions } from '../cluster/users/actions/login-sessions.js';
import type { OperatorServer } from '../operator/server.js';
import { rootCredentialHandlers } from '../operator/credential-actions.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { createCloudHsmService } from './aws/services.js';
import { openOperatorSocket, serviceHandlers } from './operator-socket.js';
import { openAwsEndpoint } from './aws/endpoint.js';
import {
  openClusters,
  waitForCluster,
  waitForOtherClusters,
  type HsmServices,
} from './clusters/startup.js';
import type { ServiceViews } from '../console/views/console-parts.js';
import { prepareConsole } from '../console/startup.js';
import type { DaemonContext } from './context.js';
import { prepareEnis } from './enis/enis.js';
import { openKmsServices, type LeaderServices } from './kms/kms-services.js';
import { openPkcs11 } from './pkcs11/endpoint.js';
import { openPkcs11Port } from './pkcs11/port.js';
import { createTracing, type Tracing } from './pkcs11/tracing.js';
import { applySeed } from '../operator/seeds/apply-seed.js';
import type { SeedTarget } from '../operator/seeds/seed-target.js';
import type { Seed } from '../operator/seeds/seed-file.js';
import { collectStatus, type KeyStoreSource, summarizeKeyStores } from './status.js';
import { HsmTrouble } from '../verdicts/recorder/drills/hsm-trouble.js';
import { Recorder } from '../verdicts/recorder/recorder.js';
import { XksEndpoint } from './xks/endpoint.js';
import { listClusterNames, renewCertificate } from './enis/cluster-certificate.js';
import { getTimeScale } from '../core/tasks/required-waits.js';
import { nameLostKeys, type NameLost } from '../operator/diagnosis/key-troubles.js';

/** The services of a daemon that makes changes: a single one, or the leader of several. */
export interface Services {
  readonly status: () => Promise<InstallationStatus>;
  readonly hsms: HsmServices;
  readonly served: LeaderServices;
  readonly dataPlane: DataPlane;
  readonly operator: OperatorServer;
  readonly aws: AwsServer;
  readonly seedTarget: SeedTarget;
  readonly seedWarning: string | undefined;
  readonly loadViews: () => Promise<ServiceViews>;
}

/**
 * Builds each service in order. They are stopped in reverse order.
 * @param logins only for a leader, which shares them with other daemons
 */
export async function startServices(
  context: DaemonContext,
  seed: Seed | undefined,
  logins?: LoginSessions,
): Promise<Services> {
  const { config, cleanup, ending } = context;
  const hsms = await openClusters(context);
  const { clusters } = hsms;
  const dataPlane = createDataPlane(context, hsms, logins);
  await renewOwnCertificate(context, hsms);
  const enis = prepareEnis(context, hsms, dataPlane);
  const xks = cleanup.use(await XksEndpoint.open(context, clusters));
  await Promise.all(clusters.all.map((cluster) => cluster.start()));

  // these open while the HSM processes start, so that they do not delay startup
  const opened: { kms?: KeyStoreSource; s3?: LeaderServices['s3'] } = {};
  const status = (): Promise<InstallationStatus> => collectStatus(context, hsms, opened.kms);
  const tracing = createTracing(clusters, context);
  const recorder = createRecorder(context, hsms, tracing);
  if (!context.isUnlisted) await cleanup.use(recorder).begin();

  const nameLost: NameLost = (lost) => nameLostKeys(opened.kms, lost);
  const findObjectFiles = (): typeof opened.s3 => opened.s3;
  const early = { hsms, dataPlane, xks, tracing, recorder, status, nameLost, findObjectFiles };
  const operator = await openOperatorSocket(context, early);
  cleanup.use(tracing.tracer);
  const pkcs11 = await openPkcs11(context, hsms, tracing.tracer);
  const served = await openKmsServices(context, hsms);
  opened.kms = served.kms;
  opened.s3 = served.s3;
  if (context.faults) context.faults.kmsResources = served.kms.inventory;
  const aws = await openAwsEndpoint({ ...context, ...served, hsms }, enis);
  operator.add(rootCredentialHandlers(clusters, context.secrets, served.callers));
  operator.add({ ...pkcs11.handlers, AwsListen: ({ ports }) => aws.move(ports).then(() => ({})) });

  const own = clusters.own?.record;
  const seedTarget = { ...context, served, own, tokens: pkcs11.tokens, signal: ending.signal };
  const acceptClients = (): void => {
    enis.admit({ ...served, awsPorts: () => aws.ports }, pkcs11.endpoint);
    operator.add(serviceHandlers(context, { hsms, served, seedTarget, recorder }));
  };
  // with a seed, clients are accepted only after it has been applied
  if (!seed) acceptClients();
  const others = waitForOtherClusters(context, hsms);
  if (clusters.own) await waitForCluster(context, clusters.own, hsms.recovery);
  let seedWarning: string | undefined;
  if (seed) {
    // the seed's keys may belong in a region's cluster
    if (Object.keys(config.regions).length > 0) await others;
    seedWarning = (await applySeed(seed, seedTarget)).warning;
    acceptClients();
    context.seeding?.abort();
  }
  await enis.open();
  await xks.listen();
  await openPkcs11Port(context, pkcs11.endpoint);
  await others;
  const parts = { ...context, ...served, hsms, operator, dataPlane, status };
  const loadViews = (): Promise<ServiceViews> => createViews(parts);
  if (!context.isUnlisted) {
    const tags = new ResourceTags(context.store);
    context.endpoints.push(await prepareConsole({ ...parts, tags, pkcs11, loadViews }));
    // first, while the watcher can still read what programs have sent
    cleanup.use(recorder);
  }
  return { status, hsms, served, dataPlane, operator, aws, seedTarget, seedWarning, loadViews };
}

type ViewParts = DaemonContext &
  LeaderServices &
  Pick<Services, 'hsms' | 'operator' | 'dataPlane' | 'status'>;

/** The console's code is loaded only when a page needs it. */
async function createViews(parts: ViewParts): Promise<ServiceViews> {
  return (await import('../console/views/views.js')).createViews({
    ...parts,
    // an open console must not do a script's waiting for it
    cloudHsm: createCloudHsmService({ ...parts, waits: undefined }),
    listKeyStores: () => summarizeKeyStores(parts.kms, parts.hsms, parts),
  });
}

/** With several machines, each one asks the leader for this instead, as it starts. */
async function renewOwnCertificate(context: DaemonContext, hsms: HsmServices): Promise<void> {
  if (context.isUnlisted) return;
  const names = listClusterNames(context.config, hsms.block);
  try {
    await renewCertificate(hsms.clusters.own, context.secrets, { names, keepsOthers: false });
  } catch (err) {
    // a daemon must start even on a full disk
    context.log.warn({ err }, "could not renew the cluster's certificate");
  }
}

export function startJobs({ clock }: DaemonContext, { hsms, served }: Services): void {
  const jobs = [hsms.jobs, served.kms.jobs, served.s3];
  for (const job of jobs) job.start();
  clock.onMove(() => jobs.forEach((job) => job.wake()));
}

const createRecorder = (
  context: DaemonContext,
  { clusters }: HsmServices,
  { tracer }: Tracing,
): Recorder =>
  new Recorder({
    ...context,
    tracer,
    isFips: () => clusters.own?.record.mode === 'FIPS',
    injection: context.faults && {
      faults: context.faults,
      hsms: new HsmTrouble(clusters),
      clusters,
    },
  });

const createDataPlane = (
  { secrets, events, config, steady }: DaemonContext,
  { control }: HsmServices,
  sessions: LoginSessions | undefined,
): DataPlane =>
  new DataPlane({
    findCluster: (id) => control.find(id),
    activated: (id) => control.activated(id),
    secrets,
    events,
    sessions,
    rules: { enforcement: { enforce: config.enforce }, timeScale: getTimeScale(config), steady },
  });

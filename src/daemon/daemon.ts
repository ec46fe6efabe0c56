import { pickSimulatedTime } from '../core/clock.js';
import { Events } from '../audit/events.js';
import { Secrets } from '../cluster/records/secrets.js';
import { readVersion } from '../core/package-file.js';
import type { Logger } from '../core/logs/log.js';
import { reportRefusedConnections } from '../core/network/refused-connections.js';
import { setAwsPartition } from '../core/arn.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import type { Leniencies } from '../protocol/keyspan/request-check.js';
import { describeStart, readLastStart, saveLastStart } from '../settings/last-start.js';
import { warnOfMisspelledVariables } from '../settings/variables.js';
import { decodeLocation, LOCATION_KEY } from '../store/location.js';
import { Sealer } from '../store/sealed.js';
import type { Store } from '../store/store.js';
import type { DaemonConfig } from './config.js';
import type { DaemonContext, DaemonState } from './context.js';
import { CallFaults } from '../operator/faults/call-faults.js';
import { openAudit } from './home/audit-log.js';
import { requireRecords } from './home/authorities.js';
import { requireFixedSettings } from './home/fixed-settings.js';
import { readAwsPartition } from './home/installation.js';
import { SocketKeeper } from './home/socket-keeper.js';
import type { OpenedHome } from './open-home.js';
import { ProxyMonitors } from './kms/proxy-monitors.js';
import { OperatorClock } from './operator-clock.js';
import { ProgramFiles } from './program-files.js';
import { isHarmlessProbe } from '../verdicts/recorder/aws-probes.js';
import { RunningTests } from '../verdicts/recorder/running-tests.js';
import { PermissionLog } from '../verdicts/recorder/permissions/permission-log.js';
import { startJobs, startServices, type Services } from './services.js';
import { warnOfMutualTls } from './xks/tls.js';
import { RequiredWaits } from '../core/tasks/required-waits.js';
import { pruneKeptCopies } from '../store/sqlite/kept-copies.js';
import type { AppliedLogs } from '../store/sqlite/found-logs.js';
import { mentionChanges } from '../cluster/recovery/refusal.js';

export interface Daemon {
  /** for whoever started it */
  readonly warnings: readonly string[];
  readonly leniencies: Leniencies | undefined;
  status(): Promise<InstallationStatus>;
  stop(): Promise<void>;
}

/** Counts the requests that AWS would refuse, for the closing line. */
function countLeniencies(events: Events): Leniencies {
  const leniencies = { requests: 0, calls: 0 };
  events.watchCalls({
    noteRequest: ({ breaches }) => {
      if (breaches?.some(({ isUncertain }) => !isUncertain)) leniencies.requests += 1;
    },
  });
  return leniencies;
}

function watchTests(events: Events): RunningTests {
  const tests = new RunningTests();
  events.watchCalls(tests.requests);
  events.watchCalls({
    noteArrival: (requestId, socket) => tests.noteArrival(requestId, socket),
    noteRequest: (event) => {
      if (event.door !== 'seed') tests.noteRequest(event);
    },
  });
  events.watchFailures((record, event) => {
    if (!event || !isHarmlessProbe(event)) tests.noteRefusal(record);
  });
  return tests;
}

const createFaults = (config: DaemonConfig, events: Events, store: Store): CallFaults =>
  new CallFaults({
    events,
    isFollower: store.isShared,
    isForTests: config.faults,
    isWatching: config.softhsm,
  });

async function checkStore(store: Store, config: DaemonConfig): Promise<void> {
  if (!store.isShared) await requireRecords(store, config.home);
  await requireFixedSettings(store, config);
}

/** Adds the profile that a seed's tokens select, and the etcd that the home remembers. */
async function completeConfig(
  config: DaemonConfig,
  { local, seedHasTokens }: { local: Store; seedHasTokens: boolean },
): Promise<DaemonConfig> {
  const location = decodeLocation(await local.get(LOCATION_KEY));
  return {
    ...config,
    ...(location && { store: location.url }),
    ...(seedHasTokens && { pkcs11Profile: 'softhsm' }),
  };
}

function listStartWarnings(
  applied: AppliedLogs | undefined,
  { recoveryChanges, warnings }: DaemonContext,
  seedWarning: string | undefined,
): string[] {
  const messages = [applied?.notice, ...recoveryChanges, ...warnings, seedWarning];
  return messages.filter((message) => message !== undefined);
}

/** The copies that a start has kept may then have the records that the store lacks. */
const isStoreBehind = (services: Services | undefined): boolean =>
  services?.hsms.clusters.all.some((cluster) => cluster.isStoreBehind) ?? false;

async function rememberStart(config: DaemonConfig, status: Daemon['status']): Promise<void> {
  if (config.ephemeral) return;
  saveLastStart(config.home, describeStart(await status(), config.startedWith));
}

function createAnnouncer(
  log: Logger,
  tellOwner?: (text: string) => void,
): DaemonContext['announce'] {
  return (text) => {
    log.warn(text);
    tellOwner?.(text);
  };
}

/**
 * Starts the daemon and returns once it is serving requests.
 * @param tellOwner passes a line to the command that runs the daemon in the foreground
 * @param ending aborted to stop the daemon, either by the daemon or by the caller
 */
export async function startDaemon(
  config: DaemonConfig,
  log: Logger,
  ending: AbortController,
  { parts, cleanup }: OpenedHome,
  tellOwner?: (text: string) => void,
): Promise<Daemon> {
  reportRefusedConnections((message) => log.warn(message));
  let state: DaemonState = 'STARTING';
  const stop = async (): Promise<void> => {
    state = 'STOPPING';
    await cleanup.run((err) => log.error({ err }, 'a service could not be stopped cleanly'));
  };
  const seeding = new AbortController();
  const recoveryChanges: string[] = [];
  try {
    if ('error' in parts) throw parts.error;
    const { key, store, local, seed, applied } = parts;
    await checkStore(store, config);
    setAwsPartition(await readAwsPartition(store, config.region));
    const sealer = new Sealer(key);
    const clock = cleanup.use(await OperatorClock.open(store));
    const audit = cleanup.use(await openAudit({ home: config.home, store: local, sealer, log }));
    const events = new Events(audit, clock);
    const context: DaemonContext = {
      config: await completeConfig(config, parts),
      version: readVersion(),
      program: new ProgramFiles(),
      log,
      store,
      sealer,
      deriveSecret: (purpose) => key.derive(purpose),
      secrets: new Secrets(store, sealer),
      clock,
      ...pickSimulatedTime(clock),
      events,
      tests: watchTests(events),
      proxies: new ProxyMonitors(events, log),
      waits: config.requireWaits ? new RequiredWaits() : undefined,
      permissions: new PermissionLog(),
      announce: createAnnouncer(log, tellOwner),
      warnings: [...warnOfMisspelledVariables(), ...warnOfMutualTls(config)],
      recoveryChanges,
      leniencies: config.closingLine ? countLeniencies(events) : undefined,
      faults: createFaults(config, events, store),
      isRestarted: !config.ephemeral && readLastStart(config.home) !== undefined,
      state: () => state,
      seeding: seed && seeding,
      ending,
      cleanup,
      sockets: new SocketKeeper(config.home, log),
      endpoints: [],
    };
    const services = store.isShared ? undefined : await startServices(context, seed);
    const { status, seedWarning } =
      services ?? (await (await import('./machines/startup.js')).startMachine(context, parts));
    await rememberStart(config, status);
    state = 'READY';
    seeding.abort();
    cleanup.use(context.sockets.watch());
    if (services) startJobs(context, services);
    context.events.daemonEvent({ step: 'started', version: context.version, pid: process.pid });
    if (applied && !isStoreBehind(services)) pruneKeptCopies(applied, log);
    const warnings = listStartWarnings(applied, context, seedWarning);
    return { warnings, leniencies: context.leniencies, status, stop };
  } catch (error) {
    await stop();
    throw mentionChanges(error, recoveryChanges);
  }
}

import { once } from 'node:events';
import { pickSimulatedTime } from '../../core/clock.js';
import { Secrets } from '../../cluster/records/secrets.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { LoginSessions } from '../../cluster/users/actions/login-sessions.js';
import type { Machine } from '../../machines/machine.js';
import { snapshotHandlers } from '../../operator/snapshots/snapshot-actions.js';
import { LeadingHost } from '../../machines/hsms/leading-host.js';
import { removeMachine } from '../../machines/hsms/machine-removal.js';
import { tendMachines } from '../../machines/hsms/placement.js';
import { ViewPublisher } from '../../machines/hsms/view-publisher.js';
import { Admission } from '../../machines/joining/admission.js';
import { Barrier } from '../../machines/leases/barrier.js';
import { Fitness } from '../../machines/leases/fitness.js';
import type { Term } from '../../machines/leases/term.js';
import { StoredLogins } from '../../machines/logins/stored-logins.js';
import { Cleanup } from '../../core/tasks/cleanup.js';
import type { DaemonContext, DaemonState } from '../context.js';
import { OperatorClock } from '../operator-clock.js';
import { startJobs, startServices, type Services } from '../services.js';
import { WRITE_USAGE } from '../../machines/forwarding/calls.js';
import { tendLogins } from '../../machines/forwarding/hsm-users.js';
import { locateEni } from '../../machines/hsms/locate-eni.js';
import { listLogHosts } from '../../machines/forwarding/log-hosts.js';
import { describeMachines } from '../../machines/forwarding/status.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import { renewCertificate } from '../enis/cluster-certificate.js';

/** The leader's services during one term. */
export interface Leadership extends Services {
  readonly term: Term;
  readonly admission: Admission;
  /** Waits until what these services have done so far binds on every machine. */
  readonly confirm: () => Promise<void>;
  /** Adds a machine's names to the default cluster's certificate. */
  readonly certify: (names: readonly string[]) => Promise<void>;
}

/**
 * Does what a restarted daemon does on a single machine, on the fenced store and without listeners,
 * until the term ends.
 * @param serve offers the services to the followers; it is called with undefined before they stop
 */
export async function lead(
  term: Term,
  { machine, daemon }: { readonly machine: Machine; readonly daemon: DaemonContext },
  serve: (leadership: Leadership | undefined) => void,
): Promise<void> {
  const { signal } = term.ending;
  const cleanup = new Cleanup();
  let state: DaemonState = 'STARTING';
  try {
    await machine.roster.waitFor(term.number);
    const fitness = new Fitness(machine);
    const context = await createContext(term, machine, {
      ...daemon,
      cleanup,
      isTakingOver: daemon.state() === 'READY' && machine.roster.machines.length > 1,
      state: () => state,
      describeMachines: (status) => describeMachines(status, machine, fitness.warnings),
    });
    const stored = cleanup.use(await StoredLogins.open(term.store));
    const logins: LoginSessions = new LoginSessions(LIMITS.cli_session_idle_ms, stored);
    cleanup.defer(() => logins[Symbol.dispose]());
    const services = await startServices(context, undefined, logins);
    tendLogins(context, stored, services.hsms);
    const leadership = await takeOver(term, machine, context, services);
    state = 'READY';
    startJobs(context, services);
    serve(leadership);
    void resignIfUnfit(term, fitness, context);
    if (!signal.aborted) await once(signal, 'abort');
  } finally {
    state = 'STOPPING';
    term.ending.abort();
    serve(undefined);
    await cleanup.run((err) => daemon.log.warn({ err }, "a leader's service did not stop cleanly"));
  }
}

async function createContext(
  term: Term,
  machine: Machine,
  daemon: DaemonContext,
): Promise<DaemonContext> {
  const { store, ending } = term;
  const clock = daemon.cleanup.use(await OperatorClock.open(store));
  return {
    ...daemon,
    // faults are injected where a client connects, and so by the follower
    config: { ...daemon.config, xksPort: undefined, faults: false },
    faults: undefined,
    store,
    secrets: new Secrets(store, daemon.sealer),
    clock,
    ...pickSimulatedTime(clock),
    ending,
    endpoints: [],
    isUnlisted: true,
    locateEni: (member) => ({
      ...locateEni(member, machine, daemon.config),
      listen: undefined,
    }),
    host: new LeadingHost(term, machine.roster, machine.access),
    listLogHosts: (local) => listLogHosts(machine, local),
    collectUsage: () => collectUsage(machine),
  };
}

/** One after another, because their commits for the same key would conflict. */
async function collectUsage({ roster, peers }: Machine): Promise<void> {
  for (const { id } of roster.present) {
    await peers.call(id, WRITE_USAGE, undefined).catch(() => undefined);
  }
}

async function takeOver(
  term: Term,
  machine: Machine,
  { version, clock, log, cleanup, events, secrets }: DaemonContext,
  services: Services,
): Promise<Leadership> {
  const { roster, peers, authority, shared, record } = machine;
  const { clusters, backups } = services.hsms;
  const views = await ViewPublisher.start(term, clusters, log);
  cleanup.defer(() => views[Symbol.dispose]());
  await views.publish();
  const barrier = new Barrier(term, roster, peers);
  const confirm = async (): Promise<void> => {
    await views.publish();
    await barrier.pass();
  };
  const leader = { name: record.name, version };
  const real = (): number => clock.real();
  const admission = new Admission({ store: term.store, roster, authority, shared, leader, real });
  const placement = { term, roster, clusters, log };
  void tendMachines(placement);
  services.operator.add({
    ...snapshotHandlers(refuseSnapshots),
    MachineInvite: async () => {
      const invitation = await admission.invite();
      events.operatorEvent({ action: 'invite' });
      return invitation;
    },
    MachineRemove: async ({ name, force }) => {
      const removed = roster.machines.find((known) => known.name === name);
      await removeMachine({ name, force }, { ...placement, backups });
      if (removed) shared?.unregister(removed.id);
      events.operatorEvent({ action: 'machine remove', target: name });
      return { name };
    },
  });
  // one at a time, or machines that start together would drop each other's names
  const turns = new KeyedQueue();
  const certify: Leadership['certify'] = (names) =>
    turns.run('certificate', () =>
      renewCertificate(clusters.own, secrets, { names, keepsOthers: true }),
    );
  return { ...services, term, admission, confirm, certify };
}

function refuseSnapshots(): never {
  const message =
    "Snapshots are not available with etcd, because they live in one daemon's memory. " +
    'Use a seed file, or a backup.';
  throw new KeyspanError('KeyspanRefused', message);
}

async function resignIfUnfit(term: Term, fitness: Fitness, context: DaemonContext): Promise<void> {
  // longer than a lease, so that machines that have died no longer count
  const limitMs = 1_500 * context.config.leaseSeconds;
  const reason = await fitness.awaitUnfit(limitMs, term.ending.signal);
  if (reason === undefined) return;
  context.log.warn({ reason }, 'this machine resigns as the leader');
  term.ending.abort();
}

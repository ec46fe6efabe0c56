import type { ServedClusters } from '../../cluster/clusters.js';
import { deadlineIn, hasPassed, waitUntil, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';
import { TIMEOUT_ADVICE } from '../../core/limits/timeouts.js';
import { Election } from '../../machines/leases/election.js';
import type { Term } from '../../machines/leases/term.js';
import type { Machine } from '../../machines/machine.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { InstallationKey } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import type { DaemonContext } from '../context.js';
import type { Seed } from '../../operator/seeds/seed-file.js';
import { CONFIRM } from '../../machines/forwarding/calls.js';
import { forwardSeed } from '../../machines/forwarding/forward-operator.js';
import { lead } from './leader.js';
import { LeaderRoutes } from './leader-routes.js';
import { openMachine, stop } from './machine.js';
import { startFollower } from './follower.js';

const NO_CERTIFICATE =
  "The leader did not create the cluster's certificate in time. Start the other machines.";

interface HomeParts {
  readonly key: InstallationKey;
  /** the home's own store */
  readonly local: Store;
  readonly seed: Seed | undefined;
}

/** Starts a daemon whose store is etcd (src/machines/DESIGN.md). */
export async function startMachine(
  context: DaemonContext,
  { key, local, seed }: HomeParts,
): Promise<{ status: () => Promise<InstallationStatus>; seedWarning: string | undefined }> {
  const machine = await openMachine(context);
  const routes = new LeaderRoutes(machine, context, key);
  const leadTerm = (term: Term): Promise<void> =>
    lead(term, { machine, daemon: context }, (now) => routes.serve(now)).catch((error: unknown) => {
      // what keeps a single daemon from starting is reported in the same way
      const isFatal =
        isKeyspanError(error, 'KeyspanConfig') || machine.roster.machines.length === 1;
      if (isFatal && context.state() === 'STARTING') stop(context, error as Error);
      throw error;
    });
  const { store, log, cleanup } = context;
  const { roster, lease, record } = machine;
  cleanup.use(new Election({ store, roster, lease, machine: record.id, lead: leadTerm, log }));

  const start = {
    machine,
    context,
    deadline: deadlineIn(context.config.startTimeoutSeconds * 1_000),
  };
  await waitForStep(start, 'No machine became the leader in time.', () => isLed(machine));
  const seedWarning = seed && (await forwardSeed(machine, seed)).warning;
  const { hsms, status, open } = await startFollower(context, machine, local);
  await waitForHsms(start, hsms);
  await waitForStep(start, NO_CERTIFICATE, () => !awaitsCertificate(hsms));
  await open();
  return { status, seedWarning };
}

interface Start {
  readonly machine: Machine;
  readonly context: DaemonContext;
  readonly deadline: Deadline;
}

async function waitForStep(
  { context, deadline }: Start,
  failure: string,
  isDone: () => boolean | Promise<boolean>,
): Promise<void> {
  const { signal } = context.ending;
  if (await waitUntil(isDone, { deadline, pollMs: LIMITS.machine_retry_ms / 2, signal })) return;
  if (signal.aborted) {
    if (isKeyspanError(signal.reason)) throw signal.reason;
    throw new KeyspanError('KeyspanRefused', 'The start was cancelled.');
  }
  const limit = `startTimeoutSeconds is ${context.config.startTimeoutSeconds}.`;
  throw new KeyspanError(
    'KeyspanDeadlineExceeded',
    `${failure} ${limit} ${TIMEOUT_ADVICE}`,
    withKind('timeout'),
  );
}

/** Whether a leader has started, and so has created whatever a new installation lacks. */
async function isLed({ roster, peers }: Machine): Promise<boolean> {
  const leader = roster.leader?.machine;
  if (leader === undefined) return false;
  const confirmed = peers.call(leader, CONFIRM, undefined, deadlineIn(LIMITS.request_timeout_ms));
  return await confirmed.then(() => true).catch(() => false);
}

/** Only the leader creates the key and certificate of the ENIs, and it needs the HSMs for that. */
const awaitsCertificate = ({ clusters: { own } }: ServedClusters): boolean =>
  own?.record.certificate === null && own.members.some(({ channel }) => channel);

/** Waits for a new machine to get its HSM, and briefly for the HSMs that are expected. */
async function waitForHsms(start: Start, { clusters }: ServedClusters): Promise<void> {
  const { roster, record } = start.machine;
  const isEquipped = (): boolean => roster.machine(record.id)?.needsHsm !== true;
  // with many keys the HSM may take longer, while the machine already serves from the others
  const patience = Math.min(
    start.deadline - LIMITS.start_settle_ms * 2,
    deadlineIn(LIMITS.hsm_step_timeout_ms / 2),
  );
  await waitForStep(start, '', () => isEquipped() || hasPassed(patience));
  const settled = deadlineIn(LIMITS.start_settle_ms);
  const isComplete = (): boolean =>
    clusters.all.every(({ members }) =>
      members.every(({ channel, supervisor }) => channel ?? !supervisor.isExpected),
    );
  await waitForStep({ ...start, deadline: Infinity }, '', () => isComplete() || hasPassed(settled));
}

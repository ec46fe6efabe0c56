import { KeyspanError } from '../../core/errors.js';
import type { ClusterRecord, HsmRecord } from './cluster.js';
import { isChangingType } from '../../protocol/cloudhsm/usable-states.js';
import type { SlowStep } from '../../core/tasks/required-waits.js';

/**
 * The states of clusters and HSMs in the CloudHSM API. They are computed from the last request, its
 * completion time and the steady time (`SimulatedTime`), so no timer is needed.
 */
export type ShownClusterState = ClusterRecord['state'] | 'DELETED';

const MINUTE_MS = 60_000;

/**
 * How long AWS's steps take, in milliseconds, before the installation's time scale is applied. The
 * times for creating, activating and deleting were measured; the others are estimates.
 */
export const STEP_TIMES_MS = {
  createCluster: MINUTE_MS,
  createHsm: 313_000,
  backup: 2 * MINUTE_MS,
  initialize: 2 * MINUTE_MS,
  activate: 80_000,
  /** per HSM */
  modifyType: 30 * MINUTE_MS,
  deleteHsm: 2 * MINUTE_MS,
  deleteCluster: MINUTE_MS,
} as const;
export type LifeStep = keyof typeof STEP_TIMES_MS;

/** How long a change of the HSM type can be reverted. */
export const ROLLBACK_MS = 24 * 60 * MINUTE_MS;

/** The state after a step is complete. */
const OUTCOMES: Partial<Record<ClusterRecord['state'], ShownClusterState>> = {
  CREATE_IN_PROGRESS: 'UNINITIALIZED',
  INITIALIZE_IN_PROGRESS: 'INITIALIZED',
  MODIFY_IN_PROGRESS: 'ACTIVE',
  ROLLBACK_IN_PROGRESS: 'ACTIVE',
  DELETE_IN_PROGRESS: 'DELETED',
};

const MESSAGES: Partial<Record<ShownClusterState, string>> = {
  INITIALIZE_IN_PROGRESS:
    'Cluster is initializing. State will change to INITIALIZED upon completion.',
  DELETE_IN_PROGRESS: 'The cluster is being deleted.',
};

/**
 * Computes when a step that starts now will complete.
 * @param scale 0 for immediately, 1 for as long as on AWS
 */
export const dueAt = (step: LifeStep, nowMs: number, scale: number, times = 1): number =>
  Math.floor(nowMs + STEP_TIMES_MS[step] * scale * times);

/** Computes the state of a cluster at a given steady time. */
export function shownState(record: ClusterRecord, nowMs: number): ShownClusterState {
  const { state, dueMs } = record;
  const isOver = (dueMs === null || nowMs >= dueMs) && !findPendingRollback(record);
  // a restored cluster needs no claim or activation
  if (isOver && isRestored(record)) return 'ACTIVE';
  // an activation is shown after a delay
  if (state === 'ACTIVE') return isOver ? 'ACTIVE' : 'INITIALIZED';
  return (isOver ? OUTCOMES[state] : undefined) ?? state;
}

/** The backup that a rollback has yet to restore. */
export const findPendingRollback = ({ state, rollbackBackup }: ClusterRecord) =>
  state === 'ROLLBACK_IN_PROGRESS' ? rollbackBackup : undefined;

/**
 * The rule `limited-write`.
 * @throws KeyspanError HsmWritesLimited
 */
export function requireWritable(record: ClusterRecord, nowMs: number): void {
  if (isChangingType(shownState(record, nowMs))) throw new KeyspanError('HsmWritesLimited');
}

export const HSM1 = 'hsm1.medium';
export const HSM2 = 'hsm2m.medium';

/** During a migration or a rollback, the HSMs get the cluster's type one after another. */
export function shownHsmType(
  { hsmType, typeDueMs }: ClusterRecord,
  hsm: string,
  nowMs: number,
): string {
  const dueMs = typeDueMs?.[hsm];
  if (dueMs === undefined || nowMs >= dueMs) return hsmType;
  return hsmType === HSM1 ? HSM2 : HSM1;
}

/** Whether the cluster was created from a backup and no request has changed its state since. */
const isRestored = ({
  state,
  sourceBackupId,
}: Pick<ClusterRecord, 'state' | 'sourceBackupId'>): boolean =>
  state === 'CREATE_IN_PROGRESS' && sourceBackupId !== null;

/** Whether the admin has set a password. From then on the cluster may contain users' keys. */
export const isActivated = (record: Pick<ClusterRecord, 'state' | 'sourceBackupId'>): boolean =>
  isRestored(record) || ACTIVATED.has(record.state);
const ACTIVATED: ReadonlySet<string> = new Set([
  'ACTIVE',
  'MODIFY_IN_PROGRESS',
  'ROLLBACK_IN_PROGRESS',
]);

export const getStateMessage = (state: ShownClusterState): string | undefined => MESSAGES[state];

/** Whether an active HSM is still shown as being created. */
export function isBeingCreated(cluster: ClusterRecord, hsm: HsmRecord, nowMs: number): boolean {
  if (hsm.readyMs !== null && nowMs < hsm.readyMs) return true;
  // the first HSM is shown as active only when the CSR is available
  return cluster.origin === 'caller' && cluster.ceremony === null && cluster.certificate === null;
}

interface ChangeableCluster {
  readonly record: ClusterRecord;
  changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<unknown>;
}

/** Lists the cluster's own step, if it has one in progress. */
export function listClusterSteps(cluster: ChangeableCluster, steady: () => number): SlowStep[] {
  const { dueMs } = cluster.record;
  if (dueMs === null || dueMs <= steady()) return [];
  const finish = async (): Promise<void> => {
    if (cluster.record.dueMs !== dueMs || dueMs <= steady()) return;
    const finished = { dueMs: Math.floor(steady()), typeDueMs: undefined };
    await cluster.changeRecord((now) => (now.dueMs === dueMs ? { ...now, ...finished } : now));
  };
  return [{ resource: cluster.record.id, dueMs, finish }];
}

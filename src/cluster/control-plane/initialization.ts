import { isKeyspanError } from '../../core/errors.js';
import { markPremature } from '../../core/tasks/required-waits.js';
import { dueAt, shownState } from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { RunningCluster } from '../running-cluster.js';
import { claim, isCsrPending, type Claim } from './claiming.js';
import type { ControlPlaneOptions } from './options.js';
import { wrongState } from './refusals.js';

/**
 * InitializeCluster. The cluster's state goes by the steady time, and the validity of the
 * certificates by the simulated time.
 * @throws KeyspanError CloudHsmInvalidRequestException
 */
export async function initializeCluster(
  cluster: RunningCluster,
  signed: Claim,
  { steady, simulated, timeScale }: Pick<ControlPlaneOptions, 'steady' | 'simulated' | 'timeScale'>,
): Promise<void> {
  const nowMs = steady();
  const { record } = cluster;
  const state = shownState(record, nowMs);
  const isEarly = isCsrPending(cluster, nowMs);
  const markIfEarly = (error: unknown): unknown =>
    isEarly && isKeyspanError(error) ? markPremature(error) : error;
  if (state !== 'UNINITIALIZED') throw markIfEarly(wrongState(record, state));
  const dueMs = dueAt('initialize', nowMs, timeScale);
  const initialized = (now: ClusterRecord): ClusterRecord => ({
    ...now,
    state: 'INITIALIZE_IN_PROGRESS',
    dueMs,
  });
  await claim(cluster, signed, initialized, simulated()).catch((error: unknown) => {
    throw markIfEarly(error);
  });
}

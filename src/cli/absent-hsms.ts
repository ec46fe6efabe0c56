import { adviseOnHsms, type HsmAdvice } from '../core/recovery/hsm-advice.js';
import type { ClusterStatus, InstallationStatus } from '../protocol/keyspan/operator.js';

/** @returns undefined if all HSMs are in service, or the cluster has a next step of its own */
export function adviseOnAbsentHsms(
  { machines = [] }: Pick<InstallationStatus, 'machines'>,
  { id, state, hsms, nextStep, recovery }: ClusterStatus,
): HsmAdvice | undefined {
  if (nextStep || recovery || state === 'DELETE_IN_PROGRESS') return undefined;
  const down = machines.filter((machine) => machine.state !== 'UP').map(({ name }) => name);
  return adviseOnHsms(
    id,
    hsms.map((hsm) => ({ ...hsm, downMachine: down.find((name) => name === hsm.machine) })),
  );
}

import type { HsmId } from '../../core/ids.js';
import { waitForOutcome, type SlowStep } from '../../core/tasks/required-waits.js';
import type { RunningCluster } from '../running-cluster.js';

/** Lists the creations and deletions of HSMs that are in progress. */
export function listHsmSteps(
  cluster: RunningCluster,
  steady: () => number,
  findRemoval: (id: HsmId) => Promise<void> | undefined,
): SlowStep[] {
  return cluster.members.flatMap((member) => {
    const field = member.record.leaveMs === null ? 'readyMs' : 'leaveMs';
    const dueMs = member.record[field];
    if (dueMs === null || dueMs <= steady()) return [];
    const finish = async (): Promise<void> => {
      if (!cluster.members.includes(member) || member.record[field] !== dueMs) return;
      member.record = await cluster.clusterRecords.changeHsm(member.id, (hsm) => ({
        ...hsm,
        [field]: Math.floor(steady()),
      }));
      const removal = field === 'leaveMs' && findRemoval(member.id);
      if (removal) await waitForOutcome(removal);
    };
    return [{ resource: member.id, dueMs, finish }];
  });
}

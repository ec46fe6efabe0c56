import { findParent } from '../../core/processes/process-identity.js';

const ANCESTORS_MAX = 32;

/** Lists a process and its ancestors, nearest first. */
export function listAncestry(first: number | undefined): number[] {
  const pids: number[] = [];
  // The daemon owns the connections that it tunnels, and one of the workers may have started it.
  // Process 1 adopts the children of all workers.
  for (let pid = first; pid && pid > 1 && pid !== process.pid; pid = findParent(pid)) {
    if (pids.push(pid) === ANCESTORS_MAX) break;
  }
  return pids;
}

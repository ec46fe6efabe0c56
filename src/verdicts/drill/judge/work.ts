// Compares the work of a run with that of the normal runs. Pure.
import { sumCounts, type Counts } from '../../../core/counts.js';
import { isWork, nameOperation } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { DrillObservation } from '../../../protocol/keyspan/drill/drill.js';
import type { Shortfall } from '../comparison.js';

type Run = Pick<DrillObservation, 'completed' | 'cleanUps'>;

/** Counts cryptographic operations and changes, but no removal of what the run has created. */
function countWork({ completed, cleanUps = {} }: Run): Counts {
  const work = Object.entries(completed).filter(([call]) => isWork(call));
  return sumCounts(
    work.map(([call, count]) => ({ [nameOperation(call)]: count - (cleanUps[call] ?? 0) })),
  );
}

/** The work whose amount differs even without a failure, as it does behind a cache that expires. */
export function listVaryingWork(normals: readonly Run[]): string[] {
  const counts = normals.map(countWork);
  const varies = (call: string): boolean => new Set(counts.map((run) => run[call] ?? 0)).size > 1;
  return Object.keys(counts[0] ?? {}).filter(varies);
}

/** Many programs set tags only if they can, and go on without them. */
const isTagging = ({ call }: Shortfall): boolean => call.endsWith(':TagResource');

export const listMissingWork = (run: Run, normals: readonly Run[]): Shortfall[] =>
  listShortfalls(run, normals).filter((shortfall) => !isTagging(shortfall));

export function warnOfMissingTags(run: Run, normals: readonly Run[]): string | undefined {
  const shortfall = listShortfalls(run, normals).find(isTagging);
  if (!shortfall) return undefined;
  return (
    `The command exited with 0, but left tags unset (${shortfall.succeeded} of the normal run's ` +
    `${shortfall.of} calls of TagResource succeeded). That matters if a policy depends on them.`
  );
}

function listShortfalls(run: Run, normals: readonly Run[]): Shortfall[] {
  const [normal] = normals;
  const varying = listVaryingWork(normals);
  const done = countWork(run);
  return Object.entries(normal ? countWork(normal) : {})
    .map(([call, of]) => ({ call, succeeded: Math.max(0, done[call] ?? 0), of }))
    .filter(({ call, succeeded, of }) => succeeded < of && !varying.includes(call));
}

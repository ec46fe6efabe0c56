// Finds the harm that a run has left behind, whatever its exit code. Pure.
import { TAG_PROPERTY } from '../../../core/faults/application-faults.js';
import { line } from '../../../core/text/printable-text.js';
import { nameOperation } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { DrillObservation, ResourceHistory } from '../../../protocol/keyspan/drill/drill.js';
import { count } from '../../analysis/record-text.js';
import { nameCall } from '../call-names.js';
import type { Shortfall } from '../comparison.js';

type Run = Pick<
  DrillObservation,
  'resources' | 'clusters' | 'deletedKeys' | 'hasSecondGrant' | 'fired'
>;

export interface Damage {
  readonly violation: 'changed state' | 'deleted key' | 'second grant';
  readonly reason: string;
}

interface Change {
  readonly history: ResourceHistory;
  readonly property: string;
}

const SECOND_GRANT =
  'The repeated CreateGrant has left a second grant, which still gives access when the first is ' +
  'revoked.';

/** @param missing the work that the run has not done */
export function findDamage(
  run: Run,
  normals: readonly Run[],
  missing: readonly Shortfall[],
): Damage | undefined {
  if (run.hasSecondGrant) return { violation: 'second grant', reason: SECOND_GRANT };
  return (
    findDeletedKey(run, missing) ?? findChangedState(run, normals) ?? findLostHsm(run, normals)
  );
}

function findDeletedKey(
  { deletedKeys: [key] = [], fired }: Run,
  missing: readonly Shortfall[],
): Damage | undefined {
  if (key === undefined || !fired) return undefined;
  if (!missing.some(({ call }) => call === nameOperation(fired.call))) return undefined;
  const call = nameCall(fired.call);
  const reason = line`It never repeated that ${call}, but deleted ${key}, which it needed.`;
  return { violation: 'deleted key', reason };
}

function findChangedState(run: Run, normals: readonly Run[]): Damage | undefined {
  const change = listUnusualChanges(run, normals).find((candidate) => !isRemovedTag(candidate));
  return change && { violation: 'changed state', reason: describeChange(change) };
}

/** A missing tag is no damage, but deserves a warning. */
export function warnOfRemovedTag(run: Run, normals: readonly Run[]): string | undefined {
  const change = listUnusualChanges(run, normals).find(isRemovedTag);
  if (!change) return undefined;
  const { history, property } = change;
  return line`The command removed the ${property} of ${history.name}, as the normal run never did.`;
}

const isRemovedTag = ({ history, property }: Change): boolean =>
  property.startsWith(TAG_PROPERTY) && history.left[property] === '';

function listUnusualChanges({ resources = {} }: Run, normals: readonly Run[]): Change[] {
  return Object.entries(resources).flatMap(([arn, history]) => {
    const usual = normals.map((normal) => normal.resources?.[arn]);
    return Object.keys(history.left)
      .filter((property) => isUnusual(property, history, usual))
      .map((property) => ({ history, property }));
  });
}

/** The normal run may pass through a smaller cluster, which is no state to leave it in. */
function findLostHsm({ clusters = [] }: Run, normals: readonly Run[]): Damage | undefined {
  for (const [at, { id, before, left, hasDeletedHsm }] of clusters.entries()) {
    const usual = Math.min(before, ...normals.map((normal) => normal.clusters?.[at]?.left ?? 0));
    if (!hasDeletedHsm || left >= usual) continue;
    const reason =
      `It left ${id} with ${count(left, 'working HSM')}, ` +
      `but the normal run begins and ends with at least ${usual}.`;
    return { violation: 'changed state', reason };
  }
  return undefined;
}

/**
 * Each property is judged alone, because a program may make some of its changes before it stops.
 * One that differs between normal runs, such as a tag with a date, cannot be judged.
 */
function isUnusual(
  property: string,
  { before, left }: ResourceHistory,
  usual: readonly (ResourceHistory | undefined)[],
): boolean {
  if (usual.some((history) => history && !history.given)) return false;
  // replacing an alias deletes it for a moment, which is no state to leave it in
  const isGone = property === 'key' && left[property] === 'none';
  if (isGone) return usual.every((history) => history?.left[property] !== 'none');
  const valuesByRun = usual.map((history) => {
    const states = [before, ...(history?.given ?? [])];
    return [...new Set(states.map((state) => state[property] ?? ''))].sort();
  });
  const isSteady = new Set(valuesByRun.map((values) => JSON.stringify(values))).size === 1;
  return isSteady && !valuesByRun.flat().includes(left[property] ?? '');
}

function describeChange({ history: { name, left }, property }: Change): string {
  const value = left[property] ?? '';
  const never = 'as the normal run never did';
  if (property === 'state') return line`It left ${name} in the state ${value}, ${never}.`;
  if (property !== 'key') return line`It changed the ${property} of ${name}, ${never}.`;
  if (value === 'none') return line`It left ${name} deleted, ${never}.`;
  return line`It left ${name} pointing to ${value}, ${never}.`;
}

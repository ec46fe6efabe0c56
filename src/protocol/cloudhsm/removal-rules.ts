// How many HSMs must be in service for an HSM or a cluster to be removed. Pure.
import { findRevival } from '../../core/advice.js';

type Hsms = readonly { readonly id: string; readonly state: string }[];

/** How many HSMs must have a key, once the cluster has had that many in service. */
export const KEY_COPIES = 2;

/**
 * How many of the HSMs that stay must prove that they hold each key.
 * @param staying includes those that are out of service, unless the HSM that leaves is out of
 * service too
 */
export const countNeededCopies = (staying: number, availability = KEY_COPIES): number =>
  Math.max(1, Math.min(availability, staying));

export const isServing = ({ state }: Hsms[number]): boolean =>
  state === 'ACTIVE' || state === 'DEGRADED';

/** How many of the other HSMs must be in service for this one to leave. */
export function countNeededHsms(hsms: Hsms, leaving: string): number {
  const isLeavingService = hsms.some((hsm) => hsm.id === leaving && isServing(hsm));
  return isLeavingService ? countNeededCopies(hsms.length - 1) : 1;
}

/**
 * Only HSMs that the operator has taken down count as missing, because any other may come back.
 * @returns the commands that bring enough of them back; empty if none is needed
 */
function formatRevivals(hsms: Hsms, needed: number): string {
  const commands = hsms.flatMap((hsm) => findRevival(hsm)?.command ?? []);
  const missing = needed - (hsms.length - commands.length);
  return commands.slice(0, Math.max(0, missing)).join(' && ');
}

/** Says why an HSM cannot leave the others, if their states show that. */
export function findRemovalObstacle(hsms: Hsms, leaving: string): string | undefined {
  const staying = hsms.filter(({ id }) => id !== leaving);
  const needed = countNeededHsms(hsms, leaving);
  const revivals = formatRevivals(staying, needed);
  if (revivals === '') return undefined;
  return `The keys must stay on ${needed} of the other HSMs in service. First run: ${revivals}`;
}

/**
 * Says why a cluster cannot be deleted with its HSMs, if their states show that. They leave one at
 * a time, those in service last, and the last one takes a backup.
 */
export function findDeletionObstacle(cluster: {
  readonly id: string;
  readonly state: string | undefined;
  readonly hsms: Hsms;
}): string | undefined {
  const { id, state, hsms } = cluster;
  if (hsms.length === 0 || state?.includes('INITIALIZE')) return undefined;
  const revivals = formatRevivals(hsms, 1);
  if (revivals === '') return undefined;
  return `${id} needs an active HSM for its final backup. First run: ${revivals}`;
}

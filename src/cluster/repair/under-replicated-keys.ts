import type { HsmKeyId } from '../../core/ids.js';
import { countNeededCopies } from '../../protocol/cloudhsm/removal-rules.js';
import { countCopies, type Member } from '../records/member.js';

/** An HSM that stays in the cluster when another one leaves. */
export interface StayingHsm extends Pick<Member, 'machine'> {
  /** the keys that it has proved to hold; undefined if it is offline or its token is damaged */
  readonly held: Pick<ReadonlySet<HsmKeyId>, 'has'> | undefined;
}

/**
 * Selects the keys of which the remaining HSMs have too few copies.
 * @param availability how many copies the cluster requires, provided that it has that many HSMs
 */
export function findUnderReplicatedKeys(
  keys: readonly HsmKeyId[],
  staying: readonly StayingHsm[],
  availability: number,
): HsmKeyId[] {
  const needed = countNeededCopies(staying.length, availability);
  return keys.filter((key) => {
    const holders = staying.filter(({ held }) => held?.has(key));
    return countCopies(holders, staying) < needed;
  });
}

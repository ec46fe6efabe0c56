// Whether a store's KMS keys are shown to be on an active HSM. A backup's date cannot show that a
// key is safe, because the HSM that took the backup may have lacked the key.
import type { Case } from './case.js';
import { listDependentStores, type Store } from './stores.js';
import { findTrial, type TriedKey } from './tried-keys.js';

export interface StoreSafety {
  readonly store: Store;
  /** whether the evidence has a complete list of the store's keys */
  readonly isListed: boolean;
  /** the keys that are neither shown to work nor given up */
  readonly unproven: readonly TriedKey[];
  readonly givenUp: readonly TriedKey[];
}

/**
 * Only a trial that was collected with the rest of the evidence has dates. Any other may be from
 * before an HSM has failed.
 */
const isProven = ({ Result, CreationDate }: TriedKey): boolean =>
  Result === 'working' && CreationDate !== undefined;

export function judgeSafety(given: Case, store: Store): StoreSafety {
  const { evidence } = given;
  const isUnread = evidence.hasUnread('trials') || evidence.hasUnread('collectedTrials');
  const trial = findTrial(given, store);
  return {
    store,
    isListed: trial !== undefined && trial.listErrorCode === undefined && !isUnread,
    unproven: trial?.keys.filter((key) => !isProven(key)) ?? [],
    givenUp: trial?.givenUp ?? [],
  };
}

export const isSafe = ({ isListed, unproven }: StoreSafety): boolean =>
  isListed && unproven.length === 0;

/**
 * Judges each store whose material the cluster may have.
 * @returns undefined if the evidence does not show which stores those are
 */
export const judgeDependentStores = (given: Case): StoreSafety[] | undefined =>
  listDependentStores(given)?.map((store) => judgeSafety(given, store));

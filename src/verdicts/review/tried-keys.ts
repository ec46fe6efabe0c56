// A key store's KMS keys, as the trials in the evidence list them.
import { isGivenUp } from '../../core/recovery/given-up.js';
import type { Case } from './case.js';
import { isOther } from './evidence.js';
import type { Item } from './outputs.js';
import type { Store } from './stores.js';

export type TriedKey = Item<'trials' | 'collectedTrials'>['Keys'][number];

export interface Trial {
  readonly keys: readonly TriedKey[];
  /** the keys that are pending deletion, which `keys` leaves out */
  readonly givenUp: readonly TriedKey[];
  /** why the account's keys could not be listed */
  readonly listErrorCode: string | undefined;
  /** whether the evidence has the trials of both scripts */
  readonly isMerged: boolean;
}

/**
 * If both scripts have a result for a key, the one that is later in this list counts. A trial has
 * no date, so a key that worked in one of them makes up for nothing in the other.
 */
const RESULTS: readonly TriedKey['Result'][] = [
  'working',
  'undescribed',
  'skipped',
  'untried',
  'failed',
  'missing',
];

export const DENIED = 'AccessDeniedException';
export const isDenied = (code: string | undefined): boolean => code === DENIED;

export const isDisabled = ({ Reason }: TriedKey): boolean => Reason === 'Disabled';
export const hasFailed = ({ Result }: TriedKey): boolean =>
  Result === 'failed' || Result === 'missing';

/** Only the daemon gives this reason: no active HSM has the material, and some HSM is down. */
export const isHolderDown = ({ Reason }: TriedKey): boolean => Reason === 'holder-down';

/** Only the daemon gives this reason, too. */
export const isRefusedLogin = ({ Reason }: TriedKey): boolean => Reason === 'login-refused';

/** The daemons of 0.17.0 and earlier have saved this failure as `untried`. */
const migrate = (key: TriedKey): TriedKey =>
  isHolderDown(key) ? { ...key, Result: 'failed' } : key;

export const joinReasons = (keys: readonly TriedKey[]): string =>
  [...new Set(keys.map(({ Reason = 'no reason' }) => Reason))].join(', ');

/** A trial from before the store has moved says nothing about this cluster. */
function findOutput<N extends 'trials' | 'collectedTrials'>(
  { evidence }: Case,
  name: N,
  { CustomKeyStoreId, CloudHsmClusterId }: Store,
): Item<N> | undefined {
  return evidence
    .listKnown(name, (unread) => isOther(unread['CustomKeyStoreId'], CustomKeyStoreId))
    .filter((candidate) => candidate.CustomKeyStoreId === CustomKeyStoreId)
    .find((candidate) => candidate.CloudHsmClusterId === CloudHsmClusterId);
}

/** @returns undefined without a trial */
export function findTrial(given: Case, store: Store): Trial | undefined {
  const compared = findOutput(given, 'trials', store);
  const collected = findOutput(given, 'collectedTrials', store);
  if (!compared && !collected) return undefined;
  // the collecting script has its own result for a key that the other may not use
  const comparedKeys = (compared?.Keys ?? []).filter((key) => !collected || !isDenied(key.Reason));
  const byArn = new Map<string, TriedKey>();
  for (const key of [...comparedKeys.map(migrate), ...(collected?.Keys ?? [])]) {
    const other = byArn.get(key.KeyArn) ?? key;
    const worse = RESULTS.indexOf(key.Result) >= RESULTS.indexOf(other.Result) ? key : other;
    byArn.set(key.KeyArn, { ...worse, CreationDate: key.CreationDate ?? other.CreationDate });
  }
  const keys = [...byArn.values()];
  return {
    keys: keys.filter(({ Reason }) => !isGivenUp(Reason)),
    givenUp: keys.filter(({ Reason }) => isGivenUp(Reason)),
    listErrorCode: collected?.ListError,
    isMerged: compared !== undefined && collected !== undefined,
  };
}

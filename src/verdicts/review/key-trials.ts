// What the trial of a key store's KMS keys has shown. No other output says whether they work.
import { lastPart } from '../../core/arn.js';
import { count } from '../analysis/record-text.js';
import type { Case } from './case.js';
import { isOther, Unchecked } from './evidence.js';
import type { Item } from './outputs.js';
import { recoverMaterial } from './remedies/lost-material.js';
import type { Issue } from './rule.js';
import { findOwnStore, type Store } from './stores.js';

type TriedKey = Item<'trials'>['Keys'][number];

const MISSING_MATERIAL = {
  problem: 'The cluster lacks the material of a KMS key in its key store',
  harm:
    'Nothing that such a key has encrypted can be decrypted. The material is lost for good with ' +
    'the last cluster or backup that has it.',
};

/**
 * A trial from before the store has moved says nothing about this cluster.
 * @returns undefined without a trial. Keys that are pending deletion have been given up
 */
function findTriedKeys({ evidence }: Case, store: Store): TriedKey[] | undefined {
  const { CustomKeyStoreId, CloudHsmClusterId } = store;
  const trial = evidence
    .listKnown('trials', (unread) => isOther(unread['CustomKeyStoreId'], CustomKeyStoreId))
    .filter((candidate) => candidate.CustomKeyStoreId === CustomKeyStoreId)
    .find((candidate) => candidate.CloudHsmClusterId === CloudHsmClusterId);
  return trial?.Keys.filter(({ Reason }) => Reason !== 'PendingDeletion');
}

const isUntried = ({ Result }: TriedKey): boolean => Result === 'untried';
const isDisabled = (key: TriedKey): boolean => isUntried(key) && key.Reason === 'Disabled';

/** Each key is an issue, so that a baseline which accepts one loss does not hide the next. */
export function* judgeMaterial(given: Case, store: Store): Iterable<Issue> {
  for (const { KeyArn, Result } of findTriedKeys(given, store) ?? []) {
    if (Result !== 'missing') continue;
    yield {
      about: `the material of ${lastPart(KeyArn)}`,
      text: `The cluster lacks the material of ${KeyArn}.`,
      wording: MISSING_MATERIAL,
      repair: recoverMaterial,
    };
  }
}

/** Only Keyspan's own diagnosis gives this reason. */
export const isLoginRefused = (given: Case, store: Store): boolean =>
  findTriedKeys(given, store)?.some(({ Reason }) => Reason === 'login-refused') ?? false;

/** @throws Unchecked if the trial has not shown a key working that should work */
export function requireTried(given: Case, store: Store): void {
  const keys = findTriedKeys(given, store) ?? [];
  const untried = keys.filter((key) => isUntried(key) && !isDisabled(key));
  if (untried.length === 0) return;
  const reasons = new Set(untried.map(({ Reason = 'no reason' }) => Reason));
  const which = count(untried.length, 'KMS key');
  throw new Unchecked(`${which} could not be tried (${[...reasons].join(', ')})`);
}

/** The trial is optional, and a key may be disabled on purpose, so neither fails `--strict`. */
export function describeUntriedKeys(given: Case): string | undefined {
  const store = findOwnStore(given);
  if (!store) return undefined;
  const keys = findTriedKeys(given, store);
  if (!keys) {
    return (
      `The KMS keys of ${store.CustomKeyStoreId} were not tried on this cluster. Add the ` +
      'key-trials.json that "compare-clusters.sh --try" writes.'
    );
  }
  const { length } = keys.filter(isDisabled);
  return length > 0 ? `The trial has left out ${count(length, 'disabled KMS key')}.` : undefined;
}

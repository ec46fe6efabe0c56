// What the trial of a key store's KMS keys has shown. No other output says whether they work.
import { lastPart } from '../../core/arn.js';
import { count } from '../analysis/record-text.js';
import type { Case } from './case.js';
import { Unchecked } from './evidence.js';
import { examineFailedKey, reachHolders } from './remedies/failed-key.js';
import { recoverMaterial } from './remedies/lost-material.js';
import type { Issue } from './rule.js';
import { findOwnStore, type Store } from './stores.js';
import {
  DENIED,
  findTrial,
  isDenied,
  isHolderDown,
  isRefusedLogin,
  joinReasons,
  type Trial,
  type TriedKey,
} from './tried-keys.js';

const MISSING_MATERIAL = {
  problem: 'The cluster lacks the material of a KMS key in its key store',
  harm:
    'Nothing that such a key has encrypted can be decrypted. The material is lost for good with ' +
    'the last cluster or backup that has it.',
  fix: 'Delete no HSM, cluster or backup, and copy the material back from a backup that has it.',
};

const FAILED_KEY = {
  problem: "A KMS key in the cluster's key store does not work",
  harm:
    'Nothing that such a key has encrypted can be decrypted now. The cluster may lack its ' +
    'material, which is lost for good with the last cluster or backup that has it.',
};

const HOLDER_DOWN = {
  problem: 'The HSMs that may have the material of a KMS key are down',
  harm:
    'Nothing that such a key has encrypted can be decrypted now. Deleting those HSMs may lose ' +
    'the material for good.',
  fix: 'Delete no HSM, cluster or backup, and start the HSMs that are down.',
};

/** Each key is an issue, so that a baseline which accepts one loss does not hide the next. */
export function* judgeTriedKeys(given: Case, store: Store): Iterable<Issue> {
  for (const key of findTrial(given, store)?.keys ?? []) {
    const { KeyArn, Result, Reason = 'no reason' } = key;
    if (Result === 'missing') {
      yield {
        about: `the material of ${lastPart(KeyArn)}`,
        text: `The cluster lacks the material of ${KeyArn}.`,
        wording: MISSING_MATERIAL,
        repair: recoverMaterial,
      };
    } else if (isHolderDown(key)) {
      yield {
        about: `the trial of ${lastPart(KeyArn)}`,
        text: `No active HSM has the material of ${KeyArn}.`,
        wording: HOLDER_DOWN,
        repair: reachHolders,
      };
    } else if (Result === 'failed') {
      yield {
        about: `the trial of ${lastPart(KeyArn)}`,
        text: `The KMS key ${KeyArn} does not work (${Reason}).`,
        wording: FAILED_KEY,
        repair: (plan) => examineFailedKey(plan, KeyArn),
      };
    }
  }
}

export const isLoginRefused = (given: Case, store: Store): boolean =>
  findTrial(given, store)?.keys.some(isRefusedLogin) ?? false;

/** Whether the trial has left a key open for a reason that nobody chose, such as throttling. */
const isInconclusive = ({ Result, Reason }: TriedKey): boolean =>
  (Result === 'untried' && Reason !== 'Disabled') ||
  (Result === 'undescribed' && !isDenied(Reason));

/** @throws Unchecked if the trial has not shown a key working that should work */
export function requireTried(given: Case, store: Store): void {
  const { keys = [], listErrorCode } = findTrial(given, store) ?? {};
  if (listErrorCode !== undefined && !isDenied(listErrorCode)) {
    throw new Unchecked(`the KMS keys could not be listed (${listErrorCode})`);
  }
  const open = keys.filter(isInconclusive);
  if (open.length === 0) return;
  throw new Unchecked(`${count(open.length, 'KMS key')} could not be tried (${joinReasons(open)})`);
}

const REASON_WORDS = new Map([
  ['Disabled', 'disabled'],
  [DENIED, 'with access denied'],
  ['TRY_KEYS', 'because of TRY_KEYS=no'],
]);

function countByReason(keys: readonly TriedKey[]): string {
  const counts = new Map<string, number>();
  for (const { Reason = 'no reason' } of keys) counts.set(Reason, (counts.get(Reason) ?? 0) + 1);
  return [...counts]
    .map(([reason, total]) => `${total} ${REASON_WORDS.get(reason) ?? `with ${reason}`}`)
    .join(', ');
}

/** A key that could not be described may be outside the store, so it is counted separately. */
function* describeGaps({ keys }: Trial): Iterable<string> {
  const untried = keys.filter(({ Result }) => Result === 'untried' || Result === 'skipped');
  if (untried.length > 0) {
    const verb = untried.length === 1 ? 'was' : 'were';
    yield `${count(untried.length, 'KMS key')} ${verb} not tried: ${countByReason(untried)}.`;
  }
  const undescribed = keys.filter(({ Result }) => Result === 'undescribed');
  if (undescribed.length > 0) {
    yield (
      `${count(undescribed.length, 'KMS key')} of the account could not be described or tried ` +
      `(${joinReasons(undescribed)}), and may be in the key store.`
    );
  }
}

const MAY_BE_OLD = 'A key that works only in key-trials.json does not count, as that may be old.';

/** Says how many keys were not tried, or that the evidence does not give their number. */
export function describeUntriedKeys(given: Case): string | undefined {
  const store = findOwnStore(given);
  if (!store) return undefined;
  const trial = findTrial(given, store);
  const id = store.CustomKeyStoreId;
  const none = `The KMS keys of ${id} were not tried, and their number is unknown.`;
  if (!trial) return `${none} Collect the evidence again, with a new script from --commands.`;
  const gaps =
    trial.listErrorCode === undefined
      ? [...describeGaps(trial)].join(' ')
      : `${none} ListKeys has failed with ${trial.listErrorCode}.`;
  if (!gaps) return undefined;
  return trial.isMerged ? `${gaps} ${MAY_BE_OLD}` : gaps;
}

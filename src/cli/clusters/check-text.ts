// What `keyspan cluster check` prints.
import { line } from '../../core/text/printable-text.js';
import type { ClusterCheck, HsmCheck } from '../../protocol/keyspan/repair-actions.js';
import { table } from '../../terminal/output.js';
import { advise, type CheckOptions } from './check-advice.js';
import { describeUnknownFiles } from './object-file-text.js';

/** Each text follows a number of keys. */
const PROBLEMS = [
  ['missing', 'missing'],
  ['damaged', 'damaged'],
  ['superseded', 'with outdated attributes'],
  ['ahead', "with attributes newer than the store's"],
  ['conflicting', "different from the store's record"],
  ['unknown', 'unknown to the store'],
  ['toDiscard', 'waiting to be destroyed'],
] as const;

function describeProblems(hsm: HsmCheck): string {
  if (!hsm.answered) return 'did not respond';
  const found = PROBLEMS.filter(([kind]) => hsm[kind] > 0);
  const texts = found.map(([kind, text]) => `${hsm[kind]} ${text}`);
  return [...texts, ...(hsm.tokenDamage ? ['a damaged token'] : [])].join(', ') || 'none';
}

function describeOwnerless({ ownerlessKeys = [] }: ClusterCheck): string[] {
  if (ownerlessKeys.length === 0) return [];
  return [
    ...ownerlessKeys.map(
      ({ reference, label, owner }) =>
        line`without an owner: ${reference} (${label}), which belonged to ${owner}`,
    ),
    'The next crypto-user with the same name will own such a key. To keep or delete the key, ' +
      'create that user and log in.',
  ];
}

export function formatCheck(check: ClusterCheck, options: CheckOptions): string {
  const rows = check.hsms.map((hsm) => [
    hsm.id,
    hsm.state,
    hsm.answered ? String(hsm.held) : '?',
    describeProblems(hsm),
  ]);
  const { live, intents, destroyed, underReplicated, lost, clean } = check;
  const checked = check.hsms.every((hsm) => hsm.answered) ? 'All HSMs' : 'The HSMs that responded';
  return [
    table(['HSM', 'STATE', 'KEYS', 'PROBLEMS'], rows),
    '',
    `${live} live keys, ${underReplicated} on too few HSMs, ${lost} on no HSM that responded`,
    `${intents} keys being created, ${destroyed} destroyed keys still in the ledger`,
    ...check.hsms.flatMap((hsm) =>
      hsm.unknownKeys.map((key) => line`unknown on ${hsm.id}: ${key}`),
    ),
    ...check.hsms.flatMap(({ id, tokenDamage = [] }) =>
      tokenDamage.map((damage) => line`damage on ${id}: ${damage}`),
    ),
    ...describeOwnerless(check),
    ...describeUnknownFiles(check.unknownObjectFiles, options.cluster),
    ...(clean ? [`${checked} match the ledger.`] : advise(check, options)),
  ].join('\n');
}

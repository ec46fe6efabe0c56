// `keyspan permissions`: prints the policy that a command needs, and proves that it suffices.
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { ALLOW_EVERYTHING } from '../../protocol/keyspan/role-actions.js';
import { EXIT, note, printJson } from '../../terminal/output.js';
import {
  buildPolicy,
  listActions,
  nameUses,
  type LearnedPolicy,
  type NamedUse,
} from '../analysis/learned-policy.js';
import type { RecordedRun, RecordedRuns } from './recorded-runs.js';
import {
  formatCounts,
  listKeyStatements,
  listOtherPolicies,
  listUnknowns,
  reviewPolicy,
  section,
} from '../analysis/policy-remarks.js';

export const UNRESTRICTED = { purpose: 'with every permission', policy: ALLOW_EVERYTHING };
export const REPETITION = { purpose: 'to see which names vary', policy: ALLOW_EVERYTHING };

const FIRST_FAILED = 'There is no policy, because the first run did not pass.';
const FIRST_IDLE = 'There is no policy, because the first run shows no permission to learn.';
const STILL_APPLY =
  'Key, bucket and trust policies still apply. If they name your role, add --as role/NAME.';
const SECOND_FAILED =
  'There is no policy, because the command passed only once. Keyspan restores its own state ' +
  'between runs, but not the files or databases of the command.';

/** @returns the exit code */
export async function learnPolicy(runs: RecordedRuns): Promise<number> {
  const first = await runs.run(UNRESTRICTED);
  if (first.isIdle) return fail(first, [FIRST_IDLE]);
  if (first.code !== 0)
    return fail(first, [FIRST_FAILED, ...(first.hasOtherDenials ? [STILL_APPLY] : [])]);
  const second = await runs.run(REPETITION);
  if (second.code !== 0) return fail(second, [SECOND_FAILED]);

  const all = nameUses([first.uses, second.uses]);
  const uses = all.filter(({ holder }) => holder === first.arn);
  const needed = uses.filter(({ source }) => source !== 'resource');
  const policy = buildPolicy(needed);
  const proof = await runs.run({ purpose: 'with only the policy', policy: toText(policy) });
  const unknowns = listUnknowns(uses, first);
  // a command may ignore a denial and still succeed
  if (proof.code !== 0 || proof.missed.length > 0) {
    const heading = 'The proof failed. This policy fits the first two runs, but not the third:';
    return fail(proof, [...section(heading, [JSON.stringify(policy)]), ...unknowns]);
  }
  printJson(policy);
  const remarks = [
    ...formatCounts(first.counts, uses),
    ...listKeyStatements(uses, first.arn.replace(/[^/]+$/, 'YOUR-ROLE')),
    ...listOtherPolicies(all.filter(({ holder }) => holder !== first.arn)),
    ...(first.hasOtherDenials || first.denials.length > 0
      ? [...first.refusals, 'The command passed anyway, so the policy leaves them out.']
      : []),
    ...reviewPolicy(policy, needed),
    ...unknowns,
    ...first.warnings,
    ...warnOfUnproved(needed, proof),
    policy.Statement.length > 0
      ? 'The command passed with only this policy.'
      : 'The command passed without any identity policy.',
  ];
  note(remarks.join('\n'));
  return EXIT.ok;
}

/** A command that keeps files, as `make` does, may skip work when it runs again. */
function warnOfUnproved(needed: readonly NamedUse[], { uses }: RecordedRun): string[] {
  const proved = listActions(uses);
  const skipped = listActions(needed).filter((action) => !proved.includes(action));
  return section(
    'Warning: the last run did not use these actions, so it has not proved them:',
    skipped,
  );
}

/** IAM accepts no policy without statements. */
function toText(policy: LearnedPolicy): string | undefined {
  if (policy.Statement.length === 0) return undefined;
  const text = JSON.stringify(policy);
  if (text.length <= LIMITS.iam_document_max_chars) return text;
  const message = 'The policy would be too large for IAM. Run fewer tests at a time.';
  throw new KeyspanError('KeyspanRefused', message);
}

function fail({ code, refusals, warnings }: RecordedRun, lines: readonly string[]): number {
  note([...warnings, ...refusals, ...lines].join('\n'));
  return code === 0 ? EXIT.failed : code;
}

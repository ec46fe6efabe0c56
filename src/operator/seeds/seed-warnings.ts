import type { Identities } from '../../auth/policies/identities.js';
import { isEnforced } from '../../auth/enforcement.js';
import type { RuleBreach } from '../../core/call.js';
import { isKmsKeyId } from '../../core/ids.js';
import { line } from '../../core/text/printable-text.js';
import { explainBreach, type AwsRuleId } from '../../protocol/rules/aws-rules.js';
import type { Seed } from './seed-file.js';

const IDS_SHOWN_MAX = 5;
const SKIPS_SHOWN_MAX = 20;

/** What is probably a mistake in a seed, or would not work on AWS. */
export function warnOfSeed({
  accounts,
  keys,
  tokens = [],
  buckets = [],
  skipped = [],
}: Seed): string[] {
  const warnings = skipped
    .slice(0, SKIPS_SHOWN_MAX)
    .map((one) => line`Warning: skipped in the seed: ${one}`);
  if (skipped.length > SKIPS_SHOWN_MAX)
    warnings.push(`Warning: ${skipped.length - SKIPS_SHOWN_MAX} more were skipped.`);
  // an empty seed is usually the wrong file, or the output of a script that failed
  if (
    [...Object.values(accounts), keys, tokens, buckets, skipped].every((part) => part.length === 0)
  ) {
    return ['Warning: the seed is empty. It has no accounts, keys, tokens or buckets to create.'];
  }
  const free = keys.map(({ id }) => id).filter((id): boolean => !isKmsKeyId(id));
  if (free.length > 0) {
    const more = free.length > IDS_SHOWN_MAX ? ` and ${free.length - IDS_SHOWN_MAX} more` : '';
    const shown = free.slice(0, IDS_SHOWN_MAX).join(', ');
    warnings.push(
      `Warning: AWS's key ids are UUIDs in lower case, unlike the seed's ${shown}${more}.`,
    );
  }
  const arnAccount = keys[0]?.arnAccount;
  if (arnAccount !== undefined) {
    warnings.push(
      `Warning: AWS's accounts have twelve digits, so ${arnAccount} appears only in the ARNs of ` +
        "the seed's keys. They belong to the installation's account, like everything else.",
    );
  }
  return warnings;
}

const BREACHES_SHOWN_MAX = 10;
/** With these, a Deny has no effect, so tests pass that would fail on AWS. */
const VOIDING: readonly string[] = [
  'template-placeholder',
  'unknown-variable',
  'unknown-condition-key',
  'missing-set-operator',
  'impossible-resource',
  'foreign-resources',
];

/** The breaches that must not wait for a check. */
export function warnOfBreaches(breaches: readonly RuleBreach[], identities: Identities): string[] {
  const warnings = breaches.flatMap((breach) => {
    const rule = breach.rule as AwsRuleId;
    if (!VOIDING.includes(rule) && !isEnforced(identities, rule)) return [];
    return line`Warning: ${explainBreach(breach)}`;
  });
  const more = warnings.splice(BREACHES_SHOWN_MAX).length;
  return more > 0
    ? [...warnings, `Warning: keyspan check lists ${more} more in a seed.`]
    : warnings;
}

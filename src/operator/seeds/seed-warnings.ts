import type { Identities } from '../../auth/policies/identities.js';
import type { Directory } from '../../auth/directory/directory.js';
import { isEnforced } from '../../auth/enforcement.js';
import type { RuleBreach } from '../../core/call.js';
import { isKmsKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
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
  const { roots, ...others } = accounts;
  const rootKeys = roots.flatMap(({ accessKeys }) => (accessKeys ? [accessKeys] : []));
  const parts = [...Object.values(others), rootKeys, keys, tokens, buckets, skipped];
  if (parts.every((part) => part.length === 0)) {
    return ['Warning: the seed is empty. It has no accounts, keys, tokens or buckets to create.'];
  }
  const free = keys.map(({ id }) => id).filter((id): boolean => !isKmsKeyId(id));
  if (free.length > 0) {
    warnings.push(
      `Warning: AWS's key ids are UUIDs in lower case, unlike the seed's ${listFirst(free)}.`,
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

/** Call it after the seed has been applied, so that keys from CreateAccessKey count too. */
export function warnOfAccessKeys({ accounts }: Seed, directory: Directory): string[] {
  const max = LIMITS.iam_access_keys_per_user_max;
  const names = accounts.users.flatMap(({ account, name }) =>
    (directory.user(account, name)?.accessKeys.length ?? 0) > max ? name : [],
  );
  if (names.length === 0) return [];
  return [`Warning: AWS allows a user only ${max} access keys, unlike ${listFirst(names)}.`];
}

function listFirst(names: readonly string[]): string {
  const more = names.length > IDS_SHOWN_MAX ? ` and ${names.length - IDS_SHOWN_MAX} more` : '';
  return names.slice(0, IDS_SHOWN_MAX).join(', ') + more;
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

// Applies AWS's rules to the policies of a seed, since that is how production's policies arrive.
import { TRUSTS_NOBODY } from '../../auth/directory/principal-seed.js';
import type { Identities } from '../../auth/policies/identities.js';
import { explainError } from '../../core/errors/explained-error.js';
import { parsePolicy, parseSeededPolicy } from '../../auth/policies/policy-document.js';
import { parsePrincipal } from '../../auth/principal.js';
import { noteBreach, type RuledRequest } from '../../auth/enforcement.js';
import { checkPrincipals } from '../../auth/rules/named-principals.js';
import { listPrincipals } from '../../auth/policies/principal-ids.js';
import { checkConditions } from '../../auth/rules/partitions.js';
import { checkUnsentPolicy, policyLength } from '../../auth/rules/identity-policies.js';
import { rootArn } from '../../core/arn.js';
import type { RuleBreach } from '../../core/call.js';
import { LIMITS } from '../../core/limits.js';
import { findForeignResources, type AccountRegion } from './foreign-resources.js';
import type { Seed } from './seed-file.js';

export interface CheckedPart {
  /** for example `the policy own of role/app` */
  readonly place: string;
  readonly breaches: readonly RuleBreach[];
}

interface SeededPolicy {
  readonly place: string;
  /** by default the installation's */
  readonly account: string | undefined;
  /** @throws AWS's error if it would not save the policy */
  readonly check: (request: RuledRequest) => unknown;
}

/** Call it after the seed has been applied, so that its roles and users exist. */
export async function checkSeed(
  seed: Seed,
  directory: Identities,
  own: AccountRegion,
): Promise<CheckedPart[]> {
  const policies = [
    ...listIdentityPolicies(seed, directory),
    ...listResourcePolicies(seed, directory),
    ...(await listBucketPolicies(seed, directory)),
  ];
  const checked = policies.map(({ place, account = own.account, check }) => {
    const call: RuledRequest['call'] = {};
    try {
      check({ caller: { principal: parsePrincipal(rootArn(account)) }, call, isSeeded: true });
    } catch (error) {
      if (!(error instanceof Error && 'code' in error)) throw error;
      const advice = `Correct the policy: ${explainError(error)}`;
      noteBreach(call, { rule: 'seeded-policy', subject: 'a policy is invalid', advice });
    }
    return { place, breaches: call.breaches ?? [] };
  });
  // with the place in the subject, a baseline does not accept the same mistake in another policy
  return [...checked, ...findForeignResources(seed, own)].map(({ place, breaches }) => ({
    place,
    breaches: breaches.map((one) => ({ ...one, subject: `in a seed (${place}), ${one.subject}` })),
  }));
}

function listIdentityPolicies({ accounts }: Seed, directory: Identities): SeededPolicy[] {
  const toPolicy = (place: string, account: string, text: string, max: number): SeededPolicy => ({
    place,
    account,
    check: (request) => {
      checkUnsentPolicy({ directory }, request, text);
      if (policyLength(text) <= max) return;
      const advice = `Shorten the policy to ${max} characters, or split it.`;
      noteBreach(request.call, { rule: 'seeded-policy', subject: 'a policy is too long', advice });
    },
  });
  const holders = [
    ['role', accounts.roles, LIMITS.iam_role_policies_max_chars],
    ['user', accounts.users, LIMITS.iam_user_policies_max_chars],
    ['group', accounts.groups, LIMITS.iam_group_policies_max_chars],
  ] as const;
  return [
    ...holders.flatMap(([kind, all, max]) =>
      all.flatMap(({ account, name: holder, policies = [] }) =>
        policies.map(({ name, text }) =>
          toPolicy(`the policy ${name} of ${kind}/${holder}`, account, text, max),
        ),
      ),
    ),
    ...accounts.policies.map(({ account, name, text }) =>
      toPolicy(`policy/${name}`, account, text, LIMITS.iam_managed_policy_max_chars),
    ),
  ];
}

function listResourcePolicies(
  { accounts, keys, mode }: Seed,
  directory: Identities,
): SeededPolicy[] {
  const checkAs = (kind: 'key' | 'trust', text: string) => (request: RuledRequest) => {
    const document = parseSeededPolicy(text, kind);
    const names = listPrincipals(document);
    // nothing is refused in a seed
    checkPrincipals(directory, request, { place: `${kind} policy`, names, refuse: Error });
    checkConditions(request, document);
    parsePolicy(text, kind);
  };
  return [
    ...accounts.roles.flatMap(({ account, name, trust }) => {
      if (trust === undefined && mode === 'layer') return [];
      const check = checkAs('trust', trust ?? TRUSTS_NOBODY);
      return { place: `the trust policy of role/${name}`, account, check };
    }),
    ...keys.flatMap(({ account, aliases, id, params: { Policy } }) => {
      const place = `the key policy of ${aliases[0] ?? `key/${id}`}`;
      return Policy === undefined ? [] : { place, account, check: checkAs('key', Policy) };
    }),
  ];
}

async function listBucketPolicies(seed: Seed, directory: Identities): Promise<SeededPolicy[]> {
  if (!seed.buckets?.length) return [];
  const s3 = await import('../../aws/s3/access/bucket-policy.js');
  return seed.buckets.flatMap(({ account, name, policy }) => {
    if (!policy) return [];
    const check = (request: RuledRequest): void => {
      s3.bindBucketPolicy(directory, request, s3.readBucketPolicy(policy.trim(), name));
      s3.parseBucketPolicy(policy.trim(), name);
    };
    return { place: `the policy of the bucket ${name}`, account, check };
  });
}

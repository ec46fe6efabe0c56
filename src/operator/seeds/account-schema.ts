import { isAccount } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { isAccessKeyId, isSecretAccessKey, isSeedPath } from '../../core/ids.js';
import type { SeededMembership, SeededRoot } from '../../auth/directory/principal-seed.js';
import { readOrganization } from '../../auth/organization.js';
import { parseSeededPolicy } from '../../auth/policies/policy-document.js';
import { looseInt, strictObject } from '../../protocol/file-schemas.js';
import {
  SchemaError,
  list,
  mapOf,
  optional,
  orElse,
  text,
  type Schema,
  type Infer,
} from '../../protocol/schema.js';
import { checked, policy, tags } from './seed-schemas.js';

/** The principals and policies of all accounts in a seed, by kind. */
export interface SeededAccounts {
  readonly memberships: readonly SeededMembership[];
  readonly roots: readonly SeededRoot[];
  readonly policies: readonly (InAccount<Omit<Infer<typeof managedSchema>, 'policy'>> & {
    readonly text: string;
  })[];
  readonly groups: readonly InAccount<Infer<typeof groupSchema>>[];
  readonly users: readonly InAccount<Infer<typeof userSchema>>[];
  readonly roles: readonly InAccount<Infer<typeof roleSchema>>[];
}

type InAccount<T> = T & { readonly account: string };

const NAME = /^[\w+=,.@-]{1,128}$/;

const identityPolicy = policy((json) => parseSeededPolicy(json, 'identity'));
const name = checked<string>((value) => NAME.test(value), 'letters, digits and + = , . @ - _');
const path = optional(checked(isSeedPath, 'a path that begins and ends with /'));
const arn = text({ max: 2_048 });
const accessKeys = list(
  strictObject({
    id: checked(isAccessKeyId, '3 to 128 letters and digits, in quotes'),
    secret: checked(isSecretAccessKey, '1 to 128 visible characters, in quotes'),
  }),
  { max: LIMITS.seed_access_keys_max },
);

/** Inline policies by name. */
const inline: Schema<readonly { readonly name: string; readonly text: string }[]> = (value) =>
  Object.entries(mapOf(identityPolicy)(value)).map(([called, document]) => {
    if (!NAME.test(called)) throw new SchemaError('is not a valid policy name', [called]);
    // mapOf returns the original value, so apply the schema again to get the parsed one
    return { name: called, text: identityPolicy(document) };
  });

const groupFields = {
  name,
  path,
  policies: optional(inline),
  attached: optional(list(arn, { max: LIMITS.seed_attached_policies_max })),
};
const withPolicies = { ...groupFields, tags: optional(tags), boundary: optional(arn) };
const groupSchema = strictObject(groupFields);
const userSchema = strictObject({
  ...withPolicies,
  accessKeys: optional(accessKeys),
  groups: optional(list(name, { max: LIMITS.iam_groups_per_user_max })),
});
const roleSchema = strictObject({
  ...withPolicies,
  trust: optional(policy((json) => parseSeededPolicy(json, 'trust'))),
  description: optional(text({ min: 0, max: 1_000 })),
  maxSessionSeconds: optional(looseInt({ min: 3_600, max: 43_200 })),
});
const managedSchema = strictObject({ name, path, tags: optional(tags), policy: identityPolicy });

const membership: Schema<SeededMembership['organization']> = (value) => {
  if (value === 'none') return null;
  const organization = typeof value === 'string' ? readOrganization(value) : undefined;
  if (organization) return organization;
  throw new SchemaError(
    'must be an id such as o-a1b2c3d4e5, a path such as ' +
      'o-a1b2c3d4e5/r-ab12/ou-ab12-11111111/, or none',
  );
};

const LISTED_MAX = LIMITS.seed_principals_max;
const accountSchema = strictObject({
  organization: optional(membership),
  /** the access keys of the account's root */
  accessKeys: optional(accessKeys),
  policies: orElse(list(managedSchema, { max: LISTED_MAX }), []),
  groups: orElse(list(groupSchema, { max: LISTED_MAX }), []),
  users: orElse(list(userSchema, { max: LISTED_MAX }), []),
  roles: orElse(list(roleSchema, { max: LISTED_MAX }), []),
});

/**
 * Parses the `accounts` field, whose keys are account ids.
 * @throws SchemaError
 */
export function readAccounts(value: unknown): SeededAccounts {
  const given = mapOf((one) => one)(value);
  const accounts = Object.entries(given).map(([account, one]) => {
    if (!isAccount(account)) throw new SchemaError('must be twelve digits, in quotes', [account]);
    try {
      return { account, ...accountSchema(one) };
    } catch (error) {
      throw error instanceof SchemaError ? error.within(account) : error;
    }
  });
  refuseDuplicates(accounts);
  return {
    memberships: accounts.flatMap(({ account, organization }) =>
      organization === undefined ? [] : { account, organization },
    ),
    roots: accounts.map(toRoot),
    policies: accounts.flatMap(({ account, policies }) => policies.map(managedIn(account))),
    groups: accounts.flatMap(({ account, groups }) => groups.map((one) => ({ account, ...one }))),
    users: accounts.flatMap(({ account, users }) => users.map((one) => ({ account, ...one }))),
    roles: accounts.flatMap(({ account, roles }) => roles.map((one) => ({ account, ...one }))),
  };
}

type Account = { readonly account: string } & Infer<typeof accountSchema>;

const toRoot = ({ account, accessKeys: keys }: Account): SeededRoot => ({
  account,
  accessKeys: keys,
});

const managedIn =
  (account: string) =>
  ({ policy: json, ...rest }: Infer<typeof managedSchema>): SeededAccounts['policies'][number] => ({
    account,
    text: json,
    ...rest,
  });

/** Rejects duplicate access key ids, and names that repeat within one kind, ignoring case. */
function refuseDuplicates(accounts: readonly Account[]): void {
  const seen = new Set<string>();
  const take = (id: string, where: readonly string[], what: string): void => {
    if (seen.has(id)) throw new SchemaError(what, where);
    seen.add(id);
  };
  for (const one of accounts) {
    const { account } = one;
    const keys = (given: Infer<typeof accessKeys>, ...at: string[]): void =>
      given.forEach(({ id }, nth) => {
        take(`key ${id}`, [account, ...at, 'accessKeys', `${nth}`, 'id'], 'is a duplicate key id');
      });
    keys(one.accessKeys ?? []);
    one.users.forEach((user, at) => keys(user.accessKeys ?? [], 'users', `${at}`));
    for (const kind of ['policies', 'groups', 'users', 'roles'] as const) {
      one[kind].forEach(({ name: called }, at) => {
        const id = `${account}/${kind}/${called.toLowerCase()}`;
        take(id, [account, kind, `${at}`, 'name'], 'is a duplicate name');
      });
    }
  }
}

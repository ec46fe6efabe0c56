// What a layer keeps of an existing user, group, role or managed policy, and what it takes away.
import { digestPolicy } from '../../protocol/seed-rule.js';
import type { Directory } from './directory.js';
import type { GroupRecord, RoleRecord, UserRecord } from './principal-records.js';
import { TRUSTS_NOBODY, type Seeded } from './principal-seed.js';

/** Gives an entry the stored value of each of these fields that it omits. */
export function keepOmitted<E extends Seeded, F extends keyof E>(
  entry: E,
  present: Pick<E, F> | undefined,
  fields: readonly F[],
): E {
  const omitted = fields.filter((field) => entry[field] === undefined);
  return { ...entry, ...Object.fromEntries(omitted.map((field) => [field, present?.[field]])) };
}

type Holder = GroupRecord &
  Partial<Pick<UserRecord, 'boundary' | 'groups' | 'tags'> & Pick<RoleRecord, 'trust'>>;

/** Names the policies that applied to a holder before, and no longer do. */
export function listLostPolicies(directory: Directory, before: Holder, after: Holder): string[] {
  const inline = before.policies.filter(({ name, text }) => {
    const successor = after.policies.find((policy) => policy.name === name);
    return !isSamePolicy(text, successor?.text);
  });
  const detached = before.attached.filter((arn) => !after.attached.includes(arn));
  const leftIds = (before.groups ?? []).filter((id) => !after.groups?.includes(id));
  const left = leftIds.flatMap(
    (id) => directory.groups(before.account).find((group) => group.id === id) ?? [],
  );
  const { boundary, trust = TRUSTS_NOBODY } = before;
  const losesBoundary = boundary !== undefined && boundary !== after.boundary;
  const losesTrust = trust !== TRUSTS_NOBODY && !isSamePolicy(trust, after.trust);
  return [
    ...inline.map(({ name }) => `the policy ${name}`),
    ...detached.map((arn) => `the attached policy ${arn.split('/').at(-1)}`),
    ...left.filter(hasPolicies).map(({ name }) => `the policies from the group ${name}`),
    ...(losesBoundary ? ['the permissions boundary'] : []),
    ...(losesTrust ? ['the trust policy'] : []),
  ];
}

/** Names the tags that a holder had before, and no longer has with that value. */
export const listLostTags = ({ tags = [] }: Holder, after: Holder): string[] =>
  tags
    .filter((tag) => !after.tags?.some(({ key, value }) => key === tag.key && value === tag.value))
    .map(({ key }) => `tags.${key}`);

const hasPolicies = ({ policies, attached }: GroupRecord): boolean =>
  policies.length + attached.length > 0;

export const isSamePolicy = (text: string, other: string | undefined): boolean =>
  text === other || (other !== undefined && digestPolicy(text) === digestPolicy(other));

import { lastPart } from '../../core/arn.js';
import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  putHolder,
  unchanged,
  type PolicyHolder,
  type StoredPrincipal,
} from '../../auth/directory/principal-records.js';
import {
  BOUNDARY,
  on,
  POLICY,
  TAGS,
  UNTAGGED,
  type ActionAccess,
  type ConditionKey,
} from '../../auth/policies/service-authorization.js';
import { required } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  encodePolicy,
  limitExceeded,
  requirePolicy,
  mergeTags,
  getPolicyPath,
  noSuchEntity,
  part,
  requireGroup,
  requireModifiableRole,
  requireRole,
  requireTags,
  requireUser,
  type IamActions,
  type IamParts,
  withoutTags,
} from './entities.js';
import { checkPolicy, policyLength } from '../../auth/rules/identity-policies.js';
import * as field from './fields.js';
import { getPage, sortedByName, tagPage } from './pagination.js';
import { action, type QueryResult } from './query-service.js';

type InlinePolicy = PolicyHolder['policies'][number];

type Title = 'User' | 'Group' | 'Role';

/** A request that names a user, a group or a role. */
type HolderParams = { readonly [T in Title as `${T}Name`]?: string };

type Finder<H> = (parts: IamParts, account: string, name: string) => H;

type Field = typeof field.user | typeof field.group | typeof field.role;

/** Reads and changes the user, group or role that a request names. */
interface Holder<H extends PolicyHolder = PolicyHolder> {
  readonly title: Title;
  readonly find: (parts: IamParts, params: HolderParams, caller: AwsCaller) => H;
  /** changes it in one commit, which is retried after a conflict */
  readonly change: (
    parts: IamParts,
    params: HolderParams,
    caller: AwsCaller,
    to: (found: H) => CommitPart,
  ) => Promise<QueryResult>;
}

const ACCESS = { User: on.user, Group: on.group, Role: on.role };
/** Changes to policies have the permissions boundary as a condition key; groups have none. */
const onBounded = (title: Title, ...keys: ConditionKey[]): ActionAccess =>
  title === 'Group' ? on.group(...keys) : ACCESS[title](BOUNDARY, ...keys);

const user = holderOf('User', requireUser);
const group = holderOf('Group', requireGroup);
const role = holderOf('Role', requireRole, requireModifiableRole);

/** The actions on the policies of users, groups and roles, and on boundaries and tags. */
export const POLICY_ACTIONS: IamActions = {
  ...inlineActions(user, field.user),
  ...inlineActions(group, field.group),
  ...inlineActions(role, field.role),
  ...attachActions(user, field.ofUser),
  ...attachActions(group, field.group),
  ...attachActions(role, field.role),
  ...boundaryActions(user, field.ofUser),
  ...boundaryActions(role, field.role),
  ...tagActions(user, field.user),
  // even service-linked roles can be tagged
  ...tagActions(holderOf('Role', requireRole), field.role),
};

function holderOf<H extends PolicyHolder>(
  title: Title,
  findToRead: Finder<H>,
  findToChange = findToRead,
): Holder<H> {
  const getName = (params: HolderParams): string => params[`${title}Name`] ?? '';
  return {
    title,
    find: (parts, params, { principal }) => findToRead(parts, principal.account, getName(params)),
    change: async (parts, params, { principal }, to) => {
      const name = getName(params);
      await parts.directory.change(() => to(findToChange(parts, principal.account, name)));
      return {};
    },
  };
}

function inlineActions({ title, find, change }: Holder, named: Field): IamActions {
  const missing = (name: string) =>
    noSuchEntity(`The ${title.toLowerCase()} policy with name ${name} cannot be found.`);
  return {
    [`Put${title}Policy`]: action({
      request: { ...named, ...field.inline, ...field.document },
      access: onBounded(title),
      run: (parts, params, caller, call) => {
        const { PolicyName: name, PolicyDocument: text } = params;
        checkPolicy(parts, { caller, call }, text);
        return change(parts, params, caller, (found) => {
          const replaced = findInline(found, name);
          const others = found.policies.filter((policy) => policy !== replaced);
          const saved = { name: replaced?.name ?? name, text };
          const policies = sortedByName([...others, saved], (policy) => policy.name);
          checkInlineSize(found, policies);
          return part([unchanged(found)], putHolder(found, { policies }));
        });
      },
    }),
    [`Get${title}Policy`]: action({
      request: { ...named, ...field.inline },
      access: ACCESS[title](),
      run: (parts, params, caller) => {
        const found = find(parts, params, caller);
        const policy = findInline(found, params.PolicyName);
        if (!policy) throw missing(params.PolicyName);
        const { name, text } = policy;
        return {
          [`${title}Name`]: found.name,
          PolicyName: name,
          PolicyDocument: encodePolicy(text),
        };
      },
    }),
    [`List${title}Policies`]: action({
      request: { ...named, ...field.page },
      access: ACCESS[title](),
      run: (parts, params, caller) => {
        const names = find(parts, params, caller).policies.map(({ name }) => name);
        const { items, fields } = getPage(sortedByName(names, String), params, String);
        return { PolicyNames: items, ...fields };
      },
    }),
    [`Delete${title}Policy`]: action({
      request: { ...named, ...field.inline },
      access: onBounded(title),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const deleted = findInline(found, params.PolicyName);
          if (!deleted) throw missing(params.PolicyName);
          const policies = found.policies.filter((policy) => policy !== deleted);
          return part([unchanged(found)], putHolder(found, { policies }));
        }),
    }),
  };
}

/**
 * IAM ignores the case of an inline policy's name. A seed or a stored record may have names that
 * differ only in case, and each of those policies then goes by its exact name.
 * @throws InvalidInput if the name could mean several
 */
function findInline({ policies }: PolicyHolder, wanted: string): InlinePolicy | undefined {
  const namesakes = policies.filter(({ name }) => name.toLowerCase() === wanted.toLowerCase());
  const exact = namesakes.find(({ name }) => name === wanted);
  if (exact || namesakes.length < 2) return exact ?? namesakes[0];
  const names = namesakes.map(({ name }) => name).join(', ');
  const message = `Several policies differ from ${wanted} only in case. Give one of: ${names}.`;
  throw new KeyspanError('InvalidInput', message);
}

/** @throws LimitExceededException */
function checkInlineSize(
  { kind, name }: PolicyHolder,
  policies: readonly { readonly text: string }[],
): void {
  const max = LIMITS[`iam_${kind}_policies_max_chars`];
  const size = policies.reduce((sum, { text }) => sum + policyLength(text), 0);
  if (size > max)
    throw limitExceeded(`Maximum policy size of ${max} bytes exceeded for ${kind} ${name}`);
}

function attachActions({ title, find, change }: Holder, named: Field): IamActions {
  return {
    [`Attach${title}Policy`]: action({
      request: { ...named, ...field.managed },
      access: onBounded(title, POLICY),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const { PolicyArn: arn } = params;
          const held = requirePolicy(parts, found.account, arn);
          if (found.attached.includes(arn)) return part([]);
          const attached = [...found.attached, arn];
          const max = LIMITS.iam_attached_policies_max;
          if (attached.length > max) {
            throw limitExceeded(`Cannot exceed quota for PoliciesPer${title}: ${max}`);
          }
          return part(
            [...held.compares, unchanged(found)],
            ...held.writes,
            putHolder(found, { attached }),
          );
        }),
    }),
    [`Detach${title}Policy`]: action({
      request: { ...named, ...field.managed },
      access: onBounded(title, POLICY),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const { PolicyArn: arn } = params;
          const attached = found.attached.filter((one) => one !== arn);
          if (attached.length === found.attached.length) {
            throw noSuchEntity(`Policy ${arn} was not found.`);
          }
          return part([unchanged(found)], putHolder(found, { attached }));
        }),
    }),
    [`ListAttached${title}Policies`]: action({
      request: { ...named, PathPrefix: field.POLICY_PATH, ...field.page },
      access: ACCESS[title](),
      run: (parts, params, caller) => {
        const { PathPrefix = '/' } = params;
        const { attached } = find(parts, params, caller);
        const wanted = attached.filter((arn) => getPolicyPath(arn).startsWith(PathPrefix));
        const { items, fields } = getPage(sortedByName(wanted, String), params, String);
        const AttachedPolicies = items.map((arn) => ({
          PolicyName: lastPart(arn),
          PolicyArn: arn,
        }));
        return { AttachedPolicies, ...fields };
      },
    }),
  };
}

function boundaryActions({ title, change }: Holder<StoredPrincipal>, named: Field): IamActions {
  return {
    [`Put${title}PermissionsBoundary`]: action({
      request: { ...named, ...field.boundary },
      access: onBounded(title),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const { PermissionsBoundary: boundary } = params;
          const held = requirePolicy(parts, found.account, boundary);
          return part(
            [...held.compares, unchanged(found)],
            ...held.writes,
            putHolder(found, { boundary }),
          );
        }),
    }),
    [`Delete${title}PermissionsBoundary`]: action({
      request: named,
      access: onBounded(title),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          if (found.boundary === undefined) {
            throw noSuchEntity(`The ${found.kind} ${found.name} has no permissions boundary.`);
          }
          return part([unchanged(found)], putHolder(found, { boundary: undefined }));
        }),
    }),
  };
}

function tagActions({ title, find, change }: Holder<StoredPrincipal>, named: Field): IamActions {
  return {
    [`Tag${title}`]: action({
      request: { ...named, Tags: required(field.TAGS) },
      access: ACCESS[title](...TAGS),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const tags = mergeTags(found.tags, requireTags(params.Tags));
          return part([unchanged(found)], putHolder(found, { tags }));
        }),
    }),
    [`Untag${title}`]: action({
      request: { ...named, TagKeys: required(field.TAG_KEYS) },
      access: ACCESS[title](UNTAGGED),
      run: (parts, params, caller) =>
        change(parts, params, caller, (found) => {
          const tags = withoutTags(found.tags, params.TagKeys);
          return part([unchanged(found)], putHolder(found, { tags }));
        }),
    }),
    [`List${title}Tags`]: action({
      request: { ...named, ...field.page },
      access: ACCESS[title](),
      run: (parts, params, caller) => tagPage(find(parts, params, caller).tags, params),
    }),
  };
}

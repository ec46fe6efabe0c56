import { lastPart } from '../../core/arn.js';
import type { CommitPart } from '../../core/commit.js';
import { LIMITS } from '../../core/limits.js';
import {
  putHolder,
  unchanged,
  type PolicyHolder,
  type StoredPrincipal,
} from '../../auth/directory/principal-records.js';
import { IAM_REQUESTS } from '../../protocol/aws/iam.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  checkPolicy,
  encodePolicy,
  limitExceeded,
  requirePolicy,
  mergeTags,
  getPolicyPath,
  noSuchEntity,
  part,
  policyLength,
  requireGroup,
  requireModifiableRole,
  requireRole,
  requireUser,
  type IamParts,
  withoutTags,
} from './entities.js';
import { getPage, sortedByName, tagPage } from './pagination.js';
import { action, type QueryActions, type QueryResult } from '../endpoint/query-service.js';

type Title = 'User' | 'Group' | 'Role';

/** A request that names a user, a group or a role. */
type HolderParams = { readonly [T in Title as `${T}Name`]?: string };

type Finder<H> = (parts: IamParts, account: string, name: string) => H;

/** Reads and changes the user, group or role that a request names. */
interface HolderAccess<H extends PolicyHolder = PolicyHolder> {
  readonly find: (params: HolderParams, caller: AwsCaller) => H;
  /** changes it in one commit, which is retried after a conflict */
  readonly change: (
    params: HolderParams,
    caller: AwsCaller,
    to: (found: H) => CommitPart,
  ) => Promise<QueryResult>;
}

/** The actions on the policies of users, groups and roles, and on boundaries and tags. */
export function policyActions(parts: IamParts): QueryActions {
  const user = holderAccess(parts, 'User', requireUser);
  const group = holderAccess(parts, 'Group', requireGroup);
  const role = holderAccess(parts, 'Role', requireRole, requireModifiableRole);
  return {
    ...inlineActions(user, 'User'),
    ...inlineActions(group, 'Group'),
    ...inlineActions(role, 'Role'),
    ...attachActions(parts, user, 'User'),
    ...attachActions(parts, group, 'Group'),
    ...attachActions(parts, role, 'Role'),
    ...boundaryActions(parts, user, 'User'),
    ...boundaryActions(parts, role, 'Role'),
    ...tagActions(user, 'User'),
    // even service-linked roles can be tagged
    ...tagActions(holderAccess(parts, 'Role', requireRole), 'Role'),
  };
}

function holderAccess<H extends PolicyHolder>(
  parts: IamParts,
  title: Title,
  findToRead: Finder<H>,
  findToChange = findToRead,
): HolderAccess<H> {
  const getName = (params: HolderParams): string => params[`${title}Name`] ?? '';
  return {
    find: (params, { principal }) => findToRead(parts, principal.account, getName(params)),
    change: async (params, { principal }, to) => {
      const name = getName(params);
      await parts.directory.change(() => to(findToChange(parts, principal.account, name)));
      return {};
    },
  };
}

function inlineActions({ find, change }: HolderAccess, title: Title): QueryActions {
  const missing = (name: string) =>
    noSuchEntity(`The ${title.toLowerCase()} policy with name ${name} cannot be found.`);
  return {
    [`Put${title}Policy`]: action(IAM_REQUESTS[`Put${title}Policy`], {
      run: (params, caller) => {
        const { PolicyName: name, PolicyDocument: text } = params;
        checkPolicy(text);
        return change(params, caller, (found) => {
          const others = found.policies.filter((one) => one.name !== name);
          const policies = sortedByName([...others, { name, text }], (one) => one.name);
          checkInlineSize(found, policies);
          return part([unchanged(found)], putHolder(found, { policies }));
        });
      },
    }),
    [`Get${title}Policy`]: action(IAM_REQUESTS[`Get${title}Policy`], {
      run: (params, caller) => {
        const found = find(params, caller);
        const policy = found.policies.find(({ name }) => name === params.PolicyName);
        if (!policy) throw missing(params.PolicyName);
        const { name, text } = policy;
        return {
          [`${title}Name`]: found.name,
          PolicyName: name,
          PolicyDocument: encodePolicy(text),
        };
      },
    }),
    [`List${title}Policies`]: action(IAM_REQUESTS[`List${title}Policies`], {
      run: (params, caller) => {
        const { policies } = find(params, caller);
        const { items, fields } = getPage(policies, params, ({ name }) => name);
        return { PolicyNames: items.map(({ name }) => name), ...fields };
      },
    }),
    [`Delete${title}Policy`]: action(IAM_REQUESTS[`Delete${title}Policy`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const policies = found.policies.filter(({ name }) => name !== params.PolicyName);
          if (policies.length === found.policies.length) throw missing(params.PolicyName);
          return part([unchanged(found)], putHolder(found, { policies }));
        }),
    }),
  };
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

function attachActions(
  parts: IamParts,
  { find, change }: HolderAccess,
  title: Title,
): QueryActions {
  return {
    [`Attach${title}Policy`]: action(IAM_REQUESTS[`Attach${title}Policy`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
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
    [`Detach${title}Policy`]: action(IAM_REQUESTS[`Detach${title}Policy`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const { PolicyArn: arn } = params;
          const attached = found.attached.filter((one) => one !== arn);
          if (attached.length === found.attached.length) {
            throw noSuchEntity(`Policy ${arn} was not found.`);
          }
          return part([unchanged(found)], putHolder(found, { attached }));
        }),
    }),
    [`ListAttached${title}Policies`]: action(IAM_REQUESTS[`ListAttached${title}Policies`], {
      run: (params, caller) => {
        const { PathPrefix = '/' } = params;
        const { attached } = find(params, caller);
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

function boundaryActions(
  parts: IamParts,
  { change }: HolderAccess<StoredPrincipal>,
  title: 'User' | 'Role',
): QueryActions {
  return {
    [`Put${title}PermissionsBoundary`]: action(IAM_REQUESTS[`Put${title}PermissionsBoundary`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const { PermissionsBoundary: boundary } = params;
          const held = requirePolicy(parts, found.account, boundary);
          return part(
            [...held.compares, unchanged(found)],
            ...held.writes,
            putHolder(found, { boundary }),
          );
        }),
    }),
    [`Delete${title}PermissionsBoundary`]: action(
      IAM_REQUESTS[`Delete${title}PermissionsBoundary`],
      {
        run: (params, caller) =>
          change(params, caller, (found) =>
            part([unchanged(found)], putHolder(found, { boundary: undefined })),
          ),
      },
    ),
  };
}

function tagActions(
  { find, change }: HolderAccess<StoredPrincipal>,
  title: 'User' | 'Role',
): QueryActions {
  return {
    [`Tag${title}`]: action(IAM_REQUESTS[`Tag${title}`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const tags = mergeTags(found.tags, params.Tags);
          return part([unchanged(found)], putHolder(found, { tags }));
        }),
    }),
    [`Untag${title}`]: action(IAM_REQUESTS[`Untag${title}`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const tags = withoutTags(found.tags, params.TagKeys);
          return part([unchanged(found)], putHolder(found, { tags }));
        }),
    }),
    [`List${title}Tags`]: action(IAM_REQUESTS[`List${title}Tags`], {
      run: (params, caller) => tagPage(find(params, caller).tags, params),
    }),
  };
}

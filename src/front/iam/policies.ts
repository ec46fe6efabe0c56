import type { CommitPart } from '../../core/commit.js';
import { LIMITS } from '../../core/limits.js';
import {
  putPrincipal,
  unchanged,
  type StoredPrincipal,
} from '../../iam/directory/principal-records.js';
import { IAM_REQUESTS } from '../../protocol/aws/iam.js';
import type { AwsCaller } from '../aws/service.js';
import {
  checkPolicy,
  encodePolicy,
  limitExceeded,
  requirePolicy,
  mergeTags,
  principalName,
  noSuchEntity,
  part,
  policyLength,
  requirePrincipal,
  type IamParts,
  type PrincipalParams,
  type PrincipalKind,
  withoutTags,
} from './entities.js';
import { getPage, sortedByName, tagPage } from './pagination.js';
import { action, type QueryActions, type QueryResult } from '../aws/query-service.js';

/** Reads and changes the user or role that a request names. */
interface PrincipalAccess {
  readonly kind: PrincipalKind;
  readonly find: (params: PrincipalParams, caller: AwsCaller) => StoredPrincipal;
  /** changes the user or role in one commit, which is retried after a conflict */
  readonly change: (
    params: PrincipalParams,
    caller: AwsCaller,
    to: (find: StoredPrincipal) => CommitPart,
  ) => Promise<QueryResult>;
}

/** The actions on the policies, boundaries and tags of users and roles. */
export function policyActions(parts: IamParts): QueryActions {
  const user = principalAccess(parts, 'user');
  const role = principalAccess(parts, 'role');
  return {
    ...inlineActions(user, 'User'),
    ...inlineActions(role, 'Role'),
    ...attachActions(parts, user, 'User'),
    ...attachActions(parts, role, 'Role'),
    ...boundaryActions(parts, user, 'User'),
    ...boundaryActions(parts, role, 'Role'),
    ...tagActions(user, 'User'),
    ...tagActions(role, 'Role'),
  };
}

function principalAccess(parts: IamParts, kind: PrincipalKind): PrincipalAccess {
  const find = (params: PrincipalParams, { principal }: AwsCaller): StoredPrincipal =>
    requirePrincipal(parts, kind, principal.account, principalName(params));
  return {
    kind,
    find,
    change: async (params, caller, to) => {
      await parts.directory.change(() => to(find(params, caller)));
      return {};
    },
  };
}

/** The UserName or RoleName field of a result. */
const nameField = ({ kind, name }: StoredPrincipal): QueryResult =>
  kind === 'user' ? { UserName: name } : { RoleName: name };

function inlineActions(principals: PrincipalAccess, title: 'User' | 'Role'): QueryActions {
  const { kind, find, change } = principals;
  const missing = (name: string) =>
    noSuchEntity(`The ${kind} policy with name ${name} cannot be found.`);
  return {
    [`Put${title}Policy`]: action(IAM_REQUESTS[`Put${title}Policy`], {
      run: (params, caller) => {
        const { PolicyName: name, PolicyDocument: text } = params;
        checkPolicy(text);
        return change(params, caller, (found) => {
          const others = found.policies.filter((one) => one.name !== name);
          const policies = sortedByName([...others, { name, text }], (one) => one.name);
          checkInlineSize(found, policies);
          return part([unchanged(found)], putPrincipal(found, { policies }));
        });
      },
    }),
    [`Get${title}Policy`]: action(IAM_REQUESTS[`Get${title}Policy`], {
      run: (params, caller) => {
        const found = find(params, caller);
        const policy = found.policies.find(({ name }) => name === params.PolicyName);
        if (!policy) throw missing(params.PolicyName);
        const { name, text } = policy;
        return { ...nameField(found), PolicyName: name, PolicyDocument: encodePolicy(text) };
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
          return part([unchanged(found)], putPrincipal(found, { policies }));
        }),
    }),
  };
}

/** @throws LimitExceededException */
function checkInlineSize(
  { kind, name }: StoredPrincipal,
  policies: readonly { readonly text: string }[],
): void {
  const max =
    kind === 'user' ? LIMITS.iam_user_policies_max_chars : LIMITS.iam_role_policies_max_chars;
  const size = policies.reduce((sum, { text }) => sum + policyLength(text), 0);
  if (size > max)
    throw limitExceeded(`Maximum policy size of ${max} bytes exceeded for ${kind} ${name}`);
}

function attachActions(
  parts: IamParts,
  principals: PrincipalAccess,
  title: 'User' | 'Role',
): QueryActions {
  const { find, change } = principals;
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
            putPrincipal(found, { attached }),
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
          return part([unchanged(found)], putPrincipal(found, { attached }));
        }),
    }),
    [`ListAttached${title}Policies`]: action(IAM_REQUESTS[`ListAttached${title}Policies`], {
      run: (params, caller) => {
        const { PathPrefix = '/' } = params;
        const all = find(params, caller).attached.map((arn) => {
          const [, path = '/', name = arn] = /:policy(\/(?:.*\/)?)([^/]+)$/.exec(arn) ?? [];
          return { arn, path, name };
        });
        const wanted = all.filter(({ path }) => path.startsWith(PathPrefix));
        const sorted = sortedByName(wanted, ({ arn }) => arn);
        const { items, fields } = getPage(sorted, params, ({ arn }) => arn);
        const AttachedPolicies = items.map(({ name, arn }) => ({
          PolicyName: name,
          PolicyArn: arn,
        }));
        return { AttachedPolicies, ...fields };
      },
    }),
  };
}

function boundaryActions(
  parts: IamParts,
  { change }: PrincipalAccess,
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
            putPrincipal(found, { boundary }),
          );
        }),
    }),
    [`Delete${title}PermissionsBoundary`]: action(
      IAM_REQUESTS[`Delete${title}PermissionsBoundary`],
      {
        run: (params, caller) =>
          change(params, caller, (found) =>
            part([unchanged(found)], putPrincipal(found, { boundary: undefined })),
          ),
      },
    ),
  };
}

function tagActions({ find, change }: PrincipalAccess, title: 'User' | 'Role'): QueryActions {
  return {
    [`Tag${title}`]: action(IAM_REQUESTS[`Tag${title}`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const tags = mergeTags(found.tags, params.Tags);
          return part([unchanged(found)], putPrincipal(found, { tags }));
        }),
    }),
    [`Untag${title}`]: action(IAM_REQUESTS[`Untag${title}`], {
      run: (params, caller) =>
        change(params, caller, (found) => {
          const tags = withoutTags(found.tags, params.TagKeys);
          return part([unchanged(found)], putPrincipal(found, { tags }));
        }),
    }),
    [`List${title}Tags`]: action(IAM_REQUESTS[`List${title}Tags`], {
      run: (params, caller) => tagPage(find(params, caller).tags, params),
    }),
  };
}

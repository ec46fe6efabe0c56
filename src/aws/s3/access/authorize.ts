import type { Conditions } from '../../../auth/policies/action-conditions.js';
import { explainDenial, type Authorization } from '../../../auth/policies/denials/denial-advice.js';
import { formatRefusal } from '../../../auth/policies/denial.js';
import {
  evaluate,
  isWithinLimits,
  ownPolicies,
  type DenyReason,
} from '../../../auth/policies/evaluate.js';
import type { Identities, IamIdentity } from '../../../auth/policies/identities.js';
import { cachedPolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import { indexStatements } from '../../../auth/policies/policy-index.js';
import { RequestContext, withConditions } from '../../../auth/policies/request-context.js';
import type { Principal, PrincipalArn } from '../../../auth/principal.js';
import { requireDependent } from '../../../auth/rules/dependent-permissions.js';
import {
  noteRecreated,
  reliesOnPredecessor,
  selectPolicy,
  type BoundPolicy,
} from '../../../auth/rules/recreated-principals.js';
import { S3Error } from '../errors.js';
import { bucketArn, objectArn, type Bucket } from '../records/buckets.js';
import type { S3Caller, S3Request } from '../request.js';
import { isPublic } from './public-policy.js';
import { describeBucketTags, describeCaller, describeRequest, toConditions } from './conditions.js';

/** An unsigned request is like the root of an account that no policy can name. */
export const ANONYMOUS: Principal = {
  arn: 'anonymous' as PrincipalArn,
  type: 'Account',
  partition: 'aws',
  account: 'anonymous',
  names: [],
  root: 'anonymous',
};

export interface AccessParts {
  readonly identities: Identities;
  readonly simulated: () => number;
}

/** One permission that a request needs. */
export interface Permission {
  /** without the prefix `s3:` */
  readonly action: string;
  /** the name of a bucket that does not exist yet, or `*` */
  readonly bucket: Bucket | string;
  readonly key?: string | undefined;
  /** condition keys in addition to those that the request implies */
  readonly conditions?: Conditions | undefined;
}

const NO_IDENTITY: IamIdentity = { policies: [], tags: new Map() };
const NO_POLICY: PolicyDocument = { statements: [], index: indexStatements([]) };
/** The owner's root keeps these, so that no policy can lock it out (API reference). */
const POLICY_ACTION = /^s3:(?:Get|Put|Delete)BucketPolicy$/;

/** @param implied the condition keys that the request's headers and parameters set */
export function buildCheck(
  { identities, simulated }: AccessParts,
  caller: S3Caller,
  permission: Permission,
  implied: () => Conditions,
): Authorization {
  const { principal, origin } = caller;
  const { key, conditions = [] } = permission;
  const action = `s3:${permission.action}`;
  const bucket = typeof permission.bucket === 'string' ? undefined : permission.bucket;
  const name = bucket?.name ?? (permission.bucket as string);
  const identity = principal === ANONYMOUS ? NO_IDENTITY : identities.of(principal);
  const context = () => {
    const region = bucket?.region ?? caller.region ?? 'us-east-1';
    const { account: resourceAccount } = bucket ?? principal;
    const attributes = { principal, identity, identities, resourceAccount, region, origin };
    const global = new RequestContext({ ...attributes, nowMs: simulated() });
    const ofBucket = [
      ...toConditions([['s3:resourceaccount', resourceAccount]]),
      ...describeBucketTags(bucket),
    ];
    const general = withConditions(global, [...ofBucket, ...describeCaller(caller), ...implied()]);
    return withConditions(general, conditions);
  };
  const resource = key === undefined ? bucketArn(name) : objectArn(name, key);
  const policy = bucket && {
    document: selectPolicy(identities, findPolicy(bucket, principal, action), principal),
    account: bucket.account,
    isOptional: true,
  };
  const request = { principal, action, resource, context };
  const resourcePattern = name === '*' ? name : undefined;
  return { request, policies: { ...ownPolicies(identity), resource: policy }, resourcePattern };
}

function findPolicy(bucket: Bucket, principal: Principal, action: string): BoundPolicy {
  if (bucket.policy === undefined) return { document: NO_POLICY };
  const document = cachedPolicy(bucket.policy, 'bucket');
  const isIgnored =
    bucket.account === principal.account
      ? principal.type === 'Account' && POLICY_ACTION.test(action)
      : bucket.publicAccessBlock?.RestrictPublicBuckets && isPublic(document);
  return isIgnored ? { document: NO_POLICY } : { document, principalIds: bucket.principalIds };
}

const checkFor = (s3: AccessParts, request: S3Request, permission: Permission): Authorization =>
  buildCheck(s3, request.caller, permission, () => describeRequest(request));

export function isAllowed(s3: AccessParts, request: S3Request, permission: Permission): boolean {
  const check = checkFor(s3, request, permission);
  s3.identities.observer?.note({ ...check, link: request.id, isOptional: true });
  return evaluate(check.request, check.policies).allowed;
}

/** Whether a request lacks an Allow, but no Deny, boundary or session policy forbids it. */
export function lacksOnlyAllow(
  s3: AccessParts,
  request: S3Request,
  permission: Permission,
): boolean {
  const check = checkFor(s3, request, permission);
  const decision = evaluate(check.request, check.policies);
  if (decision.allowed || decision.kind === 'explicit-deny') return false;
  return isWithinLimits(check.request, check.policies);
}

/**
 * Within the bucket's account, the bucket policy or the caller's own policies must allow the
 * request. From another account, both must.
 * @throws AccessDenied
 */
export function authorize(s3: AccessParts, request: S3Request, permission: Permission): void {
  const check = checkFor(s3, request, permission);
  if (!check.policies.resource && !request.caller.signature) throw new S3Error('AccessDenied');
  s3.identities.observer?.note({ ...check, link: request.id });
  const decision = evaluate(check.request, check.policies);
  notePredecessor(s3, request, permission, check);
  if (!decision.allowed) throw refuse(request, check, decision);
}

/** Notes if the bucket policy allows a request only by the name of a deleted principal. */
function notePredecessor(
  { identities }: AccessParts,
  request: S3Request,
  { bucket }: Permission,
  check: Authorization,
): void {
  if (typeof bucket === 'string' || !bucket.principalIds) return;
  const { principal, action } = check.request;
  const bound = findPolicy(bucket, principal, action);
  if (reliesOnPredecessor(identities, bound, check))
    noteRecreated(identities, request, 'bucket policy');
}

/** Unlike `authorize`, it refuses only if the rule is enforced. */
export function requireOwnershipPermission(s3: AccessParts, request: S3Request): void {
  const permission = { action: 'PutBucketOwnershipControls', bucket: request.bucket };
  requireDependent(
    s3.identities,
    { ...request, action: 'CreateBucket' },
    {
      rule: 'ownership-permission',
      checks: [{ ...checkFor(s3, request, permission), link: request.id }],
      refuse: (check, reason) => refuse(request, check, reason),
    },
  );
}

function refuse(request: S3Request, check: Authorization, reason: DenyReason): S3Error {
  const { resource } = check.policies;
  // AWS tells other accounts nothing about the policies
  const isOwn = !resource || resource.account === request.caller.principal.account;
  const message = isOwn ? formatS3Denial(check, reason) : undefined;
  const denial = request.caller.signature && explainDenial([check]);
  return new S3Error('AccessDenied', message, { denial });
}

/** Unlike other services, S3 puts the resource in quotes. */
export const formatS3Denial = ({ request }: Authorization, reason: DenyReason): string =>
  formatRefusal(request, `on resource: "${request.resource}"`, reason);

/** The denial of an action that a setting of the bucket blocks, whatever the policies allow. */
export function blocked({ caller }: S3Request, action: string, arn: string, why: string): S3Error {
  const opening = `User: ${caller.principal.arn} is not authorized to perform: s3:${action}`;
  const message = `${opening} on resource: "${arn}" because ${why}`;
  return new S3Error('AccessDenied', message, { denial: { reason: message, fixes: [] } });
}

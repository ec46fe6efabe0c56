import { KeyspanError } from '../../core/errors.js';
import { isTestAccountKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { formatArn, lastPart } from '../../core/arn.js';
import type { Call } from '../../core/call.js';
import {
  getActionConditions,
  type Conditions,
  type Tag,
} from '../../auth/policies/action-conditions.js';
import { DeniedError, explainDenial } from '../../auth/policies/denials/denial-advice.js';
import { formatDenial } from '../../auth/policies/denial.js';
import { denyImplicitly, evaluate, ownPolicies } from '../../auth/policies/evaluate.js';
import { cachedPolicy } from '../../auth/policies/policy-document.js';
import type { StoredRole } from '../../auth/directory/principal-records.js';
import { parsePrincipal, readPrincipal, type PrincipalSession } from '../../auth/principal.js';
import { on, TAGS } from '../../auth/policies/service-authorization.js';
import { isKitKeyId } from '../../auth/callers/role-keys.js';
import type { SessionCredentials, Sessions } from '../../auth/callers/sessions.js';
import {
  noteRecreated,
  reliesOnPredecessor,
  selectPolicy,
} from '../../auth/rules/recreated-principals.js';
import type { RuledRequest } from '../../auth/enforcement.js';
import { localizeParams } from '../../auth/rules/partitions.js';
import {
  integer,
  list,
  pattern,
  required,
  string,
  structure,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import { accessRequest } from '../../auth/policies/account-access.js';
import type { AwsCaller } from '../endpoint/service.js';
import { isPolicyArn, requirePolicy, tagProblem, type IamParts } from './entities.js';
import { parseIdentityPolicy } from '../../auth/rules/identity-policies.js';
import type { QueryResult } from './query-service.js';
import * as field from './fields.js';

export interface StsParts extends IamParts {
  readonly sessions: Sessions;
  /**
   * whether an account root may assume roles with any key. AWS forbids it, but it is needed with
   * `--auth any`, where every caller is root
   */
  readonly rootMayAssume: boolean;
}

/** AWS's pattern; its last range covers all planes after the first. */
const ARN = string({
  min: 20,
  max: 2_048,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u007E\\u0085\\u00A0-\\uD7FF\\uE000-\\uFFFD]+'),
});
export const MFA_DEVICE = {
  SerialNumber: string({ min: 9, max: 256, pattern: pattern('[\\w+=/:,.@-]*') }),
  TokenCode: string({ min: 6, max: 6, pattern: pattern('[\\d]*'), unlogged: true }),
};
export const TOKEN_SIZE = {
  MinimumSessionTokenSize: integer({ min: 0, max: LIMITS.session_token_max_bytes }),
};
const NAME = pattern('[\\w+=,.@-]*');

export const ASSUME_ROLE_FIELDS = {
  RoleArn: required(ARN),
  RoleSessionName: required(string({ min: 2, max: 64, pattern: NAME })),
  PolicyArns: list(structure({ arn: ARN })),
  Policy: string({
    min: 1,
    max: 2_048,
    pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+'),
  }),
  DurationSeconds: integer({ min: 900, max: 43_200 }),
  Tags: field.TAGS,
  TransitiveTagKeys: field.TAG_KEYS,
  ExternalId: string({ min: 2, max: 1_224, pattern: pattern('[\\w+=,.@:\\/-]*'), unlogged: true }),
  ...MFA_DEVICE,
  SourceIdentity: string({ min: 2, max: 256, pattern: NAME }),
  ...TOKEN_SIZE,
};
type Params = ParamsOf<typeof ASSUME_ROLE_FIELDS>;

/** Also applies to TagSession and SetSourceIdentity, because trust policies name them together. */
export const ASSUME_ROLE_ACCESS = on.role(
  ...TAGS,
  'sts:ExternalId',
  'sts:RoleSessionName',
  'sts:SourceIdentity',
  'sts:TransitiveTagKeys',
);

export const HOUR_SECONDS = 3_600;

export async function assumeRole(
  parts: StsParts,
  params: Params,
  caller: AwsCaller,
  call: Call,
): Promise<QueryResult> {
  const { RoleArn, RoleSessionName, DurationSeconds = HOUR_SECONDS } = params;
  refuseMfa(params);
  const attributes = computeSessionAttributes(params, caller.principal.session);
  const request = { caller, call };
  const role = authorized(parts, params, request, { role: roleAt(parts, RoleArn), attributes });
  checkDuration(DurationSeconds, role, caller);
  const policyArns = sessionPolicies(parts, params, request, role);
  const arn = formatArn('sts', '', role.account, `assumed-role/${role.name}/${RoleSessionName}`);
  const { tags, transitive, sourceIdentity } = attributes;
  const credentials = parts.sessions.issue({
    principal: parsePrincipal(arn),
    session: {
      of: role.id,
      policies: params.Policy === undefined ? [] : [params.Policy],
      policyArns,
      tags: new Map(tags.map(({ key, value }) => [key, value])),
      transitive,
      sourceIdentity,
    },
    durationSeconds: DurationSeconds,
    minimumTokenBytes: params.MinimumSessionTokenSize,
  });
  const hasPackedParts = params.Policy !== undefined || policyArns.length > 0 || tags.length > 0;
  return {
    ...describeCredentials(credentials),
    PackedPolicySize: hasPackedParts ? measureUtilization(credentials) : undefined,
    AssumedRoleUser: { AssumedRoleId: `${role.id}:${RoleSessionName}`, Arn: arn },
    SourceIdentity: sourceIdentity,
  };
}

/**
 * The tags and source identity of a session, taken from the request or inherited from the calling
 * session.
 */
interface SessionAttributes {
  readonly tags: readonly Tag[];
  /** the keys of the tags that chained sessions inherit */
  readonly transitive: readonly string[];
  readonly sourceIdentity: string | undefined;
}

/**
 * Computes the new session's attributes. See the IAM user guide: "Chaining roles with session tags"
 * and "Monitor and control actions taken with assumed roles".
 * @throws InvalidParameterValue, ValidationException
 */
function computeSessionAttributes(
  { Tags = [], TransitiveTagKeys = [], ...params }: Params,
  session?: PrincipalSession,
): SessionAttributes {
  const inherited = transitiveTags(session);
  const names = lowerCase(Tags.map(({ Key }) => Key));
  const passedOn = lowerCase(TransitiveTagKeys);
  const problem =
    tagProblem(names) ??
    (inherited.some(({ key }) => [...names, ...passedOn].includes(key.toLowerCase()))
      ? "One of the specified transitive tag keys can't be set because it conflicts with a " +
        'transitive tag key from the calling session.'
      : passedOn.some((key) => !names.includes(key))
        ? 'The specified transitive tag key must be included in the requested tags.'
        : undefined);
  if (problem !== undefined) throw new KeyspanError('InvalidParameterValue', problem);
  const given = Tags.map(({ Key: key, Value: value }) => ({ key, value }));
  const tags = [...inherited, ...given];
  if (tags.length > LIMITS.iam_tags_max) throw new KeyspanError('PackedPolicyTooLarge');
  const isPassedOn = ({ key }: Tag): boolean => passedOn.includes(key.toLowerCase());
  const transitive = [...inherited, ...given.filter(isPassedOn)].map(({ key }) => key);
  return { tags, transitive, sourceIdentity: resolveSourceIdentity(params, session) };
}

const lowerCase = (keys: readonly string[]): string[] => keys.map((key) => key.toLowerCase());

function transitiveTags({ tags, transitive = [] }: Partial<PrincipalSession> = {}): Tag[] {
  return transitive.flatMap((key) => {
    const value = tags?.get(key);
    return value === undefined ? [] : [{ key, value }];
  });
}

function resolveSourceIdentity(
  { SourceIdentity: given }: Pick<Params, 'SourceIdentity'>,
  session: PrincipalSession | undefined,
): string | undefined {
  const set = session?.sourceIdentity;
  if (set === undefined || given === undefined || set === given) return set ?? given;
  const message = 'The source identity is already set for this assume role session';
  throw new KeyspanError('ValidationException', message);
}

/** Rejects any MFA code, because Keyspan has no MFA devices. */
export function refuseMfa({ SerialNumber, TokenCode }: ParamsOf<typeof MFA_DEVICE>): void {
  if (SerialNumber === undefined && TokenCode === undefined) return;
  const message = 'MultiFactorAuthentication failed with invalid MFA one time pass code. ';
  throw new DeniedError('AccessDeniedException', message);
}

/**
 * Finds the role whose ARN, including the path, is exactly this one.
 * @throws ValidationException if it is not a role ARN
 */
function roleAt({ directory }: IamParts, arn: string): StoredRole | undefined {
  const principal = readPrincipal(arn);
  if (principal?.type !== 'Role') {
    throw new KeyspanError('ValidationException', `${arn.slice(0, 256)} is invalid`);
  }
  const role = directory.role(principal.account, lastPart(arn));
  return role?.arn === arn ? role : undefined;
}

/** The requested role, if it exists, and the attributes of the new session. */
interface SessionRequest {
  readonly role: StoredRole | undefined;
  readonly attributes: SessionAttributes;
}

const ROOT_REFUSAL =
  'Roles may not be assumed by root accounts. Use the access key of an IAM user, or the one from ' +
  'keyspan env or a test kit.';

/** The keys that Keyspan hands out are a root's, but stand for the user or role of a real job. */
function hasHandedOutKey({ directory }: StsParts, { credentials }: AwsCaller): boolean {
  const id = credentials?.accessKeyId ?? '';
  return directory.keys.isInitial(id) || isKitKeyId(id) || isTestAccountKeyId(id);
}

/**
 * Evaluates the trust policy, and also the caller's identity-based policies if the role is in
 * another account or trusts only the account. An unknown role gets the same error as one that the
 * caller may not assume.
 * @throws AccessDeniedException
 */
function authorized(
  parts: StsParts,
  params: Params,
  { caller, call }: { readonly caller: AwsCaller; readonly call: Call },
  wanted: SessionRequest,
): StoredRole {
  const { principal } = caller;
  if (principal.type === 'Account' && !parts.rootMayAssume && !hasHandedOutKey(parts, caller)) {
    throw new DeniedError('AccessDeniedException', ROOT_REFUSAL);
  }
  const identity = parts.directory.of(principal);
  const { role, attributes } = wanted;
  const access = { identities: parts.directory, simulated: parts.simulated };
  const conditions = (): Conditions => conditionsFor(params, wanted);
  // inherited tags need the same permissions as tags in the request
  const actions = ['sts:AssumeRole'];
  if (attributes.tags.length > 0) actions.push('sts:TagSession');
  if (attributes.sourceIdentity !== undefined) actions.push('sts:SetSourceIdentity');
  const resource = params.RoleArn;
  if (!role) {
    const refused = { principal, action: 'sts:AssumeRole', resource };
    const message = formatDenial(refused, denyImplicitly('resource-based policy'));
    throw new DeniedError('AccessDeniedException', message, `There is no role ${resource}.`);
  }
  const trust = { document: cachedPolicy(role.trust, 'trust'), principalIds: role.principalIds };
  const document = selectPolicy(parts.directory, trust, principal);
  const policies = { ...ownPolicies(identity), resource: { document, account: role.account } };
  const checks = actions.map((action) => ({
    request: accessRequest(access, { action, resource, conditions }, caller),
    policies,
  }));
  for (const check of checks) parts.directory.observer?.note({ ...check, link: call.requestId });
  if (checks.some((check) => reliesOnPredecessor(parts.directory, trust, check))) {
    noteRecreated(parts.directory, { caller, call }, 'trust policy');
  }
  for (const { request } of checks) {
    const decision = evaluate(request, policies);
    if (decision.allowed) continue;
    const message = formatDenial(request, decision);
    throw new DeniedError('AccessDeniedException', message, explainDenial(checks));
  }
  return role;
}

const conditionsFor = (
  { ExternalId, RoleSessionName }: Params,
  { role, attributes }: SessionRequest,
): Conditions =>
  getActionConditions(ASSUME_ROLE_ACCESS, {
    resourceTags: role?.tags,
    requestTags: attributes.tags,
    externalId: ExternalId,
    roleSessionName: RoleSessionName,
    sourceIdentity: attributes.sourceIdentity,
    transitiveTagKeys: attributes.transitive,
  });

/** @throws ValidationException */
function checkDuration(seconds: number, role: StoredRole, { principal }: AwsCaller): void {
  const isChained = principal.type === 'AssumedRole';
  const message =
    isChained && seconds > HOUR_SECONDS
      ? 'The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by ' +
        'role chaining'
      : seconds > role.maxSessionSeconds
        ? 'The requested DurationSeconds exceeds the MaxSessionDuration set for this role.'
        : undefined;
  if (message !== undefined) throw new KeyspanError('ValidationException', message);
}

/**
 * Checks the session policies.
 * @returns the ARNs of the managed policies
 * @throws ValidationException, NoSuchEntity, MalformedPolicyDocumentException
 */
function sessionPolicies(
  parts: StsParts,
  params: Params,
  request: RuledRequest,
  role: StoredRole,
): string[] {
  const arns = (params.PolicyArns ?? []).flatMap(
    ({ arn: PolicyArn }) =>
      localizeParams(parts.directory, request.call, { PolicyArn }).PolicyArn ?? [],
  );
  const max = LIMITS.iam_attached_policies_max;
  if (arns.length > max) {
    throw new KeyspanError('ValidationException', `A session can have at most ${max} PolicyArns.`);
  }
  for (const arn of arns) {
    if (!isPolicyArn(arn))
      throw new KeyspanError('ValidationException', `ARN ${arn} is not valid.`);
    requirePolicy(parts, role.account, arn);
  }
  if (params.Policy !== undefined) parseIdentityPolicy(parts, request, params.Policy);
  return arns;
}

export const describeCredentials = (credentials: SessionCredentials): QueryResult => ({
  Credentials: {
    AccessKeyId: credentials.accessKeyId,
    SecretAccessKey: credentials.secretAccessKey,
    SessionToken: credentials.sessionToken,
    Expiration: new Date(credentials.expiresAtMs),
  },
  SessionTokenSize: credentials.sessionToken.length,
  SessionTokenUtilization: measureUtilization(credentials),
});

/** The token's size as a percentage of the largest one. */
const measureUtilization = ({ sessionToken }: SessionCredentials): number =>
  Math.min(100, Math.ceil((100 * sessionToken.length) / LIMITS.session_token_max_bytes));

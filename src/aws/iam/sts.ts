import { KeyspanError } from '../../core/errors.js';
import { DeniedError } from '../../auth/policies/denial-advice.js';
import { STS_REQUESTS, type StsParams } from '../../protocol/aws/sts.js';
import {
  assumeRole,
  describeCredentials,
  HOUR_SECONDS,
  refuseMfa,
  type StsParts,
} from './assume-role.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import type { AuditOptions } from '../endpoint/audited-operations.js';
import {
  action,
  queryService,
  type QueryActions,
  type QueryResult,
} from '../endpoint/query-service.js';

const SESSION_TOKEN_SECONDS = 43_200;

/** AWS Security Token Service (2011-06-15). */
export const stsService = (parts: StsParts, options: AuditOptions): AwsOperations =>
  queryService({
    ...options,
    name: 'sts',
    actions: stsActions(parts),
    access: (name, params) => [
      { action: `sts:${name}`, resource: roleIn(params) ?? '*', conditions: () => [] },
    ],
    identities: parts.directory,
    simulated: parts.simulated,
  });

const roleIn = ({ RoleArn }: { readonly RoleArn?: string }): string | undefined => RoleArn;

const stsActions = (parts: StsParts): QueryActions => ({
  GetCallerIdentity: action(STS_REQUESTS.GetCallerIdentity, {
    // always allowed, regardless of policies (AWS STS API, GetCallerIdentity)
    isOpen: true,
    run: (_params, { principal }) => ({
      UserId: parts.directory.of(principal).userId ?? principal.account,
      Account: principal.account,
      Arn: principal.arn,
    }),
  }),
  AssumeRole: action(STS_REQUESTS.AssumeRole, {
    // `assumeRole` evaluates the trust policy
    isOpen: true,
    run: (params, caller) => assumeRole(parts, params, caller),
  }),
  GetSessionToken: action(STS_REQUESTS.GetSessionToken, {
    isOpen: true,
    run: (params, caller) => getSessionToken(parts, params, caller),
  }),
  GetAccessKeyInfo: action(STS_REQUESTS.GetAccessKeyInfo, {
    run: ({ AccessKeyId }) => {
      const key = parts.directory.keys.stored(AccessKeyId)?.value;
      if (key) return { Account: key.principal.account };
      throw new KeyspanError('ValidationException', 'Access key ID is not valid.');
    },
  }),
});

function getSessionToken(
  parts: StsParts,
  params: StsParams<'GetSessionToken'>,
  { principal }: AwsCaller,
): QueryResult {
  refuseMfa(params);
  const of = parts.directory.findId(principal);
  if (principal.session || principal.type === 'AssumedRole' || of === undefined) {
    const message = 'Cannot call GetSessionToken with session credentials';
    throw new DeniedError('AccessDeniedException', message);
  }
  // sessions of an account root last at most an hour (AWS STS API, GetSessionToken)
  const isRoot = principal.type === 'Account';
  const { DurationSeconds = isRoot ? HOUR_SECONDS : SESSION_TOKEN_SECONDS } = params;
  const credentials = parts.sessions.issue({
    principal,
    session: { of, policies: [], policyArns: [], tags: new Map() },
    durationSeconds: isRoot ? Math.min(DurationSeconds, HOUR_SECONDS) : DurationSeconds,
  });
  return { Credentials: describeCredentials(credentials) };
}

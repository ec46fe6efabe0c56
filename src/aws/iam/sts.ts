import { KeyspanError } from '../../core/errors.js';
import { DeniedError } from '../../auth/policies/denials/denial-advice.js';
import { on } from '../../auth/policies/service-authorization.js';
import { integer, pattern, required, string } from '../../protocol/aws/shapes.js';
import {
  ASSUME_ROLE_ACCESS,
  ASSUME_ROLE_FIELDS,
  assumeRole,
  describeCredentials,
  HOUR_SECONDS,
  MFA_DEVICE,
  refuseMfa,
  TOKEN_SIZE,
  type StsParts,
} from './assume-role.js';
import type { AwsOperations } from '../endpoint/service.js';
import type { AuditOptions } from '../endpoint/audited-operations.js';
import { action, queryService, type QueryActions } from './query-service.js';

const SESSION_TOKEN_SECONDS = 43_200;

/** AWS Security Token Service (2011-06-15). */
export const stsService = (parts: StsParts, options: AuditOptions): AwsOperations =>
  queryService({
    ...options,
    name: 'sts',
    actions: STS_ACTIONS,
    parts,
    access: (name, params) => [
      { action: `sts:${name}`, resource: roleIn(params) ?? '*', conditions: () => [] },
    ],
    identities: parts.directory,
    simulated: parts.simulated,
  });

const roleIn = ({ RoleArn }: { readonly RoleArn?: string }): string | undefined => RoleArn;

const OPEN = { ...on.everything, isOpen: true } as const;

export const STS_ACTIONS: QueryActions<StsParts> = {
  // always allowed, regardless of policies (AWS STS API, GetCallerIdentity)
  GetCallerIdentity: action({
    request: {},
    access: OPEN,
    run: (parts, _params, { principal }) => ({
      UserId: parts.directory.of(principal).userId ?? principal.account,
      Account: principal.account,
      Arn: principal.arn,
    }),
  }),
  // `assumeRole` evaluates the trust policy
  AssumeRole: action({
    request: ASSUME_ROLE_FIELDS,
    access: { ...ASSUME_ROLE_ACCESS, isOpen: true },
    run: assumeRole,
  }),
  GetSessionToken: action({
    request: { DurationSeconds: integer({ min: 900, max: 129_600 }), ...MFA_DEVICE, ...TOKEN_SIZE },
    access: OPEN,
    run: (parts, params, { principal }) => {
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
        minimumTokenBytes: params.MinimumSessionTokenSize,
      });
      return describeCredentials(credentials);
    },
  }),
  GetAccessKeyInfo: action({
    // AWS demands 16 characters, but a seeded key may have a shorter id
    request: { AccessKeyId: required(string({ min: 3, max: 128, pattern: pattern('[\\w]*') })) },
    access: on.everything,
    run: (parts, { AccessKeyId }) => {
      const key = parts.directory.keys.stored(AccessKeyId)?.value;
      if (key) return { Account: key.principal.account };
      throw new KeyspanError('ValidationException', 'Access key ID is not valid.');
    },
  }),
};

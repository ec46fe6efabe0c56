import {
  AuditedService,
  type ServiceRequest,
  type ServiceSteps,
} from '../../audit/audited-service.js';
import type { Events } from '../../audit/events.js';
import type { Logger } from '../../core/logs/log.js';
import { findUserId, type Identities } from '../../auth/policies/identities.js';
import { findApiByName, translateError } from './query-dialects.js';
import { publicError } from './response.js';
import type { AwsCaller, AwsOperations } from './service.js';

/** The steps that each AWS service defines. */
export interface OperationSteps<R extends ServiceRequest> extends Pick<
  ServiceSteps<AwsCaller, R, object>,
  'service' | 'isKnown' | 'parse' | 'authorize' | 'run' | 'reason' | 'findCluster'
> {
  /** the endpoint's name in audit lines */
  readonly door: string;
  readonly findResultFields?: AwsOperations['findResultFields'];
  /** if absent, internal errors become InternalFailure */
  readonly publicError?: ((error: unknown) => Error) | undefined;
}

export interface AuditOptions {
  readonly events: Events;
  readonly log: Logger;
}

/** Read-only actions, as CloudTrail classifies them. */
const READ_ONLY = /^(?:Describe|Filter|Get|List|Lookup)/;

/** Wraps a service's operations with authorization and an audit line for each request. */
export function auditedOperations<R extends ServiceRequest>(
  { door, findResultFields, ...steps }: OperationSteps<R>,
  { identities, events, log }: AuditOptions & { readonly identities?: Identities | undefined },
): AwsOperations {
  const api = findApiByName(steps.service);
  const service = new AuditedService<AwsCaller, R, object>(
    {
      publicError: (error) => publicError(error),
      nameError: api && ((code) => translateError(api, code)[0]),
      isReadOnly: (action) => READ_ONLY.test(action),
      principalId: ({ principal }) => identities && findUserId(identities, principal),
      ...steps,
    },
    { events, log },
  );
  return { ...operationsAt(door, service), findResultFields };
}

/** Adapts a service to the AWS endpoint. */
export const operationsAt = (
  door: string,
  service: Pick<AuditedService<AwsCaller, ServiceRequest, object>, 'perform' | 'auditFault'>,
): AwsOperations => ({
  perform: (action, params, caller, call, encoding = 'json') =>
    service.perform(action, params, encoding, caller, call, door),
  auditFault: (request) => service.auditFault(request, door),
});

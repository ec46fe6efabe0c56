import type { ServiceRequest } from '../../audit/audited-service.js';
import type { ClusterHsm } from '../../cluster/records/cluster-records.js';
import type { AccountRegion } from '../../cluster/records/subnets.js';
import type { Call } from '../../core/call.js';
import { isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { missingAction } from '../codecs/missing-action.js';
import { getPlan, parseStructure } from '../codecs/parser.js';
import type { Fields, ParamsOf } from '../../protocol/aws/shapes.js';
import type { UseAnswer } from '../../protocol/aws/use-answer.js';
import type { ObservedAuthorization } from '../../auth/policies/permission-observer.js';
import {
  authorize,
  type AccessParts,
  type Permission,
} from '../../auth/policies/account-access.js';
import type { AwsAction } from '../endpoint/action.js';
import { auditedOperations, type AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import type { Store } from '../../store/store.js';
import type { LogHosts } from './log-host.js';

/** The dependencies of CloudWatch Logs and CloudTrail. */
export interface LogParts extends AccessParts {
  /** real time, in milliseconds since 1970 */
  readonly real: () => number;
  readonly store: Store;
  readonly hosts: () => LogHosts;
  /** the HSMs that the clusters of an account and region have, or once had */
  readonly listHsms: (scope: AccountRegion) => Promise<readonly ClusterHsm[]>;
  /** finds a KMS key by its ARN, or by that of an alias */
  readonly examineKey: (
    arn: string,
    request: { caller: AwsCaller; call: Call; groupArn: string },
  ) => ExaminedKey | undefined;
}

/** A key, with the decisions on the calls that Logs makes with it for one group. */
export interface ExaminedKey extends Pick<UseAnswer, 'answer' | 'calls'> {
  readonly spec: string;
  readonly state: string;
  readonly callerNeeds: readonly ObservedAuthorization[];
}

/** Lists the permissions that a request needs, which may depend on a group's tags. */
type LogAccess<P> = (
  parts: LogParts,
  params: P,
  caller: AwsCaller,
) => Permission[] | Promise<Permission[]>;

/** An action, with its fields from AWS's model. */
export type LogAction<P = never> = AwsAction<LogParts, P, LogAccess<P>, Promise<object>>;
export type LogActions = Readonly<Record<string, LogAction>>;

/** Defines an action whose parameters are typed from its fields. */
export const action = <Request extends Fields>(
  declared: { readonly request: Request } & NoInfer<LogAction<ParamsOf<Request>>>,
): LogAction => declared;

interface LogService {
  readonly service: 'logs' | 'cloudtrail';
  readonly title: string;
  readonly actions: LogActions;
  /** its error for a parameter that violates the model */
  readonly invalid: ErrorCode;
  /** whether that error quotes the value, as it does by default */
  readonly isQuoting?: boolean;
  /** its own checks, which come before those of the model */
  readonly checkFirst?: (given: unknown) => void;
}

interface Request extends ServiceRequest {
  readonly declared: LogAction;
  /** typed `never` so that the action's functions, whose fields parsed them, accept them */
  readonly params: never;
  readonly caller: AwsCaller;
  readonly call: Call;
}

export function createLogService(
  definition: LogService,
  options: LogParts & AuditOptions,
): AwsOperations {
  const { service, actions } = definition;
  let running = 0;
  return auditedOperations<Request>(
    {
      service,
      door: 'aws',
      isKnown: (name) => Object.hasOwn(actions, name),
      findResultFields: (name) => actions[name]?.response,
      parse: (arrival, given) => ({
        ...parse(definition, arrival.action, given),
        caller: arrival.caller,
        call: arrival.call,
      }),
      authorize: async ({ declared, params, caller }) =>
        authorize(options, await declared.access(options, params, caller), caller),
      run: async ({ declared, params, caller, call }) => {
        if (running >= LIMITS.log_requests_max) {
          throw new KeyspanError('ThrottlingException', 'Rate exceeded');
        }
        running += 1;
        return await declared.run(options, params, caller, call).finally(() => (running -= 1));
      },
    },
    options,
  );
}

function parse(
  { title, actions, invalid, isQuoting = true, checkFirst }: LogService,
  name: string,
  given: unknown,
): Omit<Request, 'caller' | 'call'> {
  const declared = Object.hasOwn(actions, name) ? actions[name] : undefined;
  if (!declared) {
    const known = Object.keys(actions).join(', ');
    throw missingAction(name, `Of ${title}, it has only ${known}.`);
  }
  checkFirst?.(given);
  try {
    const plan = getPlan(declared.request);
    const params = parseStructure(plan, given ?? {}, 'json', { isQuoting }) as never;
    return { declared, params, rules: { logs: Object.keys(declared.request) } };
  } catch (error) {
    throw isKeyspanError(error, 'ValidationException')
      ? new KeyspanError(invalid, error.message)
      : error;
  }
}

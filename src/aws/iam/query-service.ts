import type { ServiceRequest } from '../../audit/audited-service.js';
import type { Identities } from '../../auth/policies/identities.js';
import type { ActionAccess } from '../../auth/policies/service-authorization.js';
import { localizeParams } from '../../auth/rules/partitions.js';
import { missingAction } from '../codecs/missing-action.js';
import { parseStructure, getPlan } from '../codecs/parser.js';
import { queryFields, type QueryParameters } from '../codecs/query.js';
import type { XmlValue } from '../../core/text/xml.js';
import type { Fields, ParamsOf } from '../../protocol/aws/shapes.js';
import type { Call } from '../../core/call.js';
import { authorize, type Permission } from '../../auth/policies/account-access.js';
import type { AwsAction } from '../endpoint/action.js';
import {
  auditedOperations,
  type AuditOptions,
  type OperationSteps,
} from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';

/** The fields of a result; empty if the action has none. */
export type QueryResult = Readonly<Record<string, XmlValue>>;

/** An action of IAM or STS. */
type QueryAction<Parts, P = never> = AwsAction<
  Parts,
  P,
  ActionAccess,
  QueryResult | Promise<QueryResult>
>;
export type QueryActions<Parts> = Readonly<Record<string, QueryAction<Parts>>>;

/** Applies ParamsOf to each field table in a union. */
type ParamsOfEach<M> = M extends Fields ? ParamsOf<M> : never;

/** Defines an action whose parameters are typed from its fields. */
export const action = <Request extends Fields, Parts>(
  declared: { readonly request: Request } & QueryAction<Parts, NoInfer<ParamsOfEach<Request>>>,
): QueryAction<Parts> => declared;

export interface QueryServiceOptions<Parts> extends AuditOptions {
  /** the prefix of its actions in policies and audit lines */
  readonly name: 'iam' | 'sts';
  readonly actions: QueryActions<Parts>;
  readonly parts: Parts;
  /**
   * Returns all permissions that a request needs. The first one names the resource for the audit
   * line.
   */
  readonly access: (
    action: string,
    params: object,
    caller: AwsCaller,
  ) => readonly [Permission, ...Permission[]];
  readonly identities: Identities;
  /** simulated time in milliseconds since 1970 */
  readonly simulated: () => number;
  /** @throws KeyspanError for a caller that may not use the service at all */
  readonly admit?: ((caller: AwsCaller) => void) | undefined;
}

interface Request<Parts> extends ServiceRequest {
  readonly found: QueryAction<Parts>;
  readonly permissions: readonly Permission[];
  readonly caller: AwsCaller;
  readonly call: Call;
}

/** Creates a Query protocol service. Its operations expect QueryParameters as params. */
export function queryService<Parts>(options: QueryServiceOptions<Parts>): AwsOperations {
  const { name: service, actions, parts, access, admit } = options;
  const find = (name: string): QueryAction<Parts> | undefined =>
    Object.hasOwn(actions, name) ? actions[name] : undefined;
  // IAM's validation errors do not quote the invalid value
  const isQuoting = service !== 'iam';
  const steps: OperationSteps<Request<Parts>> = {
    service,
    door: 'aws',
    isKnown: (name) => find(name) !== undefined,
    parse: ({ action: name, caller, call }, parameters) => {
      const found = find(name);
      if (!found) throw missingAction(name);
      admit?.(caller);
      const given = queryFields(found.request, parameters as QueryParameters);
      const parsed = parseStructure(getPlan(found.request), given, 'json', { isQuoting });
      const params = localizeParams(options.identities, call, parsed);
      const permissions = access(name, params, caller);
      const [{ resource }] = permissions;
      return {
        found,
        params,
        permissions,
        resource: resource === '*' ? undefined : resource,
        caller,
        call,
      };
    },
    authorize: ({ found, permissions, caller }) => {
      if (!found.access.isOpen) authorize(options, permissions, caller);
    },
    // the cast is safe, because the parameters were parsed with this action's fields
    run: async ({ found, params, caller, call }) =>
      await found.run(parts, params as never, caller, call),
  };
  return auditedOperations(steps, options);
}

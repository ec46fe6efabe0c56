import type { ServiceRequest } from '../../audit/audited-service.js';
import { KeyspanError } from '../../core/errors.js';
import type { Identities } from '../../auth/policies/identities.js';
import { parseStructure, getPlan } from '../../protocol/aws/parser.js';
import { queryFields, type QueryParameters, type XmlValue } from '../../protocol/aws/query.js';
import type { Fields, ParamsOf } from '../../protocol/aws/shapes.js';
import { authorize, type Permission } from './account-access.js';
import { auditedOperations, type AuditOptions, type OperationSteps } from './audited-operations.js';
import type { AwsCaller, AwsOperations } from './service.js';

/** The fields of a result; empty if the action has none. */
export type QueryResult = Readonly<Record<string, XmlValue>>;

/** An action of a Query protocol service. */
export interface QueryAction<P = unknown> {
  readonly fields: Fields;
  /** whether the action authorizes its callers itself */
  readonly isOpen?: boolean | undefined;
  readonly run: (params: P, caller: AwsCaller) => QueryResult | Promise<QueryResult>;
}
export type QueryActions = Readonly<Record<string, QueryAction>>;

/** Applies ParamsOf to each field table in a union. */
type ParamsOfEach<M> = M extends Fields ? ParamsOf<M> : never;

/** Defines an action whose `run` parameters are typed from its fields. */
export function action<M extends Fields>(
  fields: M,
  parts: Omit<QueryAction<ParamsOfEach<M>>, 'fields'>,
): QueryAction {
  // the cast is safe, because `run` only gets parameters that were parsed with these fields
  return { fields, ...parts } as unknown as QueryAction;
}

export interface QueryServiceOptions extends AuditOptions {
  /** the prefix of its actions in policies and audit lines */
  readonly name: 'iam' | 'sts';
  readonly actions: QueryActions;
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

interface Request extends ServiceRequest {
  readonly found: QueryAction;
  readonly permissions: readonly Permission[];
  readonly caller: AwsCaller;
}

/** Creates a Query protocol service. Its operations expect QueryParameters as params. */
export function queryService(options: QueryServiceOptions): AwsOperations {
  const { name: service, actions, access, admit } = options;
  const find = (name: string): QueryAction | undefined =>
    Object.hasOwn(actions, name) ? actions[name] : undefined;
  // IAM's validation errors do not quote the invalid value
  const isQuoting = service !== 'iam';
  const steps: OperationSteps<Request> = {
    service,
    door: 'aws',
    isKnown: (name) => find(name) !== undefined,
    parse: ({ action: name, caller }, parameters) => {
      const found = find(name);
      if (!found) {
        const message = `Could not find operation ${name.slice(0, 128)}`;
        throw new KeyspanError('UnknownOperationException', message);
      }
      admit?.(caller);
      const given = queryFields(found.fields, parameters as QueryParameters);
      const params = parseStructure(getPlan(found.fields), given, 'json', { isQuoting });
      const permissions = access(name, params, caller);
      const [{ resource }] = permissions;
      return {
        found,
        params,
        permissions,
        resource: resource === '*' ? undefined : resource,
        caller,
      };
    },
    authorize: ({ found, permissions, caller }) => {
      if (!found.isOpen) authorize(options, permissions, caller);
    },
    run: async ({ found, params, caller }) => await found.run(params, caller),
  };
  return auditedOperations(steps, options);
}

import type { ServiceRequest } from '../../audit/audited-service.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { Call } from '../../core/call.js';
import {
  requireClusterPermission,
  requireNetworkPermissions,
} from '../../auth/rules/dependent-permissions.js';
import { localizeParams } from '../../auth/rules/partitions.js';
import { getPlan, parseStructure } from '../codecs/parser.js';
import { publicError } from '../endpoint/response.js';
import { auditedOperations, type AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { authorizeRequest, getResourceArn, locateInNetwork } from './access.js';
import { BACKUP_ACTIONS } from './backups.js';
import { CLUSTER_ACTIONS } from './clusters.js';
import { LIFECYCLE_ACTIONS } from './lifecycle.js';
import type { CloudHsmAction, CloudHsmActions, CloudHsmParts } from './operation.js';
import { TAG_ACTIONS } from './tags.js';
import { toBlockableRequest } from './waits.js';

export const CLOUDHSM_ACTIONS: CloudHsmActions = {
  ...BACKUP_ACTIONS,
  ...CLUSTER_ACTIONS,
  ...LIFECYCLE_ACTIONS,
  ...TAG_ACTIONS,
};

/** A validated request with its action's declaration. */
interface ParsedRequest extends CloudHsmAction {
  readonly action: string;
  /** typed `never` so that the action's functions, whose fields parsed them, accept them */
  readonly params: never;
}

interface Request extends ServiceRequest {
  readonly parsed: ParsedRequest;
  readonly caller: AwsCaller;
  readonly call: Call;
}

const isKnown = (action: string): boolean => Object.hasOwn(CLOUDHSM_ACTIONS, action);

/** @throws UnknownOperationException, SerializationException, CloudHsmInvalidRequestException */
export function parseCloudHsmRequest(action: string, given: unknown): ParsedRequest {
  const declared = isKnown(action) ? CLOUDHSM_ACTIONS[action] : undefined;
  if (!declared) throw new KeyspanError('UnknownOperationException');
  try {
    const params = parseStructure(getPlan(declared.request), given ?? {}, 'json') as never;
    return { ...declared, action, params };
  } catch (error) {
    if (!isKeyspanError(error, 'ValidationException')) throw error;
    // CloudHSM has the message of other services, but its own code
    const { message, detail } = error;
    throw new KeyspanError('CloudHsmInvalidRequestException', message, { detail });
  }
}

/** The CloudHSM V2 API (BaldrApiService, 2017-04-28). */
export const cloudHsmService = (options: CloudHsmParts & AuditOptions): AwsOperations =>
  auditedOperations<Request>(
    {
      service: 'cloudhsm',
      door: 'cloudhsm',
      isKnown,
      findResultFields: (action) => CLOUDHSM_ACTIONS[action]?.response,
      parse: ({ action, caller, call }, given) => {
        const { params, ...declared } = parseCloudHsmRequest(action, given);
        const parsed = { ...declared, params: localizeParams(options.identities, call, params) };
        const resource = getResourceArn(parsed.params, caller);
        const named = resource === '*' ? undefined : resource;
        return { parsed, params: parsed.params, resource: named, caller, call };
      },
      authorize: (request) => authorize(options, request),
      run: (request) => attempt(options, request),
      publicError: cloudHsmError,
      findCluster,
      reason: (error, { parsed }) => parsed.reason?.(error, parsed.params),
    },
    options,
  );

function findCluster(params: unknown): string | undefined {
  const { ClusterId, ResourceId } = (params ?? {}) as Readonly<Record<string, unknown>>;
  const id = ClusterId ?? ResourceId;
  return typeof id === 'string' && id.startsWith('cluster-') ? id : undefined;
}

function attempt(parts: CloudHsmParts, { parsed, caller, call }: Request): Promise<object> {
  const run = (): Promise<object> => parsed.run(parts, parsed.params, caller, call);
  if (!parts.waits) return run();
  return parts.waits.attempt({ ...toBlockableRequest(parts, parsed, caller), call }, run);
}

async function authorize(parts: CloudHsmParts, { parsed, caller, call }: Request): Promise<void> {
  await authorizeRequest(parts, parsed, caller);
  const { action } = parsed;
  if (action === 'CreateCluster') requireClusterPermission(parts, { action, caller, call });
  requireNetworkPermissions(
    parts,
    { action, caller, call },
    locateInNetwork(parts, parsed, caller),
  );
}

/**
 * Converts an error for the caller. KeyspanRefused is an internal code, but its message is passed
 * on because it explains why the request cannot be performed now.
 */
function cloudHsmError(error: unknown): KeyspanError {
  if (!isKeyspanError(error, 'KeyspanRefused')) {
    return publicError(error, 'CloudHsmInternalFailureException');
  }
  return new KeyspanError('CloudHsmInvalidRequestException', error.message, { cause: error });
}

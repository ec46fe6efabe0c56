import type { ServiceRequest } from '../../audit/audited-service.js';
import { explainRefusedType } from '../../cluster/control-plane/hsm-types.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import {
  isCloudHsmAction,
  parseCloudHsmRequest,
  type CloudHsmAction,
  type CloudHsmRequest,
} from '../../protocol/aws/cloudhsm.js';
import { publicError } from '../endpoint/response.js';
import { auditedOperations, type AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { authorizeRequest, getResourceArn } from './access.js';
import {
  copyBackupToRegion,
  deleteBackup,
  deleteResourcePolicy,
  describeBackups,
  getResourcePolicy,
  modifyBackupAttributes,
  putResourcePolicy,
  restoreBackup,
} from './backups.js';
import { describeClusters } from './clusters.js';
import {
  createCluster,
  createHsm,
  deleteCluster,
  deleteHsm,
  initializeCluster,
  modifyCluster,
} from './lifecycle.js';
import type { CloudHsmParts, Operation } from './operation.js';
import { listTags, tagResource, untagResource } from './tags.js';

/** The first cluster of an account creates CloudHSM's service-linked role. */
const linkAndCreateCluster: Operation<'CreateCluster'> = async (parts, params, caller) => {
  const { account } = caller.principal;
  await parts.identities?.linkService?.(account, 'cloudhsm.amazonaws.com', parts.simulated());
  return await createCluster(parts, params, caller);
};

const OPERATIONS: { readonly [A in CloudHsmAction]: Operation<A> } = {
  CopyBackupToRegion: copyBackupToRegion,
  CreateCluster: linkAndCreateCluster,
  CreateHsm: createHsm,
  DeleteBackup: deleteBackup,
  DeleteCluster: deleteCluster,
  DeleteHsm: deleteHsm,
  DeleteResourcePolicy: deleteResourcePolicy,
  DescribeBackups: describeBackups,
  DescribeClusters: describeClusters,
  GetResourcePolicy: getResourcePolicy,
  InitializeCluster: initializeCluster,
  ListTags: listTags,
  ModifyBackupAttributes: modifyBackupAttributes,
  ModifyCluster: modifyCluster,
  PutResourcePolicy: putResourcePolicy,
  RestoreBackup: restoreBackup,
  TagResource: tagResource,
  UntagResource: untagResource,
};

interface Request extends ServiceRequest {
  readonly parsed: CloudHsmRequest;
  readonly caller: AwsCaller;
}

/** The CloudHSM V2 API (BaldrApiService, 2017-04-28). */
export const cloudHsmService = (options: CloudHsmParts & AuditOptions): AwsOperations =>
  auditedOperations<Request>(
    {
      service: 'cloudhsm',
      door: 'cloudhsm',
      isKnown: isCloudHsmAction,
      parse: ({ action, caller }, given) => {
        const parsed = parseCloudHsmRequest(action, given);
        const resource = getResourceArn(parsed.params, caller);
        const named = resource === '*' ? undefined : resource;
        return { parsed, params: parsed.params, resource: named, caller };
      },
      authorize: ({ parsed, caller }) => authorizeRequest(options, parsed, caller),
      run: ({ parsed: { action, params }, caller }) => {
        // the cast is safe, because action and params were parsed together
        const operation = OPERATIONS[action] as Operation<CloudHsmAction>;
        return operation(options, params, caller);
      },
      publicError: cloudHsmError,
      reason: (error, { parsed }) =>
        parsed.action === 'CreateCluster'
          ? explainRefusedType(error, parsed.params.HsmType)
          : undefined,
    },
    options,
  );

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

// How the requests of KMS count under `--require-waits`.
import { lastPart, parseArn } from '../../core/arn.js';
import { isKeyspanError } from '../../core/errors.js';
import type { BlockableRequest, SlowStep } from '../../core/tasks/required-waits.js';
import { listRotationSteps } from './rotation/pending-rotation.js';
import type { StoredKeyStore } from './records/key-store-records.js';
import type { StoredKey } from './records/records.js';
import type { KmsContext, KmsRequest } from './requests/request.js';

interface NamedResources {
  readonly KeyId?: string;
  readonly CustomKeyStoreId?: string;
  readonly CloudHsmClusterId?: string;
}

/**
 * A request can be refused because its key store, or that store's cluster, is not ready. An import
 * can be refused because the previous material is still being rotated in.
 */
export function toBlockableRequest(kms: KmsContext, request: KmsRequest): BlockableRequest {
  const { KeyId, CustomKeyStoreId, CloudHsmClusterId } = request.params as NamedResources;
  const findObstacles = (error: unknown): SlowStep[] => {
    if (!isKeyspanError(error)) return [];
    const key = findKeyByArn(kms, request.key);
    if (key && request.action === 'ImportKeyMaterial') {
      return error.code === 'KMSInvalidStateException' ? listRotationSteps(kms, key) : [];
    }
    const store = findStore(kms, CustomKeyStoreId ?? key?.keyStore);
    switch (error.code) {
      case 'CustomKeyStoreInvalidStateException':
      case 'KMSInvalidStateException':
        return store ? kms.connections.listSlowSteps(store) : [];
      case 'CloudHsmClusterNotActiveException':
      case 'CloudHsmClusterInvalidConfigurationException': {
        const current = store?.place.type === 'AWS_CLOUDHSM' ? store.place.cluster : undefined;
        return kms.listClusterSteps?.(CloudHsmClusterId ?? current ?? '') ?? [];
      }
      default:
        return [];
    }
  };
  const identity = [request.action, KeyId, CustomKeyStoreId, CloudHsmClusterId];
  return { identity, call: request.call, findObstacles };
}

const findStore = ({ records }: KmsContext, id: string | undefined): StoredKeyStore | undefined =>
  id === undefined ? undefined : records.keyStores().find((store) => store.id === id);

function findKeyByArn({ records }: KmsContext, keyArn = ''): StoredKey | undefined {
  const arn = parseArn(keyArn);
  const id = lastPart(keyArn);
  if (!arn || !records.isKeyId(id)) return undefined;
  return records.key(arn.account, arn.region, id);
}

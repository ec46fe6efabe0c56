import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { isKeyStoreId, type HsmKeyId } from '../../../core/ids.js';
import { markPremature } from '../../../core/tasks/required-waits.js';
import type { RecordCache } from '../cache/record-cache.js';
import {
  connectionState,
  type ConnectionState,
  type StoredKeyStore,
} from '../records/key-store-records.js';
import type { KeyRecord } from '../records/records.js';
import type { KmsResponse, KmsCaller, KmsContext } from '../requests/request.js';

export const unknownKeyStore = (given: string): KeyspanError =>
  new KeyspanError('CustomKeyStoreNotFoundException', `There is no custom key store ${given}.`, {
    awsMessage: '',
  });

/**
 * A key store of the caller's account and region.
 * @throws CustomKeyStoreNotFoundException
 */
export function findKeyStore(
  records: RecordCache,
  { principal, region }: KmsCaller,
  id: string,
): StoredKeyStore {
  const store = isKeyStoreId(id) ? records.keyStore(principal.account, region, id) : undefined;
  if (!store) throw unknownKeyStore(id);
  return store;
}

/** The state that each slow step leads to, if it succeeds. */
const OUTCOMES: Partial<Record<ConnectionState, ConnectionState>> = {
  CONNECTING: 'CONNECTED',
  DISCONNECTING: 'DISCONNECTED',
};

/** @throws CustomKeyStoreInvalidStateException */
export function requireConnection(
  { clock }: Pick<KmsContext, 'clock'>,
  store: StoredKeyStore,
  ...allowed: readonly ConnectionState[]
): void {
  const state = connectionState(store, clock.steady());
  if (allowed.includes(state)) return;
  const must = `It must be ${allowed.join(' or ')}.`;
  const next = findNextCall(state, allowed);
  const message = `The custom key store ${store.id} is ${state}. ${must} ${next}`;
  const error = new KeyspanError('CustomKeyStoreInvalidStateException', message);
  const outcome = OUTCOMES[state];
  throw outcome && allowed.includes(outcome) ? markPremature(error) : error;
}

/**
 * Whether a request has failed because its CloudHSM key store was disconnected meanwhile, which
 * logs `kmsuser` out.
 * @param store the record as the request has read it
 */
export function isInterrupted(
  records: RecordCache,
  { account, region, id, modRevision }: StoredKeyStore,
  error: unknown,
): boolean {
  if (!isKeyspanError(error, 'KMSInvalidStateException')) return false;
  return records.keyStore(account, region, id)?.modRevision !== modRevision;
}

function findNextCall(state: ConnectionState, allowed: readonly ConnectionState[]): string {
  switch (state) {
    case 'FAILED':
      return allowed.includes('CONNECTED')
        ? 'Call DisconnectCustomKeyStore, repair the cause of its ConnectionErrorCode, and ' +
            'connect it again.'
        : 'Call DisconnectCustomKeyStore first.';
    case 'CONNECTED':
      return 'Call DisconnectCustomKeyStore first.';
    case 'DISCONNECTED':
      return allowed.includes('FAILED')
        ? 'There is nothing to disconnect.'
        : 'Call ConnectCustomKeyStore first.';
    default:
      return 'Wait until DescribeCustomKeyStores shows another state.';
  }
}

/** CloudTrail's name for the only material of a key in a CloudHSM key store. */
export function findBackingKeyId(records: RecordCache, key: KeyRecord): HsmKeyId | undefined {
  if (key.origin !== 'AWS_CLOUDHSM' || !key.currentMaterial) return undefined;
  const stored = records.storedKey(key.account, key.region, key.id);
  return stored && records.material(stored, key.currentMaterial)?.hsmKey;
}

/** The KeyMetadata fields that only keys in custom key stores have. */
export function keyStoreFields(
  records: RecordCache,
  { account, region, keyStore, xksKey }: KeyRecord,
): KmsResponse {
  if (keyStore === undefined) return {};
  const place = records.keyStore(account, region, keyStore)?.place;
  return {
    CustomKeyStoreId: keyStore,
    ...(place?.type === 'AWS_CLOUDHSM' && { CloudHsmClusterId: place.cluster }),
    ...(xksKey !== undefined && { XksKeyConfiguration: { Id: xksKey } }),
  };
}

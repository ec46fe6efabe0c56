import { KeyspanError } from '../../core/errors.js';
import { isKeyStoreId } from '../../core/ids.js';
import type { Facts } from '../facts/facts.js';
import {
  connectionState,
  type ConnectionState,
  type KeyStoreFact,
} from '../facts/key-store-records.js';
import type { KeyRecord } from '../facts/records.js';
import type { Answer, KmsCaller, KmsContext } from '../facts/request.js';

export const unknownKeyStore = (given: string): KeyspanError =>
  new KeyspanError('CustomKeyStoreNotFoundException', `There is no custom key store ${given}.`);

/**
 * A key store of the caller's account and region.
 * @throws CustomKeyStoreNotFoundException
 */
export function findKeyStore(
  facts: Facts,
  { principal, region }: KmsCaller,
  id: string,
): KeyStoreFact {
  const store = isKeyStoreId(id) ? facts.keyStore(principal.account, region, id) : undefined;
  if (!store) throw unknownKeyStore(id);
  return store;
}

/** @throws CustomKeyStoreInvalidStateException */
export function requireConnection(
  { clock }: Pick<KmsContext, 'clock'>,
  store: KeyStoreFact,
  ...allowed: readonly ConnectionState[]
): void {
  const state = connectionState(store, clock.civil());
  if (allowed.includes(state)) return;
  const must = `It must be ${allowed.join(' or ')}.`;
  const sentence = `The custom key store ${store.id} is ${state}. ${must}`;
  throw new KeyspanError('CustomKeyStoreInvalidStateException', sentence);
}

/** The KeyMetadata fields that only keys in custom key stores have. */
export function keyStoreMembers(
  facts: Facts,
  { account, region, keyStore, xksKey }: KeyRecord,
): Answer {
  if (keyStore === undefined) return {};
  const place = facts.keyStore(account, region, keyStore)?.place;
  return {
    CustomKeyStoreId: keyStore,
    ...(place?.type === 'AWS_CLOUDHSM' && { CloudHsmClusterId: place.cluster }),
    ...(xksKey !== undefined && { XksKeyConfiguration: { Id: xksKey } }),
  };
}

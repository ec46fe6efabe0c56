import { authorizeAccount } from '../access/authorize.js';
import { KeyspanError } from '../../../core/errors.js';
import { invalid } from '../formats/key-spec.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { findKeyStore, isInterrupted, requireConnection } from '../key-stores/key-store-lookup.js';
import { verifyRecipient, secretField, withRecipient } from '../recipients/recipient.js';

export const RANDOM_ACTIONS = {
  GenerateRandom: { scope: 'account', states: 'any', quota: 'symmetric', run: generateRandom },
} satisfies KmsActions;

async function generateRandom(
  kms: KmsContext,
  request: KmsRequest<'GenerateRandom'>,
): Promise<KmsResponse> {
  const { CustomKeyStoreId, NumberOfBytes } = request.params;
  if (NumberOfBytes === undefined) throw invalid('NumberOfBytes is required.');
  const recipient = verifyRecipient(kms, request);
  authorizeAccount(kms, request, '*', { keys: () => withRecipient(recipient, []) });
  const random =
    CustomKeyStoreId === undefined
      ? await kms.vaults.own(request.caller.region).random(NumberOfBytes, request.call)
      : await generateInKeyStore(kms, request, CustomKeyStoreId, NumberOfBytes);
  return secretField(recipient, 'Plaintext', random);
}

/** @throws CustomKeyStoreNotFoundException, CustomKeyStoreInvalidStateException */
async function generateInKeyStore(
  kms: KmsContext,
  { caller, call }: KmsRequest<'GenerateRandom'>,
  id: string,
  length: number,
): Promise<Uint8Array> {
  const store = findKeyStore(kms.records, caller, id);
  if (store.place.type !== 'AWS_CLOUDHSM') {
    const message = 'GenerateRandom does not support external key stores.';
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  requireConnection(kms, store, 'CONNECTED');
  kms.requestQuotas?.takeForKeyStore(store.id, 'GenerateRandom');
  try {
    return await kms.vaults.byId(store.id).random(length, call);
  } catch (error) {
    if (isInterrupted(kms.records, store, error)) {
      requireConnection(kms, findKeyStore(kms.records, caller, id), 'CONNECTED');
    }
    throw error;
  }
}

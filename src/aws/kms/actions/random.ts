import { authorizeAccount } from '../access/authorize.js';
import { KeyspanError } from '../../../core/errors.js';
import type { Vault } from '../../../core/vault.js';
import { invalid } from '../formats/key-spec.js';
import type {
  KmsActions,
  KmsResponse,
  KmsCaller,
  KmsContext,
  KmsRequest,
} from '../requests/request.js';
import { findKeyStore, requireConnection } from '../key-stores/key-store-lookup.js';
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
  const vault =
    CustomKeyStoreId === undefined
      ? kms.vaults.own(request.caller.region)
      : randomSource(kms, request.caller, CustomKeyStoreId);
  const random = await vault.random(NumberOfBytes, request.call);
  return secretField(recipient, 'Plaintext', random);
}

/** @throws CustomKeyStoreNotFoundException, CustomKeyStoreInvalidStateException */
function randomSource(kms: KmsContext, caller: KmsCaller, id: string): Vault {
  const store = findKeyStore(kms.records, caller, id);
  if (store.place.type !== 'AWS_CLOUDHSM') {
    const message = 'GenerateRandom does not support external key stores.';
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  requireConnection(kms, store, 'CONNECTED');
  kms.requestQuotas?.takeForKeyStore(store.id, 'GenerateRandom');
  return kms.vaults.byId(store.id);
}

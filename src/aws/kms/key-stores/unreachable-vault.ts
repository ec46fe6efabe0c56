import type { KeyspanError } from '../../../core/errors.js';
import { unavailableError } from '../../../core/errors/unavailable.js';
import type { CreatingVault, Vault } from '../../../core/vault.js';

/** Stands for a key store that is CONNECTED, but could not be opened again, as after a restart. */
export function createUnreachableVault(id: string, failure: KeyspanError): Vault & CreatingVault {
  const fail = (): Promise<never> => Promise.reject(failure);
  return {
    id,
    createKey: fail,
    encrypt: fail,
    decrypt: fail,
    reencrypt: fail,
    dataKey: fail,
    random: fail,
    // a KMS key can still be deleted, as in a disconnected key store
    destroyKey: () => Promise.reject(unavailableError('key-store-disconnected', failure)),
  };
}

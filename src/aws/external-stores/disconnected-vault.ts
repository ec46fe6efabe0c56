import type { CommitPart } from '../../core/commit.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { Vault, VaultDirectory } from '../../core/vault.js';
import type { ExternalKeys } from './external-keys.js';

export interface DisconnectedVaultParts {
  readonly id: string;
  readonly keys: ExternalKeys;
  /** the vaults on the installation's HSMs */
  readonly vaults: VaultDirectory;
}

const unavailable = async (): Promise<never> => {
  throw unavailableError('key-store-disconnected');
};

/**
 * The vault of a disconnected key store of any type. All it can do is destroy the HSM keys that
 * external key stores have on the installation's HSMs.
 */
export class DisconnectedVault implements Vault {
  readonly id: string;
  readonly #parts: DisconnectedVaultParts;

  constructor(parts: DisconnectedVaultParts) {
    this.id = parts.id;
    this.#parts = parts;
  }

  destroyKey(key: HsmKeyId): Promise<CommitPart> {
    return this.#parts.keys.destroyPart(key, this.#parts.vaults);
  }

  readonly createKey = unavailable;
  readonly encrypt = unavailable;
  readonly decrypt = unavailable;
  readonly reencrypt = unavailable;
  readonly dataKey = unavailable;
  readonly random = unavailable;
}

import { assert } from '../../../core/assert.js';
import type { Call } from '../../../core/call.js';
import { KeyspanError } from '../../../core/errors.js';
import { canCopy, type PreparedKey } from '../../../core/vault.js';
import type { MaterialRecord } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';

/** An HSM key that another vault needs, too. */
export interface WantedCopy {
  readonly from: Pick<MaterialRecord, 'vault' | 'hsmKey'>;
  /** the id of the destination vault */
  readonly to: string;
}

/**
 * Copies HSM keys into other vaults, all or nothing. The caller commits or abandons the copies.
 * @throws the vaults' errors
 */
export async function copyKeys(
  kms: Pick<KmsContext, 'vaults'>,
  copies: readonly WantedCopy[],
  call: Call,
): Promise<PreparedKey[]> {
  const prepared: PreparedKey[] = [];
  try {
    for (const copy of copies) prepared.push(await copyKey(kms, copy, call));
    return prepared;
  } catch (error) {
    for (const one of prepared) one.abandon();
    throw error;
  }
}

async function copyKey(
  { vaults }: Pick<KmsContext, 'vaults'>,
  { from, to }: WantedCopy,
  call: Call,
): Promise<PreparedKey> {
  const vault = vaults.byId(to);
  if (!canCopy(vault)) throw new KeyspanError('VaultUnsupported');
  assert(from.hsmKey, 'a shared material always has an HSM key');
  return await vault.copyKey(vaults.byId(from.vault), from.hsmKey, call);
}

import { asBuffer } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { readAllPages } from '../../protocol/hsm/paging.js';
import type { InventoryItem, PackedItems } from '../../protocol/hsm/replication-frames.js';
import type { Member } from '../records/member.js';

/** How an HSM lists its copies. */
export interface InventoryOptions {
  /** use recorded proofs instead of proving each copy */
  readonly recorded: boolean;
}

/** Lists the copies on an HSM with their proofs. */
export async function readInventory(
  member: Member,
  { recorded }: InventoryOptions,
): Promise<InventoryItem[]> {
  const limit = LIMITS.hsm_inventory_page_max;
  return await readAllPages(async (after = '') => {
    const page = await member.ask(
      'inventory',
      { after, limit, recorded },
      deadlineIn(2 * LIMITS.request_timeout_ms),
    );
    return { ...page, items: [...page.items, ...unpack(page.packed)] };
  });
}

/** Reads a value that stays the same for as long as the copies on an HSM do. */
export async function readInventoryVersion(member: Member): Promise<string> {
  const fields = { after: '', limit: 1, recorded: true };
  return (await member.ask('inventory', fields, deadlineIn(2 * LIMITS.request_timeout_ms))).version;
}

const ID_DIGITS = 32;
const PROOF_BYTES = 16;
const NO_DIGEST = new Uint8Array(0);

function unpack(packed: PackedItems | undefined): InventoryItem[] {
  if (!packed) return [];
  const ids = asBuffer(packed.ids).toString('hex');
  return Array.from({ length: ids.length / ID_DIGITS }, (_, at) => ({
    id: ids.slice(at * ID_DIGITS, (at + 1) * ID_DIGITS) as HsmKeyId,
    revision: 1,
    proof: packed.proofs.subarray(at * PROOF_BYTES, (at + 1) * PROOF_BYTES),
    digest: NO_DIGEST,
  }));
}

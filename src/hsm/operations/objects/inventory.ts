import type { HsmKeyId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { takePage } from '../../../protocol/hsm/paging.js';
import type { InventoryItem, PackedItems } from '../../../protocol/hsm/replication-frames.js';
import type { Session } from '../../authority/authority.js';
import type { Hsm } from '../../state/hsm.js';
import { toKeyNote } from '../../state/manifest.js';

const FAILED_PROOF = new Uint8Array(0);

/** Lists this HSM's key copies and their proofs, sorted by id. */
export function inventory(
  hsm: Hsm,
  _session: Session,
  { after, limit, recorded = false }: HsmFields<'inventory'>,
): HsmResults['inventory'] {
  const { keyring, secrets } = hsm.member;
  const next = [...keyring.idsAfter(after, limit + 1), ...secrets.idsAfter(after, limit + 1)];
  const wanted = next.sort().slice(0, limit);
  const ids = recorded ? wanted : limitProofs(hsm, wanted);
  const copies = ids.flatMap((id) => describeCopy(hsm, id, recorded) ?? []);
  const { items, more: isCut } = takePage(copies, limit);
  // packing saves time at a start, and in long lists
  const shouldPack = recorded || items.length === LIMITS.hsm_inventory_page_max;
  return {
    ...(shouldPack ? pack(items) : { items }),
    last: (isCut ? items.at(-1)?.id : ids.at(-1)) ?? '',
    more: isCut || next.length > ids.length,
    version: `${hsm.identity.boot} ${keyring.changes + secrets.changes}`,
  };
}

/** Ends a page early if too many of its copies have not been proved yet. */
function limitProofs(hsm: Hsm, ids: readonly HsmKeyId[]): readonly HsmKeyId[] {
  const unproven = ids.filter((id) => hsm.member.keyring.get(id)?.proof === 'due');
  const surplus = unproven[LIMITS.hsm_inventory_proofs_max];
  return surplus === undefined ? ids : ids.slice(0, ids.indexOf(surplus));
}

/** @returns undefined if the manifest lists a key that the token lacks */
function describeCopy(hsm: Hsm, id: HsmKeyId, recorded: boolean): InventoryItem | undefined {
  const { keyring, secrets } = hsm.member;
  const sealed = secrets.get(id);
  if (sealed) return { id, ...toKeyNote(sealed.record) };
  const note = recorded && keyring.noted(id);
  if (note) return { id, ...note };
  const entry = keyring.get(id);
  if (!entry) return undefined;
  return { id, ...toKeyNote(entry.record), ...(!keyring.prove(entry) && { proof: FAILED_PROOF }) };
}

const isPackable = ({ digest, proof }: InventoryItem): boolean =>
  digest.length === 0 && proof.length > 0;

function pack(all: readonly InventoryItem[]): { items: InventoryItem[]; packed: PackedItems } {
  const packable = all.filter(isPackable);
  return {
    items: all.filter((item) => !isPackable(item)),
    packed: {
      ids: Buffer.from(packable.map(({ id }) => id).join(''), 'hex'),
      proofs: Buffer.concat(packable.map(({ proof }) => proof)),
    },
  };
}

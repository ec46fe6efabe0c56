import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import type { HsmKeyId } from '../../../core/ids.js';
import type { KeyInfo } from '../../../protocol/hsm/key-frames.js';
import { LIMITS } from '../../../core/limits.js';
import type { Session } from '../../authority/authority.js';
import { mayFind, getKeyObject } from '../../authority/key-authority.js';
import { findHeld } from '../../state/held-keys.js';
import { forEachRecord, toKeyInfo, type FoundKey } from './key-search.js';
import type { Hsm } from '../../state/hsm.js';
import type { KeyRecord } from '../../authority/records.js';

/**
 * Lists the objects that a session can find, sorted by reference. `ids` limits the search to those
 * objects.
 */
export function findObjects(
  hsm: Hsm,
  session: Session,
  { ids, after = '', limit }: HsmFields<'object-find'>,
): HsmResults['object-find'] {
  const found: FoundKey[] = [];
  const visit = (record: KeyRecord): void => {
    // checked first because it is cheap and may exclude thousands of other users' keys
    if (!mayFind(session, record)) return;
    const object = getKeyObject(record);
    if (object && object.reference > after) found.push({ record, object });
  };
  if (ids) visitByIds(hsm, session, ids, visit);
  else forEachRecord(hsm, session, visit);
  found.sort((a, b) => (a.object.reference < b.object.reference ? -1 : 1));
  const objects = takePage(found, limit);
  return { objects, more: objects.length < found.length };
}

function visitByIds(
  hsm: Hsm,
  session: Session,
  ids: readonly HsmKeyId[],
  visit: (record: KeyRecord) => void,
): void {
  for (const id of new Set(ids)) {
    const held = findHeld(hsm, session, id);
    if (held) visit(held.record);
  }
}

/** Takes as many objects as fit into one response, but at least one. */
function takePage(found: readonly FoundKey[], limit: number): KeyInfo[] {
  const page: KeyInfo[] = [];
  let size = 0;
  for (const one of found) {
    size += estimateSize(one);
    if (page.length === limit || (page.length > 0 && size > LIMITS.p11_page_max_bytes)) break;
    page.push(toKeyInfo(one));
  }
  return page;
}

/** An upper bound on the size of an encoded object's field names and numbers. */
const FIXED_BYTES = 512;

/** Returns an upper bound on the encoded size of an object. */
function estimateSize({
  record: { label, sharedWith },
  object: { id, extra = {}, public: spki },
}: FoundKey): number {
  let size = FIXED_BYTES + 4 * label.length + id.length + (spki?.length ?? 0);
  for (const name of sharedWith) size += name.length + 2;
  for (const value of Object.values(extra)) size += value.length + 16;
  return size;
}

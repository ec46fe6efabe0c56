import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { takePage } from '../../../protocol/hsm/paging.js';
import type { Session } from '../../authority/authority.js';
import { mayFind } from '../../authority/key-authority.js';
import { findHeld } from '../../state/held-keys.js';
import { listSessionRecords, sortAfter, toKeyInfo } from './key-search.js';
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
  const isVisible = (record: KeyRecord): boolean => mayFind(session, record);
  const candidates = ids
    ? [...new Set(ids)].flatMap((id) => findHeld(hsm, session, id)?.record ?? [])
    : [
        ...hsm.member.references.after(after, limit + 1, isVisible),
        ...listSessionRecords(hsm, session),
      ];
  const { items, more } = takePage(
    sortAfter(candidates.filter(isVisible), after).map(toKeyInfo),
    limit,
  );
  return { objects: items, more };
}

// A restore brings back access keys that were deleted or deactivated, so it names them.
import { decodeAccessKey, type StoredAccessKey } from '../../auth/callers/credentials.js';
import type { RevivedAccessKey } from '../../protocol/keyspan/snapshots.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import { differences, type ImageEntry, type StateImage } from '../../store/state-image.js';

export function listRevivedKeys(
  { earlier, present }: Readonly<Record<'earlier' | 'present', StateImage>>,
  sealer: Sealer,
): RevivedAccessKey[] {
  const read = (entry: ImageEntry | undefined): StoredAccessKey | undefined =>
    entry &&
    decodeAccessKey(
      entry.key.slice(KEYSPACE.accessKeys.length),
      sealer.open(entry.value, entry.key),
    );
  return differences(earlier, present)
    .filter((change) => change.earlier?.key.startsWith(KEYSPACE.accessKeys))
    .flatMap((change) => {
      const saved = read(change.earlier);
      if (!saved?.active || read(change.present)?.active) return [];
      return { accessKeyId: saved.id, principal: saved.principal.arn };
    });
}

import { KeyspanError } from '../../core/errors.js';
import { decodeRecord, type StoredRecord } from '../../aws/kms/records/records.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { StateImage } from '../../store/state-image.js';

/** A restore leaves custom key stores unchanged, but it needs to know about them. */
type KeyStore = Extract<StoredRecord, { kind: 'key-store' }>;

function keyStoresIn(image: StateImage): KeyStore[] {
  const stored = [...image.values()].filter(({ key }) => key.startsWith(KEYSPACE.allKmsKeyStores));
  return stored.flatMap((entry) => {
    const record = decodeRecord({ ...entry, createRevision: entry.modRevision });
    return record.kind === 'key-store' ? [record] : [];
  });
}

/** The clusters that back key stores. */
export const clustersOfKeyStores = (image: StateImage): ReadonlySet<string> =>
  new Set(
    keyStoresIn(image).flatMap(({ place }) =>
      place.type === 'AWS_CLOUDHSM' ? [place.cluster] : [],
    ),
  );

/**
 * @throws KeyspanError KeyspanRefused if a key store that holds keys in the snapshot has been
 * deleted
 */
export function requireKeyStores(earlier: StateImage, present: StateImage): void {
  const known = new Set<string>(keyStoresIn(present).map(({ id }) => id));
  for (const key of earlier.keys()) {
    const [prefix, store = ''] = key.split('/');
    if (prefix !== 'kms-key-store-key' || known.has(store)) continue;
    const message = `The custom key store ${store}, which holds keys in the snapshot, was deleted.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
}

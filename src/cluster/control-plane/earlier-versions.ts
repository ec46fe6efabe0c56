// A change to a token or an object replaces its file, so a backup may have only an earlier version.
import { joinParts } from '../../core/commit.js';
import type { HsmKeyId } from '../../core/ids.js';
import { TOKEN_FILE } from '../../protocol/hsm/partition-frames.js';
import type { Store } from '../../store/store.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { KeyLedger, LedgerEntry } from '../keys/key-ledger.js';
import { parsePurpose } from '../partitions/catalog.js';
import type { RunningCluster } from '../running-cluster.js';
import { KeyRestore } from './key-restore.js';

/** For each token's serial number, the ids of its files by name. */
type TokenFiles = Map<string, Map<string, HsmKeyId>>;

function indexFiles(entries: Iterable<readonly [HsmKeyId, LedgerEntry]>): TokenFiles {
  const tokens: TokenFiles = new Map();
  for (const [id, { state, purpose }] of entries) {
    const place = state === 'live' ? parsePurpose(purpose) : undefined;
    if (!place) continue;
    const files = tokens.get(place.serial) ?? new Map<string, HsmKeyId>();
    tokens.set(place.serial, files.set(place.file, id));
  }
  return tokens;
}

/** @returns for each lost file of which the backup has an earlier version, the id of that one */
export function findEarlierVersions(
  ledger: KeyLedger,
  backup: OpenedBackup,
  lost: readonly HsmKeyId[],
): Map<HsmKeyId, HsmKeyId> {
  const wanted = new Set(lost);
  const saved = indexFiles([...backup.keys].map(([id, { entry }]) => [id, entry]));
  const versions = new Map<HsmKeyId, HsmKeyId>();
  for (const [serial, files] of indexFiles(ledger.all())) {
    const savedFiles = saved.get(serial);
    // Initializing a token again deletes its objects and changes its key. An object in common
    // shows that the backup's token file still opens the token's objects.
    const hasCommonObject = [...files.keys()].some(
      (file) => file !== TOKEN_FILE && savedFiles?.has(file),
    );
    if (!hasCommonObject) continue;
    for (const [file, id] of files) {
      const earlier = savedFiles?.get(file);
      if (earlier && earlier !== id && wanted.has(id)) versions.set(id, earlier);
    }
  }
  return versions;
}

/**
 * Replaces lost files with the versions in a backup, each in one commit.
 * @returns the files that were replaced
 */
export async function restoreEarlierVersions(
  { cluster, store }: { readonly cluster: RunningCluster; readonly store: Store },
  backup: OpenedBackup,
  lost: readonly HsmKeyId[],
): Promise<HsmKeyId[]> {
  const { gate, ledger } = cluster;
  const versions = findEarlierVersions(ledger, backup, lost);
  const saved = [...backup.keys].map(
    ([id, { entry, masked }]) => [id, { entry, masked, revision: entry.revision }] as const,
  );
  const leave = gate.enter();
  try {
    using restore = new KeyRestore(cluster, new Map(saved));
    await restore.prepare([...versions.values()]);
    for (const [id, earlier] of versions) {
      await store.commit(joinParts(ledger.tombstone(id), restore.part(earlier)));
      restore.committed(earlier);
    }
  } finally {
    leave();
  }
  await ledger.refresh();
  return [...versions.keys()];
}

import { readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { isOwnEntry, SHARED_FOLDERS } from '../../home/home-contents.js';
import { SharedDirectory } from '../../machines/joining/shared-directory.js';
import { TakenFiles } from '../../machines/joining/taken-files.js';
import { loadIdentity } from '../../machines/records/identity.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Entry } from '../../store/store.js';

type Entries = readonly Pick<Entry, 'key' | 'value'>[];

/**
 * Prepares a home to hold its whole installation again: takes back the shared files, and drops the
 * records of machines. Its next start with etcd undoes what this did to the home.
 * @throws KeyspanError KeyspanRefused if another machine has some of the HSMs
 */
export async function leaveEtcd(home: Home, store: string, entries: Entries): Promise<Entries> {
  const { id, shared } = loadIdentity(home, {});
  const isOther = (key: string): boolean =>
    key.startsWith(KEYSPACE.machineRecords) && key !== KEYSPACE.machineRecord(id);
  if (entries.some(({ key }) => isOther(key))) {
    const message =
      'The installation has other machines, whose HSMs this home lacks. Stop them, and remove ' +
      'them with `keyspan machine remove` while this one runs.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  if (shared !== undefined) {
    const directory = new SharedDirectory(shared);
    directory.open(store, { mayCreate: false });
    const folders = SHARED_FOLDERS.map((name) => home[name]);
    directory.takeBack(id, { folders, file: home.attestationRoot });
  }
  const dropped = [KEYSPACE.machine, KEYSPACE.machineActivity];
  return entries.filter(({ key }) => !dropped.some((prefix) => key.startsWith(prefix)));
}

/** Keyspan's entries of the shared directory. A user's own files stay there. */
function listOwnEntries(shared: string, { attestationRoot }: Home): string[] {
  const entries = SHARED_FOLDERS.flatMap((folder) =>
    tryOr(() => readdirSync(join(shared, folder)), [])
      .filter((name) => isOwnEntry(join(shared, folder), name))
      .map((name) => join(folder, name)),
  );
  return [...entries, basename(attestationRoot)];
}

/**
 * Removes the shared files that the home has taken along, and then the home's identity as a
 * machine. Call it only while the records are in the home. If a file cannot be removed, the
 * identity stays, so that the next move tries again.
 * @param to where the records are being moved
 */
export function finishLeaving(home: Home, to: string): void {
  const identity = tryOr(() => loadIdentity(home, {}), undefined);
  let wasLeaving: boolean;
  try {
    const { id = '', shared } = identity ?? {};
    wasLeaving =
      shared !== undefined && new TakenFiles(shared).remove(id, listOwnEntries(shared, home));
  } catch {
    // the home is complete without this
    return;
  }
  if (!wasLeaving && to !== 'sqlite') return;
  if (identity?.shared !== undefined) new SharedDirectory(identity.shared).unregister(identity.id);
  rmSync(home.machine, { force: true });
}

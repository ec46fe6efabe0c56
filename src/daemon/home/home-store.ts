import { randomBytes } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { decodeLocation, encodeLocation, LOCATION_KEY } from '../../store/location.js';
import { openStore } from '../../store/open.js';
import type { AppliedLogs } from '../../store/sqlite/found-logs.js';
import { SqliteStore } from '../../store/sqlite/sqlite.js';
import type { Store } from '../../store/store.js';
import type { Cleanup } from '../../core/tasks/cleanup.js';
import type { DaemonConfig } from '../config.js';
import {
  persistCopiedRecords,
  takeCopiedRecords,
} from '../../installation/nested-runs/daemon/home-copy.js';
import { watchHome } from './home-watch.js';
import { explainStoreError, requireDatabaseOfLog } from './store-folder.js';

function refuse(message: string): never {
  throw new KeyspanError('KeyspanConfig', message);
}

interface LocalStore {
  readonly local: Store;
  readonly applied: AppliedLogs | undefined;
}

/**
 * Opens the home's own store, and guards the home from then on. The store's file is also the lock
 * that gives a home to one daemon.
 */
export async function openLocalStore({ home, ephemeral }: DaemonConfig): Promise<LocalStore> {
  if (ephemeral) {
    const local = await openStore({ kind: 'memory', content: takeCopiedRecords(home) });
    watchHome(home, undefined);
    return { local, applied: undefined };
  }
  requireDatabaseOfLog(home);
  await persistCopiedRecords(home);
  const local = await SqliteStore.open(home.store).catch((error: unknown) => {
    throw explainStoreError(error, home);
  });
  watchHome(home, local.watchFile(home.store));
  return { local, applied: local.applied };
}

/**
 * Opens the store that holds the installation's records: the home's own, or the etcd that the
 * settings or the home name. The home remembers an etcd, so that a restart needs no option.
 * @param options.joinId the id of the existing store that a new home is to join
 * @throws KeyspanError KeyspanConfig if etcd holds another installation, StoreUnavailable
 */
export async function openHomeStore(
  config: DaemonConfig,
  { local, cleanup, joinId }: { local: Store; cleanup: Cleanup; joinId?: string | undefined },
): Promise<Store> {
  const entry = await local.get(LOCATION_KEY);
  const known = decodeLocation(entry);
  const url = config.store ?? known?.url;
  if (url === undefined) return local;
  if (config.ephemeral) refuse('An ephemeral installation cannot use --store.');
  if (entry && !known) {
    refuse('This home keeps its records in SQLite. Move them with `keyspan store move --to URL`.');
  }
  const location = { id: joinId ?? local.id, move: randomBytes(16).toString('hex'), ...known, url };
  const create = !known && joinId === undefined;
  const store = cleanup.use(await openStore({ kind: 'etcd', ...location, create }));
  if (url !== known?.url) {
    const value = encodeLocation(location);
    await local.commit({ compares: [], writes: [{ op: 'put', key: LOCATION_KEY, value }] });
  }
  return store;
}

import { rmSync } from 'node:fs';
import { readVariable } from '../core/system/environment.js';
import { removeHome } from '../core/system/home-contents.js';
import { openStore } from '../store/open.js';
import { loadInstallationKey, type InstallationKey } from '../store/sealed.js';
import type { Store } from '../store/store.js';
import type { DaemonConfig } from './config.js';
import type { Seed } from './seed/seed-file.js';
import { openGroupFolder, removeGroupFolder } from './group-socket.js';
import { prepareHome, recordDaemon } from './installation.js';

/** The result of opening a home (its parts or an error), and the functions that close it. */
export interface OpenedHome {
  readonly parts:
    | { readonly key: InstallationKey; readonly store: Store; readonly seed: Seed | undefined }
    | { readonly error: unknown };
  /** in the order of creation */
  readonly cleanup: readonly (() => PromiseLike<void> | void)[];
}

/**
 * Prepares the home and opens its key and store. This needs little code and mostly waits for the
 * disk, so the daemon loads the rest of its code in the meantime. It never rejects.
 */
export async function openHome(config: DaemonConfig): Promise<OpenedHome> {
  const cleanup: (() => PromiseLike<void> | void)[] = [];
  try {
    await prepareHome(config);
    if (config.ephemeral) cleanup.push(() => void removeHome(config.home));
    // read the seed first, so that an invalid one leaves nothing behind
    const seed = config.seed === undefined ? undefined : await loadSeed(config.seed);
    const opened = await open(config, cleanup);
    cleanup.push(() => removeGroupFolder(config.home));
    openGroupFolder(config);
    return { parts: { ...opened, seed }, cleanup };
  } catch (error) {
    return { parts: { error }, cleanup };
  }
}

/** Reads the seed. The parser is loaded lazily, because seeds are rare. */
const loadSeed = async (path: string): Promise<Seed> =>
  (await import('./seed/seed-file.js')).readSeed(path);

/**
 * Opens the key and the store concurrently. The store is closed even if the key cannot be loaded.
 */
async function open(
  { home, ephemeral }: DaemonConfig,
  cleanup: (() => PromiseLike<void> | void)[],
): Promise<{ key: InstallationKey; store: Store }> {
  const passphrase = readVariable('KEYSPAN_PASSPHRASE');
  const [key, store] = await Promise.allSettled([
    loadInstallationKey({ path: home.installationKey, passphrase }),
    openStore(ephemeral ? { kind: 'memory' } : { kind: 'sqlite', directory: home.store }),
  ]);
  if (store.status === 'fulfilled') {
    cleanup.push(() => store.value[Symbol.asyncDispose]());
    // only the owner of the store may remove the sockets
    cleanup.push(() => rmSync(home.runtime, { recursive: true, force: true }));
    cleanup.push(() => rmSync(home.daemonRecord, { force: true }));
    recordDaemon(home);
  }
  if (store.status === 'rejected') throw store.reason;
  if (key.status === 'rejected') throw key.reason;
  return { key: key.value, store: store.value };
}

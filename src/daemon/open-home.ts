import { readdirSync, rmSync } from 'node:fs';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { removeRuntime } from '../core/files/runtime-folder.js';
import type { Home } from '../core/home-paths.js';
import { loadKoffiBinary } from '../core/files/optional-package.js';
import { readVariable } from '../core/processes/environment.js';
import { hasDatabase, removeHome } from '../home/home-contents.js';
import { findDaemon } from '../home/home-processes.js';
import { loadInstallationKey, type InstallationKey } from '../store/sealed.js';
import type { AppliedLogs } from '../store/sqlite/found-logs.js';
import type { Store } from '../store/store.js';
import { Cleanup } from '../core/tasks/cleanup.js';
import { isHomeInPlace } from '../core/files/home-guard.js';
import { isMissing } from '../core/files/file-identity.js';
import { nameVariable } from '../settings/settings.js';
import { invalidAccount, type DaemonConfig } from './config.js';
import { wipe } from '../core/bytes.js';
import type { Seed } from '../operator/seeds/seed-file.js';
import { openGroupFolder, removeGroupFolder } from './pkcs11/group-socket.js';
import { locatePkcs11Port } from './pkcs11/port.js';
import { openHomeStore, openLocalStore } from './home/home-store.js';

import { prepareHome, recordDaemon } from './home/installation.js';

interface Stores {
  readonly key: InstallationKey;
  readonly store: Store;
  /** the home's own store, for what concerns only this machine; with SQLite it is `store` */
  readonly local: Store;
  readonly applied: AppliedLogs | undefined;
}

interface StartSeed {
  /** undefined if there is none to apply during the start */
  readonly seed: Seed | undefined;
  /** also true for a postponed seed, whose tokens select the profile all the same */
  readonly seedHasTokens: boolean;
}

/** The result of opening a home (its parts or an error), and the functions that close it. */
export interface OpenedHome {
  readonly parts: (Stores & StartSeed) | { readonly error: unknown };
  readonly cleanup: Cleanup;
}

/**
 * Prepares the home and opens its key and store. This needs little code and mostly waits for the
 * disk, so the daemon loads the rest of its code in the meantime. It never rejects.
 */
export async function openHome(config: DaemonConfig): Promise<OpenedHome> {
  const cleanup = new Cleanup();
  try {
    await prepareHome(config);
    if (config.ephemeral) cleanup.defer(() => whileInPlace(() => removeHome(config.home)));
    // read the seed first, so that an invalid one leaves nothing behind
    const seed = await prepareSeed(config);
    await locatePkcs11Port(config);
    const opened = await open(config, cleanup);
    cleanup.defer(() => removeGroupFolder(config.home));
    openGroupFolder(config);
    return { parts: { ...opened, ...toStartSeed(seed, config) }, cleanup };
  } catch (error) {
    return { parts: { error }, cleanup };
  }
}

function toStartSeed(seed: Seed | undefined, { postponesSeed }: DaemonConfig): StartSeed {
  const seedHasTokens = (seed?.tokens?.length ?? 0) > 0;
  if (!postponesSeed) return { seed, seedHasTokens };
  for (const { materials } of seed?.keys ?? []) wipe(...materials);
  return { seed: undefined, seedHasTokens };
}

/** Reads the seed, if there is one, and checks that tokens can be served if any are needed. */
export async function prepareSeed(config: DaemonConfig): Promise<Seed | undefined> {
  const seed = config.seed === undefined ? undefined : await loadSeed(config.seed, config);
  if (seed?.tokens?.length) checkProfileForTokens(config);
  // an HSM would notice only at an application's call, which would then blame the token
  if (config.pkcs11Profile === 'softhsm' || seed?.tokens?.length) {
    loadKoffiBinary();
  }
  return seed;
}

export const loadKey = ({ home, ephemeral }: DaemonConfig): Promise<InstallationKey> =>
  loadInstallationKey({
    path: home.installationKey,
    passphrase: readVariable('KEYSPAN_PASSPHRASE'),
    isTemporary: ephemeral,
  });

/** Reads the seed. The parser is loaded lazily, because seeds are rare. */
async function loadSeed(path: string, { arnAccount, standIn }: DaemonConfig): Promise<Seed> {
  const { readSeed, readSeedLeniently, withArnAccount } =
    await import('../operator/seeds/seed-file.js');
  const seed = await (standIn === 'local-kms' ? readSeedLeniently(path) : readSeed(path));
  if (arnAccount !== undefined && !seed.isOfLocalKms) throw invalidAccount(arnAccount);
  return withArnAccount(seed, arnAccount);
}

/** A seed's tokens select the `softhsm` profile, unless the user chose another one. */
function checkProfileForTokens({ pkcs11Profile, pkcs11ProfileGiven }: DaemonConfig): void {
  if (!pkcs11ProfileGiven || pkcs11Profile === 'softhsm') return;
  const message = `The seed's tokens need the softhsm profile, but ${pkcs11Profile} is selected.`;
  throw new KeyspanError('KeyspanConfig', message);
}

/**
 * Opens the key and the store concurrently. The store is closed even if the key cannot be loaded.
 */
async function open(config: DaemonConfig, cleanup: Cleanup): Promise<Stores> {
  const { home } = config;
  if (config.join === undefined) requireKeyOfHsms(home);
  const [key, store] = await Promise.allSettled([
    // a machine that joins gets the key from the leader
    config.join === undefined ? loadKey(config) : undefined,
    openLocalStore(config),
  ]);
  if (store.status === 'fulfilled') {
    cleanup.use(store.value.local);
    // only the owner of the store may remove the sockets
    cleanup.defer(() => removeOwnRuntime(home));
    cleanup.defer(() => whileInPlace(() => rmSync(home.daemonRecord, { force: true })));
    recordDaemon(home);
  }
  if (store.status === 'rejected') throw store.reason;
  if (key.status === 'rejected') throw key.reason;
  const { local, applied } = store.value;
  const records = await openRecords(config, { local, cleanup });
  return { key: key.value ?? (await loadKey(config)), store: records, local, applied };
}

/** A new key could decrypt nothing, and would be in the way of a restore of the old one. */
function requireKeyOfHsms(home: Home): void {
  const hasHsms = tryOr(() => readdirSync(home.hsms).length > 0, false);
  if (!hasHsms || !isMissing(home.installationKey) || !hasDatabase(home)) return;
  const message = `${home.installationKey} is missing. Restore it: no other key opens this home.`;
  throw new KeyspanError('StoreCorrupt', message);
}

function whileInPlace(remove: () => unknown): void {
  if (isHomeInPlace()) remove();
}

/** The sockets of a home that has changed may belong to a new daemon by now. */
function removeOwnRuntime(home: Home): void {
  const isTakenOver = !isHomeInPlace() && (findDaemon(home)?.pid ?? process.pid) !== process.pid;
  if (!isTakenOver) removeRuntime(home);
}

async function openRecords(
  config: DaemonConfig,
  home: { readonly local: Store; readonly cleanup: Cleanup },
): Promise<Store> {
  if (config.join !== undefined) {
    const { openByInvitation } = await import('./machines/join.js');
    return await openByInvitation(config, config.join, home);
  }
  const store = await openHomeStore(config, home);
  const given = MACHINE_SETTINGS.find((name) => config[name] !== undefined);
  if (store.isShared || given === undefined) return store;
  const isVariable = config.sources[given] === 'variable';
  const what = isVariable ? `The variable ${nameVariable(given)}` : `--${given}`;
  throw new KeyspanError('KeyspanConfig', `${what} is for several machines, and needs --store.`);
}

const MACHINE_SETTINGS = ['advertise', 'shared', 'zone', 'machine'] as const;

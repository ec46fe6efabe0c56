import { existsSync, readdirSync, rmSync } from 'node:fs';
import { wipe } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { readVersion } from '../../core/package-file.js';
import { readVariable } from '../../core/processes/environment.js';
import { readInvitation, type Invitation } from '../../machines/joining/invitation.js';
import { joinInstallation } from '../../machines/joining/membership.js';
import { SharedDirectory } from '../../machines/joining/shared-directory.js';
import { saveIdentity } from '../../machines/records/identity.js';
import { LOCATION_KEY } from '../../store/location.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { saveInstallationKey } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import type { Cleanup } from '../../core/tasks/cleanup.js';
import type { DaemonConfig } from '../config.js';
import { openHomeStore } from '../home/home-store.js';
import { readMachineOptions, type MachineOptions } from './options.js';

const refuse = (message: string): KeyspanError => new KeyspanError('KeyspanConfig', message);

/**
 * Opens the store of the installation that an invitation is for, and makes this home one of its
 * machines. A home that has joined is left as it is, so the same command can restart it.
 * @throws KeyspanError KeyspanConfig
 */
export async function openByInvitation(
  config: DaemonConfig,
  file: string,
  home: { readonly local: Store; readonly cleanup: Cleanup },
): Promise<Store> {
  const options = readMachineOptions(config);
  const isKnown = (await home.local.get(LOCATION_KEY)) !== undefined;
  if (!isKnown && config.store === undefined) throw refuse('--join needs --store.');
  const joinId = isKnown ? undefined : readInvitation(file).installation;
  const store = await openHomeStore(config, { ...home, joinId });
  const isMember = (await store.get(KEYSPACE.machineRecord(options.identity.id))) !== undefined;
  if (!isMember || !existsSync(config.home.installationKey)) {
    await join(config, options, store, readInvitation(file));
  }
  return store;
}

async function join(
  { home }: DaemonConfig,
  { identity, application, address }: MachineOptions,
  store: Store,
  invitation: Invitation,
): Promise<void> {
  if (readdirSync(home.hsms).length > 0) {
    throw refuse(`${home.root} already has HSMs. Join with an empty home.`);
  }
  if (identity.shared === undefined) {
    throw refuse('Give the directory that all machines share with --shared.');
  }
  // the id is saved first, so that a join whose answer is lost can be repeated
  saveIdentity(home, identity);
  const shared = new SharedDirectory(identity.shared);
  const parts = { store, invitation, application, shared, host: address.host };
  const key = await joinInstallation({ ...parts, version: readVersion() });
  try {
    // an earlier start without --join may have created a key of its own
    rmSync(home.installationKey, { force: true });
    const passphrase = readVariable('KEYSPAN_PASSPHRASE');
    await saveInstallationKey(key, { path: home.installationKey, passphrase });
  } finally {
    wipe(key);
  }
}

import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { onTestFinished } from 'vitest';
import { neverRewound } from '../simulated-time.js';
import { Backups } from '../../../src/cluster/backups/backups.js';
import { makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import { joinParts } from '../../../src/core/commit.js';
import type { Home } from '../../../src/core/home-paths.js';
import { findHome } from '../../../src/home/find-home.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { temporaryDirectory } from '../temporary-directory.js';

export interface BackupsFixture {
  readonly backups: Backups;
  readonly store: MemoryStore;
  readonly secrets: Secrets;
  readonly home: Home;
  /** simulated time */
  readonly clock: { nowMs: number };
  /** opens the backups again, as a daemon does when it restarts */
  readonly reopened: () => Promise<Backups>;
}

/** Creates the backup service of a fresh installation, with its hardware CAs but without HSMs. */
export async function newBackupsFixture(): Promise<BackupsFixture> {
  const store = new MemoryStore();
  const sealer = new Sealer(new InstallationKey(randomBytes(32)));
  const secrets = new Secrets(store, sealer);
  const manufacturer = makeAuthority('manufacturer');
  const hardware = makeAuthority('hardware', manufacturer);
  const authorities = Object.entries({ manufacturer, hardware });
  await store.commit(joinParts(...authorities.map(([name, of]) => secrets.newAuthority(name, of))));
  const home = findHome(temporaryDirectory());
  mkdirSync(home.backups, { recursive: true });
  const clock = { nowMs: Date.UTC(2026, 0) };
  const reopened = async (): Promise<Backups> => {
    const backups = await Backups.open({
      home,
      store,
      secrets,
      sealer,
      ...neverRewound(() => clock.nowMs),
    });
    onTestFinished(() => backups[Symbol.asyncDispose]());
    return backups;
  };
  return { backups: await reopened(), store, secrets, home, clock, reopened };
}

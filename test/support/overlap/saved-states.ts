// Snapshots and backups, as operations of any table and as parts of its state.
import type { Answer, Endpoints } from './endpoints.js';
import { capture, change, valueOrCode, type Operation } from './operations.js';

const FIRST_STATE = 'first-state';
const TAKEN = 'taken';

/** The snapshot of a scene's first state, and what operations have saved since. */
export class SavedStates {
  readonly #endpoints: Endpoints;
  readonly #backups: string[] = [];
  #hasSnapshot = false;

  constructor(endpoints: Endpoints) {
    this.#endpoints = endpoints;
  }

  async saveFirstState(): Promise<void> {
    await capture(this.#endpoints.operate('SnapshotDelete', { id: FIRST_STATE }));
    await this.#endpoints.operate('SnapshotTake', { name: FIRST_STATE });
  }

  async restoreFirstState(): Promise<void> {
    await this.#endpoints.operate('SnapshotRestore', { id: FIRST_STATE });
  }

  async takeSnapshot(): Promise<void> {
    await this.#endpoints.operate('SnapshotTake', { name: TAKEN });
    this.#hasSnapshot = true;
  }

  async takeBackup(): Promise<void> {
    this.#backups.push((await this.#endpoints.operate('BackupCreate')).id);
  }

  /** Forgets what operations have saved. */
  async clear(): Promise<void> {
    if (this.#hasSnapshot) await this.#endpoints.operate('SnapshotDelete', { id: TAKEN });
    this.#hasSnapshot = false;
    this.#backups.length = 0;
  }

  /** Describes the present state, the backups, and the state that the snapshot brings back. */
  async describeWith(describe: () => Promise<object>): Promise<object> {
    const backups = await Promise.all(this.#backups.map((id) => this.#describeBackup(id)));
    const present = { ...(await describe()), backups };
    if (!this.#hasSnapshot) return present;
    const restore = this.#endpoints.operate('SnapshotRestore', { id: TAKEN });
    return { ...present, snapshot: await valueOrCode(restore.then(describe)) };
  }

  async #describeBackup(id: string): Promise<Answer> {
    const { state, keys, users, gains, changes } = await this.#endpoints.operate('BackupShow', {
      id,
    });
    return { state, keys, users: users?.sort(), newerKeys: gains?.keys.length, changes };
  }
}

interface SavingScene {
  readonly saved: SavedStates;
}

export const TAKE_SNAPSHOT: Operation<SavingScene> = change(
  'take a snapshot',
  ({ saved }) => saved.takeSnapshot(),
  { actions: ['operator:SnapshotTake'] },
);

export const RESTORE: Operation<SavingScene> = change(
  'restore a snapshot',
  ({ saved }) => saved.restoreFirstState(),
  { actions: ['operator:SnapshotRestore'] },
);

export const TAKE_BACKUP: Operation<SavingScene> = change(
  'take a backup',
  ({ saved }) => saved.takeBackup(),
  { actions: ['operator:BackupCreate'] },
);

import { callOperator } from '../installation/operator-client.js';
import type { Home } from '../core/home-paths.js';

/**
 * A saved state of the installation. You can pass the same snapshot to `keyspan.restore` any number
 * of times.
 */
export class InstallationSnapshot implements AsyncDisposable {
  readonly id: string;
  readonly #home: Home;

  constructor(home: Home, id: string) {
    this.#home = home;
    this.id = id;
  }

  /** Deletes the snapshot. */
  async delete(): Promise<void> {
    await callOperator(this.#home, 'SnapshotDelete', { id: this.id });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.delete();
  }
}

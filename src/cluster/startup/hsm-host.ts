import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterId, HsmId } from '../../core/ids.js';
import { flushPath } from '../../core/files/flush.js';
import { isEphemeral, type Home } from '../../core/home-paths.js';
import { getApplicationSocket, getPartitionDirectory } from '../../protocol/hsm-launch.js';
import { permitFilePath } from '../../core/processes/permit-file.js';
import { killLeftover } from '../supervision/process.js';
import {
  Supervisor,
  type HsmSupervisor,
  type SupervisorOptions,
} from '../supervision/supervisor.js';
import type { Member } from '../records/member.js';
import { getHsmSocket } from './launch.js';
import { removeLargeFolder } from '../../core/files/large-folder.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';

/** An HSM that a cluster wants to be connected to. */
export interface WatchedHsm extends Omit<SupervisorOptions, 'launch' | 'tokenCreated'> {
  readonly member: Pick<Member, 'record'>;
  readonly cluster: ClusterId;
  readonly family: ClusterId;
}

/** An HSM that a cluster wants to have running. */
export type HostedHsm = WatchedHsm & SupervisorOptions;
export type HostedSupervisor = HsmSupervisor & Pick<Supervisor, 'crash'>;

/** Where the HSMs' processes and tokens are: in this home, or on several machines. */
export interface HsmHost {
  readonly hasOtherMachines?: boolean;
  supervise(hsm: HostedHsm): HostedSupervisor;
  /** Kills the process that an earlier daemon left behind for an HSM that should not run. */
  killLeftover(hsm: HsmId): Promise<void>;
  /**
   * Deletes the token of an HSM that has left its cluster.
   * @returns false if its machine cannot be reached
   */
  erase(hsm: HsmId): Promise<boolean>;
  /**
   * Keeps a damaged token under another name. Only a single machine can.
   * @returns the new path, unless the HSM had no folder
   */
  setAside?(hsm: HsmId): Promise<string | undefined>;
}

/** Runs the HSMs as children of this daemon. */
export class LocalHost implements HsmHost {
  readonly #home: Home;

  constructor(home: Home) {
    this.#home = home;
  }

  supervise(hsm: HostedHsm): HostedSupervisor {
    return new Supervisor(hsm);
  }

  async killLeftover(hsm: HsmId): Promise<void> {
    requireHomeInPlace();
    await killLeftover(join(this.#home.hsms, hsm));
    const mounts = getPartitionDirectory(getHsmSocket(this.#home, hsm));
    await rm(mounts, { recursive: true, force: true });
  }

  async setAside(hsm: HsmId): Promise<string | undefined> {
    await this.killLeftover(hsm);
    const directory = join(this.#home.hsms, hsm);
    if (!existsSync(directory)) return undefined;
    // an interrupted recovery may have set an earlier directory aside
    const path = `${directory}.damaged-${Date.now()}`;
    await rename(directory, path);
    await this.#flushNames();
    return path;
  }

  async erase(hsm: HsmId): Promise<boolean> {
    await this.killLeftover(hsm);
    await removeLargeFolder(join(this.#home.hsms, hsm));
    await this.#flushNames();
    const socket = getHsmSocket(this.#home, hsm);
    const paths = [socket, getApplicationSocket(socket), permitFilePath(socket)];
    for (const path of paths) await rm(path, { force: true });
    return true;
  }

  /** Otherwise a power failure could bring a token back, with its keys. */
  async #flushNames(): Promise<void> {
    if (!isEphemeral(this.#home)) await flushPath(this.#home.hsms);
  }
}

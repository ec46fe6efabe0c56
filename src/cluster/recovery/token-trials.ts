// Finds out whether a fault is a token's own, by starting HSMs on a new token and on copies.
import { mkdir, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import { flushPath } from '../../core/files/flush.js';
import { hasFreeSpace } from '../../core/files/free-space.js';
import { TRIAL_FOLDER, type Home } from '../../core/home-paths.js';
import { newHsmId, type HsmId } from '../../core/ids.js';
import type { TokenCondition } from '../../core/recovery/recovery-rule.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import type { Launch } from '../../protocol/hsm-launch.js';
import { killLeftover } from '../supervision/process.js';
import { Member } from '../records/member.js';
import type { Secrets } from '../records/secrets.js';
import type { RunningCluster } from '../running-cluster.js';
import { getHsmSocket, prepareLaunch } from '../startup/launch.js';
import { copyToken, listTokens } from '../../core/files/token-folders.js';
import { TrialHsm } from './trial-hsm.js';
import { removeLargeFolder } from '../../core/files/large-folder.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';

/** The folder of a present or former HSM. */
export interface TokenFolder {
  /** the HSM whose PINs open it */
  readonly hsm: HsmId;
  readonly path: string;
}

/** Gets an HSM that runs on a copy of a token, with the appliance user logged in. */
type CopyReader = (copy: Member) => Promise<unknown>;

/** The errors by which an HSM says that it cannot use what is on its token. */
const DAMAGE: readonly ErrorCode[] = ['HsmDeviceError', 'HsmBadRecord', 'HsmCredentialsRefused'];

function showsDamage(error: unknown): boolean {
  // the refusal of a rejoin has the HSM's own error as its cause
  if (isKeyspanError(error, 'KeyspanRefused')) return showsDamage((error as Error).cause);
  return DAMAGE.some((code) => isKeyspanError(error, code));
}

const describe = (error: unknown): string => (error as Error).message.replace(/\.$/, '');

export class TokenTrials {
  readonly #options: { readonly home: Home; readonly secrets: Secrets };
  /** next to the HSMs' folders, so that a trial meets the same disk and permissions as they do */
  readonly #directory: string;
  readonly #turns = new TaskQueue({ concurrent: 1, waiting: 256, refusal: 'KeyspanRefused' });

  constructor(options: { readonly home: Home; readonly secrets: Secrets }) {
    this.#options = options;
    this.#directory = join(options.home.hsms, TRIAL_FOLDER);
  }

  /** @returns why an HSM does not start on a new token; undefined if it does */
  async findMachineFault(cluster: RunningCluster): Promise<string | undefined> {
    try {
      await this.#inEmptyFolder(cluster, getAnyMember(cluster), async (launch) => {
        await using hsm = new TrialHsm(launch);
        await hsm.connect();
      });
      return undefined;
    } catch (error) {
      return describe(error);
    }
  }

  /** Starts an HSM on a copy of each token in a folder. The folder itself is only read. */
  async tryCopy(
    cluster: RunningCluster,
    folder: TokenFolder,
    read: CopyReader,
  ): Promise<TokenCondition> {
    try {
      const tokens = await listTokens(folder.path);
      if (tokens.length === 0) return { kind: 'missing' };
      let isIntact = false;
      for (const token of tokens) {
        if (await this.#tryToken(cluster, { hsm: folder.hsm, token }, read)) isIntact = true;
      }
      if (isIntact) return { kind: 'intact' };
      const reason = await this.findMachineFault(cluster);
      return reason === undefined ? { kind: 'damaged' } : { kind: 'unknown', reason };
    } catch (error) {
      return { kind: 'unknown', reason: describe(error) };
    }
  }

  /**
   * @returns false if the HSM has refused the token, or has crashed on it
   * @throws for any other failure
   */
  #tryToken(
    cluster: RunningCluster,
    { hsm: id, token }: { readonly hsm: HsmId; readonly token: string },
    read: CopyReader,
  ): Promise<boolean> {
    const record = { ...getAnyMember(cluster).record, id, joined: true };
    const copy = new Member(record, cluster.record.epoch);
    return this.#inEmptyFolder(cluster, copy, async (launch) => {
      await copyToken(token, this.#directory);
      await using hsm = new TrialHsm({ ...launch, isCopy: true });
      try {
        await cluster.logInToCopy(copy, await hsm.connect());
        await read(copy);
        return true;
      } catch (error) {
        await hsm[Symbol.asyncDispose]();
        await this.#requireSpace();
        if (hsm.hasCrashed || showsDamage(error)) return false;
        throw error;
      }
    });
  }

  #inEmptyFolder<T>(
    { record }: RunningCluster,
    member: Member,
    run: (launch: Launch) => Promise<T>,
  ): Promise<T> {
    return this.#turns.run(async () => {
      const directory = this.#directory;
      const socket = getHsmSocket(this.#options.home, newHsmId());
      const usual = await prepareLaunch({ record, faults: undefined }, member, this.#options);
      const logs = { log: join(directory, 'log'), audit: join(directory, 'audit') };
      await this.#clear();
      try {
        await mkdir(directory, { mode: 0o700 });
        await this.#requireSpace();
        return await run({ ...usual, ...logs, directory, socket, serial: null, flushes: false });
      } finally {
        await this.#clear();
        // the copy has the token's keys
        if (usual.flushes) await flushPath(this.#options.home.hsms);
        await rm(socket, { force: true });
      }
    });
  }

  /** Removes the last trial's process and files, which a killed daemon leaves behind. */
  async #clear(): Promise<void> {
    requireHomeInPlace();
    await killLeftover(this.#directory);
    await removeLargeFolder(this.#directory);
  }

  async #requireSpace(): Promise<void> {
    if (hasFreeSpace(await statfs(this.#directory))) return;
    throw new KeyspanError('KeyspanRefused', `the disk of ${this.#options.home.hsms} is full`);
  }
}

function getAnyMember({ id, members: [first] }: RunningCluster): Member {
  if (!first) throw new KeyspanError('KeyspanRefused', `${id} has no HSM`);
  return first;
}

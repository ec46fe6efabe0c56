// Examines a cluster of which no HSM starts, and carries out the plan for it.
import { join } from 'node:path';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { findDetail } from '../../core/errors/released-wording.js';
import type { Home } from '../../core/home-paths.js';
import type { BackupId } from '../../core/ids.js';
import {
  planRecovery,
  type Examination,
  type RecoveryPlan,
  type RestoreOrigin,
  type TokenFinding,
} from '../../core/recovery/recovery-rule.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { BackupJobs } from '../control-plane/backup-jobs.js';
import { formatReasons, type Member } from '../records/member.js';
import type { RunningCluster } from '../running-cluster.js';
import type { ReadyOptions } from '../startup/readiness.js';
import { observeCluster } from './evidence.js';
import type { OldTokens } from './old-tokens.js';
import type { OwnBackups } from './own-backups.js';
import { refuseWithPlan } from './refusal.js';
import type { TokenTrials } from './token-trials.js';

interface HsmRecoveryOptions {
  readonly home: Home;
  readonly ownBackups: OwnBackups;
  readonly oldTokens: OldTokens;
  readonly trials: TokenTrials;
  readonly jobs: Pick<BackupJobs, 'takeFrom'>;
}

interface RestoreRequest extends ReadyOptions {
  /** whether the operator accepts a store that may be an old copy */
  readonly adoptStore?: boolean;
  /** whether a failure ends the daemon */
  readonly isFatal?: boolean;
  /** gets a sentence for each change, as soon as that has been made */
  readonly changed: (message: string) => void;
}

export class HsmRecovery {
  readonly #options: HsmRecoveryOptions;
  readonly #turns = new KeyedQueue();

  constructor(options: HsmRecoveryOptions) {
    this.#options = options;
  }

  /**
   * Waits for the cluster that the daemon cannot start without. It changes nothing.
   * @throws KeyspanError KeyspanRefused with the next step, if no HSM starts
   */
  async requireStart(cluster: RunningCluster, options: ReadyOptions): Promise<void> {
    if (await tryStart(cluster, options)) return;
    const plan = await this.#plan(cluster);
    if (plan.step !== 'none') throw refuse(cluster, plan, { isFatal: true });
  }

  /**
   * Waits for a cluster, and replaces its HSMs if all their tokens are missing or damaged.
   * @returns the backup from which new HSMs were restored, if any were
   * @throws KeyspanError KeyspanRefused with the next step, if that is up to the operator
   */
  startOrRestore(cluster: RunningCluster, request: RestoreRequest): Promise<BackupId | undefined> {
    return this.#turns.run(cluster.id, async () => {
      const start = (): Promise<boolean> => whileCopying(cluster, () => tryStart(cluster, request));
      if (await start()) return undefined;
      let plan = await this.#plan(cluster);
      if (plan.step === 'start-hsms') {
        await startStopped(cluster, request);
        if (await start()) return undefined;
        plan = await this.#plan(cluster);
      }
      if (request.adoptStore && (plan.step === 'adopt-store' || plan.step === 'replace-hsms')) {
        await this.#options.ownBackups.adoptStore(cluster);
        request.changed(
          'The store was accepted. Keys that are newer than it stay only in the backups.',
        );
        plan = await this.#plan(cluster);
      }
      if (plan.step === 'none') return undefined;
      if (plan.step !== 'replace-hsms') throw refuse(cluster, plan, request);
      return await this.#replace(cluster, plan.origin, request);
    });
  }

  async #plan(cluster: RunningCluster): Promise<RecoveryPlan> {
    const examination = await this.#examine(cluster);
    const inBackups = await this.#options.ownBackups.findSignOfOldStore(cluster);
    // observed last, because an HSM may have started during the trials
    const observed = observeCluster(cluster);
    return planRecovery({ ...observed, oldStore: observed.oldStore ?? inBackups, examination });
  }

  async #examine(cluster: RunningCluster): Promise<Examination> {
    const { trials, ownBackups, oldTokens } = this.#options;
    const machineFault = await trials.findMachineFault(cluster);
    if (machineFault !== undefined) return { machineFault };
    const tokens: TokenFinding[] = [];
    for (const member of cluster.members) tokens.push(await this.#examineToken(cluster, member));

    const { backup, unreadable: unreadableBackups } = await ownBackups.findRestorable(cluster);
    if (backup) return { tokens, origin: { backup }, unreadableBackups, closedSources: [] };
    const old = await oldTokens.search(cluster);
    const origin = old.tokens[0] && { folder: old.tokens[0].path };
    const closedSources = [...(await ownBackups.listClosed(cluster)), ...old.closed];
    return { tokens, origin, unreadableBackups, closedSources };
  }

  async #examineToken(cluster: RunningCluster, { id: hsm }: Member): Promise<TokenFinding> {
    const { trials, home } = this.#options;
    const folder = { hsm, path: join(home.hsms, hsm) };
    const condition = await trials.tryCopy(cluster, folder, (copy) => cluster.copier.examine(copy));
    return { ...condition, hsm };
  }

  async #replace(
    cluster: RunningCluster,
    origin: RestoreOrigin,
    request: RestoreRequest,
  ): Promise<BackupId> {
    const backup =
      'backup' in origin
        ? (origin.backup as BackupId)
        : await this.#backUpFolder(cluster, origin.folder, request);
    const folders: string[] = [];
    try {
      await cluster.membership.restoreAll(backup, (folder) => folders.push(folder));
    } catch (error) {
      if (folders.length > 0) request.changed(`Tokens were moved to ${folders.join(', ')}.`);
      throw error;
    }
    request.changed(
      `No HSM of ${cluster.id} could be started, so new ones were restored from ${backup}. ` +
        `If anything was left of the tokens, it is in ${this.#options.home.hsms}/*.damaged-*.`,
    );
    await whileCopying(cluster, () => cluster.ready(request));
    return backup;
  }

  async #backUpFolder(
    cluster: RunningCluster,
    folder: string,
    { changed }: RestoreRequest,
  ): Promise<BackupId> {
    const { oldTokens, trials, jobs } = this.#options;
    const token = (await oldTokens.search(cluster)).tokens.find(({ path }) => path === folder);
    const taken: BackupId[] = [];
    const take = async (copy: Member): Promise<void> => {
      taken.push(await jobs.takeFrom(cluster, copy));
    };
    const condition = token && (await trials.tryCopy(cluster, token, take));
    const [backup] = taken;
    if (!backup) {
      const reason = condition?.kind === 'unknown' ? condition.reason : 'it no longer opens';
      throw new KeyspanError('KeyspanRefused', `${folder} could not be backed up: ${reason}.`);
    }
    changed(`${backup} was taken from the old token in ${folder}.`);
    return backup;
  }
}

function refuse(
  { id, members }: RunningCluster,
  plan: RecoveryPlan,
  { isFatal }: Pick<RestoreRequest, 'isFatal'>,
): KeyspanError {
  const tried = members.filter(({ supervisor }) => supervisor.intent === 'run');
  const problem =
    `No HSM could be brought into service. ${formatReasons(tried)} ` +
    `No token of ${id} was set aside.`;
  return refuseWithPlan(problem, plan, { cluster: id, isDown: isFatal });
}

/** @returns false if the HSMs keep failing, and the cluster has keys to recover */
async function tryStart(cluster: RunningCluster, options: ReadyOptions): Promise<boolean> {
  try {
    await cluster.ready(options);
    return true;
  } catch (error) {
    const isNew = cluster.record.clusterKey === null;
    if (isNew || findDetail(error)?.kind !== 'no-hsm-started') throw error;
    return false;
  }
}

async function startStopped(cluster: RunningCluster, { changed }: RestoreRequest): Promise<void> {
  for (const { id, supervisor } of cluster.members) {
    if (supervisor.intent === 'run') continue;
    await cluster.setIntent(id, 'run');
    changed(`${id} was told to start again, because it may have the keys.`);
  }
}

/** A restore may take longer than a start is allowed to. */
async function whileCopying<T>(cluster: RunningCluster, wait: () => Promise<T>): Promise<T> {
  const countCopied = (): number => cluster.members.reduce((sum, { copied }) => sum + copied, 0);
  for (;;) {
    const before = countCopied();
    try {
      return await wait();
    } catch (error) {
      const isSlow = isKeyspanError(error, 'KeyspanDeadlineExceeded') && countCopied() > before;
      if (!isSlow) throw error;
    }
  }
}

// The one search for the backups that hold some keys, whichever way those were lost.
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import type { SimulatedTime } from '../../core/clock.js';
import type { BackupId, ClusterId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { HoldingBackup } from '../../protocol/keyspan/repair-actions.js';
import { newestFirst, shownBackupState, type BackupRecord } from './backup-record.js';
import type { Backups } from './backups.js';

/** A backup that could be read, and which of the wanted keys it has. */
export interface Holder extends HoldingBackup {
  readonly id: BackupId;
  readonly region: string;
  readonly cluster: ClusterId;
  readonly isReady: boolean;
  readonly keys: ReadonlySet<HsmKeyId>;
}

export interface SearchResult {
  /** newest first, but those that are being deleted come last */
  readonly holders: readonly Holder[];
  readonly unreadable: readonly BackupId[];
}

export interface Question {
  readonly wanted: readonly HsmKeyId[];
  readonly isCandidate: (backup: BackupRecord) => boolean;
}

interface Answer {
  /** changes if the file is damaged, deleted or replaced */
  readonly fingerprint: string;
  /** undefined if the file cannot be read */
  readonly keys: ReadonlySet<HsmKeyId> | undefined;
}

const digest = (keys: readonly HsmKeyId[]): string =>
  createHash('sha256').update(keys.toSorted().join()).digest('hex');

/** Reading a backup is slow, and the console repeats its questions, so the answers are kept. */
export class BackupSearch {
  readonly #backups: Backups;
  readonly #time: SimulatedTime;
  readonly #answers = new BoundedMap<Answer>(LIMITS.backup_answers_cached_max);
  readonly #reading = new Map<string, Promise<void>>();

  constructor(backups: Backups, time: SimulatedTime) {
    this.#backups = backups;
    this.#time = time;
  }

  /** The complete backups that qualify, including those that are being deleted. Best first. */
  list(isCandidate: Question['isCandidate']): BackupRecord[] {
    const isDoomed = ({ deleteMs }: BackupRecord): number => Number(deleteMs !== null);
    return this.#backups
      .present()
      .filter((backup) => backup.readyMs !== null && isCandidate(backup))
      .sort((a, b) => isDoomed(a) - isDoomed(b) || newestFirst(a, b));
  }

  async search({ wanted, isCandidate }: Question): Promise<SearchResult> {
    const candidates = wanted.length > 0 ? this.list(isCandidate) : [];
    const question = digest(wanted);
    const answers = [];
    for (const { id } of candidates) answers.push(await this.#ask(id, wanted, question));
    return this.#toResult(candidates, answers);
  }

  /**
   * Like `search`, but from memory, for the diagnosis of a failed request. It starts a search to
   * bring that memory up to date.
   * @returns undefined if a backup has not been read yet
   */
  recall({ wanted, isCandidate }: Question): SearchResult | undefined {
    const candidates = wanted.length > 0 ? this.list(isCandidate) : [];
    const question = digest(wanted);
    if (candidates.length > 0 && !this.#reading.has(question)) {
      const forget = (): void => void this.#reading.delete(question);
      this.#reading.set(question, this.search({ wanted, isCandidate }).then(forget, forget));
    }
    const answers = candidates.flatMap(({ id }) => this.#answers.get(`${id} ${question}`) ?? []);
    return answers.length === candidates.length ? this.#toResult(candidates, answers) : undefined;
  }

  /** Repeats a diagnosis once the searches that it has started are done. */
  async diagnose<T>(find: () => T): Promise<T> {
    const first = find();
    if (this.#reading.size === 0) return first;
    await Promise.all(this.#reading.values());
    return find();
  }

  async #ask(id: BackupId, wanted: readonly HsmKeyId[], question: string): Promise<Answer> {
    const stats = await stat(this.#backups.getPath(id)).catch(() => undefined);
    const fingerprint = `${stats?.size} ${stats?.ctimeMs}`;
    const known = this.#answers.get(`${id} ${question}`);
    // a failure may have been temporary
    if (known?.keys && known.fingerprint === fingerprint) return known;
    const opened = await this.#backups.read(id).catch(() => undefined);
    const keys = opened && new Set(wanted.filter((key) => opened.keys.has(key)));
    this.#answers.set(`${id} ${question}`, { fingerprint, keys });
    return { fingerprint, keys };
  }

  #toResult(candidates: readonly BackupRecord[], answers: readonly Answer[]): SearchResult {
    const { steady, rewound } = this.#time;
    const holders = candidates.flatMap((record, at): Holder[] => {
      const keys = answers[at]?.keys;
      if (!keys?.size) return [];
      const { id, region, cluster, deleteMs } = record;
      const isReady = shownBackupState(record, steady()) === 'READY';
      const deleteAt = deleteMs === null ? undefined : new Date(deleteMs - rewound()).toISOString();
      return [{ id, region, cluster, isReady, keys, ...(deleteAt && { deleteAt }) }];
    });
    const unreadable = candidates.filter((_, at) => !answers[at]?.keys).map(({ id }) => id);
    return { holders, unreadable };
  }
}

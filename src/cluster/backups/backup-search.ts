// The one search for the backups that hold some keys, whichever way those were lost.
import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import type { SimulatedTime } from '../../core/clock.js';
import type { BackupId, ClusterId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { toFileError } from '../../core/text/input-file.js';
import type { HoldingBackup } from '../../protocol/keyspan/repair-actions.js';
import {
  isBeingRemoved,
  newestFirst,
  shownBackupState,
  type BackupRecord,
} from './backup-record.js';
import type { Backups } from './backups.js';
import type { OpenedBackup } from './restoring.js';
import type { ClosedSource } from '../../core/recovery/recovery-rule.js';

/** A backup that could be read, and which of the wanted keys it has. */
export interface Holder extends HoldingBackup {
  readonly id: BackupId;
  readonly region: string;
  readonly cluster: ClusterId;
  readonly isReady: boolean;
  readonly keys: ReadonlySet<HsmKeyId>;
  /** the wanted keys of which it has only an earlier version */
  readonly earlier: ReadonlySet<HsmKeyId>;
}

export interface SearchResult {
  /** newest first, but those that are being deleted come last */
  readonly holders: readonly Holder[];
  readonly unreadable: readonly BackupId[];
  /** the unreadable backups that are neither damaged nor missing */
  readonly closed: readonly ClosedSource[];
}

export interface Question {
  readonly wanted: readonly HsmKeyId[];
  readonly isCandidate: (backup: BackupRecord) => boolean;
  readonly listEarlier?: (backup: OpenedBackup) => Iterable<HsmKeyId>;
  /** whether to include the DELETED backups that the purge has not removed yet */
  readonly includesUnpurged?: boolean;
}

interface Answer {
  /** changes if the file is damaged, deleted or replaced */
  readonly fingerprint: string;
  /** undefined if the file cannot be read */
  readonly found: Pick<Holder, 'keys' | 'earlier'> | undefined;
  /** the code of a system error, which may be temporary; damage lasts until the file changes */
  readonly systemError?: string | undefined;
}

const digest = ({ wanted, listEarlier }: Question): string =>
  createHash('sha256')
    .update(`${listEarlier !== undefined} ${wanted.toSorted().join()}`)
    .digest('hex');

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
  list(isCandidate: Question['isCandidate'], among = this.#backups.present()): BackupRecord[] {
    const isDoomed = ({ deleteMs }: BackupRecord): number => Number(deleteMs !== null);
    return among
      .filter((backup) => backup.readyMs !== null && isCandidate(backup))
      .sort((a, b) => isDoomed(a) - isDoomed(b) || newestFirst(a, b));
  }

  async search(question: Question): Promise<SearchResult> {
    const name = digest(question);
    const answers = new Map<BackupId, Answer>();
    // an automatic backup may be finished while the others are being read
    for (;;) {
      const candidates = this.#listFor(question);
      const unread = candidates.filter(({ id }) => !answers.has(id));
      if (unread.length === 0) return this.#toResult(candidates, (id) => answers.get(id));
      for (const { id } of unread) answers.set(id, await this.#ask(id, question, name));
    }
  }

  /** Sorts the newest first, even if it is being deleted. That has the latest earlier version. */
  sortByAge(holders: readonly Holder[]): Holder[] {
    const records = this.#backups.present().toSorted(newestFirst);
    return records.flatMap((record) => holders.filter(({ id }) => id === record.id));
  }

  /**
   * Like `search`, but from memory, for the diagnosis of a failed request. It starts a search to
   * bring that memory up to date.
   * @returns undefined if a backup has not been read yet
   */
  recall(question: Question): SearchResult | undefined {
    const candidates = this.#listFor(question);
    const name = digest(question);
    if (candidates.length > 0 && !this.#reading.has(name)) {
      const forget = (): void => void this.#reading.delete(name);
      this.#reading.set(name, this.search(question).then(forget, forget));
    }
    const getAnswer = (id: BackupId): Answer | undefined => this.#answers.get(`${id} ${name}`);
    const isKnown = candidates.every(({ id }) => getAnswer(id));
    return isKnown ? this.#toResult(candidates, getAnswer) : undefined;
  }

  /** Repeats a diagnosis once the searches that it has started are done. */
  async diagnose<T>(find: () => T): Promise<T> {
    const first = find();
    if (this.#reading.size === 0) return first;
    await Promise.all(this.#reading.values());
    return find();
  }

  #listFor({ wanted, isCandidate, includesUnpurged }: Question): BackupRecord[] {
    if (wanted.length === 0) return [];
    if (!includesUnpurged) return this.list(isCandidate);
    const unpurged = this.#backups.all().filter((backup) => !isBeingRemoved(backup));
    return this.list(isCandidate, unpurged);
  }

  async #ask(id: BackupId, question: Question, name: string): Promise<Answer> {
    const stats = await stat(this.#backups.getPath(id)).catch(() => undefined);
    const fingerprint = `${stats?.size} ${stats?.ctimeMs}`;
    const known = this.#answers.get(`${id} ${name}`);
    if (known?.fingerprint === fingerprint && !known.systemError) return known;
    const answer = { fingerprint, ...(await this.#read(id, question)) };
    this.#answers.set(`${id} ${name}`, answer);
    return answer;
  }

  async #read(
    id: BackupId,
    { wanted, listEarlier }: Question,
  ): Promise<Omit<Answer, 'fingerprint'>> {
    let opened: OpenedBackup;
    try {
      opened = await this.#backups.read(id);
    } catch (error) {
      const systemError = toFileError((error as Error).cause, this.#backups.getPath(id), 'read');
      return { found: undefined, systemError: systemError?.code };
    }
    const keys = new Set(wanted.filter((key) => opened.keys.has(key)));
    return { found: { keys, earlier: new Set(listEarlier?.(opened)) } };
  }

  #toResult(
    candidates: readonly BackupRecord[],
    getAnswer: (id: BackupId) => Answer | undefined,
  ): SearchResult {
    const { steady, rewound } = this.#time;
    const holders = candidates.flatMap((record): Holder[] => {
      const found = getAnswer(record.id)?.found;
      if (!found || found.keys.size + found.earlier.size === 0) return [];
      const { id, region, cluster, deleteMs } = record;
      const isReady = shownBackupState(record, steady()) === 'READY';
      const deleteAt = deleteMs === null ? undefined : new Date(deleteMs - rewound()).toISOString();
      return [{ id, region, cluster, isReady, ...found, ...(deleteAt && { deleteAt }) }];
    });
    const unreadable = candidates.map(({ id }) => id).filter((id) => !getAnswer(id)?.found);
    const closed = unreadable.flatMap((id) => {
      const reason = getAnswer(id)?.systemError;
      return reason && reason !== 'ENOENT' ? { path: this.#backups.getPath(id), reason } : [];
    });
    return { holders, unreadable, closed };
  }
}

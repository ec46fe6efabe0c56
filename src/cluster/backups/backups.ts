import { randomBytes } from 'node:crypto';
import { readdir, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { SimulatedTime } from '../../core/clock.js';
import { wipe } from '../../core/bytes.js';
import type { CommitPart } from '../../core/commit.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { findTarget } from '../../core/files/path-target.js';
import { replaceWithStream } from '../../core/files/stream-to-file.js';
import { LIMITS } from '../../core/limits.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import { toFileError } from '../../core/text/input-file.js';
import { isEphemeral, type Home } from '../../core/home-paths.js';
import { isBackupId, newBackupId, type BackupId, type ClusterId } from '../../core/ids.js';
import { changeValue } from '../../store/change.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { sealerFromPassphrase, type Sealer } from '../../store/sealed.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Store } from '../../store/store.js';
import {
  BackupWriter,
  SALT_BYTES,
  encodeContent,
  getDraftPath,
  isSealedBy,
  openBackup,
  readBackupFile,
  readBackupHead,
  readSalt,
  removeBackupFile,
  type BackupContent,
  type BackupHead,
  type Sealing,
} from './backup-file.js';
import {
  NEW_BACKUP,
  decodeBackup,
  encodeBackup,
  listOverdue,
  shownBackupState,
  takenAt,
  type BackupRecord,
} from './backup-record.js';
import { BackupKey } from './backup-key.js';
import { OpenedBackup } from './restoring.js';
import { listClusterRecords } from '../records/cluster-records.js';
import type { Secrets } from '../records/secrets.js';
import { flushPath } from '../../core/files/flush.js';
import { isHomeInPlace } from '../../core/files/home-guard.js';

type FoundUsers = Pick<BackupRecord, 'users'>;

export interface BackupsOptions extends SimulatedTime {
  readonly home: Home;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly sealer: Sealer;
}

type Place = Pick<BackupRecord, 'account' | 'region'>;

const EXPORTED = 'exported backup';
const FILE_SUFFIX = '.backup';
const DRAFT_SUFFIX = getDraftPath(FILE_SUFFIX);

/**
 * The backups of an installation. Each has a record in the store and a file. The record is marked
 * complete only after the file is written. After a crash, the file decides whether a backup stays.
 */
export class Backups implements AsyncDisposable {
  readonly backupKey: BackupKey;
  /**
   * Whoever acts on a backup's state reads it during such a turn: requests, the purge, and the
   * creation of a cluster from it.
   */
  readonly turns = new KeyedQueue<BackupId>();
  readonly #options: BackupsOptions;
  readonly #records: WatchCache<BackupRecord>;
  readonly #heads = new Map<BackupId, Pick<BackupHead, 'stamp' | 'epoch'>>();

  private constructor(options: BackupsOptions, records: WatchCache<BackupRecord>) {
    this.#options = options;
    this.#records = records;
    this.backupKey = new BackupKey(options.store, options.secrets);
  }

  static async open(options: BackupsOptions): Promise<Backups> {
    // Files are listed first, because a record is written before its file. A file that the next
    // leader writes during the sweep is then left alone.
    const files = await readdir(options.home.backups).catch(() => []);
    const records = await WatchCache.open(options.store, KEYSPACE.backups, ({ value }) =>
      decodeBackup(value),
    );
    const backups = new Backups(options, records);
    await backups.#sweep(files);
    for (const { id } of backups.all()) await backups.#readHead(id);
    return backups;
  }

  /** Lists the backups that are not in the DELETED state. */
  present(): BackupRecord[] {
    const nowMs = this.#options.steady();
    return this.all().filter((record) => shownBackupState(record, nowMs) !== 'DELETED');
  }

  /** All records, including expired ones. */
  all(): BackupRecord[] {
    return [...this.#records.entries()].map(({ value }) => this.#withWatermark(value));
  }

  #withWatermark(record: BackupRecord): BackupRecord {
    const watermark = this.#heads.get(record.id)?.stamp;
    return watermark === undefined ? record : { ...record, watermark };
  }

  async #readHead(id: BackupId): Promise<void> {
    const head = await readBackupHead(this.getPath(id), this.getSealing(id));
    if (head) this.#noteHead(id, head);
  }

  #noteHead(id: BackupId, { stamp, epoch }: BackupHead): void {
    this.#heads.set(id, { stamp, epoch });
  }

  /** The epoch of the cluster when the backup was taken, if its file can be read. */
  findEpoch(id: BackupId): number | undefined {
    return this.#heads.get(id)?.epoch;
  }

  getPath(id: BackupId): string {
    return join(this.#options.home.backups, `${id}${FILE_SUFFIX}`);
  }

  getSealing(id: BackupId): Sealing {
    return { sealer: this.#options.sealer, name: KEYSPACE.backup(id) };
  }

  /**
   * Reads and decrypts a complete backup.
   * @throws KeyspanError KeyspanBackupRefused
   */
  async read(id: BackupId): Promise<OpenedBackup> {
    return new OpenedBackup(await this.#content(id), this.backupKey);
  }

  /** @throws KeyspanError KeyspanBackupRefused */
  async readKeys(id: BackupId): Promise<BackupContent['keys']> {
    return (await this.#content(id)).keys;
  }

  async #content(id: BackupId): Promise<BackupContent> {
    return await openBackup(await readBackupFile(this.getPath(id)), this.getSealing(id));
  }

  /**
   * Writes the record, then the file, then marks the record as complete.
   * @param write may return the users that it has found, for the record
   */
  async add(
    record: Omit<BackupRecord, 'id' | 'readyMs'>,
    write: (id: BackupId) => Promise<FoundUsers | void>,
    readyMs: number,
  ): Promise<BackupRecord> {
    const id = newBackupId();
    const key = KEYSPACE.backup(id);
    const value = encodeBackup({ ...record, id, readyMs: null });
    await this.#commit({
      compares: [{ key, modRevision: null }],
      writes: [{ op: 'put', key, value }],
    });
    let found: FoundUsers | void;
    try {
      found = await write(id);
      await this.#flushFile(id);
      await this.#readHead(id);
    } catch (error) {
      await this.remove(id);
      throw error;
    }
    return await this.#markComplete(id, { ...found, readyMs: Math.floor(readyMs) });
  }

  async #markComplete(id: BackupId, fields: Partial<BackupRecord>): Promise<BackupRecord> {
    try {
      return await this.change(id, (now) => ({ ...now, ...fields }));
    } catch (error) {
      // the next leader has removed the unfinished backup before its file was created
      if (isKeyspanError(error, 'CloudHsmResourceNotFoundException')) {
        await removeBackupFile(this.getPath(id));
      }
      throw error;
    }
  }

  async #flushFile(id: BackupId): Promise<void> {
    const { home } = this.#options;
    if (isEphemeral(home)) return;
    await Promise.all([flushPath(this.getPath(id)), flushPath(home.backups)]);
  }

  /** @throws KeyspanError CloudHsmResourceNotFoundException if the backup no longer exists */
  async change(id: BackupId, to: (record: BackupRecord) => BackupRecord): Promise<BackupRecord> {
    let record: BackupRecord | undefined;
    const revision = await changeValue(this.#options.store, KEYSPACE.backup(id), (entry) => {
      if (!entry) {
        const message = `The backup ${id} could not be found.`;
        throw new KeyspanError('CloudHsmResourceNotFoundException', message);
      }
      record = to(decodeBackup(entry.value));
      return encodeBackup(record);
    });
    await this.#records.waitFor(revision);
    return this.#withWatermark(record as BackupRecord);
  }

  /** Keeps a cluster's backups for at least this long once the cluster is gone. */
  async extendRetention(cluster: ClusterId, retentionDays: number): Promise<void> {
    for (const record of this.present()) {
      if (record.cluster !== cluster || record.retentionDays >= retentionDays) continue;
      await this.#changeIfPresent(record.id, { retentionDays });
    }
  }

  /**
   * Marks the backups that an old store would remove at once as never expiring. Their files still
   * exist, so the newer store may have had a reason to keep them.
   */
  async keepOverdue(getRetentionDays: (cluster: ClusterId) => number | undefined): Promise<void> {
    const { simulated, rewound } = this.#options;
    for (const { id } of listOverdue(this.all(), simulated(), getRetentionDays, rewound())) {
      const hasFile = this.#heads.has(id);
      if (hasFile) await this.#changeIfPresent(id, { neverExpires: true, deleteMs: null });
    }
  }

  async #changeIfPresent(id: BackupId, changes: Partial<BackupRecord>): Promise<void> {
    try {
      await this.change(id, (record) => ({ ...record, ...changes }));
    } catch (error) {
      if (!isKeyspanError(error, 'CloudHsmResourceNotFoundException')) throw error;
    }
  }

  /**
   * Removes a backup with its tags. The record goes last, because a file without a record makes the
   * store look old. The record is first marked as deleted, so that the next purge finishes an
   * interrupted removal.
   */
  async remove(id: BackupId): Promise<void> {
    await this.#changeIfPresent(id, { deleteMs: 0 });
    const { home } = this.#options;
    await removeBackupFile(this.getPath(id));
    if (!isEphemeral(home)) await flushPath(home.backups);
    const keys = [KEYSPACE.backup(id), KEYSPACE.resourceTags(id)];
    await this.#commit({ compares: [], writes: keys.map((key) => ({ op: 'delete', key })) });
    this.#heads.delete(id);
  }

  /**
   * Copies a backup to another region.
   * @throws KeyspanError KeyspanBackupRefused
   */
  async copy(from: BackupRecord, region: string, readyMs: number): Promise<BackupRecord> {
    const content = await this.#content(from.id);
    const { id: backup, cluster } = from;
    const source = { region: from.region, backup, cluster };
    const copiedMs = Math.floor(this.#options.simulated());
    const record = { ...from, region, source, copiedMs, policy: null, neverExpires: false };
    return await this.add(record, (id) => this.#write(id, content), readyMs);
  }

  async #write(id: BackupId, content: BackupContent): Promise<void> {
    await writeContent(this.getPath(id), this.getSealing(id), content);
  }

  /**
   * Exports a backup to a passphrase-encrypted file that another installation can import.
   * @throws KeyspanError KeyspanBackupRefused; KeyspanUsage or KeyspanRefused if the file cannot be
   * written
   */
  async exportTo(id: BackupId, path: string, passphrase: string): Promise<void> {
    const content = await this.#content(id);
    const salt = randomBytes(SALT_BYTES);
    const sealing = { sealer: await sealerFromPassphrase(passphrase, salt), name: EXPORTED };
    await this.backupKey.open(content.head.wrapped, async (wrapped) => {
      const opened = { ...content, head: { ...content.head, wrapped } };
      try {
        const target = { path: findExportFile(path), name: path, isPrivate: true };
        await replaceWithStream(encodeContent(opened, sealing, salt), target);
      } catch (error) {
        throw writeError(path, error);
      }
    });
  }

  /**
   * Imports a file written by `exportTo`.
   * @throws KeyspanError KeyspanBackupRefused for a wrong passphrase or a damaged file
   */
  async importFrom(
    path: string,
    passphrase: string,
    findPlace: (cluster: ClusterId) => Place,
  ): Promise<BackupRecord> {
    const file = await readExported(path);
    const sealing = {
      sealer: await sealerFromPassphrase(passphrase, readSalt(file)),
      name: EXPORTED,
    };
    if (!isSealedBy(file, sealing)) {
      throw refused(`The file ${path} is damaged, or was encrypted with another passphrase`);
    }
    const { head, keys } = await openBackup(file, sealing).catch((error: unknown) => {
      throw refused(`The file ${path} is truncated or altered`, error);
    });
    const wrapped = await this.backupKey.wrap(head.wrapped);
    wipe(head.wrapped.wrap, head.wrapped.seal, head.wrapped.auth);
    const content = { head: { ...head, wrapped }, keys };
    const { simulated, steady } = this.#options;
    const place = findPlace(head.cluster);
    const record = { ...this.#describe(head, place), copiedMs: Math.floor(simulated()) };
    return await this.add(record, (id) => this.#write(id, content), steady());
  }

  #describe(head: BackupHead, { account, region }: Place): Omit<BackupRecord, 'id' | 'readyMs'> {
    const { cluster, createdMs, retentionDays, hsmType, mode } = head;
    const ofCluster = { cluster, createdMs, retentionDays, hsmType, mode };
    return { ...NEW_BACKUP, account, region, ...ofCluster, rewoundMs: this.#estimateRewound(head) };
  }

  /**
   * A file does not say how far the clock had been moved back when it was written. But that was
   * before now, and before its cluster's newer backups.
   */
  #estimateRewound({ cluster, createdMs, stamp }: BackupHead): number {
    const { steady, rewound } = this.#options;
    const newer = this.all().filter(
      (record) => record.cluster === cluster && (record.watermark ?? -1) >= stamp,
    );
    const atMostMs = Math.min(Math.floor(steady()), ...newer.map(takenAt)) - 1;
    return Math.max(0, Math.min(rewound(), atMostMs - createdMs));
  }

  /** Lists the intact files that have no record, as after the store was replaced with a copy. */
  async listUnrecorded(): Promise<{ id: BackupId; head: BackupHead }[]> {
    const files = await readdir(this.#options.home.backups).catch(() => []);
    const ids = files.map((name) => basename(name, FILE_SUFFIX)).filter(isBackupId);
    const found = [];
    for (const id of ids) {
      if (await this.#options.store.get(KEYSPACE.backup(id))) continue;
      const content = await this.#content(id).catch(() => undefined);
      if (content) found.push({ id, head: content.head });
    }
    return found;
  }

  /**
   * Gives those files records. They never expire, because only the lost records said which of them
   * were exempt from the retention policy.
   * @param fallback the account and region for a backup whose cluster the store does not know
   */
  async adoptUnrecorded(fallback: Place): Promise<void> {
    const { store, steady } = this.#options;
    const clusters = await listClusterRecords(store);
    const originals = this.all().filter(({ copiedMs }) => copiedMs === null);
    for (const { id, head } of await this.listUnrecorded()) {
      const place =
        clusters.find((cluster) => cluster.id === head.cluster) ??
        originals.find((backup) => backup.cluster === head.cluster) ??
        fallback;
      this.#noteHead(id, head);
      const readyMs = Math.floor(steady());
      const value = encodeBackup({
        ...this.#describe(head, place),
        id,
        readyMs,
        neverExpires: true,
      });
      await this.#commit({
        compares: [],
        writes: [{ op: 'put', key: KEYSPACE.backup(id), value }],
      });
    }
  }

  async #commit(part: CommitPart): Promise<void> {
    await this.#records.waitFor(await this.#options.store.commit(part));
  }

  /**
   * Completes a backup whose file is whole, and removes one whose file is missing or torn. The
   * record is no evidence, because an old copy of the store may be from before its completion.
   */
  async #settle(id: BackupId): Promise<void> {
    try {
      await this.#content(id);
    } catch (error) {
      const systemError = toFileError((error as Error).cause, this.getPath(id), 'read');
      // the next start may be able to read it
      if (systemError && systemError.code !== 'ENOENT') return;
      return await this.remove(id);
    }
    await this.#flushFile(id);
    await this.#changeIfPresent(id, { readyMs: Math.floor(this.#options.steady()) });
  }

  /** Settles incomplete records, and removes drafts. */
  async #sweep(files: readonly string[]): Promise<void> {
    for (const { id, readyMs } of this.present()) if (readyMs === null) await this.#settle(id);
    const { backups } = this.#options.home;
    const isDraft = (name: string): boolean =>
      name.endsWith(DRAFT_SUFFIX) && isBackupId(basename(name, DRAFT_SUFFIX));
    // a complete file without a record stays, because the store may be an old copy
    for (const name of files.filter(isDraft)) {
      if (isHomeInPlace()) await rm(join(backups, name), { force: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#records[Symbol.asyncDispose]();
  }
}

const refused = (message: string, cause?: unknown): KeyspanError =>
  new KeyspanError('KeyspanBackupRefused', message, { cause });

/**
 * Reads an exported file.
 * @throws KeyspanError KeyspanBackupRefused with the reason
 */
async function readExported(path: string): Promise<Buffer> {
  const max = LIMITS.backup_file_max_bytes;
  const found = await stat(path).catch(() => undefined);
  if (found && found.size > max) throw refused(`The file ${path} has more than ${max} bytes`);
  try {
    return await readBackupFile(path);
  } catch (error) {
    const { cause } = error as KeyspanError;
    const message = `The file ${path} is not an exported backup`;
    throw refused(toFileError(cause, path, 'read')?.message ?? message, error);
  }
}

/** Rejects a path that is a folder or device. An export may only replace a regular file. */
function findExportFile(path: string): string {
  const target = findTarget(path, { isSecret: true });
  if (target.kind === 'file') return target.path;
  const what = target.kind === 'folder' ? 'it is a folder' : 'it is a device';
  throw new KeyspanError('KeyspanUsage', `The file ${path} cannot be written: ${what}`);
}

const FULL = new Set(['ENOSPC', 'EDQUOT', 'EFBIG', 'EIO']);

function writeError(path: string, error: unknown): unknown {
  const found = toFileError(error, path, 'written');
  if (!found) return error;
  const code = FULL.has(found.code) ? 'KeyspanRefused' : 'KeyspanUsage';
  return new KeyspanError(code, found.message, { cause: error });
}

/** Writes a complete backup. */
export async function writeContent(
  path: string,
  sealing: Sealing,
  { head, keys }: BackupContent,
): Promise<void> {
  await using writer = await BackupWriter.open(path, sealing, head);
  await writer.add([...keys.values()]);
  await writer.finish();
}

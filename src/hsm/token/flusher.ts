import { readdirSync, readFileSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { assert } from '../../core/assert.js';
import { KeyspanError } from '../../core/errors.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import { tryOr } from '../../core/fallback.js';
import { flushPath, flushPathSync } from '../../core/files/flush.js';
import { hasFreeSpace } from '../../core/files/free-space.js';
import { inBatches } from '../../core/tasks/batch.js';
import { SharedRead } from '../../core/tasks/shared-read.js';
import { tornReason } from './keys/object-file.js';
import { NewFiles } from './new-files.js';
import { isObjectFile, TOKEN_FILES, tokenFolders } from './softhsm.js';

const OPEN_FILES_MAX = 64;
/** By default, operating systems write a file to the disk within about 35 seconds. */
const WRITE_BACK_MS = 120_000;

/** Flushes a token's files to the disk, which SoftHSM never does (DESIGN.md, "Flushing"). */
export class Flusher {
  readonly #directory: string;
  readonly #folder: string;
  readonly #newFiles: NewFiles;
  /** a file stays here until its flush has succeeded */
  readonly #unflushed = new Set<string>();
  readonly #writesInThreads = new Set<Promise<unknown>>();
  readonly #deletions: (() => void)[] = [];
  readonly #rounds = new SharedRead<void>();
  #tornFiles = 0;

  constructor(directory: string) {
    const [folder] = tokenFolders(directory);
    assert(folder !== undefined, 'the token is initialized');
    this.#directory = directory;
    this.#folder = folder;
    this.#newFiles = new NewFiles(folder);
  }

  /**
   * Flushes the token's own files and folders, and the objects that a killed process may have left
   * unflushed. The daemon counts these objects as copies as soon as the HSM lists them.
   */
  async flushAtStart({ wasStoppedCleanly }: { wasStoppedCleanly: boolean }): Promise<void> {
    const folders = [
      this.#folder,
      dirname(this.#folder),
      this.#directory,
      dirname(this.#directory),
    ];
    const objects = wasStoppedCleanly ? [] : this.#listRecentObjects();
    await flushAll([...this.#locate([...TOKEN_FILES, ...objects]), ...folders]);
  }

  /**
   * Resolves when all earlier writes and deletions are on the disk. Concurrent calls share a flush.
   * @throws KeyspanError HsmDeviceError
   */
  async flush(): Promise<void> {
    try {
      await this.#rounds.run(() => this.#flushOnce());
    } catch (cause) {
      throw new KeyspanError('HsmDeviceError', 'the token cannot be flushed to the disk', {
        cause,
      });
    }
  }

  /**
   * Runs a change, and resolves when its files are whole and on the disk. SoftHSM does not say
   * which file it wrote, so a torn one fails every change that is under way.
   * @throws KeyspanError HsmDeviceError
   */
  async store<T>(change: () => T): Promise<Awaited<T>> {
    const tornBefore = this.#tornFiles;
    const result = await change();
    await this.flush();
    if (this.#tornFiles === tornBefore) return result;
    const isFull = !hasFreeSpace(statfsSync(this.#directory));
    const detail = toUnavailableDetail(isFull ? 'disk-full' : 'disk-error');
    throw new KeyspanError('HsmDeviceError', 'a file of the token was written only in part', {
      detail,
    });
  }

  /**
   * Makes this thread's earlier changes reach the disk before its later ones. It blocks the event
   * loop, so use it only before a rare record which says that the earlier changes are complete.
   */
  flushBeforeNextWrite(): void {
    const files = this.#locate([...this.#unflushed, ...this.#newFiles.peek()]);
    for (const path of [...files, this.#folder]) flushPathSync(path);
  }

  /** Runs a deletion once all earlier writes are on the disk. The deletion must not throw. */
  deleteAfterFlush(deletion: () => void): void {
    this.#deletions.push(deletion);
    // after a failure, the next flush runs the deletion or reports the error
    this.flush().catch(() => undefined);
  }

  /** Registers a write in another thread, whose file is incomplete until the promise settles. */
  trackWrite<T>(write: Promise<T>): Promise<T> {
    this.#writesInThreads.add(write);
    return write.finally(() => this.#writesInThreads.delete(write));
  }

  async #flushOnce(): Promise<void> {
    const dueDeletions = this.#deletions.length;
    await this.#newFiles.moveTo(this.#unflushed);
    await Promise.allSettled(this.#writesInThreads);
    const files = this.#locate([...this.#unflushed]);
    await flushAll([...files, this.#folder]);
    this.#unflushed.clear();

    if (files.some(isTorn)) {
      this.#tornFiles += 1;
      // a replaced object may be the only whole one
      this.#deletions.length = 0;
      return;
    }

    if (dueDeletions === 0) return;
    for (const deletion of this.#deletions.splice(0, dueDeletions)) deletion();
    await flushPath(this.#folder);
  }

  #listRecentObjects(): string[] {
    const sinceMs = Date.now() - WRITE_BACK_MS;
    return readdirSync(this.#folder)
      .filter(isObjectFile)
      .filter((name) => statSync(join(this.#folder, name)).ctimeMs >= sinceMs);
  }

  #locate(names: readonly string[]): string[] {
    return names.map((name) => join(this.#folder, name));
  }
}

/** SoftHSM reports success for a file that a quota has cut off. */
function isTorn(path: string): boolean {
  const bytes = tryOr(() => readFileSync(path), undefined);
  return bytes !== undefined && tornReason(bytes) !== undefined;
}

async function flushAll(paths: readonly string[]): Promise<void> {
  for (const batch of inBatches(paths, OPEN_FILES_MAX)) await Promise.all(batch.map(flushPath));
}

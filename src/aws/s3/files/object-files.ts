import { closeSync, openSync, readSync } from 'node:fs';
import { mkdir, open, readdir, unlink, type FileHandle } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { flushPath } from '../../../core/files/flush.js';
import { LIMITS } from '../../../core/limits.js';
import { CHUNK_BYTES } from '../../../core/streams/chunked-gcm.js';
import {
  isHomeInPlace,
  isHomeLost,
  requireHomeInPlace,
  requireHomeNotLost,
} from '../../../core/files/home-guard.js';
import type { SecretKey } from '../encryption/secret-key.js';
import type { ByteRange } from '../formats/ranges.js';
import { FILE_NAME, getContentId, type Segment } from '../records/manifest.js';
import { readEncrypted, writeEncrypted, type ReadHandle } from './file-format.js';
import { Intent, type IntentJournal } from './intents.js';

export interface ObjectFilesOptions {
  readonly directory: string;
  /** whether it is in the home, and so not on a file server that could stop responding */
  readonly isLocal?: boolean | undefined;
  /** whether new files must survive a power failure */
  readonly flushes?: boolean | undefined;
  /** whether other services have requests in progress */
  readonly isBusy: () => boolean;
  /** absent if no later daemon will use the directory */
  readonly journal?: Pick<IntentJournal, 'record'> | undefined;
  /** whether this home is a copy that shares the directory with its original */
  readonly isShared?: () => boolean;
  /** whether the store may be an old copy, so that a newer one may still need any file */
  readonly isStoreBehind?: () => boolean;
  /** called when a suspect's fate can be decided */
  readonly requestSweep: () => void;
}

/** A file or manifest that a record names is gone: the object was replaced, or it is damaged. */
export class MissingData extends KeyspanError {
  constructor(name: string) {
    super('KeyspanFileFormat', `the data of ${name} is missing`);
  }
}

const isAbsent = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'ENOENT';

/** Reading a small file blocks the thread for less time than three calls to the thread pool. */
function openBlocking(path: string): ReadHandle {
  const fd = openSync(path, 'r');
  return {
    read: async (...range) => ({ bytesRead: readSync(fd, ...range) }),
    [Symbol.asyncDispose]: async () => closeSync(fd),
  };
}

/**
 * The directory of object data. Files have random names and never change. A file is deleted when a
 * change has left it without a record, and no request or snapshot needs it (src/aws/s3/DESIGN.md,
 * "Files").
 */
export class ObjectFiles {
  readonly #options: ObjectFilesOptions;
  /** for each id of `hold`: the number of requests, and the files to delete after the last */
  readonly #held = new Map<string, { count: number; readonly unused: string[] }>();
  /** for each snapshot, whether it needs the files of a content id */
  readonly #snapshots = new Set<(id: string) => boolean>();
  /** the files that a change has left without a record, or may have, until that is settled */
  readonly #suspects = new Map<string, Intent>();
  /** in a shared directory: the files that this daemon has written, which no other home knows */
  readonly #written = new Set<string>();
  /** present while the directory is being created */
  #creatingDirectory: Promise<void> | undefined;

  constructor(options: ObjectFilesOptions) {
    this.#options = options;
  }

  locate(name: string): string {
    return join(this.#options.directory, name);
  }

  /**
   * Keeps files while a request uses them.
   * @param id a reader's content id, or the name of a writer's new file
   */
  hold(id: string): Disposable {
    const hold = this.#held.get(id) ?? { count: 0, unused: [] };
    this.#held.set(id, hold);
    hold.count += 1;
    const release = (): void => {
      hold.count -= 1;
      if (hold.count > 0) return;
      this.#held.delete(id);
      void this.#delete(hold.unused);
    };
    return { [Symbol.dispose]: release };
  }

  /** Keeps files for a snapshot. Afterwards a sweep deletes those that no record refers to. */
  retain(isNeeded: (id: string) => boolean): () => void {
    this.#snapshots.add(isNeeded);
    return () => {
      this.#snapshots.delete(isNeeded);
      this.#options.requestSweep();
    };
  }

  /** Whether a request may be about to commit a record for this file, or a snapshot has one. */
  isInUse(name: string): boolean {
    return this.#held.has(name) || this.#isRetained(getContentId(name));
  }

  /**
   * Runs a change that writes a new file and commits its record. If that fails, a sweep finds out
   * whether the record exists. The caller holds the file meanwhile.
   */
  async add<T>(name: string, change: () => Promise<T>): Promise<T> {
    const intent = await this.#recordIntent([name]);
    if (this.#options.isShared?.()) this.#written.add(name);
    await this.suspect([name], intent);
    const result = await change();
    await this.acquit(name, intent);
    return result;
  }

  /** Runs a commit that removes the records of these files. Pass them to `discard` afterwards. */
  async drop<T>(names: readonly string[], commit: () => Promise<T>): Promise<T> {
    const intent = await this.#recordIntent(names);
    try {
      const result = await commit();
      await this.suspect(names, intent);
      return result;
    } catch (error) {
      if (isKeyspanError(error, 'StoreConflict')) {
        await intent.settle(names);
      } else {
        // the commit may have happened
        await this.suspect(names, intent);
        this.sweepSoon();
      }
      throw error;
    }
  }

  /** Leaves these files to `discard`, or else to a sweep. */
  async suspect(names: readonly string[], intent: Intent): Promise<void> {
    const replaced = names.flatMap((name) => {
      const earlier = this.#suspects.get(name);
      this.#suspects.set(name, intent);
      return earlier ? [earlier.settle([name])] : [];
    });
    await Promise.all(replaced);
  }

  listSuspects(): ReadonlyMap<string, Intent> {
    return new Map(this.#suspects);
  }

  /**
   * Acquits suspects that a restore has given their records back. The other files of their intents
   * get a new one, so that no intent on the disk still names a file that is in use.
   */
  async revive(revived: readonly (readonly [string, Intent])[]): Promise<void> {
    for (const [name, intent] of revived) await this.acquit(name, intent);
    const intents = new Set(revived.map(([, intent]) => intent));
    const others = [...this.#suspects].flatMap(([name, intent]) =>
      intents.has(intent) ? name : [],
    );
    await this.suspect(others, await this.#recordIntent(others));
  }

  /** Notes that a suspect has a record, unless another change has suspected it since. */
  async acquit(name: string, intent: Intent): Promise<void> {
    if (this.#suspects.get(name) === intent) this.#suspects.delete(name);
    await intent.settle([name]);
  }

  /** Deletes files that no record refers to, at once or when their last request ends. */
  async discard(names: readonly string[]): Promise<void> {
    const idle: string[] = [];
    for (const name of names) {
      const id = getContentId(name);
      if (!this.#isRetained(id)) (this.#held.get(id)?.unused ?? idle).push(name);
    }
    await this.#delete(idle);
  }

  /** Has a sweep judge the files whose fate a failed request could not decide. */
  sweepSoon(): void {
    this.#options.requestSweep();
  }

  async list(): Promise<string[]> {
    try {
      return (await readdir(this.#options.directory)).filter((name) => FILE_NAME.test(name));
    } catch (error) {
      if (isAbsent(error)) return [];
      throw error;
    }
  }

  /**
   * Writes a new file, or leaves none. The caller holds it until a record refers to it. The file is
   * flushed before that record's commit, which may drop the only other copy of the data.
   * @returns the size of the plaintext
   */
  async write(name: string, dataKey: SecretKey, source: AsyncIterable<Buffer>): Promise<number> {
    using key = dataKey.deriveFileKey(name);
    try {
      await using handle = await this.#create(name);
      const size = await writeEncrypted({ handle, key: key.bytes, giveWay: this.#giveWay }, source);
      if (this.#options.flushes) await this.#flush(name);
      return size;
    } catch (error) {
      await this.#delete([name]);
      throw error;
    }
  }

  /** @throws MissingData; KeyspanError KeyspanFileFormat */
  async *read(segment: Segment, dataKey: SecretKey, range: ByteRange): AsyncGenerator<Buffer> {
    using key = dataKey.deriveFileKey(segment.file);
    await using handle = await this.#open(segment);
    yield* readEncrypted({ handle, key: key.bytes, giveWay: this.#giveWay }, segment.size, range);
  }

  /** Transfers share the daemon's thread with KMS, whose requests should not wait for them. */
  readonly #giveWay = async (): Promise<void> => {
    await setImmediate();
    if (this.#options.isBusy()) await setTimeout(LIMITS.s3_give_way_ms);
  };

  async #open({ file, size }: Segment): Promise<ReadHandle> {
    const path = this.locate(file);
    try {
      return this.#options.isLocal && size <= CHUNK_BYTES ? openBlocking(path) : await open(path);
    } catch (error) {
      throw isAbsent(error) ? new MissingData(file) : error;
    }
  }

  async #create(name: string): Promise<FileHandle> {
    this.#requireOwnDirectory();
    const create = (): Promise<FileHandle> => open(this.locate(name), 'wx', 0o600);
    try {
      return await create();
    } catch (error) {
      if (!isAbsent(error)) throw error;
      this.#creatingDirectory ??= this.#createDirectory().finally(() => {
        this.#creatingDirectory = undefined;
      });
      await this.#creatingDirectory;
      return await create();
    }
  }

  /** A directory outside the home stays usable if the home is only renamed. */
  #requireOwnDirectory(): void {
    if (this.#options.isLocal) requireHomeInPlace();
    else requireHomeNotLost();
  }

  async #createDirectory(): Promise<void> {
    const { directory, flushes } = this.#options;
    const firstCreated = await mkdir(directory, { recursive: true, mode: 0o700 });
    if (!flushes || firstCreated === undefined) return;
    // the name of each new folder is stored in its parent
    for (let folder = directory; folder.startsWith(firstCreated); folder = dirname(folder)) {
      await flushPath(dirname(folder));
    }
  }

  async #flush(name: string): Promise<void> {
    await flushPath(this.locate(name));
    await flushPath(this.#options.directory);
    // another request may have created the directory, and still be flushing its parents
    await this.#creatingDirectory;
  }

  #isRetained(id: string): boolean {
    for (const isNeeded of this.#snapshots) if (isNeeded(id)) return true;
    return false;
  }

  async #delete(names: readonly string[]): Promise<void> {
    if (names.length > 0 && this.#options.isStoreBehind?.()) return this.#options.requestSweep();
    for (const name of names) {
      if (this.#options.isLocal ? !isHomeInPlace() : isHomeLost()) return;
      try {
        if (this.#written.has(name) || !this.#options.isShared?.()) await unlink(this.locate(name));
      } catch (error) {
        if (!isAbsent(error)) {
          this.#options.requestSweep();
          continue;
        }
      }
      this.#written.delete(name);
      const intent = this.#suspects.get(name);
      if (intent) await this.acquit(name, intent);
    }
  }

  async #recordIntent(names: readonly string[]): Promise<Intent> {
    return (await this.#options.journal?.record(names)) ?? new Intent(names);
  }
}

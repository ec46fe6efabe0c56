// Notes which files a change may leave without a record, before the change begins. Only such a note
// lets a later daemon delete a file (src/aws/s3/DESIGN.md, "Files").
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { tryOr } from '../../../core/fallback.js';
import { isHomeInPlace } from '../../../core/files/home-guard.js';
import { isIntentFile } from '../../../core/home-paths.js';
import { int, list, object, oneOf, text } from '../../../protocol/schema.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { decodeValue } from '../../../store/value.js';
import { FILE_NAME } from '../records/manifest.js';
import { put, withDeadlines, type RecordStore } from '../records/record-store.js';

const id = text({ max: 64 });
const runSchema = object({ v: oneOf(1), run: id });
const intentSchema = object({
  v: oneOf(1),
  /** the daemon's run, which the store records too */
  run: id,
  /** S3's last commit before the intent */
  revision: int({ min: 0 }),
  files: list(id, { max: Number.MAX_SAFE_INTEGER }),
});

/** The files of one change whose fate is still open. */
export class Intent {
  readonly #files: Set<string>;
  readonly #path: string | undefined;

  /** @param path undefined if the intent is only in memory */
  constructor(files: readonly string[], path?: string) {
    this.#files = new Set(files);
    this.#path = path;
  }

  /** Notes that files have been deleted, or have a record. Never throws. */
  async settle(files: readonly string[]): Promise<void> {
    for (const file of files) this.#files.delete(file);
    if (this.#files.size === 0 && this.#path !== undefined) await removeQuietly(this.#path);
  }
}

async function removeQuietly(path: string): Promise<void> {
  if (isHomeInPlace()) await rm(path, { force: true }).catch(() => undefined);
}

/** Keeps intents in a folder, one file each. They are not flushed: a lost one only keeps files. */
export class IntentJournal {
  readonly #folder: string;
  readonly #store: RecordStore;
  readonly #run = randomBytes(8).toString('hex');
  #beginning: Promise<void> | undefined;
  #revision = 0;
  #count = 0;

  constructor(folder: string, store: RecordStore) {
    this.#folder = folder;
    this.#store = withDeadlines(store);
  }

  /** Returns the store through which S3 must commit, so that intents know its last revision. */
  observe(store: RecordStore): RecordStore {
    return {
      get: (key) => store.get(key),
      range: (prefix, options) => store.range(prefix, options),
      watch: (prefix, revision) => store.watch(prefix, revision),
      commit: async (part) => {
        const revision = await store.commit(part);
        this.#revision = Math.max(this.#revision, revision);
        return revision;
      },
    };
  }

  /** Never throws, because objects must remain deletable on a full disk. */
  async record(files: readonly string[]): Promise<Intent> {
    if (files.length === 0 || !isHomeInPlace()) return new Intent(files);
    this.#count += 1;
    const path = join(this.#folder, `${this.#run}-${this.#count}.json`);
    try {
      await (this.#beginning ??= this.#beginRun());
      const content = { v: 1, run: this.#run, revision: this.#revision, files };
      await writeFile(path, JSON.stringify(content), { mode: 0o600 });
    } catch {
      this.#beginning = undefined;
    }
    return new Intent(files, path);
  }

  /**
   * Replaces the intents of earlier daemons with one of this run. Call it before any `record`.
   * @param openedAt the store's revision before this daemon changed anything
   * @returns the files that this store can judge, because it has seen how their change ended
   */
  async takeOver(openedAt: number): Promise<{ files: string[]; intent: Intent }> {
    const names = await readdir(this.#folder).catch(() => []);
    const paths = names.filter(isIntentFile).map((name) => join(this.#folder, name));
    const entry = await this.#store.get(KEYSPACE.s3Run);
    const lastRun = entry && decodeValue(entry.value, runSchema).run;
    const found = new Set<string>();
    for (const path of paths) {
      const content = await readFile(path, 'utf8').catch(() => '');
      const intent = tryOr(() => intentSchema(JSON.parse(content)), undefined);
      if (!intent || intent.run !== lastRun || intent.revision > openedAt) continue;
      for (const file of intent.files) if (FILE_NAME.test(file)) found.add(file);
    }
    const files = [...found];
    const intent = await this.record(files);
    for (const path of paths) await removeQuietly(path);
    return { files, intent };
  }

  async #beginRun(): Promise<void> {
    const writes = [put(KEYSPACE.s3Run, { run: this.#run })];
    await this.observe(this.#store).commit({ compares: [], writes });
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
  }
}

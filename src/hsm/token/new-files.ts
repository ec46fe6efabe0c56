import { watch, type FSWatcher } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { tryOr } from '../../core/fallback.js';
import { isObjectFile, listObjectFiles } from './softhsm.js';

/** Smaller tokens are listed each time, because Linux lets only 128 processes of a user watch. */
const WATCHED_OBJECTS_MIN = 200;
/** Linux drops events when 16,384 are waiting, and Node.js does not report that. */
const EVENTS_BETWEEN_LISTINGS_MAX = 4_096;

/**
 * Finds the object files that SoftHSM has added to a token's folder. A large folder is watched,
 * because listing 10,000 objects takes longer than all the rest of a CreateKey request.
 */
export class NewFiles implements Disposable {
  readonly #folder: string;
  #known: Set<string>;
  #watcher: FSWatcher | undefined;
  readonly #reported = new Set<string>();
  #eventsSinceListing = 0;

  /** The files that exist now do not count as new. */
  constructor(folder: string) {
    this.#folder = folder;
    this.#known = new Set(listObjectFiles(this.#folder));
  }

  /** the files that do not count as new */
  get known(): ReadonlySet<string> {
    return this.#known;
  }

  /**
   * Takes all new files that were created before this call, and adds them to `names`. It does not
   * return them, because they would then be neither in `peek` nor in `names` until the caller ran.
   */
  async moveTo(names: Set<string>): Promise<void> {
    if (this.#watcher) await receiveEvents();
    for (const name of this.take()) names.add(name);
  }

  /** Takes the new files without waiting for events, so the newest may be left for a later call. */
  take(): string[] {
    const mayLackEvents = !this.#watcher || this.#eventsSinceListing > EVENTS_BETWEEN_LISTINGS_MAX;
    return mayLackEvents ? this.takeListed() : this.#takeReported();
  }

  /** Lists the new files, which still count as new afterwards. */
  peek(): string[] {
    return this.#selectNew(listObjectFiles(this.#folder));
  }

  /** Takes all new files, at the cost of a listing. */
  takeListed(): string[] {
    // watch first, so that no file can appear between the listing and the first event
    this.#watcher ??= this.#watchIfLarge();
    const present = listObjectFiles(this.#folder);
    const names = this.#selectNew(present);
    this.#known = new Set(present);
    this.#reported.clear();
    this.#eventsSinceListing = 0;
    return names;
  }

  [Symbol.dispose](): void {
    this.#watcher?.close();
  }

  #takeReported(): string[] {
    const names = this.#selectNew([...this.#reported]);
    this.#reported.clear();
    for (const name of names) this.#known.add(name);
    return names;
  }

  #watchIfLarge(): FSWatcher | undefined {
    // only Linux queues an event before the call that caused it returns
    if (process.platform !== 'linux' || this.#known.size < WATCHED_OBJECTS_MIN) return undefined;
    const watcher = tryOr(() => watch(this.#folder, { persistent: false }), undefined);
    watcher?.on('change', (_, name) => this.#noteEvent(String(name)));
    watcher?.on('error', () => {
      this.#watcher = undefined;
      this.#eventsSinceListing = Infinity;
    });
    return watcher;
  }

  #noteEvent(name: string): void {
    this.#eventsSinceListing += 1;
    if (isObjectFile(name)) this.#reported.add(name);
  }

  #selectNew(names: readonly string[]): string[] {
    return names.filter((name) => !this.#known.has(name));
  }
}

/** The event loop reads all waiting events between two of its rounds of immediate callbacks. */
async function receiveEvents(): Promise<void> {
  await setImmediate();
  await setImmediate();
}

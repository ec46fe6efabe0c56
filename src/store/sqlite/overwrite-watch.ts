import { tryOr } from '../../core/fallback.js';
import { HeldFile } from '../../core/files/held-file.js';

/** The header counts the commits (https://sqlite.org/fileformat2.html). */
const HEADER_BYTES = 100;
/** The first two pages, of which the second is the table `meta`. */
const START_BYTES = 8_192;

/**
 * Notices when another program writes over the database, as `cp` does. An overwritten file keeps
 * its inode, so only its content shows it.
 */
export class OverwriteWatch {
  readonly #file: HeldFile | undefined;
  /** undefined if a full disk has kept it out of the file */
  readonly #mark: string | undefined;
  /** as the last commit has left it */
  #header: Buffer | undefined;
  #writes = 0;
  #isOverwritten = false;

  /**
   * @param path of a database that is open and idle
   * @param mark a text that only this opening has written into it
   */
  constructor(path: string, mark: string) {
    this.#file = HeldFile.open(path);
    this.#mark = this.#read(START_BYTES)?.includes(mark) ? mark : undefined;
    this.#header = this.#read(HEADER_BYTES);
  }

  get isOverwritten(): boolean {
    // a first read may overlap the store's own write of that page
    this.#isOverwritten ||= this.#differs() && this.#differs();
    return this.#isOverwritten;
  }

  /** A copy from another opening lacks the mark, and one from this opening lacks commits. */
  #differs(): boolean {
    const start = this.#read(START_BYTES);
    if (!start) return false;
    if (this.#mark !== undefined && !start.includes(this.#mark)) return true;
    return this.#writes === 0 && this.#header?.equals(start.subarray(0, HEADER_BYTES)) === false;
  }

  beginWrite(): void {
    this.#writes += 1;
  }

  endWrite(): void {
    this.#writes -= 1;
    this.#header = this.#read(HEADER_BYTES);
  }

  #read(bytes: number): Buffer | undefined {
    return tryOr(() => this.#file?.readStart(bytes), undefined);
  }
}

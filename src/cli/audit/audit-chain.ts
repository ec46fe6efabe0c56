import { createHash } from 'node:crypto';
import {
  BROKEN_START,
  CHAIN_BEGIN,
  DROPPED_START,
  readContinued,
  readSeal,
  readSequence,
  RESUMED_START,
  SEAL_START,
  type ChainHead,
  type Seal,
} from '../../core/audit-seal.js';

/** The content of one audit log file. */
export interface AuditText {
  readonly name: string;
  readonly bytes: Buffer;
}

/**
 * Where the chain first breaks, and why. A break that a daemon already recorded is reported only if
 * there is no other, because the chain is intact before and after it.
 */
export interface ChainBreak {
  readonly kind: 'altered' | 'removed' | 'moved' | 'cut off' | 'made anew' | 'found broken';
  readonly file: string;
  /**
   * the 1-based line of the break or, for altered lines, the start of a range that ends at
   * `lastLine`
   */
  readonly line: number;
  readonly lastLine?: number;
  readonly message: string;
}

export interface ChainReport {
  readonly whole: boolean;
  readonly lines: number;
  readonly seals: number;
  /** the sequence numbers of the first line and of the last seal */
  readonly first: number;
  readonly last: number;
  /** a running daemon confirmed that its newest seal is in the files */
  readonly anchored: boolean;
  /** dropped lines, for example on a full disk */
  readonly dropped: number;
  /** unsealed lines that the daemon found and sealed on a later start */
  readonly resumed: number;
  /** lines at the end that are not sealed yet */
  readonly unsealed: number;
  readonly break?: ChainBreak;
}

const NEWLINE = 0x0a;

/** The lines between two seals. */
interface Portion {
  /** offset in the file */
  readonly from: number;
  readonly firstLine: number;
  /** the first out-of-order sequence number */
  odd?: { line: number; expected: number; found: number };
}

/** Checks the lines of all files, oldest first, until the chain breaks. */
class ChainCheck {
  #head: ChainHead | undefined;
  #sequence = 0;
  #file = 'audit.jsonl';
  #line = 0;
  #portion: Portion = { from: 0, firstLine: 1 };
  lines = 0;
  seals = 0;
  first = 0;
  dropped = 0;
  resumed = 0;
  unsealed = 0;
  anchored = false;
  broken: ChainBreak | undefined;
  /** the last break that a daemon recorded */
  found: ChainBreak | undefined;
  readonly #anchor: ChainHead | undefined;

  constructor(anchor: ChainHead | undefined) {
    this.#anchor = anchor;
  }

  get last(): number {
    return this.#head?.sequence ?? 0;
  }

  read({ name, bytes }: AuditText): void {
    this.#file = name;
    this.#line = 0;
    this.#portion = { from: 0, firstLine: 1 };
    let from = 0;
    while (from < bytes.length && !this.broken) {
      const end = bytes.indexOf(NEWLINE, from);
      if (end < 0) break;
      this.#line += 1;
      this.lines += 1;
      this.#readLine(bytes, from, end);
      from = end + 1;
    }
    this.unsealed = this.#line - this.#portion.firstLine + 1 + (from < bytes.length ? 1 : 0);
  }

  /** Checks that no lines follow the last seal of a file. */
  endFile(): void {
    if (this.broken || this.unsealed === 0) return;
    const message = 'the last lines of the file have no seal';
    this.#break('cut off', this.#portion.firstLine, message);
  }

  end(): void {
    const anchor = this.#anchor;
    if (this.broken || !anchor || this.anchored || anchor.sequence < this.first) return;
    if (this.last < anchor.sequence) {
      const message = `the daemon wrote ${anchor.sequence} lines, but only ${this.last} are left`;
      return this.#break('cut off', Math.max(this.#line, 1), message);
    }
    const message = `the seal in line ${anchor.sequence} does not match the one the daemon wrote`;
    this.#break('made anew', this.#line, message);
  }

  #readLine(bytes: Buffer, from: number, end: number): void {
    const line = bytes.toString('utf8', from, end);
    if (this.#line === 1) this.#beginFile(line);
    if (this.broken) return;
    this.#number(line);
    if (line.startsWith(SEAL_START)) return this.#seal(line, bytes, from, end);
    if (line.startsWith(DROPPED_START)) this.dropped += readNumberField(line, 'lines');
    if (line.startsWith(RESUMED_START)) this.resumed += readNumberField(line, 'unsealed');
    if (!line.startsWith(BROKEN_START)) return;
    const lost = readNumberField(line, 'lost');
    const message = `the daemon found that line ${lost} was missing from the log`;
    // the daemon continued from what was left, so the chain is valid from here
    this.found = { kind: 'found broken', file: this.#file, line: this.#line, message };
  }

  #beginFile(line: string): void {
    const before = readContinued(line);
    if (!this.#head) {
      this.#head = before ?? CHAIN_BEGIN;
      this.#sequence = this.#head.sequence;
      this.first = this.#sequence + 1;
      return;
    }
    if (before?.hash === this.#head.hash) return;
    this.#break('removed', 1, 'the file does not continue the previous one');
  }

  /**
   * Checks the sequence number. A line without one is either incomplete or predates sealing; the
   * next seal shows which.
   */
  #number(line: string): void {
    const found = readSequence(line);
    if (found === undefined) return;
    const expected = this.#sequence + 1;
    if (found !== expected) this.#portion.odd ??= { line: this.#line, expected, found };
    this.#sequence = found;
  }

  #seal(line: string, bytes: Buffer, from: number, end: number): void {
    const seal = readSeal(line);
    const { from: begin } = this.#portion;
    const hashed = bytes.subarray(begin, from + (seal?.hashedBytes ?? 0));
    const isWhole = seal !== undefined && seal.hash === sha256(hashed);
    if (!isWhole || this.#portion.odd) return this.#explain(isWhole);
    if (seal.previous !== this.#head?.hash) {
      const message = 'the seal of these lines does not refer to the preceding seal';
      return this.#break('removed', this.#portion.firstLine, message);
    }
    this.#accept(seal, end);
  }

  #accept(seal: Seal, end: number): void {
    this.seals += 1;
    this.#head = seal;
    if (seal.sequence === this.#anchor?.sequence) this.anchored = seal.hash === this.#anchor.hash;
    this.#portion = { from: end + 1, firstLine: this.#line + 1 };
  }

  /** Uses the sequence numbers to explain why a seal is invalid. */
  #explain(isWhole: boolean): void {
    const { odd, firstLine } = this.#portion;
    if (odd) {
      const { line, expected, found } = odd;
      const message = `expected line ${expected}, found line ${found}`;
      return this.#break(found > expected ? 'removed' : 'moved', line, message);
    }
    const message = isWhole
      ? 'the seal does not belong to this log'
      : 'a line was changed after it was sealed';
    this.#break('altered', firstLine, message, this.#line);
  }

  #break(kind: ChainBreak['kind'], line: number, message: string, lastLine?: number): void {
    const place = { kind, file: this.#file, line, message };
    this.broken ??= lastLine === undefined || lastLine === line ? place : { ...place, lastLine };
  }
}

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');

function readNumberField(line: string, name: string): number {
  try {
    const value = (JSON.parse(line) as Record<string, unknown>)[name];
    return typeof value === 'number' ? value : 0;
  } catch {
    return 0;
  }
}

/**
 * Checks the seals of an audit log (src/core/audit-seal.ts).
 * @param files all files, oldest first
 * @param anchor the running daemon's newest seal, fetched before the files were read; without it, a
 * truncated end or a recomputed chain goes unnoticed
 */
export function verifyChain(files: readonly AuditText[], anchor?: ChainHead): ChainReport {
  const check = new ChainCheck(anchor);
  files.forEach((file, at) => {
    if (check.broken) return;
    check.read(file);
    // a running daemon may be writing after its newest seal
    const isLast = at === files.length - 1;
    if (!isLast || !check.anchored) check.endFile();
  });
  check.end();
  const { lines, seals, first, last, anchored, dropped, resumed, broken = check.found } = check;
  return {
    whole: broken === undefined,
    lines,
    seals,
    first,
    last,
    anchored,
    dropped,
    resumed,
    unsealed: check.broken ? 0 : check.unsealed,
    ...(broken && { break: broken }),
  };
}

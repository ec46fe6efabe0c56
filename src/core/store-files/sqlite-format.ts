// Reads SQLite's files as https://sqlite.org/fileformat2.html describes them. SQLite itself cannot
// look at a write-ahead log without applying it.
import type { ReadableFile } from './readable-file.js';

const DATABASE_MAGIC = 'SQLite format 3\0';
const DATABASE_HEADER_BYTES = 100;

/** The header has a random salt, and so identifies one generation of the log. */
export const WAL_HEADER_BYTES = 32;
const WAL_MAGIC_LITTLE_ENDIAN = 0x377f0682;
const WAL_MAGIC_BIG_ENDIAN = 0x377f0683;
const FRAME_HEADER_BYTES = 24;

const INDEX_LEAF = 0x0a;
const LEAF_HEADER_BYTES = 8;

const isPageSize = (bytes: number): boolean =>
  bytes >= 512 && bytes <= 65_536 && Number.isInteger(Math.log2(bytes));

/** @returns undefined if the file is not a database, or ends before that page does */
export function readPage(database: ReadableFile, pageNumber: number): Buffer | undefined {
  const header = database.read(0, DATABASE_HEADER_BYTES);
  const hasMagic = header.toString('latin1', 0, DATABASE_MAGIC.length) === DATABASE_MAGIC;
  if (header.length < DATABASE_HEADER_BYTES || !hasMagic) return undefined;
  const pageSize = header.readUInt16BE(16);
  if (!isPageSize(pageSize)) return undefined;
  const page = database.read((pageNumber - 1) * pageSize, pageSize);
  return page.length === pageSize ? page : undefined;
}

/** The two versions of a database's schema: SQLite's own, which VACUUM raises too, and ours. */
export function readSchemaVersions(database: ReadableFile): number[] {
  const header = readPage(database, 1);
  return header ? [header.readUInt32BE(40), header.readUInt32BE(60)] : [];
}

/**
 * The rows of a small table without rowids, each as its bytes in Latin-1. The values of a row
 * follow each other without a separator. A row must be shorter than 128 bytes.
 */
export function listShortRows(page: Buffer): string[] {
  if (page[0] !== INDEX_LEAF) return [];
  const end = Math.min(LEAF_HEADER_BYTES + 2 * page.readUInt16BE(3), page.length);
  const rows: string[] = [];
  for (let pointer = LEAF_HEADER_BYTES; pointer < end; pointer += 2) {
    const cell = page.readUInt16BE(pointer);
    const rowBytes = page[cell] ?? 0;
    const rowHeaderBytes = page[cell + 1] ?? 0;
    rows.push(page.toString('latin1', cell + 1 + rowHeaderBytes, cell + 1 + rowBytes));
  }
  return rows;
}

/** The checksum that runs through a log's header and all its frames. */
class WalChecksum {
  readonly #isLittleEndian: boolean;
  #first = 0;
  #second = 0;

  constructor(magic: number) {
    this.#isLittleEndian = magic === WAL_MAGIC_LITTLE_ENDIAN;
  }

  add(bytes: Buffer): void {
    const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    for (let at = 0; at < bytes.length; at += 8) {
      const firstWord = words.getUint32(at, this.#isLittleEndian);
      const secondWord = words.getUint32(at + 4, this.#isLittleEndian);
      this.#first = (this.#first + firstWord + this.#second) >>> 0;
      this.#second = (this.#second + secondWord + this.#first) >>> 0;
    }
  }

  isStoredAt(bytes: Buffer, at: number): boolean {
    return bytes.readUInt32BE(at) === this.#first && bytes.readUInt32BE(at + 4) === this.#second;
  }
}

interface Frame {
  readonly pageNumber: number;
  readonly page: Buffer;
  readonly endsCommit: boolean;
}

/** @returns undefined unless the log has a valid header */
function readWalHeader(wal: ReadableFile) {
  const header = wal.read(0, WAL_HEADER_BYTES);
  if (header.length < WAL_HEADER_BYTES) return undefined;
  const magic = header.readUInt32BE(0);
  const pageSize = header.readUInt32BE(8);
  if (magic !== WAL_MAGIC_LITTLE_ENDIAN && magic !== WAL_MAGIC_BIG_ENDIAN) return undefined;
  const checksum = new WalChecksum(magic);
  checksum.add(header.subarray(0, 24));
  if (!isPageSize(pageSize) || !checksum.isStoredAt(header, 24)) return undefined;
  return { pageSize, salt: header.subarray(16, 24), checksum };
}

/** SQLite would take such a log for an empty one, and overwrite its frames. */
export const hasDamagedHeader = (wal: ReadableFile): boolean =>
  readWalHeader(wal) === undefined && wal.read(WAL_HEADER_BYTES, 1).length > 0;

/** Yields the frames up to the first one that is torn, or left from an earlier generation. */
function* readFrames(wal: ReadableFile): Generator<Frame> {
  const header = readWalHeader(wal);
  if (!header) return;
  const { pageSize, salt, checksum } = header;
  const frameBytes = FRAME_HEADER_BYTES + pageSize;
  for (let position = WAL_HEADER_BYTES; ; position += frameBytes) {
    const frame = wal.read(position, frameBytes);
    if (frame.length < frameBytes || !frame.subarray(8, 16).equals(salt)) return;
    const page = frame.subarray(FRAME_HEADER_BYTES);
    checksum.add(frame.subarray(0, 8));
    checksum.add(page);
    if (!checksum.isStoredAt(frame, 16)) return;
    yield { pageNumber: frame.readUInt32BE(0), page, endsCommit: frame.readUInt32BE(4) !== 0 };
  }
}

/**
 * Yields one page as each complete commit of the log has written it, or undefined for a commit
 * that did not change it.
 */
export function* readPageVersions(
  wal: ReadableFile,
  pageNumber: number,
): Generator<Buffer | undefined> {
  let version: Buffer | undefined;
  for (const frame of readFrames(wal)) {
    if (frame.pageNumber === pageNumber) version = frame.page;
    if (!frame.endsCommit) continue;
    yield version;
    version = undefined;
  }
}

/**
 * Whether the database is shorter than its header says, and the log lacks a missing page too. A
 * checkpoint writes the header before the new pages, but those are then in the log.
 */
export function isCutOff(database: ReadableFile, wal: ReadableFile): boolean {
  let lastPage = readPage(database, 1)?.readUInt32BE(28) ?? 0;
  if (lastPage === 0 || readPage(database, lastPage)) return false;
  const logged = new Set<number>();
  for (const { pageNumber } of readFrames(wal)) logged.add(pageNumber);
  while (logged.has(lastPage)) lastPage -= 1;
  return lastPage > 0 && readPage(database, lastPage) === undefined;
}

/** How often SQLite has merged the log, and begun it again. */
export function countWalRestarts(wal: ReadableFile): number {
  const header = wal.read(0, WAL_HEADER_BYTES);
  return header.length < WAL_HEADER_BYTES ? 0 : header.readUInt32BE(12);
}

import { readdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CKA } from '../../../src/core/pkcs11.js';

/**
 * Helpers that find and corrupt the object files of SoftHSM tokens. For the format, see
 * src/hsm/token/keys/object-file.ts.
 */
const WORD = 8;
/** the offset of an object's class number; CKA_CLASS is the first attribute */
const CLASS_OFFSET = 3 * WORD;
const BLOCK_BYTES = 16;
const BOOLEAN_KIND = 1;
const NUMBER_KIND = 2;
const BYTES_KIND = 3;
const MECHANISMS_KIND = 5;

/** The folder of the only token in a token directory. */
export function tokenFolder(directory: string): string {
  const tokens = join(directory, 'tokens');
  return join(tokens, readdirSync(tokens)[0] ?? '');
}

/** The object files of the only token in a token directory. */
export function objectFiles(directory: string): string[] {
  const folder = tokenFolder(directory);
  return readdirSync(folder)
    .filter((name) => name.endsWith('.object') && name !== 'token.object')
    .map((name) => join(folder, name));
}

/** The CKO number of an object; undefined while its file is being written. */
export function readObjectClass(path: string): number | undefined {
  const file = readFileSync(path);
  return file.length < CLASS_OFFSET + WORD ? undefined : Number(file.readBigUInt64BE(CLASS_OFFSET));
}

/** Flips bits at the given fraction of the file's length. */
export function flip(path: string, part: number): void {
  const bytes = readFileSync(path);
  const at = Math.floor(part * (bytes.length - 1));
  for (let offset = at; offset < Math.min(at + 4, bytes.length); offset += 1) {
    bytes[offset] = (bytes[offset] ?? 0) ^ 0x5a;
  }
  writeFileSync(path, bytes);
}

export const truncate = (path: string, part: number): void =>
  truncateSync(path, Math.floor(part * readFileSync(path).length));

interface Attribute {
  readonly type: number;
  readonly kind: number;
  /** the offset of the value; for byte strings, the offset after the length */
  readonly at: number;
  readonly length: number;
}

function* attributes(file: Buffer): Generator<Attribute> {
  const word = (at: number): number => Number(file.readBigUInt64BE(at));
  for (let at = WORD; at < file.length;) {
    const [type, kind, value] = [word(at), word(at + WORD), at + 2 * WORD];
    const fixed = kind === BOOLEAN_KIND ? 1 : kind === NUMBER_KIND ? WORD : undefined;
    const length = fixed ?? word(value) * (kind === MECHANISMS_KIND ? WORD : 1);
    const start = fixed === undefined ? value + WORD : value;
    yield { type, kind, at: start, length };
    at = start + length;
  }
}

const flipBits = (file: Buffer, at: number): void => {
  file[at] = (file[at] ?? 0) ^ 0x5a;
};

/** Makes every encrypted attribute fail to decrypt, but leaves the file's structure intact. */
export function corruptPadding(path: string): void {
  const file = readFileSync(path);
  for (const { kind, at, length } of attributes(file)) {
    const isEncrypted = kind === BYTES_KIND && length >= 2 * BLOCK_BYTES;
    // in CBC, a bit that is flipped in one block is flipped in the next block's plaintext
    if (isEncrypted) flipBits(file, at + length - 1 - BLOCK_BYTES);
  }
  writeFileSync(path, file);
}

/** Changes the key or data value to a different one of the same length that still decrypts. */
export function exchangeValue(path: string): void {
  const file = readFileSync(path);
  const value = [...attributes(file)].find(({ type }) => type === CKA.VALUE);
  // the first block is the IV, so a bit that is flipped in it is flipped in the value
  if (value) flipBits(file, value.at);
  writeFileSync(path, file);
}

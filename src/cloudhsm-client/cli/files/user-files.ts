import { statSync } from 'node:fs';
import { parseBase64 } from '../../../core/bytes.js';
import { readChunks, withFile } from '../../../core/text/input-file.js';
import { looksLikeFileName } from '../../../core/text/typed-paths.js';
import { refuseOwnOutput, writeOutputFile } from '../../../terminal/file-target.js';
import { usageError } from '../context.js';

/**
 * Writes a file that only its owner can read, replacing its content.
 * @throws FileError
 */
export function writePrivateFile(path: string, content: string | Uint8Array): void {
  writeOutputFile(path, content, { isPrivate: true });
}

/** Input data, given either as base64 or as a file path. */
export interface DataOptions {
  readonly data?: string | undefined;
  readonly dataPath?: string | undefined;
}

/**
 * Yields the data in chunks.
 * @throws KeyspanError KeyspanUsage, FileError
 */
export function readDataChunks(
  { data, dataPath }: DataOptions,
  name: string,
): Iterable<Uint8Array> {
  if ((data === undefined) === (dataPath === undefined)) {
    throw usageError(`Give either ${name} or ${name}-path`);
  }
  if (dataPath !== undefined) {
    const found = withFile(dataPath, 'read', () => statSync(dataPath));
    refuseOwnOutput(found, dataPath);
    return readChunks(dataPath);
  }
  const bytes = parseBase64((data ?? '').replaceAll(/\s/g, ''));
  if (bytes) return [bytes];
  const advice = looksLikeFileName(data ?? '') ? `. For a file, use ${name}-path` : '';
  throw usageError(`${name} is not base64${advice}`);
}

/**
 * Reads all data as base64.
 * @throws KeyspanError KeyspanUsage, FileError
 */
export function readData(given: DataOptions, name: string, maxBytes: number): string {
  const pieces: Uint8Array[] = [];
  let length = 0;
  for (const piece of readDataChunks(given, name)) {
    length += piece.length;
    if (length > maxBytes) throw usageError(`${name} is longer than ${maxBytes} bytes`);
    pieces.push(piece);
  }
  return Buffer.concat(pieces).toString('base64');
}

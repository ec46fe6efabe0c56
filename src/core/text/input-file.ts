import { closeSync, openSync, readSync } from 'node:fs';
import { decodeText, InputError } from './input-text.js';
import { unwrapError } from '../errors/suppressed.js';
import { printable } from './printable-text.js';
import { adviseOnPath } from './typed-paths.js';

const CHUNK_BYTES = 1 << 16;

/** Plain-language descriptions of system error codes. */
const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'permission is denied',
  EBADF: 'its descriptor is not open for that',
  EBUSY: 'it is in use',
  EDQUOT: 'the disk quota is exceeded',
  EEXIST: 'the file already exists',
  EFBIG: 'it would exceed the maximum file size',
  EIO: 'the disk failed',
  EISDIR: 'it is a folder',
  ELOOP: 'its symbolic links form a loop',
  EMFILE: 'too many files are open',
  ENAMETOOLONG: 'its name is too long',
  ENODEV: 'there is no such device',
  ENOENT: 'there is no such file or folder',
  ENOSPC: 'the disk is full',
  ENOTDIR: 'a part of its path is not a folder',
  ENXIO: 'there is no such device',
  EPERM: 'permission is denied',
  EROFS: 'the disk is read-only',
  ETXTBSY: 'it is a running program',
  ERR_INVALID_ARG_VALUE: 'its name has an invalid character',
};

/**
 * A file that could not be read or written: the system's error code, and a message that names the
 * file.
 */
export class FileError extends Error {
  override readonly name = 'FileError';
  readonly code: string;
  /** the reason alone, for a message that already names the file */
  readonly reason: string;

  constructor(path: string, what: 'read' | 'written', code: string, cause?: unknown) {
    const isFolderMissing = code === 'ENOENT' && what === 'written';
    const reason = isFolderMissing ? 'there is no such folder' : REASONS[code];
    const known = reason === undefined ? code : `${reason} (${code})`;
    const advice = code === 'ENOENT' ? adviseOnPath(path) : undefined;
    const why = advice === undefined ? known : `${known}. ${advice}`;
    super(`The file ${printable(path)} cannot be ${what}: ${why}`, { cause });
    this.code = code;
    this.reason = why;
  }
}

/** The FileError for a system error; undefined for any other error. */
export function toFileError(
  cause: unknown,
  path: string,
  what: 'read' | 'written',
): FileError | undefined {
  if (cause instanceof FileError) return cause;
  const { code } = (cause ?? {}) as { code?: unknown };
  if (typeof code !== 'string') return undefined;
  return Object.hasOwn(REASONS, code) || 'syscall' in (cause as object)
    ? new FileError(path, what, code, cause)
    : undefined;
}

/**
 * Runs `work` and turns system errors into FileErrors.
 * @throws FileError
 */
export function withFile<T>(path: string, what: 'read' | 'written', work: () => T): T {
  try {
    return work();
  } catch (thrown) {
    const error = unwrapError(thrown);
    throw toFileError(error, path, what) ?? error;
  }
}

export async function withFileAsync<T>(
  path: string,
  what: 'read' | 'written',
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (thrown) {
    const error = unwrapError(thrown);
    throw toFileError(error, path, what) ?? error;
  }
}

/**
 * Reads a file, pipe or device chunk by chunk.
 * @throws FileError
 */
export function* readChunks(path: string): Generator<Buffer> {
  const file = withFile(path, 'read', () => openSync(path, 'r'));
  try {
    for (;;) {
      const chunk = Buffer.allocUnsafe(CHUNK_BYTES);
      const length = withFile(path, 'read', () => readSync(file, chunk));
      if (length === 0) return;
      yield chunk.subarray(0, length);
    }
  } finally {
    closeSync(file);
  }
}

/**
 * Reads a whole file.
 * @throws FileError; InputError, which does not name the file, if it is longer than `maxBytes`
 */
export function readInputBytes(path: string, maxBytes: number): Buffer {
  const chunks: Buffer[] = [];
  let length = 0;
  for (const chunk of readChunks(path)) {
    length += chunk.length;
    if (length > maxBytes) throw new InputError(`it has more than ${maxBytes} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/**
 * Reads a file that the user specified, such as settings, a seed, parameters, a certificate, a
 * token or a passphrase.
 * @param read decodes the bytes; by default as text
 * @throws FileError or InputError, both of which name the file
 */
export function readInputFile(path: string, maxBytes: number): string;
export function readInputFile<T>(path: string, maxBytes: number, read: (bytes: Buffer) => T): T;
export function readInputFile(
  path: string,
  maxBytes: number,
  read: (bytes: Buffer) => unknown = decodeText,
): unknown {
  try {
    return read(readInputBytes(path, maxBytes));
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    const message = `The file ${printable(path)} cannot be read: ${error.message}`;
    throw new InputError(message, { cause: error });
  }
}

/** Runs a file operation, and returns undefined if the file does not exist. */
export function unlessMissing<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

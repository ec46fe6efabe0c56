import { isAbsolute } from 'node:path';
import { fileURLToPath } from 'node:url';
import { openFileSource } from '../../core/files/file-source.js';
import { findTarget } from '../../core/files/path-target.js';
import { replaceWithStream } from '../../core/files/stream-to-file.js';
import { withFile } from '../../core/text/input-file.js';
import { usageError } from '../calls/arguments.js';
import type { KmsActions } from '../kms-actions.js';
import {
  decryptStream,
  encryptStream,
  type DecryptOptions,
  type EncryptOptions,
} from './envelope.js';

/**
 * Encrypts the file `input`, as `encryptStream` does. `output` appears or changes only when the
 * result is complete. It follows symbolic links, and keeps the owner, group, mode and ACL of a file
 * that it replaces.
 * @throws KeyspanError (KeyspanUsage) for an invalid argument, or if somebody would gain access to
 * `output`. Also throws any error from GenerateDataKey, a file's error with the system's `code`,
 * and the reason of an aborted `signal`
 */
export function encryptFile(
  kms: Pick<KmsActions, 'generateDataKey'>,
  input: string | URL,
  output: string | URL,
  options: EncryptOptions,
): Promise<void> {
  return convertFile(input, output, options, (source) => encryptStream(kms, source, options));
}

/**
 * Decrypts the file `input`, as `decryptStream` does. `output` appears or changes only if the whole
 * input is authentic, and is replaced as by `encryptFile`.
 * @throws KeyspanError (KeyspanFileFormat) if the file has the wrong format or was modified. Also
 * throws any error from the files or from Decrypt, and the reason of an aborted `signal`
 */
export function decryptFile(
  kms: Pick<KmsActions, 'decrypt'>,
  input: string | URL,
  output: string | URL,
  options: DecryptOptions = {},
): Promise<void> {
  return convertFile(input, output, options, (source) => decryptStream(kms, source, options));
}

/** The files are opened later, when the working directory may have changed. */
function readPath(name: string, path: unknown): string {
  if (path instanceof URL) return fileURLToPath(path);
  if (typeof path === 'string' && path !== '')
    return isAbsolute(path) ? path : `${process.cwd()}/${path}`;
  throw usageError(`${name} must be the path of a file.`);
}

async function convertFile(
  input: unknown,
  output: unknown,
  options: DecryptOptions,
  convert: (source: AsyncIterable<Uint8Array>) => AsyncGenerator<Uint8Array>,
): Promise<void> {
  const [from, name] = [readPath('input', input), readPath('output', output)];
  const target = withFile(name, 'written', () => findTarget(name, { isSecret: true }));
  if (target.kind !== 'file') throw usageError('output must be a regular file, or a new one.');
  const closing = new AbortController();
  const chunks = convert(openFileSource(from, closing.signal));
  try {
    await replaceWithStream(chunks, { path: target.path, name, signal: options.signal });
  } finally {
    await chunks.return(undefined);
    closing.abort();
  }
}

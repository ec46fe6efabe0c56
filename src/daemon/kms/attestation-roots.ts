import type { X509Certificate } from 'node:crypto';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { FileError, readInputFile } from '../../core/text/input-file.js';
import { readCertificates } from '../../core/text/input-keys.js';

/**
 * The certificates in a file; none if there is no file. It is read for each request that needs
 * it, so that a root counts as soon as `keyspan attest` has made it.
 * @throws KeyspanError KeyspanConfig
 */
export function readAttestationRoots(path: string): readonly X509Certificate[] {
  try {
    return readInputFile(path, LIMITS.certificate_file_max_bytes, readCertificates);
  } catch (cause) {
    if (cause instanceof FileError && cause.code === 'ENOENT') return [];
    throw new KeyspanError('KeyspanConfig', (cause as Error).message, { cause });
  }
}

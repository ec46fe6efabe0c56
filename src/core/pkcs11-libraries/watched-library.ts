// The PKCS #11 library whose calls Keyspan watches: that of `--module`, or else SoftHSM2.
import { readFileSync, statSync } from 'node:fs';
import { KeyspanError } from '../errors.js';
import { tryOr } from '../fallback.js';
import { readChunks } from '../text/input-file.js';
import { findModuleLibrary } from './module-profile.js';
import { locateSoftHsm, type SoftHsmFiles } from './softhsm-library.js';
import { isTruncated } from '../files/truncated-library.js';

export interface WatchedLibrary extends SoftHsmFiles {
  /** whether it is a build of SoftHSM2, whose configuration and errors Keyspan can explain */
  readonly isSoftHsm: boolean;
  /** whether it has the C_GetInterface of PKCS #11 3.0 */
  readonly hasInterfaces: boolean;
}

const hasOwnNames = (bytes: Buffer): boolean =>
  ['KEYSPAN_PKCS11_SOCKET', 'KEYSPAN_SOFTHSM_SOCKET'].some((name) => bytes.includes(name));

function isElf(path: string): boolean {
  const [start] = readChunks(path);
  return start?.toString('latin1', 0, 4) === '\x7fELF';
}

export const isOwnModule = (path: string): boolean =>
  tryOr(
    () =>
      statSync(path).isFile() &&
      !locateSoftHsm(path).isInstalled &&
      isElf(path) &&
      hasOwnNames(readFileSync(path)),
    false,
  );

/**
 * Looks at the library's file, and runs none of its code.
 * @throws KeyspanError KeyspanConfig if it cannot be watched
 */
export function examineLibrary(path: string = findModuleLibrary()): WatchedLibrary {
  const refuse = (why: string): never => {
    throw new KeyspanError('KeyspanConfig', `${JSON.stringify(path)} cannot be watched: ${why}.`);
  };
  const found = tryOr(() => statSync(path), undefined) ?? refuse('there is no such file');
  if (!found.isFile()) refuse('it is not a file');
  const files = locateSoftHsm(path);
  const file = files.isInstalled ? files.real : files.path;
  const isLibrary = tryOr(() => isElf(file), undefined) ?? refuse('it cannot be read');
  if (!isLibrary) refuse('it is not a shared library for Linux');
  if (isTruncated(file)) refuse('it is truncated');
  const bytes = readFileSync(file);
  if (!bytes.includes('C_GetFunctionList\0')) refuse('it has no function C_GetFunctionList');
  if (hasOwnNames(bytes))
    refuse("it is Keyspan's own module, whose calls are seen without --module");
  const isSoftHsm = bytes.includes('SOFTHSM2_CONF');
  return { ...files, isSoftHsm, hasInterfaces: bytes.includes('C_GetInterface\0') };
}

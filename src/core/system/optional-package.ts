import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { createRequire } from 'node:module';
import { KeyspanError } from '../errors.js';

/** The header of a 64-bit, little-endian ELF file: how it starts, and where its fields are. */
const ELF = { start: '\x7fELF\x02\x01', bytes: 64, table: 40, entryBytes: 58, entries: 60 };

/**
 * Loads one of the optional dependencies, which have a binary for each platform.
 * @throws KeyspanError KeyspanConfig if it was left out, is damaged, or is for another platform
 */
export function loadOptionalPackage(name: string): unknown {
  const dlopen = process.dlopen.bind(process);
  // a package may try other binaries next, and then report only the last failure
  let truncation: Error | undefined;
  // only the package knows which of its files it will load
  process.dlopen = (module, path, ...flags) => {
    if (!isTruncated(path)) return dlopen(module, path, ...flags);
    truncation ??= new Error(`${path} is truncated`);
    throw truncation;
  };
  try {
    return createRequire(import.meta.url)(name);
  } catch (cause) {
    const [reason] = (truncation ?? (cause as Error)).message.split('\n');
    const message =
      `The package ${name} cannot be loaded (${reason}). ` +
      'Install Keyspan again on this machine, with its optional dependencies.';
    throw new KeyspanError('KeyspanConfig', message, { cause });
  } finally {
    process.dlopen = dlopen;
  }
}

/** Loads the binary of koffi, through which the HSMs serve SoftHSM2's tokens. */
export function loadKoffiBinary(): void {
  loadOptionalPackage(`@koromix/koffi-${process.platform}-${process.arch}`);
}

/** Loading such a library would raise SIGBUS. Linkers put the table of sections at the end. */
function isTruncated(path: string): boolean {
  const file = openSync(path, 'r');
  try {
    const header = Buffer.alloc(ELF.bytes);
    readSync(file, header);
    if (!header.toString('latin1').startsWith(ELF.start)) return false;
    const tableBytes = header.readUInt16LE(ELF.entryBytes) * header.readUInt16LE(ELF.entries);
    return Number(header.readBigUInt64LE(ELF.table)) + tableBytes > fstatSync(file).size;
  } finally {
    closeSync(file);
  }
}

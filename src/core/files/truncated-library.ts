import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

/** The header of a 64-bit, little-endian ELF file: how it starts, and where its fields are. */
const ELF = { start: '\x7fELF\x02\x01', bytes: 64, table: 40, entryBytes: 58, entries: 60 };

/** Loading such a library would raise SIGBUS. Linkers put the table of sections at the end. */
export function isTruncated(path: string): boolean {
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

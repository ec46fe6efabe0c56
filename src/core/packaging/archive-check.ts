// Compares an unpacked archive with the checksums that were recorded when it was packed.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { packageFile } from '../package-file.js';
import { isArchive } from '../processes/distribution.js';

/** A file in the archive's top folder, in the format of `sha256sum`. */
export const CHECKSUMS_FILE = 'SHA256SUMS';
export const REPAIR_ADVICE = 'Unpack the archive again, or reinstall the kit that has it.';
const PACKAGE = /^node_modules\/((?:@[^/]+\/)?[^/]+)/;

export const hashFile = (path: string): string =>
  createHash('sha256').update(readFileSync(path)).digest('hex');

/** Describes each part of this archive that is missing or damaged. */
export function listArchiveDamage(): string[] {
  if (!existsSync(packageFile(CHECKSUMS_FILE))) return [`${CHECKSUMS_FILE} is missing`];
  const lines = [...readFileSync(packageFile(CHECKSUMS_FILE), 'utf8').matchAll(/^(\w+) +(.+)$/gm)];
  if (lines.length === 0) return [`${CHECKSUMS_FILE} is damaged`];
  const changed = lines.filter(([, sum, path = '']) => !hasChecksum(path, sum));
  return [...new Set(changed.map(([, , path = '']) => describeDamage(path)))];
}

/** Reads every file of the archive, so call it only after an unexplained failure. */
export function describeArchiveDamage(): string | undefined {
  const [first, ...others] = isArchive() ? listArchiveDamage() : [];
  if (first === undefined) return undefined;
  const more = others.length > 0 ? ' Other parts are missing or damaged too.' : '';
  return `In ${packageFile('')}, ${first}.${more} ${REPAIR_ADVICE}`;
}

function hasChecksum(path: string, sum: string | undefined): boolean {
  try {
    return hashFile(packageFile(path)) === sum;
  } catch {
    return false;
  }
}

function describeDamage(path: string): string {
  const [part = path, name] = PACKAGE.exec(path) ?? [];
  const state = existsSync(packageFile(part)) ? 'damaged' : 'missing';
  return `${name === undefined ? path : `the package ${name}`} is ${state}`;
}

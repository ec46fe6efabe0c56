import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync, type Stats } from 'node:fs';
import { tornReason } from './object-file.js';
import { isObjectFile, tokenFolders } from '../softhsm.js';

function* objectFiles(directory: string): Generator<[path: string, stats: Stats]> {
  for (const folder of tokenFolders(directory)) {
    for (const name of readdirSync(folder).filter(isObjectFile).sort()) {
      // `join` would scan every character of thousands of paths
      const path = `${folder}/${name}`;
      yield [path, statSync(path)];
    }
  }
}

/**
 * Computes a fingerprint from the metadata of a token's object files. If two fingerprints are
 * equal, no file changed in between, because programs cannot set a file's ctime. This takes a tenth
 * of the time of reading the files.
 */
export function computeFingerprint(directory: string): string {
  const lines: string[] = [];
  for (const [path, { ino, size, mtimeMs, ctimeMs }] of objectFiles(directory)) {
    lines.push([path, ino, size, mtimeMs, ctimeMs].join('\0'));
  }
  return createHash('sha256').update(lines.join('\n')).digest('hex');
}

/** Whether any object file that changed at or after `sinceMs` (simulated time) is torn. */
export function hasTornFiles(directory: string, sinceMs: number): boolean {
  for (const [path, { ctimeMs }] of objectFiles(directory)) {
    if (ctimeMs >= sinceMs && tornReason(readFileSync(path)) !== undefined) return true;
  }
  return false;
}

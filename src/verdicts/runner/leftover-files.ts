import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';

let temporary: string | undefined;

/**
 * Writes what a printed report has no room for to a file that outlives this process.
 * @param folder by default a private folder in the temporary directory
 * @returns its path; undefined if it cannot be written, which must not change a verdict
 */
export function keepFile(
  name: string,
  content: string | Uint8Array,
  folder?: string,
): string | undefined {
  return tryOr(() => {
    const path = join(
      folder ?? (temporary ??= mkdtempSync(join(tmpdir(), 'keyspan-report-'))),
      name,
    );
    writeFileSync(path, content);
    return path;
  }, undefined);
}

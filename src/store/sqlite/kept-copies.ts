// Limits the copies that starts keep of a database and its logs (src/store/DESIGN.md, "One file").
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';
import { DATABASE_FILE, isKeptFile, SPARE_COPIES_FILE } from '../../core/home-paths.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { nameLogs, type AppliedLogs } from './found-logs.js';

const VERSION = 1;

/** The suffixes of the copies that may go, oldest first. A list that cannot be read has none. */
function readSuffixes(list: string): string[] {
  const content = tryOr(
    () =>
      JSON.parse(readFileSync(list, 'utf8')) as { version?: unknown; suffixes?: unknown } | null,
    null,
  );
  if (content?.version !== VERSION || !Array.isArray(content.suffixes)) return [];
  return content.suffixes.map(String).filter((suffix) => isKeptFile(DATABASE_FILE + suffix));
}

/**
 * Call this once a start has found the store whole. It lists that start's copies as spare, and
 * removes all but the newest spare ones. A failure is only logged.
 */
export function pruneKeptCopies(
  { database, suffix }: Pick<AppliedLogs, 'database' | 'suffix'>,
  log: Pick<Logger, 'warn'>,
): void {
  const list = join(dirname(database), SPARE_COPIES_FILE);
  const spare = [...readSuffixes(list), suffix].filter((listed) => existsSync(database + listed));
  const suffixes = spare.slice(-LIMITS.store_spare_copies_max);
  try {
    requireHomeInPlace();
    for (const surplus of spare.filter((listed) => !suffixes.includes(listed))) {
      // the database goes last, because the list forgets a copy without one
      for (const file of [...nameLogs(database), database]) rmSync(file + surplus, { force: true });
    }
    const content = JSON.stringify({ version: VERSION, suffixes });
    replaceAtomically(list, content, { mode: 0o600, flush: true });
  } catch (err) {
    log.warn({ err }, 'old copies of the database could not be removed');
  }
}

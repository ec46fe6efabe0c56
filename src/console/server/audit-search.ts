import { LogFiles } from '../../core/logs/log-files.js';
import { BoundedMap } from '../../core/memo.js';
import { LIMITS } from '../../core/limits.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import { matchLines, parseRecord, type AuditFilter } from '../../protocol/audit-filter.js';
import type { AuditRecord } from '../../protocol/audit-record.js';
import type { AuditPage } from '../../protocol/console/api.js';
import { findLoggedTargets, mayBeAlias } from '../../protocol/logged-aliases.js';

const SEQUENCE = '"sequence":';
const REMEMBERED_ALIASES = 64;

type Search = AuditFilter & { readonly after?: number | undefined };

/** Returns a search that also finds the records of an alias's key, as `audit tail` does. */
export function searchWithAliases(directory: string, listTargets: (alias: string) => string[]) {
  // an update must not read as much as the first search, so it takes that one's finding
  const logged = new BoundedMap<Promise<string[]>>(REMEMBERED_ALIASES);
  async function findTargets({ key = '', after }: Search): Promise<string[]> {
    if (!mayBeAlias(key)) return [];
    const present = listTargets(key);
    if (present.length > 0) return present;
    if (after === undefined) logged.delete(key);
    const { console_audit_search_max_bytes: maxBytes } = LIMITS;
    return await logged.getOrInsertComputed(key, () => findLoggedTargets(directory, key, maxBytes));
  }
  return async (search: Search): Promise<AuditPage> => {
    const aliasTargets = await findTargets(search);
    return { ...(await searchAudit(directory, { ...search, aliasTargets })), aliasTargets };
  };
}

/**
 * Searches the audit log backward from its end. It stops when it has enough records or has read
 * enough, so its cost does not depend on the rate of requests.
 */
export async function searchAudit(directory: string, search: Search): Promise<AuditPage> {
  const isWanted = matchLines(search);
  const { after = 0 } = search;
  const records: AuditRecord[] = [];
  let [newest, oldest] = [0, 0];
  const { console_audit_search_max_bytes: first, console_audit_update_max_bytes: later } = LIMITS;
  for await (const lines of readBackward(directory, search.after === undefined ? first : later)) {
    for (const line of lines) {
      const sequence = readSequence(line);
      if (Number.isNaN(sequence)) continue;
      newest = Math.max(newest, sequence);
      if (sequence <= after) return { records, newest, unsearched: 0 };
      oldest = sequence;
      const record = isWanted(line) && parseRecord(line);
      if (record && records.push(record) === LIMITS.console_audit_lines_max) {
        return { records, newest, unsearched: oldest - after - 1 };
      }
    }
  }
  return { records, newest, unsearched: Math.max(0, oldest - after - 1) };
}

const readSequence = (line: string): number =>
  Number.parseInt(line.slice(line.lastIndexOf(SEQUENCE) + SEQUENCE.length));

/** Yields the complete lines of all files in batches, newest first. */
async function* readBackward(directory: string, maxBytes: number): AsyncGenerator<string[]> {
  await using log = await LogFiles.open(listAuditPaths(directory));
  for await (const { lines, next } of log.read(log.size, 'backward')) {
    yield lines.map(({ bytes }) => bytes.toString());
    if (log.size - next >= maxBytes) return;
  }
}

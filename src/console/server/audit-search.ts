import { LogFiles } from '../../core/logs/log-files.js';
import { LIMITS } from '../../core/limits.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import { matchLines, parseRecord, type AuditFilter } from '../../protocol/audit-filter.js';
import type { AuditRecord } from '../../protocol/audit-record.js';
import type { AuditPage } from '../../protocol/console/api.js';

const SEQUENCE = '"sequence":';

/**
 * Searches the audit log backward from its end. It stops when it has enough records or has read
 * enough, so its cost does not depend on the rate of requests.
 */
export async function searchAudit(
  directory: string,
  search: AuditFilter & { readonly after?: number | undefined },
): Promise<AuditPage> {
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

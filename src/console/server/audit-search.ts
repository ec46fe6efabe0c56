import { LogFiles } from '../../core/logs/log-files.js';
import { SEAL_START } from '../../core/audit-seal.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { listAuditPaths } from '../../core/logs/log-paths.js';
import { matchWords } from '../../core/text/list-order.js';
import type { AuditPage, CONSOLE_VIEWS } from '../../protocol/console/api.js';
import type { Infer } from '../../protocol/schema.js';

type Search = Infer<typeof CONSOLE_VIEWS.AuditSearch.request>;
type AuditRecord = AuditPage['records'][number];

const SEQUENCE = '"sequence":';
const KEY_ARNS = /arn:aws[a-z-]*:kms:[\w-]+:\d{12}:key\/[\w-]+/g;

/**
 * Searches the audit log backward from its end. It stops when it has enough records or has read
 * enough, so its cost does not depend on the rate of requests. A record also matches by the
 * aliases of its keys.
 */
export async function searchAudit(
  directory: string,
  search: Search,
  listAliases: (keyArn: string) => readonly string[],
): Promise<AuditPage> {
  const known = new Map<string, readonly string[]>();
  const findAliases = (arn: string): readonly string[] => {
    if (!known.has(arn)) known.set(arn, listAliases(arn));
    return known.get(arn) ?? [];
  };
  const hasWords = matchWords(search.text);
  const matches = (line: string): boolean =>
    hasWords(`${line}\n${line.match(KEY_ARNS)?.flatMap(findAliases).join('\n') ?? ''}`);
  const page = await findRecords(directory, search, search.text === '' ? () => true : matches);
  const named = new Set(JSON.stringify(page.records).match(KEY_ARNS));
  return { ...page, aliases: Object.fromEntries([...named].map((arn) => [arn, findAliases(arn)])) };
}

async function findRecords(
  directory: string,
  search: Search,
  matches: (line: string) => boolean,
): Promise<Omit<AuditPage, 'aliases'>> {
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
      const record = parseIfWanted(line, search, matches);
      if (record && records.push(record) === LIMITS.console_audit_lines_max) {
        return { records, newest, unsearched: oldest - after - 1 };
      }
    }
  }
  return { records, newest, unsearched: Math.max(0, oldest - after - 1) };
}

const readSequence = (line: string): number =>
  Number.parseInt(line.slice(line.lastIndexOf(SEQUENCE) + SEQUENCE.length));

/** Tests the text before it parses the line, because parsing costs far more. */
function parseIfWanted(
  line: string,
  search: Search,
  matches: (line: string) => boolean,
): AuditRecord | undefined {
  if (line.startsWith(SEAL_START)) return undefined;
  if (search.withoutLoad && line.includes('"door":"load"')) return undefined;
  if (search.errorsOnly && !line.includes('"errorCode":') && !line.includes('"code":')) {
    return undefined;
  }
  if (!matches(line)) return undefined;
  const record = tryOr(() => JSON.parse(line) as AuditRecord, undefined);
  // the field names may also occur in an encryption context
  return search.errorsOnly && !(record?.['errorCode'] ?? record?.['code']) ? undefined : record;
}

/** Yields the complete lines of all files in batches, newest first. */
async function* readBackward(directory: string, maxBytes: number): AsyncGenerator<string[]> {
  await using log = await LogFiles.open(listAuditPaths(directory));
  for await (const { lines, next } of log.read(log.size, 'backward')) {
    yield lines.map(({ bytes }) => bytes.toString());
    if (log.size - next >= maxBytes) return;
  }
}

// An HSM's audit log as a stream of CloudWatch Logs. Damaged lines are skipped.
import type { Direction, LogFiles } from '../../core/logs/log-files.js';
import { formatAuditEntry, readAuditLine, type HsmAuditEntry } from '../../protocol/hsm/audit.js';
import { matchesFilter, type FilterPattern } from './filter-pattern.js';
import { END, searchLog, type Found, type LineFormat, type Search } from './search.js';

export interface StreamEvent {
  readonly timestamp: number;
  readonly message: string;
  readonly sequence: number;
}

export interface StreamQuery extends Search {
  /** inclusive, in milliseconds since 1970 */
  readonly startMs: number;
  /** exclusive */
  readonly endMs: number;
  readonly pattern?: FilterPattern;
}

export interface StreamSummary {
  readonly firstMs: number;
  readonly lastMs: number;
  readonly bytes: number;
}

/** what CloudWatch Logs adds to the size of each message */
const EVENT_OVERHEAD_BYTES = 26;

const getTime = ({ usecs }: HsmAuditEntry): number => Math.floor(usecs / 1_000);

function readTime(line: Buffer): number | undefined {
  const entry = readAuditLine(line.toString());
  return entry && getTime(entry);
}

/** An HSM stamps its entries with the real time, so they are in the order of time. */
export function searchStream(log: LogFiles, query: StreamQuery): Promise<Found<StreamEvent>> {
  const { startMs, endMs, pattern, direction } = query;
  const isForward = direction === 'forward';
  const match: LineFormat<StreamEvent>['match'] = (line) => {
    const entry = readAuditLine(line.toString());
    if (!entry) return undefined;
    const time = getTime(entry);
    if (time < startMs) return isForward ? undefined : END;
    if (time >= endMs) return isForward ? END : undefined;
    const message = formatAuditEntry(entry);
    if (pattern && !matchesFilter(pattern, message)) return undefined;
    const event = { timestamp: time, message, sequence: entry.sequence };
    return { event, time, bytes: Buffer.byteLength(message) + EVENT_OVERHEAD_BYTES };
  };
  const first = async (): Promise<number> => {
    const { low, high } = await log.narrow(isForward ? startMs : endMs, readTime);
    return isForward ? low : high;
  };
  return searchLog(log, query, { match, readTime, first });
}

/** @returns undefined if the log has no entries */
export async function summarizeStream(log: LogFiles): Promise<StreamSummary | undefined> {
  const firstMs = await findTime(log, 0, 'forward');
  if (firstMs === undefined) return undefined;
  const lastMs = (await findTime(log, log.size, 'backward')) ?? firstMs;
  return { firstMs, lastMs, bytes: log.size };
}

async function findTime(log: LogFiles, from: number, to: Direction): Promise<number | undefined> {
  for await (const { lines } of log.read(from, to)) {
    const line = lines.find(({ bytes }) => readTime(bytes) !== undefined);
    if (line) return readTime(line.bytes);
  }
  return undefined;
}

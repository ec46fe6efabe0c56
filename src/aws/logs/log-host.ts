import type { Events } from '../../audit/events.js';
import { LogFiles } from '../../core/logs/log-files.js';
import type { HsmId } from '../../core/ids.js';
import { hsmAuditPath, type Home } from '../../core/home-paths.js';
import { listAuditPaths, listHsmAuditPaths } from '../../core/logs/log-paths.js';
import { searchHistory, type HistoryEvent, type HistoryQuery } from './event-history.js';
import {
  searchStream,
  summarizeStream,
  type StreamEvent,
  type StreamQuery,
  type StreamSummary,
} from './hsm-log.js';
import type { Found } from './search.js';

/**
 * The audit logs on one machine. They are searched where they are, so parameters and results are
 * plain data. For another machine, each function may throw ServiceUnavailableException.
 */
export interface LogHost {
  /** has undefined for each HSM that has no entries here */
  readonly summarize: (hsms: readonly HsmId[]) => Promise<(StreamSummary | undefined)[]>;
  readonly searchStream: (query: StreamQuery & { hsm: HsmId }) => Promise<Found<StreamEvent>>;
  readonly searchHistory: (query: HistoryQuery) => Promise<Found<HistoryEvent>>;
}

/** The machines of an installation, by their ids. */
export type LogHosts = ReadonlyMap<string, LogHost>;

export function createLocalHost(home: Home, events: Pick<Events, 'flushed'>): LogHost {
  const openStream = (hsm: HsmId): Promise<LogFiles> =>
    LogFiles.open(listHsmAuditPaths(hsmAuditPath(home, hsm)));
  return {
    async summarize(hsms) {
      const summaries: (StreamSummary | undefined)[] = [];
      for (const hsm of hsms) {
        await using log = await openStream(hsm);
        summaries.push(await summarizeStream(log));
      }
      return summaries;
    },
    async searchStream(query) {
      await using log = await openStream(query.hsm);
      return await searchStream(log, query);
    },
    async searchHistory(query) {
      // so that a test finds the request that it has just made
      if (query.from === undefined) await events.flushed();
      await using log = await LogFiles.open(listAuditPaths(home.audit));
      return await searchHistory(log, query);
    },
  };
}

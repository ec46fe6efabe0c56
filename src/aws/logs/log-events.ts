import { createHash } from 'node:crypto';
import type { Direction, LogPosition } from '../../core/logs/log-files.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BOOLEAN, integer, list, required, string } from '../../protocol/aws/shapes.js';
import type { ParamsOf } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { action, type LogActions, type LogParts } from './action.js';
import { permitReading } from './group-access.js';
import { parseFilterPattern } from './filter-pattern.js';
import type { StreamEvent, StreamQuery } from './hsm-log.js';
import {
  allowOne,
  GROUP,
  invalidParameter,
  invalidToken,
  NEXT_TOKEN,
  readGroupName,
  requireGroup,
  STREAM_NAME,
  type LogStream,
} from './log-groups.js';
import {
  formatPageToken,
  readPage,
  readPageToken,
  type LogSource,
  type Positions,
} from './paging.js';

const PER_PAGE = 10_000;
const COMMON = {
  ...GROUP,
  startTime: integer({ min: 0 }),
  endTime: integer({ min: 0 }),
  nextToken: NEXT_TOKEN,
  limit: integer({ min: 1, max: PER_PAGE }),
  startFromHead: BOOLEAN,
  /** nothing is masked, so it only needs another permission */
  unmask: BOOLEAN,
};
const GET = { ...COMMON, logStreamName: required(STREAM_NAME) };
const FILTER = {
  ...COMMON,
  logStreamNames: list(STREAM_NAME, { min: 1, max: 100 }),
  logStreamNamePrefix: STREAM_NAME,
  filterPattern: string({ max: 1_024 }),
  /** AWS always interleaves */
  interleaved: BOOLEAN,
};

const PREFIXES = { forward: 'f/', backward: 'b/' } as const;
/** AWS filters backward only from this time on. */
const BACKWARD_SINCE_MS = Date.UTC(2024, 0, 1);

function readRange({ startTime = 0, endTime = Infinity }: ParamsOf<typeof COMMON>) {
  if (startTime > endTime) throw invalidParameter('The startTime must not be after the endTime.');
  return { startTime, endTime };
}

/** Reads where a page of one stream begins. A token also says in which direction it goes. */
function readStart(params: ParamsOf<typeof GET>): Pick<StreamQuery, 'direction' | 'from'> {
  const { nextToken, startFromHead, logStreamName } = params;
  if (nextToken === undefined) return { direction: startFromHead ? 'forward' : 'backward' };
  const direction = nextToken.startsWith(PREFIXES.forward) ? 'forward' : 'backward';
  const from = readPageToken(nextToken.slice(2), 'stream')?.[logStreamName];
  if (from === undefined || !nextToken.startsWith(PREFIXES[direction])) throw invalidToken();
  return { direction, from };
}

const describeEvent = ({ timestamp, message }: StreamEvent): object => ({
  timestamp,
  message,
  ingestionTime: timestamp,
});

async function getLogEvents(parts: LogParts, params: ParamsOf<typeof GET>, caller: AwsCaller) {
  const { startTime: startMs, endTime: endMs } = readRange(params);
  const { direction, from } = readStart(params);
  const streams = await requireGroup(parts, params, caller);
  const stream = streams.find(({ name }) => name === params.logStreamName);
  if (!stream) {
    throw new KeyspanError('ResourceNotFoundException', 'The specified log stream does not exist.');
  }
  const { log_page_max_bytes: bytes, log_search_ms: ms } = LIMITS;
  const budget = { events: params.limit ?? PER_PAGE, bytes, ms };
  const query = { hsm: stream.name, direction, from, budget, startMs, endMs };
  const { matches, start, next, isComplete } = await stream.host.searchStream(query);
  // clients stop when they get their own token back
  const onward = matches.length === 0 && isComplete ? (from ?? next) : next;
  const toToken = (to: Direction, at: LogPosition = ''): string =>
    PREFIXES[to] + formatPageToken({ [stream.name]: at }, 'stream');
  const events = matches.map(({ event }) => describeEvent(event));
  const isForward = direction === 'forward';
  return {
    events: isForward ? events : events.reverse(),
    nextForwardToken: toToken('forward', isForward ? onward : start),
    nextBackwardToken: toToken('backward', isForward ? start : onward),
  };
}

/** Adds the stream's name to its events, and ids of 56 digits that sort by time, like AWS's. */
function toSource(
  { name, host }: LogStream,
  query: Pick<StreamQuery, 'startMs' | 'endMs' | 'pattern'>,
): LogSource<object> {
  const digits = (value: number | bigint, count: number): string =>
    String(value).padStart(count, '0');
  const streamId = digits(createHash('sha256').update(name).digest().readBigUInt64BE(), 24);
  const describe = (event: StreamEvent): object => ({
    logStreamName: name,
    ...describeEvent(event),
    eventId: digits(event.timestamp, 16) + streamId + digits(event.sequence, 16),
  });
  return {
    name,
    search: async (search) => {
      const found = await host.searchStream({ ...search, ...query, hsm: name });
      const matches = found.matches.map((one) => ({ ...one, event: describe(one.event) }));
      return { ...found, matches };
    },
  };
}

/** Reads where a page of a search begins. A token's direction overrides `startFromHead`. */
function readFilterStart(
  { nextToken, startFromHead = true }: ParamsOf<typeof FILTER>,
  group: string,
): { direction: Direction; from: Positions } {
  if (nextToken === undefined) {
    return { direction: startFromHead ? 'forward' : 'backward', from: {} };
  }
  for (const direction of ['forward', 'backward'] as const) {
    const from = readPageToken(nextToken, [group, direction]);
    if (from) return { direction, from };
  }
  throw invalidToken();
}

async function filterEvents(parts: LogParts, params: ParamsOf<typeof FILTER>, caller: AwsCaller) {
  const { logStreamNames: names, logStreamNamePrefix: prefix = '', nextToken } = params;
  allowOne(params, 'logStreamNames', 'logStreamNamePrefix');
  const { startTime: startMs, endTime } = readRange(params);
  const group = readGroupName(params, caller);
  const { direction, from } = readFilterStart(params, group);
  if (direction === 'backward' && startMs < BACKWARD_SINCE_MS) {
    throw invalidParameter('startFromHead can be false only with a startTime in 2024 or later.');
  }
  const pattern = parseFilterPattern(params.filterPattern);
  // `aws logs tail --follow` goes on from the newest time that it got, so no HSM may still be
  // writing an earlier entry
  const endMs = Math.min(endTime, parts.real()) + 1;
  if (nextToken === undefined) await pause(LIMITS.log_settle_ms);
  const sources = (await requireGroup(parts, params, caller))
    .filter(({ name }) => names?.includes(name) ?? name.startsWith(prefix))
    .filter(({ summary }) => !summary || (summary.lastMs >= startMs && summary.firstMs < endMs))
    .map((stream) => toSource(stream, { startMs, endMs, pattern }));
  const limit = params.limit ?? PER_PAGE;
  const { events, next } = await readPage(sources, { direction, from, limit });
  const token = next && formatPageToken(next, [group, direction]);
  return { events, searchedLogStreams: [], nextToken: token };
}

export const EVENT_ACTIONS: LogActions = {
  GetLogEvents: action({
    request: GET,
    access: permitReading('GetLogEvents'),
    run: getLogEvents,
  }),
  FilterLogEvents: action({
    request: FILTER,
    access: permitReading('FilterLogEvents'),
    run: filterEvents,
  }),
};

import { KeyspanError } from '../../core/errors.js';
import {
  integer,
  list,
  oneOf,
  required,
  string,
  structure,
  TIMESTAMP,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import type { AuditOptions } from '../endpoint/audited-operations.js';
import type { AwsCaller, AwsOperations } from '../endpoint/service.js';
import { action, createLogService, type LogActions, type LogParts } from './action.js';
import { ATTRIBUTE_KEYS, type HistoryEvent, type HistoryQuery } from './event-history.js';
import { formatPageToken, readPage, readPageToken, type LogSource } from './paging.js';

const PER_PAGE = 50;
const HISTORY_MS = 90 * 86_400_000;

/** All fields but the first have errors of their own, so their limits are checked below. */
const LOOKUP = {
  LookupAttributes: list(
    structure({
      AttributeKey: required(oneOf(...ATTRIBUTE_KEYS)),
      AttributeValue: required(string({ min: 1, max: 2_000 })),
    }),
    { max: 1 },
  ),
  StartTime: TIMESTAMP,
  EndTime: TIMESTAMP,
  EventCategory: string(),
  MaxResults: integer(),
  NextToken: string(),
};
type Lookup = ParamsOf<typeof LOOKUP>;

function readAttribute({ LookupAttributes: [given] = [] }: Lookup): HistoryQuery['attribute'] {
  if (!given) return undefined;
  const { AttributeKey: key, AttributeValue: value } = given;
  if (key !== 'ReadOnly' || value === 'true' || value === 'false') return { key, value };
  throw new KeyspanError('InvalidLookupAttributesException', 'ReadOnly must be true or false.');
}

function readRange({ StartTime = 0, EndTime = Infinity }: Lookup, nowMs: number) {
  if (StartTime < 0 || StartTime > EndTime) {
    const message = 'The start time must not be before 1970, or after the end time.';
    throw new KeyspanError('InvalidTimeRangeException', message);
  }
  // records have whole seconds, and one from the second of the start may be later than it
  const startMs = Math.max(Math.floor(StartTime) * 1_000, nowMs - HISTORY_MS);
  return { startMs, endMs: EndTime * 1_000 };
}

async function lookupEvents(parts: LogParts, params: Lookup, { principal, region }: AwsCaller) {
  const { MaxResults: limit = PER_PAGE, NextToken, EventCategory, StartTime, EndTime } = params;
  const { account } = principal;
  const attribute = readAttribute(params);
  const query = { account, region, attribute, ...readRange(params, parts.simulated()) };
  if (limit < 1 || limit > PER_PAGE) {
    throw new KeyspanError('InvalidMaxResultsException', `MaxResults must be 1 to ${PER_PAGE}.`);
  }
  if ((EventCategory ?? 'insight') !== 'insight') {
    throw new KeyspanError('InvalidEventCategoryException', 'EventCategory must be insight.');
  }
  const request = [account, region, attribute, StartTime, EndTime, EventCategory];
  const from = NextToken === undefined ? {} : readPageToken(NextToken, request);
  if (!from) throw new KeyspanError('InvalidNextTokenException');
  // there are no Insights events
  if (EventCategory) return { Events: [] };
  const sources = Array.from(parts.hosts(), ([name, host]): LogSource<HistoryEvent> => ({
    name,
    search: (search) => host.searchHistory({ ...search, ...query }),
  }));
  const { events, next } = await readPage(sources, { direction: 'backward', from, limit });
  return { Events: events, NextToken: next && formatPageToken(next, request) };
}

export const CLOUDTRAIL_ACTIONS: LogActions = {
  LookupEvents: action({
    request: LOOKUP,
    response: { Events: list(structure({ EventTime: TIMESTAMP })) },
    access: () => [{ action: 'cloudtrail:LookupEvents', resource: '*' }],
    run: lookupEvents,
  }),
};

/** The part of CloudTrail (2013-11-01) that reads the daemon's audit log. */
export const cloudTrailService = (options: LogParts & AuditOptions): AwsOperations =>
  createLogService(
    {
      service: 'cloudtrail',
      title: 'CloudTrail',
      actions: CLOUDTRAIL_ACTIONS,
      invalid: 'InvalidLookupAttributesException',
    },
    options,
  );

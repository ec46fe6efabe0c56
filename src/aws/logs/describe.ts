import { firstPage, readToken, type Page } from '../codecs/pagination.js';
import { BOOLEAN, integer, list, oneOf, pattern, string } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { action, type LogActions } from './action.js';
import { permitReading } from './group-access.js';
import { listRecords } from './group-records.js';
import {
  allowOne,
  formatGroupArn,
  GROUP,
  GROUP_CLASS,
  GROUP_IDENTIFIER,
  GROUP_NAME,
  invalidParameter,
  invalidToken,
  listStreams,
  NEXT_TOKEN,
  requireGroup,
  STREAM_NAME,
  toGroupName,
  type LogStream,
} from './log-groups.js';

const PER_PAGE = 50;
const PAGING = { nextToken: NEXT_TOKEN, limit: integer({ min: 1, max: PER_PAGE }) };

/**
 * Sorts items by their positions, and takes the page after a token.
 * @param order names the list and its order, so that another one's tokens are refused
 */
function takePage<T>(
  items: readonly T[],
  params: { readonly nextToken?: string; readonly limit?: number; readonly descending?: boolean },
  { order, getKey }: { readonly order: string; readonly getKey: (item: T) => string },
): Page<T> {
  const { nextToken, limit = PER_PAGE, descending = false } = params;
  const prefix = `${order} ${descending} `;
  const getPosition = (item: T): string => prefix + getKey(item);
  const isBefore = (a: string, b: string): boolean => (descending ? a > b : a < b);
  const after = nextToken === undefined ? undefined : (readToken(nextToken) ?? '');
  if (after?.startsWith(prefix) === false) throw invalidToken();
  const rest = items
    .filter((item) => after === undefined || isBefore(after, getPosition(item)))
    .sort((a, b) => (isBefore(getKey(a), getKey(b)) ? -1 : 1));
  return firstPage(rest, limit, getPosition);
}

function describeGroup(name: string, all: readonly LogStream[], caller: AwsCaller) {
  const summaries = all.flatMap(({ group, summary }) => (group === name && summary) || []);
  const times = summaries.map(({ firstMs }) => firstMs);
  return {
    logGroupName: name,
    creationTime: times.length > 0 ? Math.min(...times) : undefined,
    metricFilterCount: 0,
    bearerTokenAuthenticationEnabled: false,
    arn: `${formatGroupArn(caller, name)}:*`,
    storedBytes: summaries.reduce((sum, { bytes }) => sum + bytes, 0),
    logGroupClass: 'STANDARD',
    logGroupArn: formatGroupArn(caller, name),
  };
}

const describeStream = ({ group, name, summary }: LogStream, caller: AwsCaller): object => ({
  logStreamName: name,
  creationTime: summary?.firstMs,
  firstEventTimestamp: summary?.firstMs,
  lastEventTimestamp: summary?.lastMs,
  lastIngestionTime: summary?.lastMs,
  arn: `${formatGroupArn(caller, group)}:log-stream:${name}`,
  // AWS no longer counts them for streams
  storedBytes: 0,
});

export const DESCRIBE_ACTIONS: LogActions = {
  DescribeLogGroups: action({
    request: {
      accountIdentifiers: list(string({ min: 12, max: 12, pattern: pattern('^\\d{12}$') }), {
        max: 20,
      }),
      logGroupNamePrefix: GROUP_NAME,
      logGroupNamePattern: string({ max: 512, pattern: pattern('[\\.\\-_/#A-Za-z0-9]*') }),
      includeLinkedAccounts: BOOLEAN,
      logGroupClass: GROUP_CLASS,
      logGroupIdentifiers: list(GROUP_IDENTIFIER, { min: 1, max: 50 }),
      ...PAGING,
    },
    access: (_parts, _params, caller) => [
      { action: 'logs:DescribeLogGroups', resource: `${formatGroupArn(caller, '')}:log-stream:` },
    ],
    run: async (parts, params, caller) => {
      allowOne(params, 'logGroupNamePrefix', 'logGroupNamePattern', 'logGroupIdentifiers');
      allowOne(params, 'logGroupClass', 'logGroupIdentifiers');
      if (params.accountIdentifiers?.some((one) => one !== caller.principal.account)) {
        throw invalidParameter('Keyspan has no linked accounts for accountIdentifiers to name.');
      }
      const { logGroupNamePrefix: prefix = '', logGroupNamePattern: part } = params;
      const named = params.logGroupIdentifiers?.map((one) => toGroupName(one, caller));
      const streams = await listStreams(parts, caller);
      const records = await listRecords(parts.store, caller);
      const settings = new Map(
        records.map((one) => [one.logGroupName, { ...one, tags: undefined }]),
      );
      const hasClass = (name: string): boolean =>
        [undefined, settings.get(name)?.logGroupClass ?? 'STANDARD'].includes(params.logGroupClass);
      const names = [...new Set([...streams.map(({ group }) => group), ...settings.keys()])]
        .filter(hasClass)
        .filter((name) => name.startsWith(prefix) && name.includes(part ?? ''))
        .filter((name) => named?.includes(name) ?? true);
      const { items, next } = takePage(names, params, { order: 'groups', getKey: (name) => name });
      const logGroups = items.map((name) => {
        const group = { ...describeGroup(name, streams, caller), ...settings.get(name) };
        const { logGroupName, creationTime, arn } = group;
        return part === undefined ? group : { logGroupName, creationTime, arn };
      });
      return { logGroups, nextToken: next };
    },
  }),
  DescribeLogStreams: action({
    request: {
      ...GROUP,
      logStreamNamePrefix: STREAM_NAME,
      orderBy: oneOf('LogStreamName', 'LastEventTime'),
      descending: BOOLEAN,
      ...PAGING,
    },
    access: permitReading('DescribeLogStreams'),
    run: async (parts, params, caller) => {
      const { logStreamNamePrefix: prefix = '', orderBy: order = 'LogStreamName' } = params;
      if (prefix !== '' && order === 'LastEventTime') {
        throw invalidParameter('Cannot order by LastEventTime with a logStreamNamePrefix.');
      }
      const getKey = ({ name, summary }: LogStream): string =>
        order === 'LogStreamName' ? name : String(summary?.lastMs ?? 0).padStart(16, '0') + name;
      const all = await requireGroup(parts, params, caller);
      const streams = all.filter(({ name }) => name.startsWith(prefix));
      const { items, next } = takePage(streams, params, { order, getKey });
      return { logStreams: items.map((one) => describeStream(one, caller)), nextToken: next };
    },
  }),
};

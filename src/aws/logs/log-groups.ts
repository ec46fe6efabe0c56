// Each cluster has a log group, and each of its HSMs a stream. Both exist from the first entry on.
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import { oneOf, pattern, string } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { LogParts } from './action.js';
import { findRecord, noSuchGroup } from './group-records.js';
import type { StreamSummary } from './hsm-log.js';
import type { LogHost } from './log-host.js';

const NAME_MAX = 512;
export const GROUP_NAME = string({
  min: 1,
  max: NAME_MAX,
  pattern: pattern('[\\.\\-_/#A-Za-z0-9]+'),
});
export const GROUP_IDENTIFIER = string({ min: 1, max: 2_048, pattern: pattern('[\\w#+=/:,.@-]*') });
export const STREAM_NAME = string({ min: 1, max: NAME_MAX, pattern: pattern('[^:*]*') });
export const GROUP_CLASS = oneOf('STANDARD', 'INFREQUENT_ACCESS', 'DELIVERY');
export const NEXT_TOKEN = string({ min: 1 });
/** A request names its group in one of these fields. */
export const GROUP = { logGroupName: GROUP_NAME, logGroupIdentifier: GROUP_IDENTIFIER };

export interface GroupParams {
  readonly logGroupName?: string;
  readonly logGroupIdentifier?: string;
}

export interface LogStream {
  readonly group: string;
  readonly name: HsmId;
  /** absent if the stream may be on a machine that does not answer */
  readonly summary?: StreamSummary;
  readonly host: Pick<LogHost, 'searchStream'>;
}

export const invalidParameter = (message: string): KeyspanError =>
  new KeyspanError('InvalidParameterException', message);

export const invalidToken = (): KeyspanError =>
  invalidParameter('The specified nextToken is invalid.');

/** @throws KeyspanError InvalidParameterException if a group's or a stream's name is too long */
export function checkNameLengths(given: unknown): void {
  const { logGroupName, logStreamName } = (given ?? {}) as Readonly<Record<string, unknown>>;
  const isTooLong = (name: unknown): boolean => typeof name === 'string' && name.length > NAME_MAX;
  if (!isTooLong(logGroupName) && !isTooLong(logStreamName)) return;
  throw invalidParameter(
    `Invalid LogGroup or LogStream, both must have length less than or equal to ${NAME_MAX}.`,
  );
}

/** @throws KeyspanError InvalidParameterException if the request has more than one of these */
export function allowOne<P extends object>(params: P, ...names: (keyof P & string)[]): void {
  const given = names.filter((name) => params[name] !== undefined);
  if (given.length > 1) throw invalidParameter(`${given.join(' and ')} are mutually exclusive.`);
}

export const formatGroupArn = ({ principal, region }: AwsCaller, group: string): string =>
  `arn:${principal.partition}:logs:${region}:${principal.account}:log-group:${group}`;

/** The ARN of another account or region is left as it is, so it names no group. */
export function toGroupName(identifier: string, caller: AwsCaller): string {
  const prefix = formatGroupArn(caller, '');
  return identifier.startsWith(prefix) ? identifier.slice(prefix.length) : identifier;
}

/** @throws KeyspanError InvalidParameterException */
export function readGroupName(params: GroupParams, caller: AwsCaller): string {
  allowOne(params, 'logGroupName', 'logGroupIdentifier');
  const given = params.logGroupName ?? params.logGroupIdentifier;
  if (given !== undefined) return toGroupName(given, caller);
  throw invalidParameter('Either logGroupName or logGroupIdentifier is required.');
}

/** Finds the caller's streams, of one group or of all, and the machine that has each. */
export async function listStreams(
  { listHsms, hosts }: LogParts,
  { principal: { account }, region }: AwsCaller,
  only?: string,
): Promise<LogStream[]> {
  const wanted = (await listHsms({ account, region }))
    .map(({ cluster, hsm }) => ({ group: `/aws/cloudhsm/${cluster}`, name: hsm }))
    .filter(({ group }) => only === undefined || group === only)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  let absent: LogStream['host'] | undefined;
  const answers = await Promise.all(
    Array.from(hosts().values(), async (host) => {
      try {
        return { host, summaries: await host.summarize(wanted.map(({ name }) => name)) };
      } catch (error) {
        if (!isKeyspanError(error, 'ServiceUnavailableException')) throw error;
        absent = { searchStream: () => Promise.reject(error) };
        return { host, summaries: [] };
      }
    }),
  );
  return wanted.flatMap((stream, at): LogStream[] => {
    const { host = absent, summaries } = answers.find((one) => one.summaries[at]) ?? {};
    const summary = summaries?.[at];
    return host ? [{ ...stream, host, ...(summary && { summary }) }] : [];
  });
}

/**
 * Returns the streams of the group that a request names, sorted by name.
 * @throws KeyspanError ResourceNotFoundException
 */
export async function requireGroup(
  parts: LogParts,
  params: GroupParams,
  caller: AwsCaller,
): Promise<LogStream[]> {
  const name = readGroupName(params, caller);
  const streams = await listStreams(parts, caller, name);
  if (streams.length === 0 && !(await findRecord(parts.store, { caller, name })))
    throw noSuchGroup();
  return streams;
}

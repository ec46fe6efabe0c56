// Reads the arguments of `connect`, and refuses those that would have no effect.
import type { FoundCluster } from '../address-lookup.js';
import type { ClientOptions, EnvironmentOptions } from '../connect-options.js';
import { readFields, requireKnownOptions, requireObject, usageError } from './arguments.js';
import { copyBytes } from './own-memory.js';

/** A `wss://` URL, or several in an array or separated by commas. */
export type EndpointUrls = string | URL | readonly string[];

interface ConnectArguments {
  readonly options: ClientOptions | EnvironmentOptions;
  /** replace the endpoints of the environment */
  readonly urls?: readonly string[];
}

const KNOWN_OPTIONS: Record<keyof ClientOptions | keyof EnvironmentOptions, true> = {
  awsEndpoint: true,
  ca: true,
  certificate: true,
  clientDir: true,
  clusterId: true,
  connectTimeoutMs: true,
  credentials: true,
  endpoints: true,
  home: true,
  hsmName: true,
  isSetUp: true,
  mtls: true,
  privateKey: true,
  requestTimeoutMs: true,
  silenceMs: true,
  subprotocol: true,
  tunnel: true,
};
const WSS_URL = /^wss:\/\//i;

/**
 * Copies the options, because a client uses them over time. Credentials stay live.
 * @throws KeyspanError KeyspanUsage
 */
export function readConnectArguments(
  first: ClientOptions | EnvironmentOptions | EndpointUrls,
  second: unknown,
): ConnectArguments {
  // `map` passes a number here
  if (typeof second === 'object' && second !== null)
    throw usageError('connect takes one argument. Put the URLs into the option endpoints.');
  if (isTextOrList(first)) {
    const items: unknown[] = [first].flat();
    const urls = items.every(isText) ? splitUrls(items.join()) : [];
    if (urls.length > 0 && urls.every((url) => WSS_URL.test(url))) return { options: {}, urls };
    throw usageError('connect takes options, or URLs of the form wss://ADDRESS:PORT/v1/REGION.');
  }
  requireObject('The options of connect', first);
  const names = Object.keys(KNOWN_OPTIONS);
  const fields = readFields(first, names);
  const known = [...names, ...listRedundantFields(fields)];
  return { options: copyValues(requireKnownOptions('connect', fields, known)) };
}

const copyValues = (options: object): object =>
  Object.fromEntries(
    Object.entries(options).map(([name, value]) => [name, copyValue(name, value)]),
  );

function copyValue(name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return copyBytes(value);
  if (name === 'mtls' && value)
    return copyValues(requireKnownOptions(name, value, ['certificate', 'privateKey']));
  return Array.isArray(value) ? value.map((item) => copyValue(name, item)) : value;
}

/**
 * Lists the fields of a result of `findCluster` that only describe its `endpoints`. A `region` that
 * differs from theirs is a mistake, because it has no effect.
 */
function listRedundantFields(options: object): string[] {
  const { id, region, endpoints, addresses } = options as Partial<FoundCluster>;
  if (typeof id !== 'string' || !Array.isArray(endpoints) || !Array.isArray(addresses)) return [];
  const isSameRegion = endpoints.every((url) => String(url).endsWith(`/v1/${region}`));
  return isSameRegion ? ['id', 'addresses', 'region'] : ['id', 'addresses'];
}

const isText = (value: unknown): boolean => typeof value === 'string' || value instanceof URL;
const isTextOrList = (value: unknown): value is EndpointUrls =>
  isText(value) || Array.isArray(value);
const splitUrls = (list: string): string[] => list.split(/[\s,]+/).filter((url) => url !== '');

// Reads the arguments of `connect`, and warns about those that have no effect. They are not
// refused, because a program may pass options that it shares with another library.
import type { FoundCluster } from '../address-lookup.js';
import type { ClientOptions, EnvironmentOptions } from '../connect-options.js';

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

export function readConnectArguments(
  first: ClientOptions | EnvironmentOptions | EndpointUrls,
  second: unknown,
): ConnectArguments {
  // `map` passes a number here
  if (typeof second === 'object' && second !== null) warnAboutIgnored('its second argument');
  if (isTextOrList(first)) {
    const items: unknown[] = [first].flat();
    const urls = items.every(isText) ? splitUrls(items.join()) : [];
    if (urls.length > 0 && urls.every((url) => WSS_URL.test(url))) return { options: {}, urls };
    warnAboutIgnored('its argument, which is not a wss:// URL or a list of them');
    return { options: {} };
  }
  const unknown = listUnknownOptions(first);
  if (unknown.length > 0) warnAboutIgnored(`these unknown options: ${unknown.join(', ')}`);
  return { options: first };
}

export function listUnknownOptions(options: object): string[] {
  const redundant = listRedundantFields(options);
  return Object.entries(options)
    .filter(([name, value]) => value !== undefined && !Object.hasOwn(KNOWN_OPTIONS, name))
    .map(([name]) => name)
    .filter((name) => !redundant.includes(name));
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

let hasWarned = false;

/** @param what must not quote a value, which may be a secret */
function warnAboutIgnored(what: string): void {
  if (hasWarned) return;
  hasWarned = true;
  process.emitWarning(
    `KeyspanClient.connect ignores ${what}. To choose a cluster or a region, pass only a URL, ` +
      'as wss://ADDRESS:PORT/v1/REGION, or set KEYSPAN_ENDPOINTS. For other settings, pass only ' +
      'an object with the fields of ClientOptions or EnvironmentOptions.',
    { code: 'KeyspanIgnoredArgument' },
  );
}

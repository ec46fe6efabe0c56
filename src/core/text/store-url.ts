import { isAbsolute } from 'node:path';
import { KeyspanError } from '../errors.js';
import { LIMITS } from '../limits.js';
import { expandTilde } from '../home-paths.js';

/** Where an installation's records are in etcd: `etcd://HOST:PORT,…[/NAME]`. */
export interface StoreUrl {
  readonly endpoints: readonly { readonly host: string; readonly port: number }[];
  /** several installations can share one etcd under different names */
  readonly name: string;
  /** set for `etcds://`; the paths of PEM files, named like the options of etcdctl */
  readonly tls?: { readonly cacert?: string; readonly cert?: string; readonly key?: string };
}

const SYNTAX = /^(etcds?):\/\/([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s;
const ENDPOINT = /^(?:\[([\da-f:.]+)\]|([a-z\d][\w.-]*))(?::(\d{1,5}))?$/i;
const NAME = /^[a-z\d][\w.-]{0,62}$/i;
const TLS_OPTIONS = ['cacert', 'cert', 'key'];
const DEFAULT_PORT = 2379;

/** The message never repeats the URL, because a mistaken one may contain a password. */
function refuse(reason: string): never {
  throw new KeyspanError('KeyspanConfig', `The store's URL ${reason}.`);
}

/** @throws KeyspanError KeyspanConfig */
export function parseStoreUrl(url: string): StoreUrl {
  const [, scheme, hosts = '', path, query = ''] = SYNTAX.exec(url) ?? [];
  if (!scheme) refuse('must look like etcd://HOST:PORT,HOST:PORT, or begin with etcds:// for TLS');
  if (hosts.includes('@')) refuse('cannot have a user or a password; use a client certificate');
  const endpoints = hosts.split(',').map(parseEndpoint);
  if (endpoints.length > LIMITS.etcd_endpoints_max) {
    refuse(`has more than ${LIMITS.etcd_endpoints_max} endpoints`);
  }
  const name = path || 'default';
  if (!NAME.test(name)) refuse('must end with a name of at most 63 letters, digits, ., _ or -');
  if (scheme === 'etcds') return { endpoints, name, tls: parseTls(query) };
  if (query !== '') refuse('has options, which are only for TLS: begin it with etcds://');
  return { endpoints, name };
}

function parseEndpoint(text: string): StoreUrl['endpoints'][number] {
  const [, address, name, digits] = ENDPOINT.exec(text) ?? [];
  const [host, port] = [address ?? name, Number(digits ?? DEFAULT_PORT)];
  if (host && port > 0 && port <= 65_535) return { host, port };
  return refuse('must list its endpoints as HOST:PORT, separated by commas');
}

function parseTls(query: string): NonNullable<StoreUrl['tls']> {
  const files: Record<string, string> = {};
  // in a path, a plus sign is not a space
  for (const [option, given] of new URLSearchParams(query.replaceAll('+', '%2B'))) {
    if (!TLS_OPTIONS.includes(option)) refuse('may only have the options cacert, cert and key');
    if (option in files) refuse(`has the option ${option} twice`);
    const path = expandTilde(given);
    if (!isAbsolute(path)) refuse(`must give ${option} as an absolute path`);
    files[option] = path;
  }
  if ('cert' in files !== 'key' in files) refuse('must have both cert and key, or neither');
  return files;
}

export const formatEndpoint = ({ host, port }: StoreUrl['endpoints'][number]): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** The URL without its options, for messages. */
export const describeStoreUrl = ({ endpoints, name, tls }: StoreUrl): string =>
  `${tls ? 'etcds' : 'etcd'}://${endpoints.map(formatEndpoint).join(',')}/${name}`;

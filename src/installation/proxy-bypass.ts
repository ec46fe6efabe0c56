// Many clients send even requests for 127.0.0.1 to the machine's HTTP proxy, unless `no_proxy` or
// `NO_PROXY` lists the host. Clients differ in which of the two they prefer.
import { isIP } from 'node:net';
import { tryOr } from '../core/fallback.js';
import { isLoopback } from '../core/network/server.js';
import { readVariable, type Environment } from '../core/processes/environment.js';

const LISTS = ['no_proxy', 'NO_PROXY'] as const;
type ListName = (typeof LISTS)[number];

/** Records each list as it was and as Keyspan left it, because a user may list the same hosts. */
const CHANGES = 'KEYSPAN_NO_PROXY_CHANGES';

/** The AWS endpoint's address, and the name that covers S3's `BUCKET.localhost`. */
const ENDPOINT_HOSTS = ['127.0.0.1', 'localhost'];

/** Names the variables that set a proxy for any of these URL schemes. */
export const findProxyVariables = (schemes: readonly string[], env: Environment): string[] =>
  [...schemes, 'all']
    .flatMap((scheme) => [`${scheme}_proxy`, `${scheme.toUpperCase()}_PROXY`])
    .filter((name) => readVariable(name, env) !== undefined);

/** Whether clients reach a host directly, whichever list they prefer. */
export const isBypassed = (host: string, env: Environment): boolean =>
  LISTS.every((name) => covers(readList(name, env), host));

/**
 * The variables with which clients reach an installation directly. There are none without a proxy.
 * @param urls the installation's endpoints besides the AWS endpoint. Only loopback hosts are added
 */
export function bypassProxy(
  env: Environment,
  urls: readonly string[] = [],
): Record<string, string> {
  if (findProxyVariables(['http', 'https'], env).length === 0) return {};
  const hosts = [...new Set([...ENDPOINT_HOSTS, ...listLoopbackHosts(urls)])];
  const changes = LISTS.map((name) => {
    const before = findOriginal(name, env) ?? env[name] ?? '';
    return [name, { before, after: appendHosts(readList(name, env), hosts) }] as const;
  });
  return {
    ...Object.fromEntries(changes.map(([name, { after }]) => [name, after])),
    [CHANGES]: JSON.stringify(Object.fromEntries(changes)),
  };
}

/** Undoes `bypassProxy`. A list that the user has edited since then is left alone. */
export function undoBypass(env: Environment): {
  readonly variables: Readonly<Record<string, string>>;
  readonly unset: readonly string[];
} {
  const variables: Record<string, string> = {};
  const unset = readVariable(CHANGES, env) === undefined ? [] : [CHANGES];
  for (const name of LISTS) {
    const original = findOriginal(name, env);
    if (original === '') unset.push(name);
    else if (original !== undefined) variables[name] = original;
  }
  return { variables, unset };
}

/** @returns a list's value before Keyspan changed it, unless the user has edited it since then */
function findOriginal(name: ListName, env: Environment): string | undefined {
  const change: { before?: unknown; after?: unknown } | undefined = tryOr(
    () => JSON.parse(env[CHANGES] ?? '')[name],
    undefined,
  );
  return typeof change?.before === 'string' && change.after === env[name]
    ? change.before
    : undefined;
}

/** A client that misses its preferred list reads the other one. */
const readList = (name: ListName, env: Environment): string =>
  [name, ...LISTS].map((list) => readVariable(list, env)).find(Boolean) ?? '';

/** Python and curl understand `*` only as the whole list, and Python knows no address ranges. */
const covers = (list: string, host: string): boolean =>
  list.trim() === '*' || list.split(',').some((entry) => entry.trim() === host);

const appendHosts = (list: string, hosts: readonly string[]): string =>
  [list, ...hosts.filter((host) => !covers(list, host))].filter(Boolean).join(',');

const listLoopbackHosts = (urls: readonly string[]): string[] =>
  urls
    .map((url) => tryOr(() => new URL(url).hostname.replace(/^\[(.*)\]$/, '$1'), ''))
    .filter((host) => isIP(host) !== 0 && isLoopback(host));

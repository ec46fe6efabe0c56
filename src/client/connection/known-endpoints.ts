import { LIMITS } from '../../core/limits.js';

/** Returns the address and port of a WebSocket URL, or undefined for any other value. */
function parseHost(endpoint: unknown): string | undefined {
  if (typeof endpoint !== 'string' || !URL.canParse(endpoint)) return undefined;
  const { protocol, host } = new URL(endpoint);
  return protocol === 'wss:' ? host : undefined;
}

/**
 * Orders the ENIs to try after the daemon has reported which ones exist. If the report includes the
 * ENI in use, the client can reach the daemon's addresses directly, so configured ENIs that were
 * not reported go last. Otherwise (for example behind a forwarded port) the configured ENIs come
 * first.
 * @param given the configured endpoints
 * @param reported the endpoints that the daemon reported, not yet validated
 * @param used the endpoint in use; its path, which contains the region, is reused for new endpoints
 */
export function knownEndpoints(
  given: readonly string[],
  reported: readonly unknown[],
  used: string,
): string[] {
  const hosts = reported
    .slice(0, LIMITS.client_endpoints_max)
    .flatMap((one) => parseHost(one) ?? []);
  const givenHosts = new Set(given.map(parseHost));
  const reportedHosts = new Set(hosts);
  const learned = [...reportedHosts]
    .filter((host) => !givenHosts.has(host))
    .map((host) => at(host, used));
  if (!reportedHosts.has(parseHost(used) ?? '')) return [...given, ...learned];
  const exists = (endpoint: string): boolean => reportedHosts.has(parseHost(endpoint) ?? '');
  const gone = given.filter((endpoint) => !exists(endpoint));
  return [...given.filter(exists), ...learned, ...gone];
}

function at(host: string, used: string): string {
  const url = new URL(used);
  url.host = host;
  return url.href;
}

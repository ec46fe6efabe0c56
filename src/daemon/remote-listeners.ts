// What `keyspan status` says that other machines can reach.
import { isIPv4 } from 'node:net';
import { hostname } from 'node:os';
import { describeRequirement } from '../auth/remote-access.js';
import {
  formatAddress,
  isLoopback,
  isWildcardAddress,
  listOwnAddresses,
} from '../core/network/server.js';
import type { ListenerName, RemoteListener } from '../protocol/keyspan/operator.js';
import type { DaemonContext } from './context.js';

const SCHEMES: Readonly<Record<ListenerName, string>> = {
  aws: 'http://',
  tunnel: 'http://',
  websocket: 'wss://',
  pkcs11: '',
  xks: 'https://',
  console: 'http://',
  machines: '',
};

export function listRemoteListeners({ config, endpoints }: DaemonContext): RemoteListener[] {
  const all = endpoints.flatMap((endpoint) => endpoint.listening?.() ?? []);
  return all
    .filter(({ host }) => !isLoopback(host))
    .map(({ listener, host, port, path = '' }) => {
      const dialled = isWildcardAddress(host) ? chooseHost(host, config.names) : host;
      const address = SCHEMES[listener] + formatAddress(dialled, port) + path;
      return { listener, address, needs: describeRequirement(listener, config) };
    });
}

const LINK_LOCAL = /^(?:169\.254\.|fe80:)/i;

/** Without a `--name`, an address is safer than the host name, which others may not resolve. */
function chooseHost(wildcard: string, names: readonly string[]): string {
  const addresses = listOwnAddresses().filter((address) => !LINK_LOCAL.test(address));
  const candidates = [...names, ...addresses.filter((address) => isIPv4(address))];
  if (wildcard === '::') candidates.push(...addresses);
  return candidates.find((host) => !isLoopback(host)) ?? hostname();
}

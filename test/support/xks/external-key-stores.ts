import type { KeyStoreId } from '../../../src/core/ids.js';
import type { KeyStore, ProxyLocation } from '../../../src/core/key-stores/connector.js';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';
import {
  ExternalKeyStores,
  type ExternalKeyStoresOptions,
} from '../../../src/aws/external-stores/external-key-stores.js';
import { ProxyMonitor } from '../../../src/aws/external-stores/proxy-monitor.js';
import { silentLog } from '../silent-log.js';
import type { XksProxy } from './xks-proxy.js';

/** A busy test machine needs more than the 250 ms that KMS gives a proxy. */
export const ANSWER_MS = 3_000;

function createMonitors(): ExternalKeyStoresOptions['monitors'] {
  const monitor = new ProxyMonitor('cks-0123456789abcdef0', silentLog());
  return { find: () => monitor, note: (_, exchange) => monitor.note(exchange) };
}

/** Creates KMS's connector for a test proxy. */
export const connectorTo = (
  proxy: XksProxy,
  parts: Omit<ExternalKeyStoresOptions, 'monitors' | 'settings'>,
  addresses = new AllowedAddresses(),
): ExternalKeyStores =>
  new ExternalKeyStores({
    ...parts,
    monitors: createMonitors(),
    settings: { addresses, ca: proxy.ca, answerMs: ANSWER_MS },
  });

export const proxyLocation = ({ access }: XksProxy): ProxyLocation => ({
  type: 'EXTERNAL_KEY_STORE',
  connectivity: 'PUBLIC_ENDPOINT',
  endpoint: access.endpoint,
  path: access.uriPath,
  accessKeyId: access.accessKeyId,
});

export const keyStoreAt = (
  proxy: XksProxy,
  id = 'cks-0123456789abcdef0',
): KeyStore<ProxyLocation> => ({
  id: id as KeyStoreId,
  account: '123456789012',
  region: proxy.region,
  place: proxyLocation(proxy),
});

import type { FindService } from '../../core/key-stores/endpoint-service.js';
import type { VaultDirectory } from '../../core/vault.js';
import type { Store } from '../../store/store.js';
import { AllowedAddresses } from '../../protocol/xks/allowed-addresses.js';
import { ExternalKeyStores } from '../../aws/external-stores/external-key-stores.js';
import type { DaemonConfig } from '../config.js';
import { readCaSetting, readIdentity } from '../xks/tls.js';
import type { ProxyMonitors } from './proxy-monitors.js';

export interface ExternalKeyStoreParts {
  readonly store: Store;
  readonly vaults: VaultDirectory;
  readonly monitors: ProxyMonitors;
  readonly findService?: FindService | undefined;
  /** the CA of this installation's own XKS proxy, if it runs one, in PEM */
  readonly ownCa: string;
}

/**
 * Creates KMS's connector for external key stores.
 * @throws KeyspanError KeyspanConfig
 */
export function openExternalKeyStores(
  config: DaemonConfig,
  { ownCa, ...parts }: ExternalKeyStoreParts,
): ExternalKeyStores {
  const { keyStoreCa, keyStoreCertificate, keyStorePrivateKey } = config;
  const more = keyStoreCa === undefined ? '' : readCaSetting('keyStoreCa', keyStoreCa);
  const settings = {
    addresses: new AllowedAddresses(config.keyStoreAddresses),
    answerMs: config.keyStoreTimeoutMs,
    ca: `${ownCa}\n${more}`,
    identity: readIdentity('keyStore', keyStoreCertificate, keyStorePrivateKey),
  };
  return new ExternalKeyStores({ ...parts, settings, targets: config.keyStoreTargets });
}

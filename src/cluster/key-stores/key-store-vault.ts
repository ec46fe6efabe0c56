import type { Call } from '../../core/call.js';
import { KeyspanError } from '../../core/errors.js';
import type { KeyStoreId } from '../../core/ids.js';
import type { PreparedKey, VaultKeyKind } from '../../core/vault.js';
import type { RunningCluster } from '../running-cluster.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { ClusterVault } from '../sessions/cluster-vault.js';

/** Creating a key store or a key requires active HSMs in this many zones. */
export const ZONES_MIN = 2;

/**
 * The vault of a key store, backed by a customer's cluster. Its keys belong to the user `kmsuser`.
 */
export class KeyStoreVault extends ClusterVault {
  readonly cluster: RunningCluster;
  readonly session: ClusterSession;
  readonly #zones: () => number;

  /** @param options.zones the number of zones with an active HSM */
  constructor(options: {
    readonly id: KeyStoreId;
    readonly cluster: RunningCluster;
    readonly session: ClusterSession;
    readonly zones: () => number;
  }) {
    const { id, cluster, session } = options;
    const { replicator, ledger, watermarkAt } = cluster;
    // KMS has no client certificate, so enforcing mutual TLS cuts it off
    const run: ClusterSession['run'] = (...args) =>
      cluster.mtls.admits() ? session.run(...args) : Promise.reject(mtlsEnforced());
    super({ id, session: { run }, replicator, ledger, watermarkAt, cluster, unavailable });
    this.cluster = cluster;
    this.session = session;
    this.#zones = options.zones;
  }

  /**
   * @throws CloudHsmClusterInvalidConfigurationException, in addition to the base class's errors
   */
  override createKey(kind: VaultKeyKind, call: Call): Promise<PreparedKey> {
    if (this.#zones() < ZONES_MIN) return Promise.reject(tooFewHsms(this.cluster.id, ZONES_MIN));
    return super.createKey(kind, call);
  }
}

const mtlsEnforced = (): KeyspanError =>
  new KeyspanError('VaultUnavailable', 'the cluster enforces mutual TLS');

export const tooFewHsms = (cluster: string, zones: number): KeyspanError => {
  const needed = zones > 1 ? `active HSMs in ${zones} Availability Zones` : 'an HSM';
  return new KeyspanError(
    'CloudHsmClusterInvalidConfigurationException',
    `The cluster ${cluster} needs ${needed}.`,
  );
};

/** AWS's exact wording (KMS developer guide, "Troubleshooting a custom key store"). */
const unavailable = (cause: unknown): KeyspanError =>
  new KeyspanError(
    'KMSInvalidStateException',
    'KMS cannot communicate with your CloudHSM cluster',
    { cause },
  );

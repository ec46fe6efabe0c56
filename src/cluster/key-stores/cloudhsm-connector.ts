import { X509Certificate } from 'node:crypto';
import type { Call } from '../../core/call.js';
import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import { parsePem } from '../../core/text/input-pem.js';
import { ConnectionFailure } from '../../core/key-stores/connection-failure.js';
import type {
  CloudHsmLocation,
  KeyStore,
  KeyStoreCheck,
  KeyStoreConnector,
  KeyStoreOpener,
  KeyStoreSecrets,
} from '../../core/key-stores/connector.js';
import { LIMITS } from '../../core/limits.js';
import { markPremature } from '../../core/tasks/required-waits.js';
import type { Vault } from '../../core/vault.js';
import { toClusterView } from '../clusters.js';
import type { Placement } from '../control-plane/placement.js';
import { getFamily, type ClusterRecord } from '../records/cluster.js';
import { isActivated, shownState } from '../records/cluster-states.js';
import type { Member } from '../records/member.js';
import { describeHsm } from '../records/api-description.js';
import type { RunningCluster } from '../running-cluster.js';
import type { ServedCluster } from '../served-cluster.js';
import { ClusterVault } from '../sessions/cluster-vault.js';
import { VaultReader, type VaultReaderOptions } from '../sessions/vault-reader.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { isExpected, waitWhileExpected } from '../sessions/wait-for-hsm.js';
import {
  clusterGone,
  explainEnforcement,
  tooFewHsms,
  toVaultOptions,
  ZONES_MIN,
} from './key-store-vault.js';
import { resumeKmsUser, takeOverKmsUser } from './kms-user.js';
import { isChangingType } from '../../protocol/cloudhsm/usable-states.js';

export interface CloudHsmConnectorOptions {
  /** the clusters in the CloudHSM API, excluding deleted ones */
  readonly clusters: () => readonly RunningCluster[];
  /** finds the record of an existing or recently deleted cluster */
  readonly findRecord: (cluster: string) => Promise<ClusterRecord | undefined>;
  /** finds the cluster that a backup was taken of */
  readonly findBackupSource: (backup: string) => string | undefined;
  readonly placement: () => Promise<Placement>;
  /** see `SimulatedTime` */
  readonly steady: () => number;
}

type Store = KeyStore<CloudHsmLocation>;

/** Opens the key stores that are connected already, which is all that a follower does. */
export class CloudHsmOpener<C extends ServedCluster> implements KeyStoreOpener<CloudHsmLocation> {
  readonly #clusters: () => readonly C[];
  readonly #logouts = new WeakMap<Vault, () => void>();

  constructor(clusters: () => readonly C[]) {
    this.#clusters = clusters;
  }

  /** @throws KeyspanError KMSInvalidStateException when the cluster was deleted */
  resume(store: Store, secret: Uint8Array): Vault {
    const cluster = this.find(store);
    if (!cluster) throw clusterGone();
    return this.open(store, cluster, resumeKmsUser(cluster, secret));
  }

  disconnect(vault: Vault): void {
    this.#logouts.get(vault)?.();
  }

  protected open({ id }: Store, cluster: C, session: ClusterSession): Vault {
    const vault = this.createVault(toVaultOptions(id, cluster, session), cluster);
    this.#logouts.set(vault, () => cluster.logout(session));
    return vault;
  }

  protected createVault(options: VaultReaderOptions, _cluster: C): Vault {
    return new VaultReader(options);
  }

  /** Finds a key store's cluster within the key store's account and region. */
  protected find({ place, account, region }: Store): C | undefined {
    return this.#clusters().find(
      ({ id, record }) =>
        id === place.cluster && record.account === account && record.region === region,
    );
  }
}

/** Connects KMS to key stores that are backed by clusters created through the CloudHSM API. */
export class CloudHsmConnector
  extends CloudHsmOpener<RunningCluster>
  implements KeyStoreConnector<CloudHsmLocation>
{
  readonly #options: CloudHsmConnectorOptions;

  constructor(options: CloudHsmConnectorOptions) {
    super(options.clusters);
    this.#options = options;
  }

  /**
   * @throws CloudHsmClusterNotFoundException, CloudHsmClusterNotActiveException,
   * CloudHsmClusterInvalidConfigurationException, IncorrectTrustAnchorException,
   * CloudHsmClusterInUseException, CloudHsmClusterNotRelatedException
   */
  async check(store: KeyStoreCheck<CloudHsmLocation>): Promise<void> {
    const { place, step, former } = store;
    const cluster = this.find(store);
    // the connection attempt reports this later, as a ConnectionErrorCode
    if (!cluster && step === 'connect') return;
    if (!cluster) throw refusal('NotFound', `There is no cluster ${place.cluster}.`, '');
    const state = shownState(cluster.record, this.#options.steady());
    if (state !== 'ACTIVE') {
      const message = `The cluster ${cluster.id} is ${state}.`;
      const error = refusal('NotActive', message, 'Cluster is not active.');
      throw isActivated(cluster.record) ? markPremature(error) : error;
    }
    if (cluster.mtls.isEnforced) {
      const message = explainEnforcement(cluster.id);
      throw new KeyspanError('CloudHsmClusterInvalidConfigurationException', message);
    }
    await (await this.#options.placement()).requireOpenPorts(cluster.record);
    if (step === 'connect') {
      if (cluster.members.length === 0) throw tooFewHsms(cluster.id, 1);
      return;
    }
    await this.#waitForStartingHsms(cluster, deadlineIn(LIMITS.request_timeout_ms));
    this.#requireZones(cluster);
    if (former && !(await this.#isRelated(cluster, { ...store, place: former }))) {
      throw refusal('NotRelated', `${cluster.id} shares no backups with ${former.cluster}.`);
    }
    requireTrustAnchor(cluster, place);
    await this.#requireFree(cluster, store);
  }

  findFamily(store: Store): string | undefined {
    return this.find(store)?.record.family ?? undefined;
  }

  /** @throws ConnectionFailure */
  async connect(store: Store, secrets: KeyStoreSecrets): Promise<Vault> {
    const cluster = this.find(store);
    if (!cluster) {
      throw new ConnectionFailure('CLUSTER_NOT_FOUND', `there is no ${store.place.cluster}`);
    }
    await (await this.#options.placement()).requireRoomForKms(cluster.record);
    const session = await takeOverKmsUser(cluster, secrets);
    return this.open(store, cluster, session);
  }

  protected override createVault(options: VaultReaderOptions, cluster: RunningCluster): Vault {
    const { id, replicator, keyUsers, watermarkAt } = cluster;
    const checkCreate = async ({ deadline }: Call): Promise<void> => {
      await this.#waitForStartingHsms(cluster, deadline);
      const state = shownState(cluster.record, this.#options.steady());
      if (isChangingType(state) || cluster.gate.isClosed) {
        const when = isChangingType(state) ? `in the state ${state}` : 'until its backup is taken';
        const message = `Cluster ${id} takes no new keys ${when}.`;
        throw markPremature(
          new KeyspanError('CloudHsmClusterInvalidConfigurationException', message),
        );
      }
      this.#requireZones(cluster);
    };
    // a key store stays connected when its cluster is deleted
    const checkDestroy = (): void => {
      if (!this.#options.clusters().includes(cluster)) throw unavailableError('cluster-gone');
    };
    return new ClusterVault({
      ...options,
      replicator,
      keyUsers,
      watermarkAt,
      checkCreate,
      checkDestroy,
    });
  }

  /**
   * Waits for the HSMs that start with the daemon, until enough zones have an active one.
   * @throws KeyspanError VaultTimeout, which clients retry, if they are still starting
   */
  async #waitForStartingHsms(cluster: RunningCluster, deadline: Deadline): Promise<void> {
    const listStarting = (): Member[] =>
      cluster.members.filter((member) => member.isStartingWithDaemon && isExpected(member));
    const isDecided = (): boolean =>
      listStarting().length === 0 || this.#hasZones(cluster, 'ACTIVE');
    if (await waitWhileExpected(listStarting, isDecided, deadline)) return;
    throw new KeyspanError('VaultTimeout', `the HSMs of ${cluster.id} are still starting`);
  }

  /** Requires enough zones that have an active HSM. */
  #requireZones(cluster: RunningCluster): void {
    if (this.#hasZones(cluster, 'ACTIVE')) return;
    const error = tooFewHsms(cluster.id, ZONES_MIN);
    throw this.#hasZones(cluster, 'ACTIVE', 'CREATE_IN_PROGRESS') ? markPremature(error) : error;
  }

  /** Whether enough zones have an HSM in one of these states, according to DescribeClusters. */
  #hasZones(cluster: RunningCluster, ...states: string[]): boolean {
    const { record, members } = toClusterView(cluster);
    const nowMs = this.#options.steady();
    const hsms = members.map((member) => describeHsm(record, member, nowMs));
    const counted = hsms.filter(({ State = '' }) => states.includes(State));
    return new Set(counted.map(({ AvailabilityZone }) => AvailabilityZone)).size >= ZONES_MIN;
  }

  /** Whether a cluster shares a backup history with a key store's cluster. */
  async #isRelated({ record }: RunningCluster, { place, family }: Store): Promise<boolean> {
    if (getFamily(record) === (family ?? place.cluster)) return true;
    // a key store from an earlier release does not know its family
    const known = await this.#options.findRecord(place.cluster);
    if (known) return getFamily(known) === getFamily(record);
    return this.#options.findBackupSource(record.sourceBackupId ?? '') === place.cluster;
  }

  /**
   * Rejects a cluster if it, or a related cluster, is used by another key store or by KMS itself.
   */
  async #requireFree(
    cluster: RunningCluster,
    { others, step }: KeyStoreCheck<CloudHsmLocation>,
  ): Promise<void> {
    // in an older home, a deleted cluster's family can have a second key store, which may stay
    const rivals = step === 'update' ? others.filter((other) => this.find(other)) : others;
    const related = await Promise.all(rivals.map((other) => this.#isRelated(cluster, other)));
    const taken = related.includes(true);
    const own = this.#options.clusters().filter(({ holdsKmsKeys }) => holdsKmsKeys);
    const isOwn = own.some(({ record }) => getFamily(record) === getFamily(cluster.record));
    if (!taken && !isOwn) return;
    const what = isOwn ? 'KMS itself' : 'another custom key store';
    throw refusal('InUse', `The cluster ${cluster.id}, or a related one, belongs to ${what}.`);
  }
}

type RefusalReason = 'InUse' | 'NotActive' | 'NotFound' | 'NotRelated';

const refusal = (why: RefusalReason, message: string, awsMessage?: string): KeyspanError =>
  new KeyspanError(`CloudHsmCluster${why}Exception`, message, { awsMessage });

/** The certificates' fingerprints, which ignore line wrapping. AWS accepts only PEM here. */
function fingerprints(pem: string): string {
  try {
    const blocks = parsePem(pem).filter(({ label }) => label === 'CERTIFICATE');
    return blocks.map(({ der }) => new X509Certificate(der).fingerprint256).join();
  } catch {
    return '';
  }
}

/** @throws IncorrectTrustAnchorException */
function requireTrustAnchor(
  { id, record }: RunningCluster,
  { trustAnchor }: CloudHsmLocation,
): void {
  const given = fingerprints(trustAnchor);
  if (given !== '' && given === fingerprints(record.trustAnchor ?? '')) return;
  const isClusters = given !== '' && given === fingerprints(record.certificate ?? '');
  throw new KeyspanError(
    'IncorrectTrustAnchorException',
    `The certificate is not the one with which the cluster ${id} was initialized.` +
      (isClusters ? " It is the cluster's own; give that of the CA that signed it." : ''),
  );
}

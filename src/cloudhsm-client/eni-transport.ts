import { KeyspanClient } from '../client/client.js';
import { waitForSlowEnis } from '../client/connection/handshake.js';
import { KeyspanError } from '../core/errors.js';
import { findUserHistory } from './cli/history.js';
import {
  isKeyCreation,
  type HsmSessionAction,
  type HsmSessionResults,
} from '../protocol/hsm/session.js';
import type { OperatorRequest, OperatorResult } from '../installation/operator-client.js';
import { usageError } from './cli/context.js';
import type { Transport } from './cli/transport.js';
import { readConfig } from './config-file.js';
import { listClusters, type ConfiguredCluster } from './configured-cluster.js';
import type { Layout } from './layout.js';

interface Params {
  readonly cluster?: string;
  readonly session?: string;
  readonly sessionKey?: boolean;
  readonly availabilityCheck?: boolean;
}

/** Takes the commands of `cloudhsm-cli` to the ENIs of the clusters in `cloudhsm-cli.cfg`. */
export class EniTransport implements Transport {
  readonly historyPath = findUserHistory();
  readonly #layout: Layout;
  /** read on first use, so that `help` works without a configuration */
  #clusters: readonly ConfiguredCluster[] | undefined;
  readonly #clients = new Map<ConfiguredCluster, KeyspanClient>();
  /** the cluster of each login, by its token */
  readonly #logins = new Map<string, ConfiguredCluster>();

  constructor(layout: Layout) {
    this.#layout = layout;
  }

  /** With several clusters and no choice among them, each is connected when it is first used. */
  async open(id: string | undefined): Promise<void> {
    if (id !== undefined || this.#all.length === 1) await this.#connect(await this.#select(id));
  }

  async findDefaultCluster(): Promise<string> {
    return await (await this.#select(undefined)).findId();
  }

  async call<A extends HsmSessionAction>(
    action: A,
    request: OperatorRequest<A>,
  ): Promise<OperatorResult<A>> {
    const params = request as Params;
    const cluster = this.#logins.get(params.session ?? '') ?? (await this.#select(params.cluster));
    const client = await this.#connect(cluster);
    const { keyAvailabilityCheck, retries } = cluster.settings;
    const send = async (fields: object): Promise<OperatorResult<A>> =>
      (await client.call(action, fields, { retries })).result as unknown as OperatorResult<A>;
    if (action !== 'KeyFind' && !isKeyCreation(action)) {
      const result = await send(params);
      if (action === 'UserLogin')
        this.#logins.set((result as { session: string }).session, cluster);
      return result;
    }
    const { availabilityCheck = keyAvailabilityCheck, sessionKey } = params;
    if (availabilityCheck && action !== 'KeyFind' && !sessionKey) await requireTwoHsms(client);
    const result = await send({ ...params, availabilityCheck });
    if (availabilityCheck && hasTokenKey(result)) await requireTwoHsms(client);
    return result;
  }

  async allowsWeakHash(id: string | undefined): Promise<boolean> {
    return (await this.#select(id)).settings.ecdsaWithWeakHash;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.close()));
  }

  get #all(): readonly ConfiguredCluster[] {
    const layout = this.#layout;
    this.#clusters ??= listClusters(layout, 'cli', readConfig(layout.config('cli'))).clusters;
    return this.#clusters;
  }

  async #select(id: string | undefined): Promise<ConfiguredCluster> {
    const [first, second] = this.#all;
    if (id === undefined) {
      if (first && !second) return first;
      throw usageError('Several clusters are configured. Choose one with --cluster-id');
    }
    for (const cluster of this.#all) if ((await cluster.findId()) === id) return cluster;
    throw usageError(`The cluster ${id} is not in ${this.#layout.config('cli')}`);
  }

  /** A client that lost its connection would make a command wait, where a new one says why. */
  async #connect(cluster: ConfiguredCluster): Promise<KeyspanClient> {
    const known = this.#clients.get(cluster);
    if (known?.endpoint !== undefined) return known;
    await known?.close();
    const client = await cluster.connect((access) =>
      waitForSlowEnis(() =>
        KeyspanClient.connect({ ...access, subprotocol: 'keyspan.v1.json', connectTimeoutMs: 0 }),
      ),
    );
    this.#clients.set(cluster, client);
    return client;
  }
}

const hasTokenKey = (result: object): boolean =>
  ((result as Partial<HsmSessionResults['KeyFind']>).keys ?? []).some(
    ({ attributes }) => !('token' in attributes) || attributes['token'] !== false,
  );

/**
 * A cluster that has only one HSM is content with one copy of a key, but AWS's client is not.
 * @throws KeyspanError VaultNotDurable
 */
async function requireTwoHsms(client: KeyspanClient): Promise<void> {
  if ((await client.hsmInfo()).length < 2) throw new KeyspanError('VaultNotDurable');
}

import type { KeyspanClient } from '../../client/client.js';
import { connectToCluster } from '../../installation/cluster-client.js';
import type { OperatorRequest, OperatorResult } from '../../installation/operator-client.js';
import type { HsmSessionAction } from '../../protocol/hsm/session.js';
import { findUserHistory } from './history.js';
import type { Transport } from './transport.js';

/** Takes commands to the clusters of the installation that KEYSPAN_CLIENT_DIR names. */
export class FolderTransport implements Transport {
  readonly historyPath = findUserHistory();
  readonly takesHome = true;
  /** by the cluster's id, which is undefined for the default cluster */
  readonly #clients = new Map<string | undefined, KeyspanClient>();
  /** the client of each login, by its token */
  readonly #logins = new Map<string, KeyspanClient>();

  async findDefaultCluster(): Promise<string | undefined> {
    const { findClientFolder } = await import('../../client/remote/client-folder.js');
    return findClientFolder()?.cluster;
  }

  async call<A extends HsmSessionAction>(
    action: A,
    params: OperatorRequest<A>,
  ): Promise<OperatorResult<A>> {
    const { cluster, session = '' } = params as { cluster?: string; session?: string };
    const client = this.#logins.get(session) ?? (await this.#connect(cluster));
    const { result } = await client.call(action, params as object);
    if (action === 'UserLogin') this.#logins.set(result['session'] as string, client);
    return result as unknown as OperatorResult<A>;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#clients.values()].map((client) => client.close()));
  }

  async #connect(cluster: string | undefined): Promise<KeyspanClient> {
    const client =
      this.#clients.get(cluster) ??
      (await connectToCluster(cluster === undefined ? {} : { cluster }, {
        subprotocol: 'keyspan.v1.json',
      }));
    this.#clients.set(cluster, client);
    return client;
  }
}

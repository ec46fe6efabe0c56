import type { Clusters } from '../../cluster/clusters.js';
import { shownState } from '../../cluster/records/cluster-states.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import { P11Endpoint } from '../../front/p11-rpc/endpoint.js';
import { storeShownPassword } from '../../front/hsm-users/user-change.js';
import type { DaemonContext } from '../context.js';
import { getPkcs11SocketPath } from './group-socket.js';

/** Opens the PKCS #11 endpoint, with a slot for each cluster in the ACTIVE state. */
export async function openPkcs11(context: DaemonContext, clusters: Clusters): Promise<P11Endpoint> {
  const { config, secrets, events, log, version, simulated } = context;
  const endpoint = new P11Endpoint({
    clusters: () =>
      clusters.all.filter(({ record }) => shownState(record, simulated()) === 'ACTIVE'),
    events,
    log,
    version,
    profile: config.pkcs11Profile,
    // a PIN without a user name is allowed, because some programs limit PINs to 32 characters
    defaultUser: ({ record }) =>
      config.pkcs11User ?? (record.origin === 'installation' ? USERS.cryptoUser : undefined),
    passwordChanged: ({ cluster }, username, password) =>
      storeShownPassword({ cluster, secrets }, username, password),
  });
  const { home, pkcs11Group } = config;
  await endpoint.listen(getPkcs11SocketPath(config), pkcs11Group && home.pkcs11Socket);
  return context.cleanup.use(endpoint);
}

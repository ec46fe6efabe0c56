import { ServiceError } from '../../client/service-error.js';
import { findHome } from '../../home/find-home.js';
import { CliSession } from '../../cloudhsm-client/cli/session.js';
import { OperatorTransport } from '../../cloudhsm-client/cli/transport.js';
import { listClusters } from '../../installation/cluster-selection.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Passwords } from '../../terminal/passwords.js';

export interface AdminOptions extends ClusterOptions {
  /** by default the user `admin` */
  readonly admin?: string;
  readonly adminPasswordFile?: string;
}

/** Spares the user a password prompt for a login that cannot succeed. */
async function requireActive({ home, cluster: id }: ClusterOptions): Promise<void> {
  const status = await callOperator(findHome(home), 'Status');
  const cluster = listClusters(status).find((one) => one.id === id);
  if (!cluster?.nextStep) return;
  const message = `${id} is ${cluster.state}, not ACTIVE. keyspan status shows the next step.`;
  throw new ServiceError('CloudHsmClusterNotActiveException', message);
}

/** An admin's session on the cluster of the options. Disposing it logs out. */
export async function logInAdmin(
  options: AdminOptions,
  passwords: Passwords,
): Promise<CliSession & AsyncDisposable> {
  const { home, cluster, admin: username = 'admin', adminPasswordFile: file } = options;
  await requireActive(options);
  const { admin } = await callOperator(findHome(home), 'Credentials', { cluster });
  const isKnown = file === undefined && admin?.username === username.toLowerCase();
  const password = isKnown ? admin.password : await passwords.read(username, file);
  const session = new CliSession(new OperatorTransport(home));
  await session.logIn({ username, role: 'admin', password }, cluster);
  return Object.assign(session, { [Symbol.asyncDispose]: () => session.end() });
}

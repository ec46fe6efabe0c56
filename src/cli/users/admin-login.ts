import { ServiceError } from '../../client/service-error.js';
import { line } from '../../core/text/printable-text.js';
import { findHome } from '../../home/find-home.js';
import { CliSession } from '../../cloudhsm-client/cli/session.js';
import { OperatorTransport } from '../../cloudhsm-client/cli/transport.js';
import { listClusters } from '../../installation/cluster-selection.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { callOperator } from '../../installation/operator-client.js';
import { withHint } from '../../terminal/error-text.js';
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
  const message = `${id} is ${cluster.state}, not ACTIVE. \`keyspan status\` shows the next step.`;
  throw new ServiceError('CloudHsmClusterNotActiveException', message);
}

interface AdminLogin {
  readonly username: string;
  readonly password: string;
  /** the password was typed or piped in */
  readonly isFromInput: boolean;
}

/** Finds or asks for the admin's password, without trying it. */
export async function readAdminLogin(
  options: AdminOptions,
  passwords: Passwords,
): Promise<AdminLogin> {
  const { home, cluster, admin: username = 'admin', adminPasswordFile: file } = options;
  await requireActive(options);
  const { admin } = await callOperator(findHome(home), 'Credentials', { cluster });
  const isKnown = file === undefined && admin?.username === username.toLowerCase();
  const password = isKnown ? admin.password : await passwords.read(username, file);
  return { username, password, isFromInput: !isKnown && file === undefined };
}

/** For a command that reads another password after the admin's. */
export function explainInputOrder({ username, isFromInput }: AdminLogin): string | undefined {
  if (!isFromInput || process.stdin.isTTY) return undefined;
  const order = line`The first line of the input is the password of the admin ${username}.`;
  return `${order} Give the new password in the second line, or use --admin-password-file.`;
}

/** An admin's session on the cluster of the options. Disposing it logs out. */
export async function openAdminSession(
  { home, cluster }: ClusterOptions,
  { username, password }: AdminLogin,
): Promise<CliSession & AsyncDisposable> {
  const session = new CliSession(new OperatorTransport(home));
  try {
    await session.logIn({ username, role: 'admin', password }, cluster);
  } catch (error) {
    const isRefused = error instanceof ServiceError && error.code === 'HsmCredentialsRefused';
    const hint = line`This is the login of the admin ${username}. Five wrong passwords lock it.`;
    throw isRefused ? withHint(error, hint) : error;
  }
  return Object.assign(session, { [Symbol.asyncDispose]: () => session.end() });
}

export const logInAdmin = async (
  options: AdminOptions,
  passwords: Passwords,
): Promise<CliSession & AsyncDisposable> =>
  await openAdminSession(options, await readAdminLogin(options, passwords));

import { ServiceError } from '../../client/service-error.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { CliRole } from '../../protocol/hsm/session.js';
import type { ChangedUser, ListedUser } from '../../protocol/hsm/session-results.js';
import { checkName, readApprovalParam } from '../../cloudhsm-client/cli/commands/user-handlers.js';
import { OperatorTransport } from '../../cloudhsm-client/cli/transport.js';
import { listClusters } from '../../installation/cluster-selection.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { callOperator } from '../../installation/operator-client.js';
import { EXIT, note, printResult, table } from '../../terminal/output.js';
import { withHint } from '../../terminal/error-text.js';
import { Passwords } from '../../terminal/passwords.js';
import { confirm } from '../../terminal/prompt.js';
import {
  explainInputOrder,
  logInAdmin,
  openAdminSession,
  readAdminLogin,
  type AdminOptions,
} from './admin-login.js';

interface UserOptions extends AdminOptions {
  readonly name: string;
  readonly role?: CliRole;
  readonly approval?: string;
  readonly passwordFile?: string;
}

export async function fetchUsers({
  home,
  cluster,
}: ClusterOptions): Promise<readonly ListedUser[]> {
  return (await new OperatorTransport(home).call('UserList', { cluster })).users;
}

export async function listUsers(options: ClusterOptions): Promise<number> {
  const users = await fetchUsers(options);
  const rows = users.map((user) => [
    user.username,
    user.role,
    { true: 'yes', false: 'no', inconsistent: 'on some HSMs' }[user.locked],
    user.mfa.length > 0 ? 'yes' : 'no',
    user.quorum.length > 0 ? 'yes' : 'no',
    user['cluster-coverage'],
  ]);
  const head = ['USER', 'ROLE', 'LOCKED', 'MFA', 'QUORUM KEY', 'COVERAGE'];
  return printResult(options, users, table(head, rows));
}

export async function createUser(options: UserOptions): Promise<number> {
  checkName(options.name);
  return await setPassword('UserCreate', options, options.role ?? 'crypto-user');
}

export async function changePassword(options: UserOptions): Promise<number> {
  return await setPassword('UserChangePassword', options, await findRole(options));
}

async function setPassword(
  action: 'UserCreate' | 'UserChangePassword',
  options: UserOptions,
  role: CliRole,
): Promise<number> {
  const { name: username } = options;
  const approval = readApprovalParam(options);
  const cluster = await nameCluster(options);
  using passwords = new Passwords();
  const login = await readAdminLogin({ ...options, ...cluster }, passwords);
  // a pipe with only the new password must not count toward the admin's lockout
  const password = await passwords.readNew(username, options.passwordFile).catch((error) => {
    throw withHint(error, options.passwordFile ? undefined : explainInputOrder(login));
  });
  await using admin = await openAdminSession({ ...options, ...cluster }, login);
  const user = await admin.act(action, { username, role, password, ...approval });
  const change = action === 'UserCreate' ? 'Created' : 'Changed the password of';
  return report({ ...options, ...cluster }, change, user);
}

export async function deleteUser(
  options: UserOptions & { readonly yes?: boolean },
): Promise<number> {
  const { name: username } = options;
  const approval = readApprovalParam(options);
  const [role, cluster] = [await findRole(options), await nameCluster(options)];
  if (!options.yes && !(await confirm(line`Delete ${describeUser(role, username)}?`))) {
    note('Nothing was changed.');
    return EXIT.failed;
  }
  using passwords = new Passwords();
  await using admin = await logInAdmin({ ...options, ...cluster }, passwords);
  const user = await admin.act('UserDelete', { username, role, ...approval });
  return report({ ...options, ...cluster }, 'Deleted', user);
}

/** Names the cluster that the daemon would choose: the default cluster, or else the only one. */
async function nameCluster({ home, cluster }: ClusterOptions): Promise<{ cluster?: string }> {
  if (cluster !== undefined) return { cluster };
  const status = await callOperator(findHome(home), 'Status');
  const [first, second] = listClusters(status);
  return first && (status.cluster || !second) ? { cluster: first.id } : {};
}

/** @throws ServiceError HsmUserNotFound, before any password is asked for */
async function findRole(options: UserOptions): Promise<CliRole> {
  const name = options.name.toLowerCase();
  const user = (await fetchUsers(options)).find(({ username }) => username === name);
  if (!user) throw new ServiceError('HsmUserNotFound', `There is no user ${options.name}.`);
  return options.role ?? (user.role === 'admin' ? 'admin' : 'crypto-user');
}

const describeUser = (role: string, name: string): string =>
  `the ${role === name ? 'user' : role} ${name}`;

function report(options: ClusterOptions, change: string, user: ChangedUser): number {
  const { username, role, 'missed-by': missedBy } = user;
  if (missedBy && !options.json) {
    note(line`Repeat the command when these HSMs are back in service: ${missedBy.join(', ')}`);
  }
  const place = options.cluster ?? 'the cluster';
  const text = line`${change} ${describeUser(role, username)} on ${place}.`;
  return printResult(options, user, text);
}

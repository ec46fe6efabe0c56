import { generatePassword } from '../../core/cryptography/generated-password.js';
import { ServiceError } from '../../client/service-error.js';
import { inlineSh } from '../../core/text/shell-words.js';
import {
  findKmsUserChange,
  KMS_USER,
  type KeyStoreSummary,
} from '../../protocol/keyspan/key-stores.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { CliSession } from '../../cloudhsm-client/cli/session.js';
import { ShownAs, type AwsSteps } from '../clusters/aws-steps.js';
import { withHint } from '../../terminal/error-text.js';
import { readNewPasswordFile } from '../../terminal/passwords.js';
import type { AdminOptions } from '../users/admin-login.js';

export interface KmsUserOptions extends AdminOptions {
  readonly passwordFile?: string;
}

const VARIABLE = '"$KMSUSER_PASSWORD"';

/** Nobody needs to know a generated password, because KMS replaces it when the store connects. */
export const choosePassword = ({ passwordFile }: KmsUserOptions): string =>
  passwordFile === undefined ? generatePassword() : readNewPasswordFile(passwordFile);

export const hidePassword = (password: string): ShownAs => new ShownAs(VARIABLE, password);

/** Refuses a cluster that backs another store, as KMS would, but before any password prompt. */
export function requireFreeCluster(
  { keyStores = [] }: InstallationStatus,
  cluster: string,
  storeName: string,
): void {
  const other = keyStores.find((store) => store.cluster === cluster && store.name !== storeName);
  if (!other) return;
  const message = `The cluster ${cluster} already backs the key store ${other.id}.`;
  throw new ServiceError('CloudHsmClusterInUseException', message);
}

/** Refuses before the store is disconnected, because this command cannot collect approvals. */
export async function requireNoUserQuorum(
  admin: CliSession,
  store: KeyStoreSummary,
): Promise<void> {
  const { user: approvals } = await admin.query('QuorumListValues');
  if (typeof approvals !== 'number' || approvals <= 1) return;
  const message = `A new password for kmsuser needs ${approvals} approvals. Nothing was changed.`;
  throw withHint(new ServiceError('HsmQuorumRequired', message), adviseOnApprovals(store));
}

function adviseOnApprovals({ id, cluster, error = '' }: KeyStoreSummary): string {
  if (findKmsUserChange(error)) {
    const review = inlineSh`keyspan cluster review ${cluster ?? 'CLUSTER'}`;
    return `${review} prints the commands, with the approvals.`;
  }
  const disconnect = inlineSh`keyspan key-store disconnect ${id}`;
  return (
    `Run ${disconnect}. Set the password with cloudhsm-cli's ` +
    '`user change-password --approval FILE`, and then connect with --password-file instead. ' +
    '"Require approvals" in docs/guides/hsm-users.md shows how to get that FILE.'
  );
}

/** Gives `kmsuser` a password on every active HSM, and creates the user where it is missing. */
export async function setUpKmsUser(
  steps: AwsSteps,
  admin: CliSession,
  password: string,
): Promise<void> {
  const { users } = await admin.query('UserList');
  const user = users.find(({ username }) => username === KMS_USER.username);
  const { username: adminName, cluster } = admin.login ?? {};
  const login = `CLOUDHSM_ROLE=admin CLOUDHSM_PIN=${adminName}:"$ADMIN_PASSWORD"`;
  const change = async (verb: string, action: 'UserCreate' | 'UserChangePassword') => {
    const options = `--username kmsuser --role crypto-user --password ${VARIABLE}`;
    steps.show(`${login} keyspan cloudhsm-cli user ${verb} ${options} --cluster-id ${cluster}`);
    await admin.act(action, { ...KMS_USER, password });
  };
  try {
    // in this order, because a creation needs the password that the other HSMs have
    if (user) await change('change-password', 'UserChangePassword');
    if (user?.['cluster-coverage'] !== 'full')
      await change('create', 'UserCreate').catch(ignoreExisting);
  } catch (error) {
    const hint = 'Set up kmsuser with `keyspan user`, and then pass --password-file.';
    throw withHint(error, hint);
  }
}

/** The HSMs can differ in something other than having the user, such as its lock. */
function ignoreExisting(error: unknown): void {
  if (!(error instanceof ServiceError && error.code === 'HsmAlreadyExists')) throw error;
}

import { KeyspanError } from '../../../core/errors.js';
import { readInputFile } from '../../../core/text/input-file.js';
import { readPublicKeyPem } from '../../../core/text/input-keys.js';
import { LIMITS } from '../../../core/limits.js';
import type { CliRole } from '../../../protocol/hsm/session.js';
import { checkNewPassword } from '../../../terminal/passwords.js';
import { usageError, type ClusterOptions, type Context } from '../context.js';
import { requestPublicKey, requestSignatures } from './mfa-prompts.js';
import { askNewPassword, credentialsIn } from './login-handlers.js';
import { readApproval, readSigned } from '../files/token-files.js';

/** Options of commands that act on one user. */
export interface UserOptions extends ClusterOptions {
  readonly username: string;
  readonly role: CliRole;
  readonly approval?: string;
}

/** Options of commands that set a password. */
export interface PasswordOptions extends UserOptions {
  readonly password?: string | undefined;
}

/** `cluster hsm-info`: needs no login. */
export function hsmInfo({ session }: Context, options: ClusterOptions): Promise<unknown> {
  return session.query('HsmInfo', options.clusterId);
}

/** `user list`: needs no login. */
export function userList({ session }: Context, options: ClusterOptions): Promise<unknown> {
  return session.query('UserList', options.clusterId);
}

/** `cluster activate`: sets the admin's first password; needs no login. */
export async function activate(
  { session, terminal }: Context,
  options: ClusterOptions & { readonly password?: string },
): Promise<string> {
  const password = options.password ?? (await askNewPassword(terminal));
  checkNewPassword(password);
  const cluster = options.clusterId ?? session.cluster;
  await session.call('ClusterActivate', { cluster, password });
  return 'Cluster activation successful';
}

/** Reads the approval parameter from the token file, if one was given. */
export const readApprovalParam = ({ approval }: { readonly approval?: string }) =>
  approval === undefined ? {} : { approval: readApproval(approval) };

/** `user create`: creates the user on every reachable HSM. Admins only. */
export async function createUser(context: Context, options: PasswordOptions): Promise<unknown> {
  const user = await withNewPassword(context, options);
  const params = { ...user, ...readApprovalParam(options) };
  return await context.session.act('UserCreate', params, options.clusterId);
}

/** `user delete`: only for admins. */
export async function deleteUser({ session }: Context, options: UserOptions): Promise<unknown> {
  const { username, role, clusterId } = options;
  checkName(username);
  return await session.act(
    'UserDelete',
    { username, role, ...readApprovalParam(options) },
    clusterId,
  );
}

/**
 * `user change-password`: changes the caller's password or, for an admin, any user's. It also
 * unlocks the user.
 */
export async function changePassword(
  context: Context,
  options: PasswordOptions & {
    readonly deregisterMfa?: boolean;
    readonly deregisterQuorum?: boolean;
  },
): Promise<unknown> {
  const user = await withNewPassword(context, options);
  const { deregisterMfa, deregisterQuorum } = options;
  const params = { ...user, deregisterMfa, deregisterQuorum, ...readApprovalParam(options) };
  return await context.session.act('UserChangePassword', params, options.clusterId);
}

async function withNewPassword(
  { terminal, session }: Context,
  { username, role, password: given }: PasswordOptions,
): Promise<{ username: string; role: CliRole; password: string }> {
  checkName(username);
  if (!session.login) throw new KeyspanError('HsmNotLoggedIn');
  const password = given ?? (await askNewPassword(terminal));
  checkNewPassword(password);
  return { username, role, password };
}

/**
 * `user change-mfa token-sign`: registers or removes a key as the second factor. As in CloudHSM,
 * this also sets a password, which may be the current one.
 */
export async function changeMfa(
  context: Context,
  options: UserOptions & {
    readonly token?: string;
    readonly changePassword?: string;
    readonly deregister?: boolean;
    readonly disable?: boolean;
    readonly changeQuorum?: boolean;
  },
): Promise<unknown> {
  const { session, terminal } = context;
  const { clusterId, token, changePassword: password, changeQuorum } = options;
  const isDeregistering = options.deregister === true || options.disable === true;
  if (isDeregistering === (token !== undefined))
    throw usageError('Give either --token or --deregister');
  const user = await withNewPassword(context, { ...options, password });
  const common = { ...user, changeQuorum, ...readApprovalParam(options) };
  if (token === undefined) return await session.act('UserChangeMfa', common, clusterId);
  const { tokens } = await session.act('QuorumGenerate', { service: 'registration' }, clusterId);
  const signed = await requestSignatures(terminal, tokens, token);
  const publicKey = await requestPublicKey(terminal);
  return await session.act('UserChangeMfa', { ...common, publicKey, tokens: signed }, clusterId);
}

/** `user change-quorum token-sign register`: registers the key for approvals. */
export async function changeQuorum(
  { session }: Context,
  options: ClusterOptions & { readonly publicKey: string; readonly signedToken: string },
): Promise<unknown> {
  const publicKey = readInputFile(options.publicKey, LIMITS.pem_file_max_bytes, readPublicKeyPem);
  const params = { publicKey, tokens: readSigned(options.signedToken) };
  return await session.act('UserChangeQuorum', params, options.clusterId);
}

/** Two clusters with the same backup history. */
export interface ReplicateOptions {
  readonly sourceClusterId: string;
  readonly destinationClusterId: string;
}

/** `user replicate`: requires an admin login on both clusters. */
export async function replicateUser(
  context: Context,
  options: ReplicateOptions & { readonly username: string; readonly role: CliRole },
): Promise<unknown> {
  const { username, role, sourceClusterId } = options;
  return await withDestination(context, options, async (destination) => {
    const params = { destination, username, role };
    const { user } = await context.session.act('UserReplicate', params, sourceClusterId);
    return { user, message: 'Successfully replicated user' };
  });
}

/**
 * Runs `work` with a login on the destination cluster: the interactive login if there is one,
 * otherwise the user from DESTINATION_CLOUDHSM_* or CLOUDHSM_*.
 */
export async function withDestination<T>(
  { session }: Context,
  { sourceClusterId, destinationClusterId }: ReplicateOptions,
  work: (token: string) => Promise<T>,
  env: NodeJS.ProcessEnv = process.env,
): Promise<T> {
  if (sourceClusterId === destinationClusterId)
    throw usageError('Source and destination are the same cluster');
  const there = await session.loginOn(destinationClusterId);
  if (there) return await work(there.token);
  const user = credentialsIn(env, 'DESTINATION_CLOUDHSM') ?? credentialsIn(env, 'CLOUDHSM');
  if (!user) throw usageError(`You are not logged in to the cluster ${destinationClusterId}`);
  const login = await session.open(user, destinationClusterId);
  try {
    return await work(login.token);
  } finally {
    await session.close(login).catch(() => undefined);
  }
}

/** Validates a username. The error names the invalid character, as CloudHSM's does. */
export function checkName(username: string): void {
  const wrong = /[^A-Za-z0-9_]/u.exec(username)?.[0];
  if (wrong !== undefined) {
    throw usageError(
      `The character '${wrong}' is not allowed: use only letters, digits and underscores`,
    );
  }
  const max = LIMITS.hsm_user_name_max_chars;
  if (username.length === 0 || username.length > max) {
    throw usageError(`A username must have 1 to ${max} characters`);
  }
}

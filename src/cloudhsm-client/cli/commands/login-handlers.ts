import { isKeyspanError, type KeyspanError } from '../../../core/errors.js';
import type { CliRole } from '../../../protocol/hsm/session.js';
import { CLI_ROLES } from '../../../protocol/hsm/user-schemas.js';
import { usageError, type ClusterOptions, type Context } from '../context.js';
import type { Credentials } from '../session.js';
import { requestSignatures } from './mfa-prompts.js';

export interface LoginOptions extends ClusterOptions {
  readonly username: string;
  readonly role: CliRole;
  readonly password?: string;
}

/** `login`: the login lasts until `logout` or until the program exits. */
export async function login(context: Context, options: LoginOptions): Promise<unknown> {
  const { session, terminal } = context;
  const { username, role, clusterId } = options;
  const password = options.password ?? (await askPassword(terminal, 'Enter password:'));
  const logged = await session.logIn({ username, role, password }, clusterId);
  return { username: logged.username, role: logged.role };
}

/** `login ... mfa-token-sign`: the user signs one token from each HSM. */
export async function loginByToken(
  context: Context,
  options: LoginOptions & { readonly token: string },
): Promise<unknown> {
  const { session, terminal } = context;
  const { username, role, clusterId, token } = options;
  const password = options.password ?? (await askPassword(terminal, 'Enter password:'));
  const cluster = clusterId ?? session.cluster;
  const { tokens } = await session.call('UserMfaTokens', { cluster, username, role });
  const mfa = await requestSignatures(terminal, tokens, token);
  const logged = await session.logIn({ username, role, password, mfa }, clusterId);
  return { username: logged.username, role: logged.role };
}

/** `logout`. */
export async function logout({ session }: Context, options: ClusterOptions): Promise<string> {
  await session.logOut(options.clusterId);
  return 'Logout successful';
}

/**
 * Logs in the user specified by CLOUDHSM_ROLE and CLOUDHSM_PIN, if any. CLOUDHSM_PIN alone does not
 * trigger a login, because other programs read it without a role.
 * @throws KeyspanError KeyspanUsage if the PIN is missing or a variable is malformed
 */
export async function loginByEnvironment(
  { session }: Context,
  options: ClusterOptions,
  env: NodeJS.ProcessEnv = process.env,
): Promise<void> {
  const user = credentialsIn(env, 'CLOUDHSM');
  if (user) await session.logIn(user, options.clusterId);
}

/**
 * Whether the credentials are still those from `keyspan env`. They may be wrong for another
 * cluster, where trying them would fail the command and count toward a lockout.
 */
export function hasDefaultLogin(env: NodeJS.ProcessEnv = process.env): boolean {
  const { CLOUDHSM_ROLE: role, CLOUDHSM_PIN: pin, KEYSPAN_DEFAULT_PIN: given } = env;
  return role === 'crypto-user' && Boolean(given) && (!pin || pin === given);
}

/**
 * Explains that CLOUDHSM_ROLE is missing, when a command needed a login and only CLOUDHSM_PIN was
 * set.
 */
export function explainMissingRole(error: unknown, env: NodeJS.ProcessEnv = process.env): unknown {
  const hasPinAlone = !env['CLOUDHSM_ROLE'] && Boolean(env['CLOUDHSM_PIN']);
  return hasPinAlone && isKeyspanError(error, 'HsmNotLoggedIn')
    ? neededTogether('CLOUDHSM')
    : error;
}

/**
 * Reads the credentials from the _ROLE and _PIN variables. Returns undefined if neither is set, or
 * if only CLOUDHSM_PIN is.
 */
export function credentialsIn(
  env: NodeJS.ProcessEnv,
  prefix: 'CLOUDHSM' | 'DESTINATION_CLOUDHSM',
): Credentials | undefined {
  const { [`${prefix}_ROLE`]: role = '', [`${prefix}_PIN`]: pin = '' } = env;
  if (role === '' && (pin === '' || prefix === 'CLOUDHSM')) return undefined;
  if (role === '' || pin === '') {
    throw neededTogether(prefix);
  }
  if (!isRole(role)) throw usageError(`${prefix}_ROLE must be one of: ${CLI_ROLES.join(', ')}`);
  const at = pin.indexOf(':');
  if (at < 1 || at === pin.length - 1) throw usageError(`${prefix}_PIN must be user:password`);
  return { username: pin.slice(0, at), role, password: pin.slice(at + 1) };
}

const neededTogether = (prefix: string): KeyspanError =>
  usageError(`${prefix}_ROLE and ${prefix}_PIN must be set together`);

const isRole = (role: string): role is CliRole => (CLI_ROLES as readonly string[]).includes(role);

async function askPassword(terminal: Context['terminal'], question: string): Promise<string> {
  const answer = await terminal.secret(question);
  if (answer === undefined || answer === '') throw usageError('No password was given');
  return answer;
}

export async function askNewPassword(terminal: Context['terminal']): Promise<string> {
  const password = await askPassword(terminal, 'Enter password:');
  if (password === (await askPassword(terminal, 'Confirm password:'))) return password;
  throw usageError('The passwords do not match');
}

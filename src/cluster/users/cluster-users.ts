import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Channel } from '../supervision/channel.js';
import { FIPS_STATES } from '../../protocol/rules/fips.js';
import type { HsmInfo, ListedUser, UserStrategy } from '../../protocol/hsm/session-results.js';
import type { HsmResults, HsmRole, HsmUser } from '../../protocol/hsm/frames.js';
import {
  compareAllHsms,
  queryAllHsms,
  commonValue,
  type Answer,
  type QueriedMember,
} from '../sessions/hsm-queries.js';
import type { ClusterRecord } from '../records/cluster.js';
import { isActivated } from '../records/cluster-states.js';
import { USERS } from '../records/new-cluster.js';
import { Member } from '../records/member.js';
import type { Secrets } from '../records/secrets.js';
import type { UserTable } from '../sessions/user-table.js';

/** The parts of a running cluster that this file needs. */
export interface UsersCluster {
  readonly id: ClusterId;
  readonly record: Pick<
    ClusterRecord,
    'state' | 'sourceBackupId' | 'certificate' | 'mode' | 'hsmType'
  >;
  readonly members: readonly QueriedMember[];
  /** distributes the activation to offline HSMs */
  readonly users?: Pick<UserTable, 'storeChange' | 'missedBy' | 'betweenChanges'> | undefined;
  /** throws if the client has yet to wait for the initialization */
  requireInitialized?(): Promise<void>;
}

export interface ClusterUsersOptions {
  readonly cluster: UsersCluster;
  readonly secrets: Pick<Secrets, 'getPassword'>;
  /** called after activation; its errors propagate to the caller */
  readonly activated?: ((cluster: ClusterId) => Promise<void>) | undefined;
}

/**
 * The users of a cluster, as CloudHSM's CLI presents them. Each HSM keeps its own users, and
 * differences between HSMs are shown but not repaired.
 */
export class ClusterUsers {
  readonly #options: ClusterUsersOptions;

  constructor(options: ClusterUsersOptions) {
    this.#options = options;
  }

  /**
   * Information about the active HSMs.
   * @throws KeyspanError VaultUnavailable when none is active
   */
  async hsmInfo(): Promise<readonly HsmInfo[]> {
    const answers = await queryAllHsms(this.#options.cluster.members, 'info', {});
    const { mode } = this.#options.cluster.record;
    return answers.map(({ member, result }) => describeHsm(member.id, result, mode));
  }

  /**
   * The users of all active HSMs.
   * @throws KeyspanError VaultUnavailable when none is active
   */
  async userList(): Promise<readonly ListedUser[]> {
    const { members, users } = this.#options.cluster;
    const answers = await compareAllHsms(members, 'user-list', users);
    return mergeUsers(answers.map(({ result }) => result.users)).map((user) => {
      const missedBy = users?.missedBy(user.username) ?? [];
      return missedBy.length > 0 ? { ...user, 'missed-by': missedBy } : user;
    });
  }

  /**
   * HSMs do not know their type, so they enforce only the limit of hsm2m.medium.
   * @throws KeyspanError LimitExceededException
   */
  async requireRoomFor(username: string): Promise<void> {
    if (this.#options.cluster.record.hsmType !== 'hsm1.medium') return;
    const names = (await this.userList()).map((user) => user.username);
    const others = names.filter(
      (name) => name !== username.toLowerCase() && name !== USERS.appliance,
    );
    if (others.length < LIMITS.hsm1_users_max) return;
    const message = `hsm1.medium holds at most ${LIMITS.hsm1_users_max} users`;
    throw new KeyspanError('LimitExceededException', message);
  }

  /**
   * Checks a user's role before a login, so that a wrong role does not count as a wrong password.
   * @param options.allowsUnknown leaves an unknown name to the login, so that the HSMs audit it
   * @throws KeyspanError HsmCredentialsRefused when no active HSM knows the user in this role
   */
  async expect(username: string, role: HsmRole, { allowsUnknown = false } = {}): Promise<void> {
    const name = username.toLowerCase();
    const answers = await queryAllHsms(this.#options.cluster.members, 'user-list', {});
    const users = answers.flatMap(({ result }) =>
      result.users.filter((one) => one.username === name),
    );
    if (allowsUnknown && users.length === 0) return;
    if (!users.some((user) => user.role === role)) throw new KeyspanError('HsmCredentialsRefused');
  }

  /**
   * Sets the admin's password on each active HSM, which activates the cluster. After a partial
   * failure it can be repeated with the same password.
   * @throws KeyspanError KeyspanRefused when the cluster is already activated
   */
  async activate(password: string): Promise<void> {
    const { cluster, activated } = this.#options;
    if (cluster.record.certificate === null) {
      throw new KeyspanError('KeyspanRefused', 'Cluster is not initialized');
    }
    await cluster.requireInitialized?.();
    const answers = await queryAllHsms(this.#options.cluster.members, 'user-list', {});
    const isFresh = ({ result }: Answer<HsmResults['user-list']>): boolean =>
      result.users.some((user) => user.role === 'unactivated-admin');
    const fresh = answers.filter(isFresh);
    if (fresh.length === 0 && isActivated(cluster.record)) {
      throw new KeyspanError('KeyspanRefused', 'Cluster has already been activated');
    }
    for (const answer of answers) if (!isFresh(answer)) await confirm(answer.channel, password);
    const before = await this.#options.secrets.getPassword(cluster.id, USERS.preCrypto);
    const outcomes = await Promise.allSettled(
      fresh.map(({ channel, member }) =>
        activateHsm(channel, { before, password, epoch: member.epoch }),
      ),
    );
    const failures = outcomes.filter((outcome) => outcome.status === 'rejected');
    const [failure] = failures;
    if (failure) {
      const message =
        `Cluster activation failed on ${failures.length} of ${answers.length} HSMs. ` +
        'Try again with the same password';
      throw new KeyspanError('KeyspanRefused', message, { cause: failure.reason });
    }
    await activated?.(cluster.id);
    await cluster.users?.storeChange(answers.map(({ member }) => member.id));
  }
}

/** Tries a password with a login, which the HSM counts if it fails. */
export async function hasPassword(
  channel: Channel,
  user: { readonly username: string; readonly password: string },
): Promise<boolean> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  try {
    const { session } = await Member.login(channel, user, deadline);
    await channel.request({ operation: 'logout', fields: {}, session, deadline });
    return true;
  } catch (error) {
    if (!isKeyspanError(error, 'HsmCredentialsRefused')) throw error;
    return false;
  }
}

/** Checks that an already activated HSM has the same password. */
async function confirm(channel: Channel, password: string): Promise<void> {
  if (await hasPassword(channel, { username: USERS.admin, password })) return;
  const message = 'An HSM of the cluster is already activated, with another password';
  throw new KeyspanError('KeyspanRefused', message);
}

async function activateHsm(
  channel: Channel,
  options: { before: string; password: string; epoch: number },
): Promise<void> {
  const { before, password, epoch } = options;
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  const user = { username: USERS.admin, password: before };
  const { session } = await Member.login(channel, user, deadline);
  await channel.request({ operation: 'activate', fields: { password }, session, deadline, epoch });
}

/** CloudHSM's role names. */
const ROLES: Readonly<Record<HsmRole, string>> = {
  'unactivated-admin': 'unactivated-admin',
  admin: 'admin',
  'crypto-user': 'crypto-user',
  'appliance-user': 'internal(APPLIANCE_USER)',
};

/** Merges the users of all HSMs, in the first HSM's order. */
export function mergeUsers(lists: readonly (readonly HsmUser[])[]): readonly ListedUser[] {
  const byName = new Map<string, HsmUser[]>();
  for (const user of lists.flat()) {
    const same = byName.get(user.username);
    if (same) same.push(user);
    else byName.set(user.username, [user]);
  }
  return [...byName].map(([username, users]) => ({
    username,
    role: commonValue(users.map(({ role }) => ROLES[role])),
    locked: commonValue(users.map(({ locked }) => (locked ? 'true' : 'false'))),
    mfa: describeStrategy(users.map(({ mfa, keyHash }) => (mfa ? keyHash : undefined))),
    quorum: describeStrategy(users.map(({ quorum, keyHash }) => (quorum ? keyHash : undefined))),
    'cluster-coverage': users.length === lists.length ? 'full' : 'inconsistent',
  }));
}

/** Reports the `token-sign` strategy if any HSM has a key for the user. */
function describeStrategy(keys: readonly (string | undefined)[]): readonly UserStrategy[] {
  if (keys.every((key) => key === undefined)) return [];
  const isSame = commonValue(keys.map((key) => key ?? 'none')) !== 'inconsistent';
  return [{ strategy: 'token-sign', status: isSame ? 'enabled' : 'inconsistent' }];
}

/** PKCS#11 has no build number. */
const BUILD = '0';

/** Converts an HSM's information to the fields that CloudHSM's CLI shows. */
export function describeHsm(
  id: string,
  { serial, device }: Pick<HsmResults['info'], 'serial' | 'device'>,
  mode: ClusterRecord['mode'],
): HsmInfo {
  const { vendor, model, hardware, firmware } = device;
  const minor = String(firmware.minor).padStart(2, '0');
  return {
    vendor,
    model,
    'serial-number': serial,
    'hardware-version-major': String(hardware.major),
    'hardware-version-minor': String(hardware.minor),
    'firmware-version-major': String(firmware.major),
    'firmware-version-minor': String(firmware.minor),
    'firmware-build-number': BUILD,
    'firmware-id': `${model.replaceAll(' ', '-')}-FW-${firmware.major}.${minor}-${BUILD}`,
    'fips-state': FIPS_STATES[mode],
    'hsm-id': id,
  };
}

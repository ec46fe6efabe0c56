import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import type { Channel } from '../supervision/channel.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { Member } from '../records/member.js';
import { USERS } from '../records/new-cluster.js';
import { ClusterSession, type ForwardedUsers } from './cluster-session.js';
import type { SessionLoginsOptions, UserLogin } from './session-logins.js';
import { mostDecisive } from './failures.js';
import type { UserTable } from './user-table.js';
import { waitForAnyHsm } from './wait-for-hsm.js';

/** The error codes of rejected logins. */
const REFUSALS: ReadonlySet<string> = new Set([
  'HsmCredentialsRefused',
  'HsmMfaRequired',
  'HsmUserLocked',
  'HsmUserNotFound',
]);

/** Whether an error is an HSM rejecting a login. */
export const isRefusedLogin = (error: unknown): boolean =>
  isKeyspanError(error) && REFUSALS.has(error.code);

interface LoginsOptions extends Pick<ClusterState, 'members' | 'missingCopies' | 'log'> {
  /** absent on a follower, which repairs nothing */
  readonly repair?: ClusterState['repair'];
  readonly users: UserTable | ForwardedUsers;
}

/** The sessions of a cluster's HSM users. */
export class Logins {
  readonly #options: LoginsOptions;
  readonly #sessions: ClusterSession[] = [];
  /**
   * for each session, a function that repeats its user's last change, if only the daemon can do
   * that
   */
  readonly #repetitions = new WeakMap<ClusterSession, () => Promise<void>>();

  constructor(options: LoginsOptions) {
    this.#options = options;
  }

  /** Whether a user is logged in through any interface of this daemon. */
  has(username: string, { except }: { except?: ClusterSession } = {}): boolean {
    return this.#sessions.some(
      (session) => session !== except && session.username.toLowerCase() === username,
    );
  }

  /** Whether an HSM has refused or ended the login of KMS's session. */
  refusesKms(member: Member): boolean {
    return this.#sessions.findLast(({ isKms }) => isKms)?.isRefusedBy(member) ?? false;
  }

  /** Opens a session for KMS, which logs in on every HSM that starts until `logout`. */
  open(username: string, password: string): ClusterSession {
    return this.#open({ username, password, isKms: true });
  }

  /**
   * Like `open`, for a password that the HSMs have accepted before. If it is outdated, that does
   * not count toward the lockout, so it must never be one that a client has only just presented.
   */
  openAgain(username: string, password: string): ClusterSession {
    return this.#open({ username, password, isKms: true, isRepeated: true });
  }

  #open(user: SessionLoginsOptions): ClusterSession {
    const { members, users, missingCopies, repair } = this.#options;
    const session = new ClusterSession({
      ...user,
      members,
      users,
      report: repair,
      hsmsWithout: (key) => missingCopies.hsmsWithout(key),
      hsmsBehind: () => new Set(missingCopies.missingKeys().keys()),
      fillTo: LIMITS.vault_inflight_per_hsm_max,
      ownsKeys: user.username === USERS.kms,
      sessions: () => this.#sessions,
    });
    this.#sessions.push(session);
    return session;
  }

  /**
   * Logs in an HSM user on all active HSMs, and on others as they start, until `logout`.
   * @throws the HSMs' error if all of them reject the user
   */
  login(...[username, password, { mfa, sender } = {}]: UserLogin): Promise<ClusterSession> {
    return this.#login({ username, password, mfa }, sender);
  }

  /** Like `login`, with a password as for `openAgain`. */
  loginAgain(username: string, password: string): Promise<ClusterSession> {
    return this.#login({ username, password, isRepeated: true });
  }

  async #login(user: SessionLoginsOptions, sender?: Sender): Promise<ClusterSession> {
    const { members, users } = this.#options;
    await waitForAnyHsm(members, deadlineIn(LIMITS.request_timeout_ms));
    const attempt = (): Promise<ClusterSession> => this.#attemptLogin(user, sender);
    const isWatched = 'locks' in users && user.username.toLowerCase() === USERS.cryptoUser;
    return await (isWatched ? users.locks.failedLogins.attempt(attempt) : attempt());
  }

  async #attemptLogin(user: SessionLoginsOptions, sender?: Sender): Promise<ClusterSession> {
    const { users } = this.#options;
    const session = this.#open(user);
    const outcomes = await this.complete(session);
    if (session.size > 0) return session;
    // the password was changed or the user was deleted while the login was in progress
    const otherwise = session.isLoggedOut
      ? new KeyspanError('HsmCredentialsRefused')
      : unavailableError(this.#isMissedByActiveHsm(user.username) ? 'user-outdated' : undefined);
    this.logout(session);
    // an HSM that missed the lockout is not asked, so its refusal must not hide the others' reason
    const locked = users.missedBy(user.username).length > 0 ? outcomes.filter(isLockedOut) : [];
    const refusal = mostDecisive(locked) ?? mostDecisive(outcomes) ?? otherwise;
    const isCounted = !user.isRepeated && isKeyspanError(refusal, 'HsmCredentialsRefused');
    if (isCounted) await users.syncLock(user.username, sender);
    if (!user.isRepeated && isKeyspanError(refusal, 'HsmUserLocked') && 'locks' in users) {
      await users.locks.noteLockedLogin(user.username, user.password, sender);
    }
    throw refusal;
  }

  #isMissedByActiveHsm(username: string): boolean {
    const { members, users } = this.#options;
    const missed = users.missedBy(username);
    return members().some(({ id, channel }) => channel && missed.includes(id));
  }

  /** Logs in a session on the active HSMs where it is not logged in yet. */
  async complete(session: ClusterSession): Promise<readonly PromiseSettledResult<void>[]> {
    const attempts = this.#options
      .members()
      .flatMap((member) =>
        member.channel && !session.isOn(member.channel)
          ? session.attach(member, member.channel)
          : [],
      );
    return await Promise.allSettled(attempts);
  }

  /**
   * Registers a function that repeats the last change to a session's user as soon as an HSM that
   * missed it comes back. This is needed for a password that only the daemon knows, because nobody
   * else can repeat that change.
   */
  repeatMissed(session: ClusterSession, repeat: () => Promise<void>): void {
    this.#repetitions.set(session, repeat);
  }

  /**
   * Ends the sessions of a user whom another daemon has changed, except the one that asked for it.
   * The sessions of KMS follow their key store's record instead.
   */
  end(username: string): void {
    if (username === USERS.kms) return;
    for (const session of this.#sessions) {
      if (session.username.toLowerCase() === username && !session.isChangingUser) session.logout();
    }
  }

  /** Ends a session on all HSMs and forgets its password. */
  logout(session: ClusterSession): void {
    const at = this.#sessions.indexOf(session);
    if (at >= 0) this.#sessions.splice(at, 1);
    session.logout();
  }

  /**
   * Logs in all sessions on a starting HSM. A user that it rejects can still use the other HSMs.
   * @throws any other error, which restarts the HSM so that it does not become active without this
   * user
   */
  async attach(member: Member, channel: Channel): Promise<void> {
    const waiting = this.#sessions.filter((session) => !session.isOn(channel));
    await Promise.all(waiting.map((session) => this.#attach(session, member, channel)));
  }

  /** Logs in the sessions that were opened while an HSM was starting. */
  attachLate(member: Member): void {
    const { channel } = member;
    if (!channel) return;
    this.attach(member, channel).catch((error: unknown) => this.#warn(member, error));
  }

  async #attach(session: ClusterSession, member: Member, channel: Channel): Promise<void> {
    try {
      await session.attach(member, channel);
    } catch (error) {
      if (!isRefusedLogin(error)) throw error;
      if (!this.#repeat(session, member)) this.#warn(member, error);
    }
  }

  /** @returns whether the HSM missed a change that is now being repeated */
  #repeat(session: ClusterSession, member: Member): boolean {
    const repeat = this.#repetitions.get(session);
    if (!repeat || !this.#options.users.missedBy(session.username).includes(member.id))
      return false;
    // repeat only once for all HSMs that come back in the meantime
    this.#repetitions.delete(session);
    repeat()
      .catch((error: unknown) => this.#warn(member, error))
      .finally(() => this.#repetitions.set(session, repeat));
    return true;
  }

  #warn({ id }: Member, error: unknown): void {
    this.#options.log.warn({ err: error, hsm: id }, 'a user could not be logged in');
  }

  /** Forgets an HSM that left the cluster. */
  detach(hsm: HsmId): void {
    for (const session of this.#sessions) session.detach(hsm);
  }
}

const isLockedOut = (outcome: PromiseSettledResult<unknown>): boolean =>
  outcome.status === 'rejected' && isKeyspanError(outcome.reason, 'HsmUserLocked');

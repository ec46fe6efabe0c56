import { noteAttempt, type Call } from '../../core/call.js';
import { monotonic } from '../../core/clock.js';
import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { toUnavailableDetail, unavailableError } from '../../core/errors/unavailable.js';
import { isHsmFull, maySucceedElsewhere } from '../../core/errors/retryable.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import { isApproved } from '../../protocol/hsm/session.js';
import { FailedAttempts } from './failed-attempts.js';
import { waitWhileExpected } from './wait-for-hsm.js';
import { sendToCurrentFirst } from './outdated-hsms.js';
import { Member } from '../records/member.js';
import { MemberLogin } from './member-login.js';
import { usesLeastBusyHsm, selectFreeHsm, selectHsm, union } from './hsm-selection.js';
import type { AffectedUser } from './stored-users.js';
import type { ChangeOutcome, NameChange, UserTable } from './user-table.js';
import { ignoreLogout, isAlreadyDone, isRefusal, isUnanswered } from './failures.js';
import { Approvals, listApprovals } from './approvals.js';
import { findNewSessionKeys, findPinnedHsm } from './session-keys.js';
import { SessionLogins, type LoginReference, type SessionLoginsOptions } from './session-logins.js';

export interface ClusterSessionOptions extends SessionLoginsOptions {
  /** see `selectHsm`; applies to the shortest operations */
  readonly fillTo?: number | undefined;
  readonly members: () => readonly Member[];
  /** returns the HSMs that may lack a key */
  readonly hsmsWithout: (key: HsmKeyId) => ReadonlySet<HsmId> | undefined;
  /** HSMs that may lack any key, which a search avoids */
  readonly hsmsBehind?: (() => ReadonlySet<HsmId>) | undefined;
  /** reports an HSM that lacks a live key or fails when using it */
  readonly report?: ((member: Member, reason: string, requestId: string) => void) | undefined;
  /**
   * whether the user owns every key it uses, so that HsmKeyNotFound can only mean that an HSM lacks
   * the key
   */
  readonly ownsKeys?: boolean | undefined;
  /** distributes user changes to offline HSMs, which would otherwise miss them */
  readonly users?: Pick<UserTable, 'change' | 'missedBy' | 'lacksPolicies'> | ForwardedUsers;
  /** all sessions of the cluster */
  readonly sessions?: (() => readonly ClusterSession[]) | undefined;
}

/** The users as a follower has them. The leader makes the changes. */
export interface ForwardedUsers extends Pick<UserTable, 'missedBy' | 'syncLock'> {
  forward(request: UserChangeRequest): Promise<PromiseSettledResult<unknown>[]>;
}

/** A change to a user, with the login of the user who makes it. */
export interface UserChangeRequest {
  readonly username: string;
  readonly password: string;
  readonly logins: ReadonlyMap<HsmId, LoginReference>;
  readonly operation: HsmOperation;
  // the operations have no field in common
  // oxlint-disable-next-line typescript/no-generated-empty-object-type
  readonly fields: HsmFields<HsmOperation>;
}

/** The same fields for all HSMs, or a function that returns the fields for each. */
type FieldsOrFactory<Op extends HsmOperation> = HsmFields<Op> | ((hsm: HsmId) => HsmFields<Op>);

/** Errors that indicate a defective HSM. */
const REPORTED = new Set(['HsmDeviceError', 'HsmKeyUnproven']);

const POLICY_CHANGES: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'quorum-set',
  'mtls-register',
  'mtls-deregister',
  'mtls-enforce',
]);
/** Operations that change users or policies. */
const USER_CHANGES: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'user-create',
  'user-delete',
  'user-change-password',
  'user-change-mfa',
  'user-change-quorum',
  'user-insert',
  ...POLICY_CHANGES,
]);
/** Operations that end the user's other logins. */
const ENDS_LOGINS: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'user-delete',
  'user-change-password',
  'user-change-mfa',
]);

/**
 * A user's session on all HSMs of a cluster. An operation that fails on one HSM is retried on
 * another.
 */
export class ClusterSession extends SessionLogins {
  readonly #options: ClusterSessionOptions;
  readonly #approvals = new Approvals();
  #changesSent = 0;
  /** a cache of key ids by reference */
  readonly cachedIds = new BoundedMap<HsmKeyId>(LIMITS.key_names_max);

  constructor(options: ClusterSessionOptions) {
    super(options);
    this.#options = options;
  }

  /**
   * Runs an operation on one HSM, failing over to others until the deadline.
   * @param key the key that the operation uses; HSMs without it are skipped
   * @param second a second key that it uses
   * @throws KeyspanError an HSM's error; VaultUnavailable if no HSM is active; VaultTimeout
   */
  run<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
    key?: HsmKeyId,
    second?: HsmKeyId,
  ): Promise<HsmResults[Op]> {
    // not async, because an extra promise would slow down every request
    if (!isApproved(fields)) return this.#runWithFailover(operation, fields, call, key, second);
    return this.#approvals.inTurn(fields, async () => {
      const checked = this.#approvals.invalidateUsed(fields);
      const result = await this.#runWithFailover(operation, checked, call, key, second);
      await this.#useUpApprovals(fields);
      return result;
    });
  }

  async #runWithFailover<Op extends HsmOperation>(
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
    key?: HsmKeyId,
    second?: HsmKeyId,
  ): Promise<HsmResults[Op]> {
    const only = this.#pinned(operation, key, second);
    const isFree = usesLeastBusyHsm(operation, fields);
    const newKeys = findNewSessionKeys(fields);
    const failed = new FailedAttempts(
      operation === 'key-find' ? this.#hsmsBehind() : this.#hsmsWithout(key, second),
    );
    while (failed.count < LIMITS.attempts_max) {
      let login =
        this.#selectLogin(isFree, only, call, failed.avoid) ??
        (await this.#recoverLogin(failed, call, () => this.#hsmsWithout(key, second)));
      if (!login) break;
      if (newKeys && only === undefined) login = this.#loginForSessionKey(login, failed);
      const begin = monotonic();
      call.vaultAskedAt ??= begin;
      try {
        const sent = login.request(operation, fields, call);
        const result = await (newKeys ? this.sessionKeys.track(sent, login.id, newKeys) : sent);
        call.servedBy = login.id;
        if (failed.count > 0) this.#noteFailover(failed, login, call, begin);
        return result;
      } catch (error) {
        call.refusedBy = login.id;
        noteAttempt(call, login.id, begin, error);
        if (only !== undefined || (newKeys && this.#isHolderBusy(login, error))) throw error;
        failed.add(login, error);
        if (!this.#canRetryElsewhere(error, login, call)) throw this.#selectError(failed);
        if (isKeyspanError(error, 'HsmNotLoggedIn')) void this.renew(login);
      } finally {
        call.hsmMs = (call.hsmMs ?? 0) + monotonic() - begin;
      }
    }
    const failure = this.#selectError(failed);
    if (hasPassed(call.deadline) && !isRefusal(failure)) throw new KeyspanError('VaultTimeout');
    if (this.isLoggedOut) throw new KeyspanError('HsmNotLoggedIn');
    throw isUnanswered(failure) ? this.#explainUnanswered(failure) : failure;
  }

  /** Overrides the selected HSM if the login's other session keys are on another. */
  #loginForSessionKey(selected: MemberLogin, { avoid }: FailedAttempts): MemberLogin {
    const hsm = this.sessionKeys.findHsmForNewKey(avoid);
    return (hsm && this.logins.get(hsm)) ?? selected;
  }

  /**
   * Whether an HSM with the session keys is busy, but not full. A new key does not fail over then,
   * because it could not be used with the others, and a retry may succeed.
   */
  #isHolderBusy({ id }: MemberLogin, error: unknown): boolean {
    const isBusy = isKeyspanError(error, 'HsmBusy') && !isHsmFull(error.detail);
    return isBusy && this.sessionKeys.holders.includes(id);
  }

  /** Adds the cause if no HSM has responded although one is active. */
  #explainUnanswered(failure: unknown): unknown {
    const hasLogin = this.serving().length > 0;
    if (isKeyspanError(failure)) {
      if (!hasLogin) return failure;
      const detail = toUnavailableDetail('connection-lost');
      return new KeyspanError(failure.code, failure.message, { cause: failure, detail });
    }
    if (hasLogin) return unavailableError('key-not-on-active-hsm');
    const isAnyActive = this.#options.members().some(({ channel }) => channel);
    return unavailableError(isAnyActive ? 'login-refused' : undefined);
  }

  #selectError(failed: FailedAttempts): unknown {
    return this.#options.ownsKeys ? failed.lastError : failed.decisiveError;
  }

  #noteFailover(failed: FailedAttempts, login: MemberLogin, call: Call, begin: number): void {
    noteAttempt(call, login.id, begin);
    // this HSM had the key, so the one that could not find it needs repair
    const member = failed.withoutKey?.member;
    if (member) this.#options.report?.(member, 'HsmKeyNotFound', call.requestId);
  }

  /**
   * When no login is left to try, renews one that has ended, or waits for a starting HSM.
   * @param findLacking returns the HSMs that may lack the operation's keys
   */
  async #recoverLogin(
    failed: FailedAttempts,
    call: Call,
    findLacking: () => ReadonlySet<HsmId> | undefined,
  ): Promise<MemberLogin | undefined> {
    const ended = failed.takeEnded();
    let login = ended && (await this.renew(ended));
    if (login || this.isLoggedOut || !isUnanswered(this.#selectError(failed))) return login;
    const hasLogin = (): boolean =>
      (login = selectHsm(this.order, call.entry, failed.reconsider(findLacking()))) !== undefined;
    const isLoggingIn = (): boolean => this.attaching > 0;
    await waitWhileExpected(this.#options.members, hasLogin, call.deadline, isLoggingIn);
    return login;
  }

  /**
   * @param only the HSM that holds the session keys
   * @throws KeyspanError VaultKeyMissing if that HSM is not active
   */
  #selectLogin(
    isFree: boolean,
    only: HsmId | undefined,
    call: Call,
    avoid?: ReadonlySet<HsmId>,
  ): MemberLogin | undefined {
    if (only === undefined) {
      if (isFree) return selectFreeHsm(this.order, call.entry, avoid);
      return selectHsm(this.order, call.entry, avoid, this.#options.fillTo);
    }
    const login = this.logins.get(only);
    if (!login?.isActive) throw sessionKeysLost(only);
    return login;
  }

  /** HSMs that may lack one of the keys. */
  #hsmsWithout(key?: HsmKeyId, second?: HsmKeyId): ReadonlySet<HsmId> | undefined {
    const avoid = key === undefined ? undefined : this.#options.hsmsWithout(key);
    return second === undefined ? avoid : union(avoid, this.#options.hsmsWithout(second));
  }

  /** HSMs that may lack any key, unless there are no others. */
  #hsmsBehind(): ReadonlySet<HsmId> | undefined {
    const behind = this.#options.hsmsBehind?.();
    return this.serving().some(({ id }) => !behind?.has(id)) ? behind : undefined;
  }

  /** Whether another daemon is changing a user on behalf of this session. */
  get isChangingUser(): boolean {
    return this.#changesSent > 0;
  }

  /** Lists the active HSMs that have this key. */
  hsmsWith(key: HsmKeyId): HsmId[] {
    const home = this.sessionKeys.get(key);
    const without = this.#hsmsWithout(key);
    const able = this.serving().filter(({ id }) => (home ? id === home : !without?.has(id)));
    return able.map(({ id }) => id);
  }

  /** Signals that an operation with this key is coming, so that the HSM starts polling for it. */
  wakeUp(key: HsmKeyId): void {
    const home = this.sessionKeys.get(key);
    const login = home && this.logins.get(home);
    (login ?? selectHsm(this.order, undefined, this.#options.hsmsWithout(key)))?.channel.wakeUp();
  }

  /**
   * Runs an operation on one specific HSM.
   * @throws KeyspanError VaultKeyMissing if that HSM is not active; the HSM's error
   */
  async runOn<Op extends HsmOperation>(
    hsm: HsmId,
    operation: Op,
    fields: HsmFields<Op>,
    call: Call,
  ): Promise<HsmResults[Op]> {
    const login = this.logins.get(hsm);
    if (!login?.isActive) throw sessionKeysLost(hsm);
    return await login.request(operation, fields, call);
  }

  /** If the operation uses session keys, returns the only HSM that can run it. */
  #pinned(operation: HsmOperation, key?: HsmKeyId, second?: HsmKeyId): HsmId | undefined {
    if (this.sessionKeys.size === 0) return undefined;
    return findPinnedHsm(this.sessionKeys, { operation, keys: [key, second] });
  }

  /** Ends an approval on all HSMs. The request has succeeded, so this must not fail it. */
  async #useUpApprovals(fields: object): Promise<void> {
    this.#approvals.markUsed(fields);
    for (const { data: among } of listApprovals(fields)) {
      await this.runOnEach('token-delete', { scope: 'user', among }).catch(ignoreLogout);
    }
  }

  /**
   * Runs an operation on every active HSM where the user is logged in. This is for users and quorum
   * tokens, which each HSM keeps separately. `users` distributes user changes to offline HSMs.
   * @param fieldsOrFactory the same fields for all HSMs, or a function that returns them for each
   * @param creates the user whom the operation creates, in lower case
   */
  async runOnEach<Op extends HsmOperation>(
    operation: Op,
    fieldsOrFactory: FieldsOrFactory<Op>,
    { creates }: Pick<NameChange, 'creates'> = {},
  ): Promise<readonly PromiseSettledResult<HsmResults[Op]>[]> {
    const users = USER_CHANGES.has(operation) ? this.#options.users : undefined;
    if (this.isLoggedOut) throw new KeyspanError('HsmNotLoggedIn');
    // KMS completes its own changes later, and its login must not outlast a disconnection
    using _held = users && !this.isKms ? this.hsmLogins.hold() : undefined;
    if (users && 'forward' in users && typeof fieldsOrFactory !== 'function') {
      const change = {
        ...this.credentials,
        logins: this.references,
        operation,
        fields: fieldsOrFactory,
      };
      this.#changesSent += 1;
      const outcomes = await users.forward(change).finally(() => (this.#changesSent -= 1));
      return outcomes as PromiseSettledResult<HsmResults[Op]>[];
    }
    const affected: AffectedUser = { isPolicy: POLICY_CHANGES.has(operation) };
    const isDeletion = operation === 'user-delete' && 'username' in fieldsOrFactory;
    const deletes = isDeletion ? fieldsOrFactory.username.toLowerCase() : undefined;
    const table = users && 'change' in users ? users : undefined;
    const push = (): Promise<ChangeOutcome<Op>[]> =>
      this.#runOnActive(operation, fieldsOrFactory, affected, table);
    if (table) return await table.change(push, affected, { creates, deletes });
    return (await push()).map(({ outcome }) => outcome);
  }

  async #runOnActive<Op extends HsmOperation>(
    operation: Op,
    fieldsOrFactory: FieldsOrFactory<Op>,
    affected: AffectedUser,
    table: Pick<UserTable, 'lacksPolicies'> | undefined,
  ): Promise<ChangeOutcome<Op>[]> {
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const isReady = (): boolean => this.size > 0 || this.isLoggedOut;
    await waitWhileExpected(this.#options.members, isReady, deadline);
    // also after the wait for its turn: an earlier change of the user may have ended the login
    if (this.isLoggedOut) throw new KeyspanError('HsmNotLoggedIn');
    if (operation === 'user-change-quorum') affected.username = this.username;
    const logins = this.serving();
    const hung = new Set<MemberLogin>();
    let approved: object | undefined;
    const send = async (login: MemberLogin): Promise<HsmResults[Op]> => {
      const given =
        typeof fieldsOrFactory === 'function' ? fieldsOrFactory(login.id) : fieldsOrFactory;
      if (isApproved(given)) approved = given;
      const fields = approved ? this.#approvals.invalidateUsed(given) : given;
      if ('username' in fields) affected.username = fields.username.toLowerCase();
      return await login.request(operation, fields, { deadline }).catch(async (error: unknown) => {
        const { supervisor, isLeaving } = login.member;
        // an HSM that was removed meanwhile counts as offline too
        if (supervisor.state === 'HUNG' || (isLeaving && isUnanswered(error))) hung.add(login);
        const renewed = isKeyspanError(error, 'HsmNotLoggedIn') && (await this.renew(login));
        if (!renewed) throw error;
        return await renewed.request(operation, fields, { deadline });
      });
    };
    const isOutdated = ({ id }: MemberLogin): boolean => table?.lacksPolicies(id) === true;
    const outcomes = await sendToCurrentFirst(logins, isOutdated, send);
    const done = outcomes.find((outcome) => outcome.status === 'fulfilled');
    // an HSM that already had the change keeps its token, and the next change may be waiting
    const failures = outcomes.filter(({ status }) => status === 'rejected');
    const hasTokensLeft = done && failures.length > 0 && failures.every(isAlreadyDone);
    if (approved && hasTokensLeft) this.#approvals.markUsed(approved);
    // the request names the user only in encrypted form
    if (done && operation === 'user-insert') {
      affected.username = (done.value as HsmResults['user-insert']).username;
    }
    affected.endsLogins = done !== undefined && ENDS_LOGINS.has(operation);
    if (affected.endsLogins) this.#endOthers(affected);
    return outcomes.map((outcome, at) => {
      const login = logins[at] as MemberLogin;
      return { hsm: login.id, outcome, isHung: hung.has(login) };
    });
  }

  /** Logs out the user's other sessions, which the HSMs have already dropped. */
  #endOthers({ username }: AffectedUser): void {
    for (const other of this.#options.sessions?.() ?? []) {
      if (other !== this && other.username.toLowerCase() === username) other.logout();
    }
  }

  #canRetryElsewhere(error: unknown, login: MemberLogin, call: Call): boolean {
    if (!isKeyspanError(error) || !maySucceedElsewhere(error)) return false;
    if (REPORTED.has(error.code)) {
      this.#options.report?.(login.member, error.code, call.requestId);
    }
    return !hasPassed(call.deadline);
  }
}

const sessionKeysLost = (id: HsmId): KeyspanError =>
  new KeyspanError(
    'VaultKeyMissing',
    `a session key lives on only one HSM, and ${id} is gone; create it again, or use a token key`,
  );

// The HSM's authorization rules for operations and users; those for keys are in `key-authority`.
// The functions are pure: their callers read the token, hash passwords and store results. No
// operation reaches the token without being authorized in this folder.
import type { ErrorCode } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  HSM_OPERATIONS,
  type HsmOperation,
  type HsmPhase,
  type HsmRole,
} from '../../protocol/hsm/frames.js';
import type { UserRecord } from './records.js';
import type { Refusal } from './refusal.js';

/** A user's login on one connection. */
export interface Session {
  readonly id: number;
  readonly username: string;
  readonly role: HsmRole;
  /** set if KMS itself has logged in */
  readonly isKms?: true;
}

export interface RequestContext {
  readonly phase: HsmPhase;
  /** the newest epoch on the token */
  readonly epoch: number;
  readonly session: Session | undefined;
}

const IN_ANY_PHASE: ReadonlySet<HsmOperation> = new Set([
  'info',
  'fault-add',
  'fault-list',
  'fault-clear',
]);

/** Checks phase, login, role and epoch, in this order. */
export function admit(
  operation: HsmOperation,
  frameEpoch: number,
  now: RequestContext,
): Refusal | undefined {
  const rule = HSM_OPERATIONS[operation];
  if (rule.phase !== now.phase && !IN_ANY_PHASE.has(operation)) return { refuse: 'HsmPhase' };
  if (rule.roles !== 'anyone') {
    if (!now.session) return { refuse: 'HsmNotLoggedIn' };
    const roles: readonly HsmRole[] = rule.roles;
    if (!roles.includes(now.session.role)) {
      return {
        refuse: 'HsmRoleRefused',
        message: `the role ${now.session.role} is not allowed to do this`,
      };
    }
  }
  if (rule.mutating && frameEpoch < now.epoch) return { refuse: 'HsmEpochStale' };
  return undefined;
}

/** Returns a refusal, or the record to verify the password with. */
export function beginLogin(user: UserRecord | undefined): Refusal | { verify: UserRecord | null } {
  if (user?.locked === true) return { refuse: 'HsmUserLocked' };
  // a password is checked even for an unknown user, so that timing does not reveal which users
  // exist
  return { verify: user ?? null };
}

/** The result of a login: a changed record to store, if any, and the refusal, if any. */
export interface LoginOutcome {
  readonly persist?: UserRecord;
  readonly refuse?: ErrorCode;
}

export function endLogin(user: UserRecord | null, matches: boolean): LoginOutcome {
  if (user === null) return { refuse: 'HsmCredentialsRefused' };
  if (matches && user.failures === 0) return {};
  const failures = matches ? 0 : user.failures + 1;
  const locked = failures >= LIMITS.hsm_login_failures_max;
  const persist = { ...user, revision: user.revision + 1, failures, locked };
  return matches ? { persist } : { persist, refuse: 'HsmCredentialsRefused' };
}

/**
 * Lowers a crypto-user's count of failed logins.
 * @param counted which of the latest failures, oldest first, still count. Those from before the
 * last successful login have stopped counting anyway
 * @returns the record to store, if it has changed
 */
export function forgetFailures(
  user: UserRecord | undefined,
  counted: readonly boolean[],
): UserRecord | undefined {
  if (user?.role !== 'crypto-user') return undefined;
  const failures = counted
    .slice(Math.max(0, counted.length - user.failures))
    .filter(Boolean).length;
  const locked = failures >= LIMITS.hsm_login_failures_max;
  if (failures === user.failures && locked === user.locked) return undefined;
  return { ...user, revision: user.revision + 1, failures, locked };
}

/**
 * Users may change their own password. Admins may change any password except the appliance user's,
 * which the daemon needs to bring the HSM into service. A new password unlocks the user.
 */
export function checkPasswordChange(
  session: Session,
  user: UserRecord | undefined,
  role: HsmRole,
): Refusal | undefined {
  const own = user?.username === session.username;
  const another = session.role === 'admin' && role !== 'appliance-user';
  if (!own && !another) return { refuse: 'HsmRoleRefused' };
  if (!user || user.role !== role) {
    return { refuse: 'HsmUserNotFound', message: 'Specified user does not exist' };
  }
  return undefined;
}

/** @param pending users whose passwords are being hashed */
export function checkUserCreation(
  users: ReadonlyMap<string, UserRecord>,
  username: string,
  pending: ReadonlySet<string> = new Set(),
): Refusal | undefined {
  if (users.has(username) || pending.has(username)) {
    return { refuse: 'HsmAlreadyExists', message: 'User already exists' };
  }
  if (users.size + pending.size >= LIMITS.hsm_users_max) {
    const message = `an HSM holds at most ${LIMITS.hsm_users_max} users`;
    return { refuse: 'HsmBusy', message, detail: { kind: 'hsm-full' } };
  }
  return undefined;
}

export function checkUserDeletion(
  session: Session,
  user: UserRecord | undefined,
  role: HsmRole,
): Refusal | undefined {
  if (!user || user.role !== role) {
    return { refuse: 'HsmUserNotFound', message: 'Specified user does not exist' };
  }
  if (user.username === session.username) {
    return { refuse: 'HsmRoleRefused', message: 'a user cannot delete itself' };
  }
  return undefined;
}

import { changePassword } from '../../../cluster/users/user-changes.js';
import { KeyspanError, isKeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { CKF, CKR, CKU } from '../../../core/pkcs11.js';
import type { Application } from '../application.js';
import { fail, loginEnded, P11Failure, withReturnValues, returnValue } from '../failure.js';
import type { Handlers } from './handlers.js';
import type { P11Session } from '../session.js';
import type { P11User, TokenView } from '../token-view.js';

const CKS_LAST_VALIDATION_OK = 1;

interface Pin {
  readonly username: string;
  readonly password: string;
  /** the PIN was only a password, so this is the default user */
  readonly isUserAssumed?: true;
}

const PIN_FORMAT = 'the PIN must have the form user:password';

/**
 * Parses a PIN, which is `user:password` as in CloudHSM.
 * @throws P11Failure PIN_INCORRECT if no user can be determined, PIN_LEN_RANGE
 */
export function readPin(pin: Uint8Array | null, defaultUser?: string): Pin {
  // a NULL PIN asks for a protected authentication path, which these HSMs do not have
  if (pin === null)
    throw fail('ARGUMENTS_BAD', 'the PIN is NULL, and there is no protected authentication path');
  const max = LIMITS.hsm_user_name_max_chars + 1 + LIMITS.hsm_password_max_chars;
  if (pin.length === 0 || pin.length > max)
    throw fail('PIN_LEN_RANGE', `a PIN must have 1 to ${max} bytes`);
  const text = Buffer.from(pin.buffer, pin.byteOffset, pin.length).toString('utf8');
  const at = text.indexOf(':');
  if (at > 0) return { username: text.slice(0, at).toLowerCase(), password: text.slice(at + 1) };
  if (defaultUser === undefined || at === 0) throw fail('PIN_INCORRECT', PIN_FORMAT);
  return { username: defaultUser.toLowerCase(), password: text, isUserAssumed: true };
}

/** The user to assume for a PIN that has no username. */
function defaultUser(application: Application, handle: number): string | undefined {
  return application.options.defaultUser(application.session(handle).view.cluster);
}

/** A name or password that no user can have is refused before it reaches an HSM's users. */
const IMPOSSIBLE_PIN = {
  HsmBadFrame: 'PIN_INCORRECT',
  ValidationException: 'PIN_INCORRECT',
} as const;

const ROLES = { user: 'crypto-user', so: 'admin' } as const;

/** @returns the session's current view, because a logout may have replaced it */
function requireLoginAllowed(application: Application, handle: number, user: P11User): TokenView {
  const session = application.sessions.get(handle);
  if (!session) throw fail('SESSION_CLOSED');
  const { view } = session;
  if (view.user === user) throw fail('USER_ALREADY_LOGGED_IN');
  if (view.user) throw fail('USER_ANOTHER_ALREADY_LOGGED_IN');
  const reading = application.listSessions(session.slot).some(({ isReadWrite }) => !isReadWrite);
  if (user === 'so' && reading) throw fail('SESSION_READ_ONLY_EXISTS');
  return view;
}

async function login(
  application: Application,
  session: P11Session,
  user: P11User,
  read: () => Pin,
): Promise<void> {
  const { view } = session;
  const { cluster } = view;
  const { events } = application.options;
  let pin: Pin | undefined;
  const audit = (failure?: { code: string; reason: string | undefined }): void => {
    const named = pin && { user: pin.username };
    events.loginEvent({ cluster: cluster.id, ...named, role: ROLES[user], ...failure });
  };
  try {
    pin = read();
    const opened = await withReturnValues(
      IMPOSSIBLE_PIN,
      cluster.login(pin.username, pin.password, { sender: application.program }),
    );
    if (opened.role !== ROLES[user]) {
      cluster.logout(opened);
      throw fail(
        'PIN_INCORRECT',
        `this user type needs the PIN of an HSM user whose role is ${ROLES[user]}`,
      );
    }
    await view.order.betweenCalls(() => {
      try {
        // in the meantime the application may have disconnected, logged in, or opened a session
        requireLoginAllowed(application, session.handle, user).loggedIn(user, opened);
      } catch (error) {
        cluster.logout(opened);
        throw error;
      }
    });
    audit();
  } catch (error) {
    const code = error instanceof KeyspanError ? error.code : 'HsmCredentialsRefused';
    const explained = pin?.isUserAssumed ? explainAssumedUser(error, pin.username) : error;
    audit({ code, reason: explained instanceof P11Failure ? explained.reason : undefined });
    throw explained;
  }
}

function explainAssumedUser(error: unknown, username: string): unknown {
  if (returnValue(error) !== CKR.PIN_INCORRECT || error instanceof P11Failure) return error;
  const advice = 'for another user, write user:password';
  return fail('PIN_INCORRECT', `the PIN is not the password of ${username}; ${advice}`);
}

/** Calls for sessions and logins. */
export const SESSION_CALLS: Handlers = {
  C_OpenSession: (application, [id, flags]) => {
    const slot = application.slot(id);
    if ((flags & CKF.SERIAL_SESSION) === 0) throw fail('SESSION_PARALLEL_NOT_SUPPORTED');
    if ((flags & CKF.ASYNC_SESSION) !== 0 && application.options.profile === 'pkcs11') {
      throw fail('SESSION_ASYNC_NOT_SUPPORTED');
    }
    const isReadWrite = (flags & CKF.RW_SESSION) !== 0;
    if (!isReadWrite && application.view(slot).user === 'so') {
      throw fail('SESSION_READ_WRITE_SO_EXISTS');
    }
    return [application.open(slot, isReadWrite).handle];
  },
  C_CloseSession: (application, [handle]) => {
    application.close(application.session(handle));
    return [];
  },
  C_CloseAllSessions: (application, [id]) => {
    application.slot(id);
    const [first] = application.listSessions(id);
    if (!first) return [];
    return first.view.order.soon((): [] => {
      application.detachRunningCalls(id);
      for (const session of application.listSessions(id)) application.close(session);
      return [];
    });
  },
  C_GetSessionInfo: (application, [handle]) => {
    const session = application.session(handle);
    return [session.slot, session.state, session.flags, 0];
  },
  // no token is validated, so no operation has any flags
  C_GetSessionValidationFlags: (application, [handle, type]) => {
    application.session(handle);
    if (type === CKS_LAST_VALIDATION_OK) return [0];
    throw fail('ARGUMENTS_BAD', 'the only type of flags is CKS_LAST_VALIDATION_OK');
  },
  C_HasLogin: (application, [handle]) => [application.session(handle).view.user ? 1 : 0],
  C_Login: async (application, [handle, userType, pin]) => {
    await logIn(application, handle, userType, () =>
      readPin(pin, defaultUser(application, handle)),
    );
    return [];
  },
  C_LoginUser: async (application, [handle, userType, pin, name]) => {
    await logIn(application, handle, userType, () => {
      const username = Buffer.from(name ?? []).toString('utf8');
      if (username === '') return readPin(pin, defaultUser(application, handle));
      return readPin(Buffer.concat([Buffer.from(`${username}:`), pin ?? EMPTY]));
    });
    return [];
  },
  C_Logout: (application, [handle]) => {
    const { view, slot } = application.session(handle);
    return view.order.soon((): [] => {
      // an earlier call may have closed the session, or replaced its view
      if (!application.session(handle).view.user) throw fail('USER_NOT_LOGGED_IN');
      application.detachRunningCalls(slot);
      for (const session of application.listSessions(slot)) session.cancel();
      application.session(handle).view.logout();
      return [];
    });
  },
  C_SetPIN: async (application, [handle, before, after]) => {
    const session = application.session(handle);
    const { view, slot: id } = session;
    if (!session.isReadWrite) throw fail('SESSION_READ_ONLY');
    if (!view.user) throw fail('USER_NOT_LOGGED_IN');
    const { username } = view.session;
    const old = readPin(before, username);
    const next = readPin(after, username);
    if (old.username !== username || next.username !== username)
      throw fail('PIN_INCORRECT', 'both PINs must belong to the user who is logged in');
    const role = ROLES[view.user];
    await view.pinChanges.run(async () => {
      await verifyPin(application, view, old);
      const user = { username, role, password: next.password };
      const change = (): Promise<void> => changeOwnPassword(view, user);
      await application.options.changePassword(application.slot(id), user, change);
    });
    return [];
  },
};

/** Verifies the PIN of the user who is logged in, with a separate login. */
async function verifyPin({ program }: Application, view: TokenView, pin: Pin): Promise<void> {
  if (view.hasEndedLogin) throw loginEnded();
  const proof = view.cluster.login(pin.username, pin.password, { sender: program });
  try {
    view.cluster.logout(await withReturnValues(IMPOSSIBLE_PIN, proof));
  } catch (error) {
    throw view.hasEndedLogin ? loginEnded() : error;
  }
}

async function changeOwnPassword(
  { session }: TokenView,
  fields: Parameters<typeof changePassword>[1],
): Promise<void> {
  try {
    await withReturnValues(
      { HsmBadFrame: 'PIN_LEN_RANGE', ValidationException: 'PIN_LEN_RANGE' },
      changePassword(session, fields),
    );
  } catch (error) {
    const wasOvertaken =
      isKeyspanError(error, 'HsmCredentialsRefused') || isKeyspanError(error, 'HsmNotLoggedIn');
    if (!wasOvertaken) throw error;
    // a follower has spared this login, because it took the other change for this one
    session.logout();
    throw loginEnded();
  }
}

const EMPTY = new Uint8Array(0);

async function logIn(
  application: Application,
  handle: number,
  userType: number,
  read: () => Pin,
): Promise<void> {
  const session = application.session(handle);
  const { view } = session;
  if (userType === CKU.CONTEXT_SPECIFIC)
    throw fail(
      'OPERATION_NOT_INITIALIZED',
      'no key in this profile needs a context-specific login',
    );
  if (userType !== CKU.USER && userType !== CKU.SO) throw fail('USER_TYPE_INVALID');
  const user: P11User = userType === CKU.SO ? 'so' : 'user';
  // after a logout that is waiting for its turn
  await view.order.run(() => requireLoginAllowed(application, handle, user));
  const { wrongPins } = application.slot(session.slot);
  try {
    await login(application, session, user, read);
    wrongPins.delete(user);
  } catch (error) {
    if (returnValue(error) === CKR.PIN_INCORRECT) wrongPins.add(user);
    throw error;
  }
}

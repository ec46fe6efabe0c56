import type { Call } from '../../../core/call.js';
import type { ActivationEvent } from '../../../audit/events.js';
import { ClusterUsers } from '../cluster-users.js';
import { USERS } from '../../records/new-cluster.js';
import type { RunningCluster } from '../../running-cluster.js';
import { requireSamePassword } from '../repeated-creation.js';
import { changePassword, createUser, deleteUser } from '../user-changes.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { withKind } from '../../../core/errors/detail.js';
import { LIMITS } from '../../../core/limits.js';
import { TaskQueue } from '../../../core/tasks/queue.js';
import { isTestName } from '../../../core/ids.js';
import type { AwsBreach } from '../../../protocol/rules/aws-rules.js';
import type { HsmSessionHandlers, UserContext } from './user-context.js';
import { refuseKmsUser, replacesShownUser, userChange, withShownPassword } from './user-change.js';

/** Tells a check whether an activation has succeeded, or has come too early. */
async function observeActivation(
  events: UserContext['events'],
  request: Omit<ActivationEvent, 'isPremature'>,
  activation: Promise<void>,
): Promise<void> {
  try {
    await activation;
    events.activationEvent({ ...request, isPremature: false });
  } catch (error) {
    const isPremature = isKeyspanError(error) && error.detail?.kind === 'premature';
    if (isPremature) events.activationEvent({ ...request, isPremature });
    throw error;
  }
}

/** The actions on HSM users, including those that need no login. */
export function userActions(options: UserContext) {
  const { findCluster, secrets, activated, events, sessions } = options;
  const getUsers = (cluster: RunningCluster): ClusterUsers =>
    new ClusterUsers({ cluster, secrets, activated });
  // concurrent activations with different passwords would make the HSMs inconsistent
  const activations = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.cli_activations_waiting_max,
    refusal: 'HsmBusy',
  });
  return {
    HsmInfo: async ({ cluster, session }) => {
      if (session !== undefined) sessions.use(session);
      return { hsms: await getUsers(findCluster(cluster)).hsmInfo() };
    },
    UserList: async ({ cluster: id, session }) => {
      if (session !== undefined) sessions.use(session);
      const cluster = findCluster(id);
      // it has no ENI yet, but the operator socket reaches it
      if (cluster.record.trustAnchor === null) {
        const message = `${cluster.id} is not initialized, so it accepts no clients.`;
        throw new KeyspanError('KeyspanRefused', message, withKind('cluster-state'));
      }
      return { users: await getUsers(cluster).userList() };
    },
    UserLogin: async ({ cluster: id, username, role, password, mfa, receipt }, call?: Call) => {
      const cluster = findCluster(id);
      const user = username.toLowerCase();
      const event = { cluster: cluster.id, user, role };
      try {
        await getUsers(cluster).expect(user, role, { allowsUnknown: true });
        const login = { cluster: cluster.id, username: user, password };
        const isRepeated = !mfa && receipt !== undefined && secrets.isReceipt(receipt, login);
        const details = { mfa, isRepeated, sender: call?.sender };
        const session = await sessions.open(cluster, { ...login, ...details });
        events.loginEvent(event);
        return { session, username: user, role, receipt: secrets.issueReceipt(login) };
      } catch (error) {
        const code = error instanceof KeyspanError ? error.code : 'InternalFailure';
        events.loginEvent({ ...event, code });
        throw error;
      }
    },
    UserLogout: async ({ session }) => {
      await sessions.unshare(session);
      sessions.close(session);
      return {};
    },
    ...userChanges(options),
    ClusterActivate: async ({ cluster: id, password }, { requestId }) => {
      const cluster = findCluster(id);
      const activate = (): Promise<unknown> =>
        observeActivation(
          events,
          { cluster: cluster.id, requestId },
          getUsers(cluster).activate(password),
        );
      const admin = { username: USERS.admin, password };
      await activations.run(() => withShownPassword({ cluster, secrets }, admin, activate));
      events.operatorEvent({ action: 'cluster activate', target: cluster.id });
      return {};
    },
  } satisfies Partial<HsmSessionHandlers>;
}

const DELETED_WHILE_LOGGED_IN: AwsBreach = {
  rule: 'logged-in-user',
  subject: 'deleting an HSM user who is logged in',
};
const CHANGED_WHILE_LOGGED_IN: AwsBreach = {
  rule: 'logged-in-user',
  subject: 'changing the password of an HSM user who is logged in',
};

/** The actions that change HSM users. */
function userChanges(context: UserContext) {
  const { secrets } = context;
  const change = userChange(context);
  return {
    UserCreate: (user) =>
      change('user create', user, async ({ cluster, session }) => {
        const { username, role, password, approval } = user;
        const users = new ClusterUsers({ cluster, secrets });
        await users.requireRoomFor(username);
        // the HSMs refuse any other role
        if (session.role === 'admin') await requireSamePassword(cluster, user);
        const isShown = await replacesShownUser(users, user);
        const create = (): Promise<void> =>
          createUser(session, { username, role, password, approval });
        await (isShown ? withShownPassword({ cluster, secrets }, user, create) : create());
      }),
    UserDelete: (user, { requestId }) =>
      change('user delete', user, async ({ cluster, session }) => {
        const { username, role, approval } = user;
        refuseKmsUser(cluster, username);
        const isLoggedIn = cluster.logins.has(username.toLowerCase());
        await deleteUser(session, { username, role, approval });
        const request = { action: 'user delete', caller: session.username, requestId };
        // a kit deletes a test's user, and that is no fault of the program
        if (isLoggedIn && !isTestName(username)) {
          context.events.breachEvent({ ...request, breach: DELETED_WHILE_LOGGED_IN });
        }
      }),
    UserChangePassword: async ({ withReceipt, ...user }, { requestId }) => {
      let receipt: string | undefined;
      const changed = await change('user change-password', user, async ({ cluster, session }) => {
        const { session: _, ...fields } = user;
        const { password } = user;
        const username = user.username.toLowerCase();
        refuseKmsUser(cluster, username);
        // users may change their own password, so the caller's login does not count
        const isLoggedIn = cluster.logins.has(username, { except: session });
        await withShownPassword({ cluster, secrets }, user, () => changePassword(session, fields));
        if (isLoggedIn && !isTestName(username)) {
          const request = { action: 'user change-password', caller: session.username, requestId };
          context.events.breachEvent({ ...request, breach: CHANGED_WHILE_LOGGED_IN });
        }
        if (withReceipt)
          receipt = secrets.issueReceipt({ cluster: cluster.id, username, password });
      });
      return { ...changed, ...(receipt && { receipt }) };
    },
  } satisfies Partial<HsmSessionHandlers>;
}

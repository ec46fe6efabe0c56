// HSM users on several machines (src/machines/DESIGN.md, "Logins").
import type { Events } from '../../audit/events.js';
import type { ServedClusters } from '../../cluster/clusters.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { Logger } from '../../core/logs/log.js';
import { ActionRunner, type EniDataPlane } from '../../cluster/users/actions/data-plane.js';
import { reportFipsRules } from '../../cluster/users/actions/fips-rules.js';
import { cryptography, type Cryptography } from '../../cluster/users/actions/key-actions.js';
import { LoginSessions } from '../../cluster/users/actions/login-sessions.js';
import { StoredLogins } from '../logins/stored-logins.js';
import type { Machine } from '../machine.js';
import { translateFor } from '../peers/leader-link.js';
import { isApproved } from '../../protocol/hsm/session.js';
import type { Store } from '../../store/store.js';
import type { Cleanup } from '../../core/tasks/cleanup.js';
import { HSM_USER, sendChain } from './calls.js';
import { receiveAnswer, sendCall } from './forward-calls.js';

type Request = Parameters<EniDataPlane['perform']>;

/** The follower's data plane, which does cryptography itself and forwards all else. */
export async function serveHsmUsers(
  { store, events, cleanup }: { store: Store; events: Events; cleanup: Cleanup },
  machine: Machine,
  { clusters }: ServedClusters,
): Promise<EniDataPlane> {
  const stored = cleanup.use(await StoredLogins.open(store));
  const sessions = new LoginSessions<ServedCluster>(LIMITS.cli_session_idle_ms, stored);
  stored.on('withdrawn', (token) => sessions.release(token));
  const findCluster = (id = ''): ServedCluster => {
    const cluster = clusters.get(id);
    if (!cluster) throw new KeyspanError('HsmNotLoggedIn');
    return cluster;
  };
  const context = { findCluster, sessions, events };
  const handlers = reportFipsRules(cryptography(context), context);
  const own = new ActionRunner<Cryptography, ServedCluster>(context, handlers);
  const isOwn = (action: Request[0], params: Request[1]): action is Cryptography =>
    action in handlers &&
    !isApproved(params) &&
    stored.find(String(params['session'])) !== undefined;
  const leader = forwardHsmUsers(machine);
  const perform = (...[action, params, caller]: Request): Promise<object> => {
    if (!machine.lease.isHeld) return Promise.reject(unavailableError('cut-off'));
    const forward = (): Promise<object> => leader.perform(action, params, caller);
    if (!isOwn(action, params)) return forward();
    // the login may have been withdrawn meanwhile, and go on at the leader
    return own
      .perform(action, params, caller)
      .catch((error: unknown) => (isOwn(action, params) ? Promise.reject(error) : forward()));
  };
  return {
    perform: perform as EniDataPlane['perform'],
    // an unknown login stands for its user, so that no two users share an idempotency token
    getUser: (login) =>
      typeof login === 'string'
        ? (leader.getUser(login) ?? own.getUser(login) ?? login)
        : undefined,
  };
}

function forwardHsmUsers({ leader }: Machine): EniDataPlane {
  const users = new BoundedMap<string>(LIMITS.cluster_logins_max);
  const perform = async (
    ...[action, params, { call, chain, ...caller }]: Request
  ): Promise<object> => {
    const sent = { caller: { ...caller, chain: sendChain(chain) }, call: sendCall(call) };
    const answer = await leader
      .call(HSM_USER, { action, params, ...sent }, call.deadline)
      .catch(translateFor('hsmUser'));
    if (answer.user !== undefined) users.set(String(answer.result['session']), answer.user);
    return receiveAnswer(answer, call);
  };
  return {
    perform: perform as EniDataPlane['perform'],
    getUser: (login) => users.get(String(login)),
  };
}

/** The leader's part: it withdraws the logins that are idle, or whose user has changed. */
export function tendLogins(
  { log, cleanup }: { log: Logger; cleanup: Cleanup },
  stored: StoredLogins,
  { clusters, changes }: ServedClusters,
): void {
  const warn = (err: unknown): void => log.warn({ err }, 'logins could not be withdrawn');
  const watched = new WeakSet<ServedCluster>();
  const watch = (): void => {
    for (const cluster of clusters.all.filter((one) => !watched.has(one))) {
      watched.add(cluster);
      cluster.users.onChange((name = '', endsLogins = false) => {
        if (endsLogins) stored.withdrawUser(cluster.id, name).catch(warn);
      });
    }
  };
  changes.on('hsm', watch);
  watch();
  const { cli_session_idle_ms: idleMs, login_touch_interval_ms: touchMs } = LIMITS;
  const timer = setInterval(() => void stored.expire(idleMs + touchMs).catch(warn), touchMs);
  cleanup.defer(() => clearInterval(timer));
}

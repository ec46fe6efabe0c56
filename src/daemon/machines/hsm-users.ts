import type { RunningCluster } from '../../cluster/running-cluster.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { DataPlane, type EniDataPlane } from '../../hsm-users/data-plane.js';
import { LoginSessions } from '../../hsm-users/login-sessions.js';
import { onlyOnLeader } from '../../machines/hsms/followed-clusters.js';
import { CUT_OFF } from '../../machines/leases/read-lease.js';
import { StoredLogins } from '../../machines/logins/stored-logins.js';
import type { ServedClusters } from '../clusters/startup.js';
import type { DaemonContext } from '../context.js';
import { HSM_USER, sendChain } from './calls.js';
import { receiveAnswer, sendCall } from './forward-calls.js';
import type { Machine } from './machine.js';

/** HSM users on several machines (src/machines/DESIGN.md, "Logins"). */

type Request = Parameters<EniDataPlane['perform']>;

const CRYPTOGRAPHY: ReadonlySet<string> = new Set(['KeySign', 'KeyVerify', 'KeyWrap']);
const APPROVALS = ['approval', 'payloadApproval', 'wrappingApproval'];

/** The replica's data plane, which does cryptography itself and forwards all else. */
export async function serveHsmUsers(
  { store, secrets, events, cleanup }: DaemonContext,
  machine: Machine,
  { clusters }: ServedClusters,
): Promise<EniDataPlane> {
  const stored = cleanup.use(await StoredLogins.open(store));
  const sessions = new LoginSessions(LIMITS.cli_session_idle_ms, stored);
  stored.on('withdrawn', (token) => sessions.release(token));
  const findCluster = (id = ''): RunningCluster => {
    const cluster = clusters.get(id);
    if (!cluster) throw new KeyspanError('HsmNotLoggedIn');
    return cluster;
  };
  const own = new DataPlane({ findCluster, sessions, secrets, events, activated: onlyOnLeader });
  const isOwn = (...[action, params]: Request): boolean =>
    CRYPTOGRAPHY.has(action) &&
    APPROVALS.every((name) => params[name] === undefined) &&
    stored.find(String(params['session'])) !== undefined;
  const leader = forwardHsmUsers(machine);
  const perform = (...request: Request): Promise<object> => {
    if (!machine.lease.isHeld) return Promise.reject(new KeyspanError('VaultUnavailable', CUT_OFF));
    if (!isOwn(...request)) return leader.perform(...request);
    // the login may have been withdrawn meanwhile, and go on at the leader
    return own
      .perform(...request)
      .catch((error: unknown) =>
        isOwn(...request) ? Promise.reject(error) : leader.perform(...request),
      );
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
      .catch(asVaultError);
    if (answer.user !== undefined) users.set(String(answer.result['session']), answer.user);
    return receiveAnswer(answer, call);
  };
  return {
    perform: perform as EniDataPlane['perform'],
    getUser: (login) => users.get(String(login)),
  };
}

function asVaultError(cause: unknown): never {
  if (isKeyspanError(cause, 'KeyspanDeadlineExceeded')) {
    throw new KeyspanError('VaultTimeout', cause.message, { cause });
  }
  const codes = ['KeyspanUnavailable', 'KeyspanConnection', 'StoreFenced'] as const;
  if (!codes.some((code) => isKeyspanError(cause, code))) throw cause;
  throw new KeyspanError('VaultUnavailable', (cause as Error).message, { cause });
}

/** The leader's part: it withdraws the logins that are idle, or whose user has changed. */
export function tendLogins(
  { log, cleanup }: DaemonContext,
  stored: StoredLogins,
  { clusters, changes }: ServedClusters,
): void {
  const warn = (err: unknown): void => log.warn({ err }, 'logins could not be withdrawn');
  const watched = new WeakSet<RunningCluster>();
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

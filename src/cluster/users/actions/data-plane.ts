import type { Events } from '../../../audit/events.js';
import type { RunningCluster } from '../../running-cluster.js';
import type { ServedCluster } from '../../served-cluster.js';
import type { ClientChain } from '../../trust/client-chain.js';
import { newCall, type Call } from '../../../core/call.js';
import { monotonic } from '../../../core/clock.js';
import { KeyspanError, isKeyspanError, type ErrorCode } from '../../../core/errors.js';
import { classifyFailure, unavailableError } from '../../../core/errors/unavailable.js';
import type { HsmId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Sender } from '../../../core/processes/sender.js';
import type { Principal } from '../../../auth/principal.js';
import { validate } from '../../../protocol/schema.js';
import {
  HSM_SESSION_ACTIONS,
  isClusterAction,
  isKeyCreation,
  type HsmSessionAction,
  type HsmSessionParams,
  type HsmSessionResults,
} from '../../../protocol/hsm/session.js';
import { applyClientRules, cliActions, type RuleSettings } from './client-rules.js';
import { reportFipsRules } from './fips-rules.js';
import { LoginSessions, type LoginOwner } from './login-sessions.js';
import { keyActions } from './key-actions.js';
import { mtlsActions } from './mtls-actions.js';
import { quorumActions } from './quorum-actions.js';
import { userActions } from './user-actions.js';
import type { HsmSessionHandlers, LoginContext, UserContext } from './user-context.js';

export interface DataPlaneOptions extends Omit<UserContext, 'sessions' | 'events'> {
  readonly events: Pick<
    Events,
    'activationEvent' | 'breachEvent' | 'loginEvent' | 'operatorEvent' | 'requestEvent'
  >;
  readonly sessions?: LoginSessions | undefined;
  readonly rules?: RuleSettings;
}

/** The caller of a request that arrived at an ENI. */
export interface EniCaller {
  readonly principal: Principal;
  /** the ENI's cluster, which requests use by default */
  readonly cluster: string;
  /** the ENI's HSM, for the audit log */
  readonly entry: HsmId;
  readonly call: Call;
  /** the certificates of the connection, if it has any */
  readonly chain?: ClientChain | undefined;
  /** see `isGuest` in src/auth/remote-access.ts */
  readonly isGuest?: boolean;
}

/** The actions as the operator calls them, on the default cluster unless they name another. */
export type DataPlaneHandlers = {
  readonly [A in HsmSessionAction]: (params: HsmSessionParams<A>) => Promise<HsmSessionResults[A]>;
};

/** What the ENIs use of the data plane, which may be another daemon's. */
export type EniDataPlane = Pick<DataPlane, 'perform' | 'getUser'>;

/** The fields by which a request uses logins. */
interface LoginUse {
  readonly session?: string;
  readonly destination?: string;
  readonly sessionKey?: boolean;
}

const OPERATOR: LoginOwner = {
  name: 'operator',
  quotaGroup: 'operator',
  logins_max: LIMITS.cli_sessions_max,
};

/**
 * Applies the defaults of `cloudhsm-cli`, which the operator uses: it checks the availability of
 * new keys.
 */
function withCloudHsmDefaults<P>(action: HsmSessionAction, params: P): P {
  if (!isKeyCreation(action)) return params;
  const { availabilityCheck = true } = params as { availabilityCheck?: boolean };
  return { ...params, availabilityCheck };
}

/** Key names in the audit log are truncated to the length of a key reference. */
const REFERENCE_CHARS = 18;

/**
 * Runs actions of HSM users for all endpoints. A login belongs to the principal that created
 * it, or to the operator, and nobody else can use its token.
 */
export class ActionRunner<Action extends HsmSessionAction, C extends ServedCluster> {
  readonly #events: DataPlaneOptions['events'];
  readonly #findCluster: LoginContext<C>['findCluster'];
  protected readonly sessions: LoginSessions<C>;
  readonly #handlers: HsmSessionHandlers<Action>;

  constructor(
    context: LoginContext<C> & Pick<DataPlaneOptions, 'events'>,
    handlers: HsmSessionHandlers<Action>,
  ) {
    this.#events = context.events;
    this.#findCluster = context.findCluster;
    this.sessions = context.sessions;
    this.#handlers = handlers;
  }

  /**
   * Runs and audits an action that arrived at an ENI.
   * @throws KeyspanError ValidationException for invalid params, or any error from the action
   */
  async perform<A extends Action>(
    action: A,
    params: Readonly<Record<string, unknown>>,
    caller: EniCaller,
  ): Promise<HsmSessionResults[A]> {
    const { call } = caller;
    const begin = monotonic();
    try {
      const isUnnamed = isClusterAction(action) && params['cluster'] === undefined;
      const { cluster: own } = caller;
      const read = readParams(action, isUnnamed ? { ...params, cluster: own } : params);
      const { cluster = own } = read as { cluster?: string };
      if (action === 'ClusterActivate') this.#requireOwner(caller, cluster);
      const owner = toLoginOwner(caller, cluster);
      const result = await this.run({ action, params: read, call }, owner);
      this.#audit({ action, params, caller, begin });
      return result;
    } catch (error) {
      const answered = clientError(error);
      const code = answered instanceof KeyspanError ? answered.code : 'InternalFailure';
      this.#audit({ action, params, caller, begin }, code);
      throw answered;
    }
  }

  /** An activation needs no PIN, and makes its caller the cluster's admin. */
  #requireOwner({ principal, isGuest }: EniCaller, cluster: string): void {
    if (!isGuest || this.#findCluster(cluster).record.account === principal.account) return;
    const message = `${principal.arn} cannot activate ${cluster}, which is in another account.`;
    throw new KeyspanError('AccessDeniedException', message);
  }

  /** The HSM user of a login, as `cluster/user`; undefined for an unknown login. */
  getUser(login: unknown): string | undefined {
    return typeof login === 'string' ? this.sessions.getUser(login) : undefined;
  }

  /** Not async, because this runs thousands of times per second for signing. */
  protected run<A extends Action>(
    request: { readonly action: A; readonly params: HsmSessionParams<A>; readonly call: Call },
    owner: LoginOwner,
  ): Promise<HsmSessionResults[A]> {
    const { action, params, call } = request;
    const { session, destination, sessionKey } = params as LoginUse;
    for (const token of [session, destination]) {
      if (token === undefined) continue;
      const resuming = this.sessions.resume(token, owner, this.#findCluster);
      if (resuming) return resuming.then(() => this.run(request, owner));
      this.sessions.check(token, owner);
    }
    this.#requireAdmitted(action, params, owner);
    const work = (): Promise<HsmSessionResults[A]> =>
      this.#handlers[action](params, call, owner.chain);
    // session keys belong to this daemon's connection to an HSM
    if (session && sessionKey) return this.sessions.unshare(session).then(work);
    if (action !== 'UserLogin') return work();
    type Login = () => Promise<HsmSessionResults[A] & HsmSessionResults['UserLogin']>;
    const { password, mfa } = params as HsmSessionParams<'UserLogin'>;
    return this.sessions.admit(owner, work as Login).then(async (login) => {
      // a second factor is valid only once
      if (!mfa) await this.sessions.share(login.session, password);
      return login;
    });
  }

  /**
   * Applies the mutual TLS of each cluster that a request uses. The ENI's own check is not enough,
   * because a request can name another cluster, or come from the operator socket.
   * @throws KeyspanError HsmMtlsRequired
   */
  #requireAdmitted(action: HsmSessionAction, params: object, owner: LoginOwner): void {
    const { cluster, session, destination } = params as Record<string, string | undefined>;
    if (isClusterAction(action)) this.#findCluster(cluster).mtls.require(owner.chain);
    else if (session && action !== 'UserLogout') this.sessions.requireAdmitted(session, owner);
    // the client logged in to the destination on another connection
    if (destination !== undefined) this.sessions.requireAdmitted(destination);
  }

  #audit(
    line: {
      readonly action: HsmSessionAction;
      readonly params: Readonly<Record<string, unknown>>;
      readonly caller: EniCaller;
      readonly begin: number;
    },
    code?: ErrorCode,
  ): void {
    const { action, params, caller, begin } = line;
    const { requestId, servedBy, refusedBy, hsmMs, attempts } = caller.call;
    const { key } = params;
    this.#events.requestEvent({
      requestId,
      door: 'websocket',
      principal: caller.principal.arn,
      action,
      resource: typeof key === 'string' ? key.slice(0, REFERENCE_CHARS) : undefined,
      code,
      hsm: servedBy,
      refusedBy,
      latencyMs: monotonic() - begin,
      hsmMs,
      attempts,
      entry: caller.entry,
    });
  }
}

/** All actions of HSM users, on the daemon that makes the changes. */
export class DataPlane extends ActionRunner<HsmSessionAction, RunningCluster> {
  /** @param handlers replacements for the default handlers, for tests */
  constructor(options: DataPlaneOptions, handlers?: HsmSessionHandlers) {
    const shared = { ...options, sessions: options.sessions ?? new LoginSessions() };
    const own = handlers ?? {
      ...cliActions(shared),
      ...userActions(shared),
      ...quorumActions(shared),
      ...mtlsActions(shared),
      ...reportFipsRules(keyActions(shared), shared),
    };
    super(shared, options.rules ? applyClientRules(own, shared, options.rules) : own);
  }

  /** Returns the actions for the operator server, which validates their params. */
  operator(): DataPlaneHandlers {
    const actions = Object.keys(HSM_SESSION_ACTIONS) as HsmSessionAction[];
    const handlers = actions.map((action) => {
      const handler = (
        params: HsmSessionParams<typeof action>,
        sender?: Sender,
      ): Promise<unknown> => {
        const call = { ...newCall(), sender };
        return this.run({ action, params: withCloudHsmDefaults(action, params), call }, OPERATOR);
      };
      return [action, handler] as const;
    });
    return Object.fromEntries(handlers) as unknown as DataPlaneHandlers;
  }

  /**
   * The cluster and session behind one of the operator's logins.
   * @throws KeyspanError HsmNotLoggedIn
   */
  useOperatorLogin(login: string): ReturnType<LoginSessions['use']> {
    this.sessions.check(login, OPERATOR);
    return this.sessions.use(login);
  }
}

/**
 * Converts errors meant for the CLI into errors for clients. A lost HSM connection means that no
 * HSM is available.
 */
function clientError(error: unknown): unknown {
  if (isKeyspanError(error, 'KeyspanConnection')) {
    return unavailableError(classifyFailure(error), error);
  }
  // session keys are lost with their HSM
  if (isKeyspanError(error, 'VaultKeyMissing')) {
    return new KeyspanError('HsmKeyNotFound', error.message, { cause: error });
  }
  if (!isKeyspanError(error, 'KeyspanUsage')) return error;
  return new KeyspanError('ValidationException', error.message, { cause: error });
}

const toLoginOwner = ({ principal, chain }: EniCaller, cluster: string): LoginOwner => ({
  name: principal.arn,
  chain,
  quotaGroup: cluster,
  logins_max: LIMITS.cluster_logins_max,
});

function readParams<A extends HsmSessionAction>(action: A, params: unknown): HsmSessionParams<A> {
  const toError = (reason: string): Error =>
    new KeyspanError('ValidationException', `${action}: ${reason}`);
  return validate<unknown>(
    HSM_SESSION_ACTIONS[action].request,
    params,
    toError,
  ) as HsmSessionParams<A>;
}

const VAULT_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'VaultBusy',
  'VaultNotDurable',
  'VaultTimeout',
  'VaultUnavailable',
]);

/** Whether an error code is part of the data plane's public interface. */
export const isPublicDataPlaneCode = (code: ErrorCode): boolean =>
  code.startsWith('Hsm') || code === 'KeyspanRefused' || VAULT_CODES.has(code);

import { findTokenCluster } from '../../cluster/partitions/token-cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Events } from '../../audit/events.js';
import type { Call } from '../../core/call.js';
import { deadlineIn } from '../../core/deadline.js';
import type { ApplicationFaults } from '../../core/faults/application-faults.js';
import { newRequestId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { getFirstSession, type CloudHsmSettings } from '../../protocol/keyspan/cloudhsm-client.js';
import { getStockMechanisms } from '../../protocol/p11/mechanism.js';
import type { P11CkVersion } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';
import type { Program, ProgramRun } from '../../protocol/p11/frames.js';
import { P11_DIALECT, type P11Version } from '../../protocol/p11/wire.js';
import {
  newApplicationId,
  type ObservedApplication,
  type SoftHsmView,
} from '../observed-application.js';
import { SlotList } from '../slot-list.js';
import { TokenApplication, type TokenApplicationOptions } from '../softhsm/token-application.js';
import type { Catalogs } from '../../cluster/objects/catalog.js';
import { describeAsLibrary } from './cloudhsm/mechanism-rules.js';
import { fail } from './failure.js';
import type { FinalizedProcesses, FreshHandles } from './finalized-handles.js';
import { InputBudget } from './operations/hsm-stream.js';
import {
  isInFips,
  MECHANISMS,
  mechanismsFor,
  type MechanismInfo,
  type Profile,
} from '../../protocol/p11/mechanism-table.js';
import { P11Session } from './session.js';
import { TokenView, type P11User } from './token-view.js';

/** A PKCS #11 slot, which represents one cluster. */
export interface Slot {
  /** stable while the daemon runs */
  readonly id: number;
  readonly cluster: ServedCluster;
  /** user types whose last PIN was wrong; shared by all applications */
  readonly wrongPins: Set<P11User>;
}

/** A request, and what the daemon learned while it ran. */
export interface ObservedRequest extends P11Request {
  /** what the application got, if Keyspan did not answer the call itself */
  readonly rv?: number;
  /** the fault that was injected into it, for the trace */
  fault?: string | undefined;
  /** whether it is over the size limit, so that only its call and session are known */
  readonly isCut?: boolean | undefined;
  /** see `CALL_NOTE` */
  readonly notes?: number | undefined;
  /** see `TokenCall` */
  readonly wasUnanswered?: boolean | undefined;
  /** set for the JCE provider once a handler runs with a session and a login */
  hasStarted?: boolean;
  /** the HSM user who was logged in when the call's turn came */
  username?: string | undefined;
  /** its session, if a logout has detached that before the handler started */
  detachedSession?: P11Session;
  /** the context of its HSM requests, if it made any */
  hsmCall: Call | undefined;
}

/** The values of a reply, or the error that refused the call. */
export type CallResult =
  | { readonly values: readonly unknown[] }
  | { readonly values?: undefined; readonly error: unknown };

/** Is told about every call that the daemon answers. */
export interface CallObserver {
  /** whether calls must pass through the daemon instead of going directly to an HSM */
  readonly needsEveryCall: boolean;
  /** Never throws, and never makes the application wait. */
  observe(application: ObservedApplication, request: ObservedRequest, result: CallResult): void;
}

export interface P11Options {
  readonly observer: CallObserver;
  /** one slot for each cluster that is active or changing its HSM type */
  readonly slots: () => readonly Slot[];
  readonly catalogs: Catalogs;
  readonly finalized: FinalizedProcesses;
  readonly faults?: ApplicationFaults | undefined;
  readonly events: Events;
  readonly log: Logger;
  /** Keyspan's version, as `major.minor…` */
  readonly version: string;
  readonly profile: Profile;
  /** set if the application uses a component of AWS's client layout */
  readonly cloudHsm?: CloudHsmSettings | undefined;
  /** whether the application is on this machine, and so can reach the HSMs' sockets directly */
  readonly isLocal: boolean;
  /** the IP address of an application that uses the TCP port */
  readonly peer?: string | undefined;
  /** set if the application is one too many, so that all its calls are refused */
  readonly isSurplus?: boolean | undefined;
  /** returns the crypto-user for a PIN that has no username */
  readonly defaultUser: (cluster: ServedCluster) => string | undefined;
  /** runs a user's change of their password, and stores the password if Keyspan shows it */
  readonly changePassword: (
    slot: Slot,
    user: { readonly username: string; readonly password: string },
    change: () => Promise<void>,
  ) => Promise<void>;
}

/** The state of one PKCS #11 application, which has one connection. */
export class Application implements ObservedApplication {
  readonly id = newApplicationId();
  readonly connectedMs = Date.now();
  /** known only if it uses Keyspan's module */
  program: Program | undefined;
  run: ProgramRun | undefined;
  /** set if its process has called C_Finalize before */
  freshHandles: FreshHandles | undefined;
  /** the request whose handler is starting; handlers use `call` before they first await */
  starting: ObservedRequest | undefined;
  readonly options: P11Options;
  readonly version: P11Version;
  readonly libraryVersion: P11CkVersion;
  /** answers the calls about slots and sessions in the `softhsm` profile */
  tokens: TokenApplication | undefined;
  /** answers C_GetSlotList in the other profiles */
  slotList = new SlotList();
  readonly budget = new InputBudget();
  readonly sessions = new Map<number, P11Session>();
  readonly #views = new Map<number, TokenView>();
  /** the views whose ended login is dropped once their calls have finished */
  readonly #dropping = new Set<TokenView>();
  #mechanisms: readonly MechanismInfo[] | undefined;
  #nextSession: number;
  isInitialized = false;
  /**
   * pending C_WaitForSlotEvent calls, which complete only when the application finalizes or
   * disconnects
   */
  readonly waiting = new Set<() => void>();

  constructor(options: P11Options, version: P11Version) {
    this.options = options;
    this.version = version;
    this.#nextSession = getFirstSession(options.cloudHsm?.slot ?? 1);
    const [major = 0, minor = 0] = options.version.split('.').map(Number);
    this.libraryVersion = { major, minor };
    this.tokens = this.#openTokens();
  }

  #openTokens(): TokenApplication | undefined {
    return this.options.profile === 'softhsm'
      ? new TokenApplication(this.#tokenOptions)
      : undefined;
  }

  get #tokenCluster(): Slot['cluster'] | undefined {
    return findTokenCluster(this.options.slots().map(({ cluster }) => cluster));
  }

  get #tokenOptions(): TokenApplicationOptions {
    return {
      partitions: () => this.#tokenCluster?.partitions,
      version: this.version,
      ownVersion: this.libraryVersion,
      isLocal: this.options.isLocal,
    };
  }

  get softHsm(): SoftHsmView | undefined {
    return this.tokens?.view;
  }

  /** Whether it would notice a new connection. SoftHSM2's slots last from C_Initialize on. */
  get hasState(): boolean {
    return this.sessions.size > 0 || (this.isInitialized && this.tokens !== undefined);
  }

  /** Whether it gets the rules of AWS's PKCS #11 library. The client's other components do not. */
  get isAwsLibrary(): boolean {
    const { profile, cloudHsm } = this.options;
    return profile === 'cloudhsm' && (cloudHsm?.component ?? 'pkcs11') === 'pkcs11';
  }

  /** @throws P11Failure SLOT_ID_INVALID */
  slot(id: number): Slot {
    const slot = this.options.slots().find((one) => one.id === id);
    if (!slot) throw fail('SLOT_ID_INVALID');
    return slot;
  }

  view(slot: Slot): TokenView {
    const known = this.#views.get(slot.id);
    if (known) return known;
    const isOwn = this.version === P11_DIALECT;
    const view = new TokenView(slot.cluster, this.options.catalogs, {
      hasStableHandles: isOwn,
      run: this.run,
      freshHandles: this.freshHandles,
      needsFreshHandles: () => this.options.faults?.drill?.hasFired === true,
      profile: this.options.profile,
      cloudHsm: this.options.cloudHsm,
    });
    this.#views.set(slot.id, view);
    return view;
  }

  /** The HSM mechanisms that this client's protocol version can carry. */
  get #offered(): readonly MechanismInfo[] {
    const { version } = this;
    const carried =
      version === P11_DIALECT ? new Set(MECHANISMS.keys()) : getStockMechanisms(version);
    return (this.#mechanisms ??= mechanismsFor(this.options.profile, carried));
  }

  /**
   * The mechanisms of a token.
   * @throws P11Failure SLOT_ID_INVALID
   */
  mechanismsAt(slot: number): readonly MechanismInfo[] {
    const isFips = this.slot(slot).cluster.record.mode === 'FIPS';
    if (this.isAwsLibrary) return this.#offered.map(describeAsLibrary);
    return isFips ? this.#offered.filter(isInFips) : this.#offered;
  }

  /** @throws P11Failure SESSION_HANDLE_INVALID */
  session(handle: number): P11Session {
    const session = this.starting?.detachedSession ?? this.sessions.get(handle);
    if (!session) throw fail('SESSION_HANDLE_INVALID');
    return session;
  }

  findCluster(session: number): string | undefined {
    return this.sessions.get(session)?.view.cluster.id;
  }

  isLoggedIn(session: number): boolean {
    return this.sessions.get(session)?.view.user !== undefined;
  }

  /** @throws P11Failure SESSION_COUNT */
  open(slot: Slot, isReadWrite: boolean): P11Session {
    if (this.sessions.size >= LIMITS.p11_sessions_max) throw fail('SESSION_COUNT');
    const handle = this.#nextSession;
    this.#nextSession += 1;
    const session = new P11Session({ handle, slot: slot.id, view: this.view(slot), isReadWrite });
    this.sessions.set(handle, session);
    return session;
  }

  listSessions(slot: number): P11Session[] {
    return [...this.sessions.values()].filter((one) => one.slot === slot);
  }

  /**
   * Closes a session and deletes its objects. Closing the last session on a token logs the user
   * out.
   */
  close(session: P11Session): void {
    session.cancel();
    this.sessions.delete(session.handle);
    const { view } = session;
    if (this.listSessions(session.slot).length === 0) return view.logout();
    for (const object of view.listSessionObjects(session.handle)) {
      view.forget(object.id);
      const call = this.call();
      const { session: clusterSession } = view;
      clusterSession
        .run('key-drop', { keyId: object.id }, call, object.id)
        .catch(() => undefined)
        .finally(() => clusterSession.sessionKeys.delete(object.id));
    }
  }

  /**
   * Leaves a token's login, sessions and objects to the calls that are under way, if there are any.
   * Later calls get copies of the sessions, without a login or operations.
   */
  detachRunningCalls(slot: number): void {
    const old = this.#views.get(slot);
    if (!old?.order.hasRunningCalls) return;
    const oldSessions = this.listSessions(slot);
    const view = old.detach();
    this.#views.set(slot, view);
    for (const { handle, isReadWrite, tail } of oldSessions) {
      const session = new P11Session({ handle, slot, view, isReadWrite });
      session.tail = tail;
      this.sessions.set(handle, session);
    }
    old.order.detachRunningCalls(() => {
      for (const session of oldSessions) session.cancel();
      old.close();
    });
  }

  /** Logs out of the clusters that have ended the login, as they do when a password changes. */
  dropEndedLogins(): void {
    for (const [slot, view] of this.#views) {
      if (!view.hasEndedLogin || this.#dropping.has(view)) continue;
      this.#dropping.add(view);
      void view.order.betweenCalls(() => {
        this.#dropping.delete(view);
        if (!view.hasEndedLogin || view.isDetached) return;
        for (const session of this.listSessions(slot)) session.cancel();
        view.logout();
        view.hasLostLogin = true;
      });
    }
  }

  /**
   * Closes all sessions, after C_Finalize or a disconnect. The calls that are under way keep their
   * login until they have finished, so that none of them takes effect only in part.
   */
  end(): void {
    for (const [slot, view] of this.#views) {
      const sessions = this.listSessions(slot);
      void view.order.betweenCalls(() => {
        for (const session of sessions) session.cancel();
        view.close();
      });
    }
    this.sessions.clear();
    this.#views.clear();
    this.slotList = new SlotList();
    this.tokens?.end();
    this.tokens = this.#openTokens();
    for (const wake of this.waiting) wake();
    this.waiting.clear();
    this.isInitialized = false;
  }

  call(timeoutMs: number = LIMITS.request_timeout_ms): Call {
    const call = { requestId: newRequestId(), deadline: deadlineIn(timeoutMs) };
    if (this.starting) this.starting.hsmCall = call;
    return call;
  }
}

import type { ClusterSession } from '../../cluster/sessions/cluster-session.js';
import { PublicSession, type OperationRunner } from '../../cluster/sessions/public-session.js';
import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { formatHex, parseHex } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKA, CKO } from '../../core/pkcs11.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { hasFlag, type ObjectClass } from '../../protocol/hsm/objects.js';
import {
  CKA_KEY_REFERENCE,
  type CloudHsmSettings,
} from '../../protocol/keyspan/cloudhsm-client.js';
import type { P11Value } from '../../protocol/p11/attributes.js';
import { KeyAvailability } from './availability.js';
import { CallOrder } from './call-order.js';
import {
  getAttribute,
  sameValue,
  supportsAttribute,
} from '../../cluster/objects/attribute-values.js';
import type { Catalog, Catalogs } from '../../cluster/objects/catalog.js';
import type { RuleSet } from '../../protocol/rules/cloudhsm-rules.js';
import { ATTRIBUTES_NOT_IN_CLOUDHSM, type Profile } from '../../protocol/p11/mechanism-table.js';
import { readAsLibrary } from './cloudhsm/attribute-reading.js';
import { selectRules } from './cloudhsm/refusal.js';
import { fail } from './failure.js';
import type { FreshHandles } from './finalized-handles.js';
import type { KnownObject, Unreadable } from '../../cluster/objects/known-object.js';
import type { ProgramRun } from '../../protocol/p11/frames.js';

/** The type of a logged-in user (CKU_USER, CKU_SO). */
export type P11User = 'user' | 'so';

interface Login {
  readonly user: P11User;
  readonly session: ClusterSession;
  readonly catalog: Catalog;
}

interface Placement {
  readonly isSession: boolean;
  readonly oneCopyIsEnough?: boolean;
  readonly hasQuotas: boolean;
}

interface ViewOptions {
  /** if true, a handle refers to the same object in every connection */
  readonly hasStableHandles: boolean;
  /** under the rule `saved-handle`, handles are stable only within this run */
  readonly run: ProgramRun | undefined;
  /** set if the process has called C_Finalize before */
  readonly freshHandles: FreshHandles | undefined;
  /** whether a handle from before C_Finalize is refused, as it is after a drill's failure */
  readonly needsFreshHandles: () => boolean;
  readonly profile: Profile;
  readonly cloudHsm: CloudHsmSettings | undefined;
}

/** the length of an AES-GCM IV that an HSM generates */
export const IV_BYTES = 12;
const IVS_AHEAD = 64;
const PIN_CHANGES = {
  concurrent: 1,
  waiting: LIMITS.p11_sessions_max,
  refusal: 'HsmBusy',
} as const;

/** One connection's view of a token: its login, objects and handles. */
export class TokenView {
  readonly cluster: ServedCluster;
  /** set if the application uses a component of AWS's client layout */
  readonly cloudHsm: CloudHsmSettings | undefined;
  /** those of CloudHSM's rules that this connection must follow */
  readonly rules: RuleSet;
  /** set if the application has the key availability check of AWS's library */
  readonly availability: KeyAvailability | undefined;
  /** whether the last login ended without the application's doing */
  hasLostLogin = false;
  /** whether it only serves the calls that were under way at a logout */
  isDetached = false;
  /** `loggedIn`, `logout` and `close` may run only between its calls */
  readonly order: CallOrder;
  /** one at a time, because each must check its old PIN against the result of the one before */
  readonly pinChanges: TaskQueue;
  readonly #options: ViewOptions;
  readonly #catalogs: Catalogs;
  readonly #public: PublicSession;
  readonly #publicCatalog: Catalog;
  #login: Login | undefined;
  /** session objects */
  readonly #sessionObjects = new Map<HsmKeyId, KnownObject>();
  readonly #handles = new Map<HsmKeyId, number>();
  readonly #ids = new Map<number, HsmKeyId>();
  /** stable handles that stay invalid until the application finds their objects again */
  readonly #staleHandles: Set<number>;
  readonly #freshHandles: FreshHandles | undefined;
  readonly #needsFreshHandles: () => boolean;
  /** shared with detached views, whose calls can still return handles */
  readonly #numbering: { nextHandle: number };
  /** random bytes for IVs */
  #ivs: Uint8Array = new Uint8Array(0);
  readonly #hasStableHandles: boolean;
  readonly #handleOffset: number;
  /** the attributes that the profile does not have */
  readonly #hidden: ReadonlySet<number> | undefined;
  readonly #getAttribute: typeof getAttribute;
  static #turn = 0;
  /** the HSM that the application connects to directly, bypassing the daemon */
  #direct: HsmId | undefined;

  constructor(
    cluster: ServedCluster,
    catalogs: Catalogs,
    options: ViewOptions,
    previous?: TokenView,
  ) {
    const { hasStableHandles, cloudHsm } = options;
    this.#options = options;
    this.order = previous?.order ?? new CallOrder();
    this.pinChanges = previous?.pinChanges ?? new TaskQueue(PIN_CHANGES);
    this.#numbering = previous ? previous.#numbering : { nextHandle: 1 };
    this.#staleHandles = new Set(previous ? previous.#staleHandles : []);
    this.cloudHsm = cloudHsm;
    if (cloudHsm?.keyAvailabilityCheck) {
      this.availability = previous?.availability ?? new KeyAvailability(cluster, cloudHsm);
    }
    this.cluster = cluster;
    this.#hasStableHandles = hasStableHandles;
    this.#freshHandles = this.#hasReferences ? undefined : options.freshHandles;
    this.#needsFreshHandles = options.needsFreshHandles;
    this.rules = selectRules(options, cluster.record.mode);
    this.#handleOffset = this.rules.has('saved-handle') ? (options.run?.id ?? 0) : 0;
    this.#getAttribute = this.rules.has('read-attribute') ? readAsLibrary : getAttribute;
    if (options.profile === 'cloudhsm') this.#hidden = ATTRIBUTES_NOT_IN_CLOUDHSM;
    this.#catalogs = catalogs;
    this.#public = new PublicSession(
      () => cluster.members,
      (key) => cluster.missingCopies.hsmsWithout(key),
    );
    this.#publicCatalog = catalogs.open(cluster.id, undefined);
  }

  get user(): P11User | undefined {
    return this.#login?.user;
  }

  get username(): string | undefined {
    return this.#login?.session.username;
  }

  /** Whether the cluster has ended a login that this view still holds. */
  get hasEndedLogin(): boolean {
    return this.#login?.session.isLoggedOut === true;
  }

  /** @throws P11Failure USER_NOT_LOGGED_IN */
  get session(): ClusterSession {
    if (!this.#login) throw fail('USER_NOT_LOGGED_IN');
    return this.#login.session;
  }

  /** The logged-in session, or the public session if nobody is logged in. */
  get runner(): OperationRunner {
    return this.#login?.session ?? this.#public;
  }

  /**
   * Picks the HSM that the application may contact directly to use a key. The same HSM is kept for
   * all keys, because the application holds only one direct connection. Applications are assigned
   * round-robin to spread the load.
   */
  directHsm(key: HsmKeyId): HsmId | undefined {
    const isHere = (id: HsmId): boolean => this.cluster.member(id).supervisor.isFar !== true;
    const holders = this.session.hsmsWith(key).filter(isHere);
    if (this.#direct === undefined || !holders.includes(this.#direct)) {
      TokenView.#turn += 1;
      this.#direct = holders[TokenView.#turn % holders.length];
    }
    return this.#direct;
  }

  /** Returns a new HSM-generated IV for AES-GCM. IVs are fetched in batches. */
  async newIv(call: Call): Promise<Uint8Array> {
    if (this.#ivs.length < IV_BYTES) {
      this.#ivs = (await this.runner.run('random', { length: IVS_AHEAD * IV_BYTES }, call)).data;
    }
    const iv = this.#ivs.subarray(0, IV_BYTES);
    this.#ivs = this.#ivs.subarray(IV_BYTES);
    return iv;
  }

  get #catalog(): Catalog {
    return this.#login?.catalog ?? this.#publicCatalog;
  }

  loggedIn(user: P11User, session: ClusterSession): void {
    // an admin sees only public objects
    const name = user === 'user' ? session.username : undefined;
    const catalog = this.#catalogs.open(this.cluster.id, name);
    this.#login = { user, session, catalog };
    this.hasLostLogin = false;
  }

  /** Invalidates all handles and drops session objects. */
  logout(): void {
    const login = this.#login;
    this.hasLostLogin = false;
    if (!login) return;
    this.#login = undefined;
    this.#sessionObjects.clear();
    this.#handles.clear();
    this.#ids.clear();
    const { user, session } = login;
    this.#catalogs.close(this.cluster.id, user === 'user' ? session.username : undefined);
    this.cluster.logout(session);
  }

  /**
   * Keeps the current handles from outliving the next logout, as a drill demands of every library.
   * The JCE provider and the OpenSSL engine are exempt, because their users never see a handle.
   */
  expireHandles(which: 'all' | 'private'): void {
    if (this.#hasReferences) return;
    for (const [handle, id] of this.#ids) {
      const object = this.object(id);
      // CloudHSM's public keys are private objects, but those of other libraries are not
      const isPrivate =
        object &&
        getAttribute(object, CKA.PRIVATE) === true &&
        getAttribute(object, CKA.CLASS) !== CKO.PUBLIC_KEY;
      if (which === 'all' || isPrivate) this.#staleHandles.add(handle);
    }
  }

  /** Returns a view without a login, which takes the place of this one. */
  detach(): TokenView {
    this.isDetached = true;
    return new TokenView(this.cluster, this.#catalogs, this.#options, this);
  }

  close(): void {
    this.logout();
    this.#catalogs.close(this.cluster.id, undefined);
  }

  /**
   * Updates the cached objects.
   * @returns undefined if they are up to date
   */
  refresh(call: Call): Promise<void> | undefined {
    const waiting = this.availability?.waitForHsms(call);
    if (waiting) return waiting.then(() => this.#refreshCatalog(call));
    return this.#refreshCatalog(call);
  }

  #refreshCatalog(call: Call): Promise<void> | undefined {
    this.cluster.requireCurrent();
    // other applications share the catalog, so it is read only as the user whom it belongs to
    const reader = this.#login?.user === 'user' ? this.#login.session : this.#public;
    return this.#catalog.refresh((ids, own) => this.cluster.objects.find(reader, ids, own), call);
  }

  /** AWS's library has certificates only if certificate storage is enabled. */
  offers(kind: ObjectClass): boolean {
    return kind !== 'certificate' || !this.rules.has('certificate-storage');
  }

  /**
   * Decides where a new object is kept.
   * @throws P11Failure FUNCTION_FAILED if a key would fail the key availability check
   */
  place(as: { readonly isToken: boolean; readonly isKey?: boolean }): Placement {
    const { isToken, isKey = true } = as;
    if (isToken && isKey) this.availability?.requireRoomForKey();
    const isUnchecked = this.cloudHsm?.keyAvailabilityCheck === false;
    const hasQuotas = this.rules.has(isKey ? 'key-count' : 'certificate-count');
    return { isSession: !isToken, hasQuotas, ...(isUnchecked && { oneCopyIsEnough: true }) };
  }

  /**
   * Reads a session object from its HSM.
   * @returns undefined if it no longer exists
   */
  async readSessionObject(id: HsmKeyId, call: Call): Promise<KeyInfo | undefined> {
    const [info] = await this.cluster.objects.find(this.session, [id], call);
    return info;
  }

  /**
   * Marks objects that this connection changed as stale, without waiting for the ledger to report
   * the change.
   */
  changed(...ids: readonly HsmKeyId[]): void {
    this.#catalog.changed(ids);
  }

  /** Adds or replaces a session object. */
  keep(object: KnownObject): void {
    this.#sessionObjects.set(object.id, object);
  }

  forget(id: HsmKeyId): void {
    this.#sessionObjects.delete(id);
    const handle = this.#handles.get(id);
    if (handle === undefined) return;
    this.#handles.delete(id);
    this.#ids.delete(handle);
  }

  /** Lists the session objects of one session, or of all sessions. */
  listSessionObjects(session?: number): KnownObject[] {
    const all = [...this.#sessionObjects.values()];
    return session === undefined ? all : all.filter((one) => one.session === session);
  }

  /**
   * Returns the handle of an object. Handles either count up from 1 within this connection, or are
   * derived from the object's id. They are never reused, so an old handle cannot refer to a
   * different object.
   */
  getHandle(id: HsmKeyId): number {
    const handle = this.#assignHandle(id);
    this.#freshHandles?.add(handle);
    return handle;
  }

  #assignHandle(id: HsmKeyId): number {
    const known = this.#handles.get(id);
    if (known !== undefined) return known;
    const lasting = this.#hasStableHandles ? stableHandle(id, this.#handleOffset) : 0;
    const handle = lasting === 0 || this.#ids.has(lasting) ? this.#numbering.nextHandle : lasting;
    this.#numbering.nextHandle += 1;
    this.#handles.set(id, handle);
    this.#ids.set(handle, id);
    this.#staleHandles.delete(handle);
    return handle;
  }

  /** @returns undefined for an unknown or invisible object */
  objectAt(handle: number): KnownObject | undefined {
    if (this.#freshHandles?.lacks(handle) && this.#needsFreshHandles()) return undefined;
    const id = this.#ids.get(handle);
    if (id !== undefined) return this.object(id);
    return this.#hasStableHandles && !this.#staleHandles.has(handle)
      ? this.#findByStableHandle(handle)
      : undefined;
  }

  /**
   * Finds an object by a handle that the application obtained in an earlier connection or login.
   */
  #findByStableHandle(handle: number): KnownObject | undefined {
    for (const object of this.#candidates(new Map())) {
      if (stableHandle(object.id, this.#handleOffset) === handle)
        return this.objectAt(this.#assignHandle(object.id));
    }
    return undefined;
  }

  countTokenObjects(of: ObjectClass): number {
    const all = [...this.#catalog.candidates(new Map())];
    return all.filter(({ info }) => info.object.class === of).length;
  }

  object(id: HsmKeyId): KnownObject | undefined {
    return this.#sessionObjects.get(id) ?? this.#catalog.get(id);
  }

  /** Like `getAttribute`, with the rules of this connection's component. */
  attribute(object: KnownObject, type: number): P11Value | Unreadable {
    if (type === CKA_KEY_REFERENCE && this.#hasReferences && object.isKey)
      return parseHex(object.info.object.reference.slice('0x'.length));
    return this.#hidden?.has(type) ? 'absent' : this.#getAttribute(object, type);
  }

  /** Whether an object of this kind can have the attribute in this connection's profile. */
  supports(object: KnownObject, type: number): boolean {
    return !this.#hidden?.has(type) && supportsAttribute(object, type);
  }

  get #hasReferences(): boolean {
    return this.cloudHsm !== undefined && this.cloudHsm.component !== 'pkcs11';
  }

  /**
   * Finds the objects that have these attribute values. `undecided` lists those that can only be
   * matched after their content is read from an HSM.
   */
  find(values: ReadonlyMap<number, P11Value>): { found: KnownObject[]; undecided: KnownObject[] } {
    const found: KnownObject[] = [];
    const undecided: KnownObject[] = [];
    for (const object of this.#candidates(values)) {
      const verdict = this.offers(object.info.object.class) ? this.#matches(object, values) : 'no';
      if (verdict === 'yes') found.push(object);
      else if (verdict === 'content') undecided.push(object);
    }
    return { found, undecided };
  }

  *#candidates(values: ReadonlyMap<number, P11Value>): Generator<KnownObject> {
    const reference = this.#hasReferences && values.get(CKA_KEY_REFERENCE);
    if (reference instanceof Uint8Array) {
      const key = this.#catalog.withReference(`0x${formatHex(reference)}`);
      if (key) yield key;
    } else yield* this.#catalog.candidates(values);
    for (const object of this.#sessionObjects.values()) {
      // session objects are lost with their HSM
      if (this.#login?.session.hasSessionKey(object.id)) yield object;
    }
  }

  #matches(object: KnownObject, values: ReadonlyMap<number, P11Value>): 'yes' | 'no' | 'content' {
    let verdict: 'yes' | 'content' = 'yes';
    for (const [type, wanted] of values) {
      const value = this.attribute(object, type);
      if (value === 'content') verdict = 'content';
      else if (typeof value === 'string' || !sameValue(value, wanted)) return 'no';
    }
    return verdict;
  }

  static isPrivate({ info }: KnownObject): boolean {
    return hasFlag(info.object.flags, 'private');
  }
}

const STABLE_HANDLE_DIGITS = 13;

/** The first 52 bits of the id, as many as a number can hold, plus an offset. */
const stableHandle = (id: HsmKeyId, offset: number): number =>
  (Number.parseInt(id.slice(0, STABLE_HANDLE_DIGITS), 16) + offset) % 16 ** STABLE_HANDLE_DIGITS;

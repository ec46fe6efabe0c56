import type { Mount } from '../../cluster/partitions/mount.js';
import { hsmCrashed, type Partition } from '../../cluster/partitions/partition.js';
import { LIMITS } from '../../core/limits.js';
import { CKR, CKU } from '../../core/pkcs11.js';
import { TOKEN_FILE, type CallOutcome } from '../../protocol/hsm/partition-frames.js';
import { findOperation, type P11Args, type P11ReplyValue } from '../../protocol/p11/calls.js';
import { findParameterKey, mayWrite, type RelayedCall } from '../../protocol/p11/relayed-calls.js';
import type { P11Version } from '../../protocol/p11/wire.js';
import { P11Failure, fail } from '../failure.js';
import { encodeCall, encodeEnding } from './encode-call.js';
import { byFile, ObjectHandles } from './object-handles.js';
import { countBytes, measureObjects, type ObjectSize } from './object-sizes.js';
import { blameKeyspan } from './own-refusals.js';
import { TokenInstance } from './token-instance.js';
import { TokenLogin } from './token-login.js';
import { RelayedSession, type ReplayBudget, type TokenCall } from './token-session.js';

const KEY_INIT = /^C_(?:Encrypt|Decrypt|Sign|Verify)Init$/;

export type TokenSession = RelayedSession<TokenClient>;

/** The state that all TokenClients of one application share. */
export interface ClientContext {
  readonly version: P11Version;
  readonly newHandle: () => number;
  readonly budget: ReplayBudget;
}

/** A call to be relayed to a SoftHSM2 instance. */
interface Relay {
  readonly session: TokenSession;
  readonly request: TokenCall;
  readonly effect: RelayedCall['effect'];
  /** the application's handles of the objects among the arguments */
  readonly objects: readonly number[];
  readonly writes: boolean;
  /** the sizes that the objects which it creates or changes will have */
  readonly sizes: readonly ObjectSize[];
}

/** One application's use of one token: its sessions, its login and its handles. */
export class TokenClient {
  readonly partition: Partition;
  readonly sessions = new Set<TokenSession>();
  readonly login: TokenLogin;
  readonly objects: ObjectHandles;
  readonly #context: ClientContext;
  readonly #incarnation: number;
  #instance: TokenInstance | undefined;
  #starting: Promise<TokenInstance> | undefined;
  #release: (() => void) | undefined;
  /** the mount whose HSM the application was last permitted to call directly */
  #direct: Mount | undefined;
  /** what the running calls may add to the session objects */
  #reservedBytes = 0;

  constructor(partition: Partition, context: ClientContext) {
    this.partition = partition;
    this.#context = context;
    this.#incarnation = partition.incarnation;
    this.login = new TokenLogin(partition);
    this.objects = new ObjectHandles(context.newHandle);
  }

  /** Whether the token was reinitialized or deleted, which invalidates this client's sessions. */
  get isOver(): boolean {
    return this.#incarnation !== this.partition.incarnation || !this.partition.info;
  }

  open(request: TokenCall): Promise<TokenSession> {
    return this.partition.run('exclusive', async (mount) => {
      if (this.isOver) throw fail('DEVICE_REMOVED');
      try {
        const instance = await this.#enter(mount);
        const { rv, values } = await instance.call(request.body, [0]);
        if (rv !== CKR.OK) throw new P11Failure(rv);
        const { newHandle, budget } = this.#context;
        const opening = { body: Buffer.from(request.body), objects: [] };
        const parts = {
          handle: newHandle(),
          slot: request.args[0] as number,
          client: this,
          opening,
        };
        const session = new RelayedSession<TokenClient>(parts, budget);
        session.native = values[0] as number;
        this.sessions.add(session);
        this.#release ??= this.partition.hold();
        return session;
      } finally {
        if (this.sessions.size === 0) await this.#reset();
      }
    });
  }

  /**
   * Closes the given session, or all sessions if none is given. Succeeds even if no HSM is
   * available.
   */
  close(session?: TokenSession): Promise<void> {
    return this.partition.alone(async () => {
      for (const one of session ? [session] : [...this.sessions]) {
        one.endOperation();
        this.sessions.delete(one);
      }
      const instance = this.#instance;
      if (this.sessions.size === 0) return await this.#reset();
      if (!session || !instance?.mount.isOpen) return;
      const closing = instance.call(encodeCall('C_CloseSession'), [session.native]);
      this.objects.invalidate((await closing.catch(() => undefined))?.invalidated ?? []);
    });
  }

  /** Closing the last session logs the application out and invalidates all its object handles. */
  async #reset(): Promise<void> {
    await this.#stopInstance();
    this.login.end();
    this.objects.rebind([]);
    this.#release?.();
    this.#release = undefined;
  }

  async #stopInstance(): Promise<void> {
    const instance = this.#instance;
    this.#instance = undefined;
    await instance?.stop();
  }

  /**
   * Returns this client's instance on the given mount, starting a new one if there is none or the
   * previous one was lost.
   */
  #enter(mount: Mount): TokenInstance | Promise<TokenInstance> {
    if (this.#instance?.mount === mount) return this.#instance;
    return (this.#starting ??= TokenInstance.start(mount, this.#context.version, this)
      .then((instance) => (this.#instance = instance))
      .finally(() => (this.#starting = undefined)));
  }

  /** Relays a call to SoftHSM2, and commits any changes that it made. */
  relay(session: TokenSession, request: TokenCall, how: RelayedCall): Promise<P11ReplyValue[]> {
    const { call, args } = request;
    const { effect } = how;
    const objects = how.objects.map((position) => args[position] as number);
    const parameterKey = findParameterKey(call, args);
    if (parameterKey) objects.push(Number(parameterKey.readBigUInt64LE()));
    const writes = mayWrite(call, args, this.objects.isTokenObject(objects[0] ?? 0));
    const isExclusive = writes || effect === 'session' || call.startsWith('C_GenerateKey');
    const reading = call === 'C_FindObjectsInit' ? 'search' : 'shared';
    return this.partition.run(isExclusive ? 'exclusive' : reading, async (mount) => {
      this.#requireOpen(session);
      if (request.wasUnanswered) await this.#checkDirectCrash();
      if (this.#needsNewPins(request)) await this.#stopInstance();
      const instance = await this.#enter(mount);
      // without the security officer's login, SoftHSM2 would change the user's PIN instead
      if (call === 'C_SetPIN' && this.login.lostUser === CKU.SO) throw fail('USER_NOT_LOGGED_IN');
      const { sizes, bytes } = this.#measure(request, { effect, objects, writes });
      const relay = { session, request, effect, objects, writes, sizes };
      this.#reservedBytes += bytes;
      try {
        return this.#apply(relay, await this.#perform(instance, relay));
      } finally {
        this.#reservedBytes -= bytes;
      }
    });
  }

  /**
   * Finds how much a call may add to the session objects.
   * @throws P11Failure DEVICE_MEMORY if they would exceed their limit
   */
  #measure(
    request: TokenCall,
    { effect, objects: [first = 0], writes }: Pick<Relay, 'effect' | 'objects' | 'writes'>,
  ): { sizes: readonly ObjectSize[]; bytes: number } {
    const isChange = request.call === 'C_SetAttributeValue';
    if (effect !== 'create' && !isChange) return { sizes: [], bytes: 0 };
    const hasOriginal = isChange || request.call === 'C_CopyObject';
    const original = hasOriginal ? this.objects.getSize(first) : undefined;
    const sizes = measureObjects(request, original);
    // a call that writes to the token has the smaller limit of a token object
    if (writes) return { sizes, bytes: 0 };
    const replaced = isChange ? countBytes(original) : 0;
    const bytes = Math.max(
      0,
      sizes.reduce((sum, size) => sum + countBytes(size), -replaced),
    );
    const max = LIMITS.partition_session_objects_max_bytes;
    if (this.objects.sessionBytes + this.#reservedBytes + bytes <= max) return { sizes, bytes };
    throw fail('DEVICE_MEMORY', `an application's session objects hold at most ${max >> 20} MiB`);
  }

  /** Whether the application is logged in. If its HSM was lost, only a failover can tell. */
  async hasLogin(): Promise<boolean> {
    if (this.login.user !== undefined && !this.#instance?.mount.isOpen) {
      await this.partition.run('shared', async (mount) => {
        if (this.sessions.size > 0 && !this.isOver) await this.#enter(mount);
      });
    }
    return this.login.user !== undefined;
  }

  /** Ends the operation that the call with this id would have continued. */
  async endOperation(session: TokenSession, id: number): Promise<[]> {
    const call = findOperation(id);
    if (!call) return [];
    await this.partition.run('shared', async (mount) => {
      this.#requireOpen(session);
      const instance = await this.#enter(mount);
      const { isActive } = await instance.call(encodeEnding(call), [session.native]);
      if (!isActive) session.endOperation();
    });
    return [];
  }

  #requireOpen(session: TokenSession): void {
    if (this.isOver || !this.sessions.has(session)) throw fail('SESSION_HANDLE_INVALID');
  }

  /**
   * Fails the repetition of an unanswered direct call if its HSM has crashed, because that call may
   * have caused the crash.
   */
  async #checkDirectCrash(): Promise<void> {
    if (this.#direct?.isLost && (await this.#direct.hasCrashed())) throw hsmCrashed();
  }

  /**
   * Whether to restart the instance so that it sees a PIN set by another application. A restart
   * would lose the session objects, so it is done only when there are none and nobody is logged in.
   */
  #needsNewPins({ call }: TokenCall): boolean {
    if (call !== 'C_Login' && call !== 'C_SetPIN') return false;
    const hasState = this.login.user !== undefined || this.objects.hasSessionObjects;
    return this.#instance?.hasOldPins === true && !hasState;
  }

  async #perform(instance: TokenInstance, relay: Relay): Promise<CallOutcome> {
    const { session, request, effect, objects, writes } = relay;
    const { mount } = instance;
    const handles = [session.native, ...objects.map((one) => this.objects.toNative(one))];
    const file = request.call === 'C_GetAttributeValue' && this.objects.findFile(objects[0] ?? 0);
    const version = file && mount.files.get(file);
    if (version) return await instance.read(request, handles, version);
    const timeoutMs = effect === 'create' ? creationTimeoutMs(request.call) : undefined;
    try {
      const outcome = await (request.call === 'C_SetPIN'
        ? instance.setPin(request, handles, this.login)
        : instance.call(request.body, handles, { timeoutMs }));
      if (!outcome.changes) return outcome;
      const knowsPins = !instance.hasOldPins;
      const used = effect === 'create' ? objects : [];
      const sources = used.flatMap((handle) => this.objects.findFile(handle) ?? []);
      await this.partition.commit(mount, outcome.changes, sources);
      if (knowsPins) instance.pins = mount.files.get(TOKEN_FILE);
      return outcome;
    } catch (error) {
      // discard the working directory, which may no longer match the committed files
      if (writes) mount.close();
      throw error;
    }
  }

  /**
   * Updates the login, handles and session from the outcome of a call.
   * @returns the values of the reply
   */
  #apply(relay: Relay, outcome: CallOutcome): P11ReplyValue[] {
    const { session, request, effect, objects, sizes } = relay;
    const { rv, values, isActive, invalidated } = outcome;
    this.login.note(request, rv);
    if (invalidated) this.objects.invalidate(invalidated);
    if (isActive === false) session.endOperation();
    // SoftHSM2 leaves such a search active, and fails each C_FindObjects
    const hasFailed = request.call === 'C_FindObjectsInit' && rv === CKR.GENERAL_ERROR;
    if (hasFailed && isActive) session.found = 'failed';
    if (rv !== CKR.OK) throw new P11Failure(rv, blameKeyspan(request, rv));
    if (KEY_INIT.test(request.call)) session.lastInit = request;
    // a call that returned only a length has not advanced the operation
    const isStep = isActive === true && typeof values[0] !== 'number';
    const isContextLogin = request.call === 'C_Login' && request.args[1] === CKU.CONTEXT_SPECIFIC;
    if (isStep || isContextLogin) session.record(request.body, objects);
    const listed = effect === 'create' ? outcome.objects : outcome.objects?.toSorted(byFile);
    const handles = listed?.map((object) => this.objects.add(object));
    for (const [i, size] of sizes.entries())
      this.objects.setSize((handles ?? objects)[i] ?? 0, size);
    if (effect === 'create') return handles ?? [];
    // SoftHSM2 lists objects in handle order; sort by the application's handles, because another
    // instance would order them differently
    if (handles) session.found = handles.sort((a, b) => b - a);
    return values as P11ReplyValue[];
  }

  /**
   * Permits the application to send a repeated operation directly to the HSM, bypassing the daemon.
   */
  permitDirect(
    session: TokenSession,
    [, init, mechanism, handle]: P11Args<'C_DirectUse'>,
  ): Promise<[socket: string, ticket: string]> {
    return this.partition.run('shared', async (mount) => {
      this.#requireOpen(session);
      const instance = await this.#enter(mount);
      const key = this.objects.toNative(handle);
      const fields = { instance: instance.id, init, mechanism, handle, key };
      const { socket, ticket } = await mount.ask('partition-direct', fields);
      this.#direct = mount;
      return [socket, ticket];
    });
  }
}

const creationTimeoutMs = (call: string | undefined): number =>
  call?.startsWith('C_GenerateKey') ? LIMITS.work_timeout_ms : LIMITS.key_creation_timeout_ms;

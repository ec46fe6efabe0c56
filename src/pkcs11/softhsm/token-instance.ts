import type { CallOptions, Mount } from '../../cluster/partitions/mount.js';
import type { HsmKeyId } from '../../core/ids.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import { TOKEN_FILE, type CallOutcome } from '../../protocol/hsm/partition-frames.js';
import type { P11AttributeBuffer } from '../../protocol/p11/attributes.js';
import type { P11Args } from '../../protocol/p11/calls.js';
import type { P11Version } from '../../protocol/p11/wire.js';
import { P11Failure } from '../failure.js';
import { AttributeRun } from './attribute-run.js';
import { encodeCall, encodeLogin, encodePinChange } from './encode-call.js';
import type { ObjectHandles } from './object-handles.js';
import type { TokenLogin } from './token-login.js';
import type { RelayedSession, TokenCall } from './token-session.js';

/** shorter than any PIN can be */
const WRONG_PIN = Uint8Array.of(0);

/** The application's state in an instance, which must be restored when a new instance starts. */
export interface InstanceState {
  readonly sessions: ReadonlySet<RelayedSession>;
  readonly login: TokenLogin;
  readonly objects: ObjectHandles;
}

/** An application's private copy of SoftHSM2, running on the HSM that serves a token. */
export class TokenInstance {
  readonly mount: Mount;
  readonly id: number;
  /** the version of the token file from which this instance read the PINs */
  pins: HsmKeyId | undefined;
  readonly #version: P11Version;
  #run: AttributeRun | undefined;

  private constructor(mount: Mount, id: number, version: P11Version) {
    this.mount = mount;
    this.id = id;
    this.pins = mount.files.get(TOKEN_FILE);
    this.#version = version;
  }

  /**
   * Starts an instance, and restores the sessions, login, handles and operations of the previous
   * one.
   */
  static async start(
    mount: Mount,
    version: P11Version,
    state: InstanceState,
  ): Promise<TokenInstance> {
    const instance = await TokenInstance.#attach(mount, version);
    try {
      await instance.#restore(state);
      return instance;
    } catch (error) {
      await instance.stop();
      throw error;
    }
  }

  static async #attach(mount: Mount, version: P11Version): Promise<TokenInstance> {
    const { instance: id } = await mount.ask('partition-attach', { mount: mount.id });
    return new TokenInstance(mount, id, version);
  }

  /**
   * Whether the token file has changed since this instance read the PINs. SoftHSM2 reads them only
   * at startup.
   */
  get hasOldPins(): boolean {
    return this.pins !== this.mount.files.get(TOKEN_FILE);
  }

  /** @param handles the handles as this instance knows them: first the session, then the objects */
  call(body: Uint8Array, handles: readonly number[], options?: CallOptions): Promise<CallOutcome> {
    this.#run = undefined;
    return this.#send(body, handles, options);
  }

  /**
   * Makes a C_SetPIN, and checks its old PIN against the token's current PIN. SoftHSM2 alone would
   * check it against the PIN that it read at startup, and overwrite another application's change.
   */
  async setPin(
    { args, body }: TokenCall,
    handles: readonly number[],
    login: TokenLogin,
  ): Promise<CallOutcome> {
    const [, before, after] = args as P11Args<'C_SetPIN'>;
    if (!this.hasOldPins || !before || !after) return await this.call(body, handles);
    const isCurrent = await this.#isCurrentPin(login.user ?? CKU.USER, before);
    // SoftHSM2 also gets a call that must fail, because it may have another reason to refuse it
    const known = isCurrent ? (login.pin ?? before) : WRONG_PIN;
    const request = encodePinChange('C_SetPIN', [known, after]);
    return await this.call(request, handles).finally(() => request.fill(0));
  }

  /** Tries a PIN in a new instance, which reads the token file as it is now. */
  async #isCurrentPin(user: number, pin: Uint8Array): Promise<boolean> {
    const instance = await TokenInstance.#attach(this.mount, this.#version);
    const request = encodeLogin(user, pin);
    try {
      const flags = CKF.SERIAL_SESSION | CKF.RW_SESSION;
      const session = await instance.#open(
        encodeCall('C_OpenSession', (writer) => writer.u64(flags)),
      );
      return (await instance.call(request, [session])).rv === CKR.OK;
    } finally {
      request.fill(0);
      await instance.stop();
    }
  }

  /** Makes a C_GetAttributeValue of a token object whose file has this version. */
  async read(
    { args, body }: TokenCall,
    handles: readonly number[],
    version: string,
  ): Promise<CallOutcome> {
    const [, object = 0] = handles;
    if (this.#run?.handle !== object || this.#run.version !== version) {
      this.#run = new AttributeRun(object, version);
    }
    const send = (request: Uint8Array): Promise<CallOutcome> => this.#send(request, handles);
    return (await this.#run.answer(args[2] as P11AttributeBuffer[], send)) ?? (await send(body));
  }

  #send(body: Uint8Array, handles: readonly number[], options?: CallOptions): Promise<CallOutcome> {
    return this.mount.call({ instance: this.id, version: this.#version, body, handles }, options);
  }

  /** Stops the instance, which logs it out and revokes its direct access to keys. Never rejects. */
  async stop(): Promise<void> {
    if (!this.mount.isOpen) return;
    await this.mount.ask('partition-detach', { instance: this.id }).catch(() => undefined);
  }

  async #restore({ sessions, login, objects }: InstanceState): Promise<void> {
    const [first] = sessions;
    if (!first) return;
    await Promise.all([...sessions].map((session) => this.#reopen(session)));
    const request = login.encode();
    if (request) {
      const { rv } = await this.call(request, [first.native]).finally(() => request.fill(0));
      // the login fails if another application or a snapshot restore has changed the PIN
      if (rv !== CKR.OK) login.lose();
    }
    const listed = objects.hasTokenObjects
      ? await this.mount.ask('partition-objects', { instance: this.id })
      : undefined;
    objects.rebind(listed?.objects ?? []);
    for (const session of sessions) await this.#repeatOperation(session, objects);
  }

  async #reopen(session: RelayedSession): Promise<void> {
    session.native = await this.#open(session.opening.body);
  }

  /** Makes a C_OpenSession, and returns the session's handle in this instance. */
  async #open(request: Uint8Array): Promise<number> {
    const { rv, values } = await this.call(request, [0]);
    if (rv !== CKR.OK) throw new P11Failure(rv);
    return values[0] as number;
  }

  /**
   * Replays the session's active operation. If its key no longer exists, the operation is aborted,
   * because it would otherwise continue in the wrong state.
   */
  async #repeatOperation(session: RelayedSession, objects: ObjectHandles): Promise<void> {
    for (const step of session.operation) {
      const handles = [session.native, ...step.objects.map((one) => objects.toNative(one))];
      if ((await this.call(step.body, handles)).rv === CKR.OK) continue;
      const { native } = session;
      await this.#reopen(session);
      await this.call(encodeCall('C_CloseSession'), [native]);
      return session.endOperation();
    }
  }
}

import type { Partition } from '../../cluster/partitions/partition.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import { encodeLogin } from './encode-call.js';
import type { TokenCall } from './token-session.js';

/**
 * An application's login to a token. The PIN is kept until logout, so that the login can be
 * repeated after a failover.
 */
export class TokenLogin {
  readonly #partition: Pick<Partition, 'wrongPinFlags'>;
  #login: { readonly user: number; readonly pin: Buffer } | undefined;
  #isLost = false;
  #lostUser: number | undefined;

  constructor(partition: Pick<Partition, 'wrongPinFlags'>) {
    this.#partition = partition;
  }

  /** CKU_SO or CKU_USER; undefined if nobody is logged in */
  get user(): number | undefined {
    return this.#login?.user;
  }

  /** whether the last login ended without the application's doing */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** CKU_SO or CKU_USER, if that user's login could not be repeated */
  get lostUser(): number | undefined {
    return this.#lostUser;
  }

  /** the PIN that the application's instance has for the user who is logged in */
  get pin(): Uint8Array | undefined {
    return this.#login?.pin;
  }

  /** who is logged in, for the audit log */
  get principal(): string | undefined {
    return this.#login && (this.#login.user === CKU.SO ? 'token-so' : 'token-user');
  }

  /**
   * Encodes the request that repeats the login. It contains the PIN, so the caller must wipe it.
   */
  encode(): Buffer | undefined {
    return this.#login && encodeLogin(this.#login.user, this.#login.pin);
  }

  /** Updates the login and the wrong-PIN flags after SoftHSM2 has handled a call. */
  note({ call, args }: TokenCall, rv: number): void {
    const isDone = rv === CKR.OK;
    if (call === 'C_Login') {
      const [, type, pin] = args as [number, number, Uint8Array];
      const isContext = type === CKU.CONTEXT_SPECIFIC;
      this.#notePin(isContext ? this.user : type, rv);
      if (isDone && !isContext) this.#remember(type, pin);
    } else if (call === 'C_SetPIN') {
      this.#notePin(this.user, rv);
      if (isDone && this.#login) this.#remember(this.#login.user, args[2] as Uint8Array);
    } else if (call === 'C_InitPIN' && isDone) this.#notePin(CKU.USER, rv);
    else if (call === 'C_Logout' && isDone) this.end();
  }

  end(): void {
    this.#login?.pin.fill(0);
    this.#login = undefined;
    this.#isLost = false;
    this.#lostUser = undefined;
  }

  /** Ends a login that could not be repeated. */
  lose(): void {
    const { user } = this;
    this.end();
    this.#isLost = true;
    this.#lostUser = user;
  }

  #remember(user: number, pin: Uint8Array): void {
    this.end();
    this.#login = { user, pin: Buffer.from(pin) };
  }

  #notePin(user: number | undefined, rv: number): void {
    const flag = user === CKU.SO ? CKF.SO_PIN_COUNT_LOW : CKF.USER_PIN_COUNT_LOW;
    if (rv === CKR.PIN_INCORRECT) this.#partition.wrongPinFlags |= flag;
    if (rv === CKR.OK) this.#partition.wrongPinFlags &= ~flag;
  }
}

import { statfsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { assert } from '../../core/assert.js';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import { attempt, extractCkr, tokenError } from './ckr.js';
import {
  loadCryptoki,
  type Cryptoki,
  type Handle,
  type Mechanism,
  type NativeTemplate,
} from './cryptoki.js';
import type { Flusher } from './flusher.js';
import { GCM_IV_BYTES } from './mechanism.js';
import { SessionPool } from './session-pool.js';
import { countTokens, type ModuleProfile } from './softhsm.js';
import { hasFreeSpace } from '../../core/files/free-space.js';
import { requireHomeInPlace } from '../../core/files/home-guard.js';

export type { Handle } from './cryptoki.js';

export interface TokenOptions {
  readonly profile: ModuleProfile;
  /** a directory from `prepareTokenDirectory` */
  readonly directory: string;
}

export interface TokenInfo {
  /** whether the directory contains an initialised token */
  readonly initialized: boolean;
  /** 16 hex digits; empty without an initialised token */
  readonly serial: string;
  readonly label: string;
}

/** The module's CK_TOKEN_INFO about its device. */
export interface DeviceInfo {
  readonly vendor: string;
  readonly model: string;
  readonly hardware: { readonly major: number; readonly minor: number };
  readonly firmware: { readonly major: number; readonly minor: number };
}

/** A faster way to destroy token objects than the module's own. */
export interface ObjectRemover {
  /** Destroys a token object, or changes nothing and returns false. */
  remove(handle: Handle): boolean;
}

/** Token labels are padded to 32 bytes with blanks. */
const LABEL_BYTES = 32;
const IV_BLOCK_BYTES = 256 * GCM_IV_BYTES;

/**
 * This process's token. All threads share its handles and login, but each thread has its own Token,
 * with its own sessions.
 *
 * Session objects belong to the anchor session, which stays open until the Token is disposed.
 */
export class Token implements Disposable {
  readonly profile: ModuleProfile;
  readonly cryptoki: Cryptoki;
  /** sessions for operations; each runs one operation at a time */
  readonly sessions: SessionPool;
  readonly directory: string;
  /** called after this thread has written an object */
  afterWrite: (() => void) | undefined;
  /** undefined in a temporary installation, and in all threads but the main one */
  flusher: Flusher | undefined;
  /** undefined in all threads but the main one */
  remover: ObjectRemover | undefined;
  /** whether this Token initialised the module, and must finalise it */
  readonly #owner: boolean;
  #slot: Handle | undefined;
  #anchor: Handle | undefined;
  #ivBlock: Buffer = Buffer.alloc(0);
  /** the next unused byte of #ivBlock */
  #ivNext = 0;

  private constructor(cryptoki: Cryptoki, options: TokenOptions & { owner: boolean }) {
    this.cryptoki = cryptoki;
    this.profile = options.profile;
    this.directory = options.directory;
    this.#owner = options.owner;
    this.sessions = new SessionPool(cryptoki, () => this.#initializedSlot());
  }

  /**
   * Loads and initialises the module for a token's directory. The process can use no other
   * directory until the Token is disposed.
   * @throws KeyspanError KeyspanConfig when the library cannot be loaded, HsmDeviceError
   */
  static open(options: TokenOptions): Token {
    const { variable, file } = options.profile.configuration;
    process.env[variable] = join(resolve(options.directory), file);
    const cryptoki = loadCryptoki(options.profile.library);
    return new Token(cryptoki, { ...options, owner: initialize(cryptoki) });
  }

  /**
   * A Token for another thread of a process that has opened the token. It shares the login, and
   * disposing it does not finalise the module.
   * @throws KeyspanError HsmPhase when the module is not initialised in this process
   */
  static attach(options: TokenOptions): Token {
    const cryptoki = loadCryptoki(options.profile.library);
    try {
      cryptoki.C_GetInfo();
    } catch (error) {
      if (extractCkr(error) !== CKR.CRYPTOKI_NOT_INITIALIZED) throw tokenError(error, 'C_GetInfo');
      throw new KeyspanError('HsmPhase', 'no thread of this process has opened the token');
    }
    return new Token(cryptoki, { ...options, owner: false });
  }

  /**
   * Describes the token in the directory.
   * @throws KeyspanError HsmDeviceError when the module failed to load a token of the directory
   */
  get info(): TokenInfo {
    const slots = this.#initializedSlots();
    const folders = countTokens(this.directory);
    if (slots.length !== folders || slots.length > 1) {
      throw new KeyspanError(
        'HsmDeviceError',
        `the module loaded ${slots.length} tokens, but the directory contains ${folders}`,
      );
    }
    const [slot] = slots;
    if (!slot) return { initialized: false, serial: '', label: '' };
    const info = attempt('C_GetTokenInfo', () => this.cryptoki.C_GetTokenInfo(slot));
    return { initialized: true, serial: info.serialNumber.trim(), label: info.label.trim() };
  }

  /** @throws KeyspanError HsmPhase without an initialised token; HsmDeviceError */
  get device(): DeviceInfo {
    const slot = this.#initializedSlot();
    const info = attempt('C_GetTokenInfo', () => this.cryptoki.C_GetTokenInfo(slot));
    return {
      vendor: info.manufacturerID.trim(),
      model: info.model.trim(),
      hardware: info.hardwareVersion,
      firmware: info.firmwareVersion,
    };
  }

  /**
   * Initialises the directory's token.
   * @param o `label` is up to 32 bytes; the PINs must be printable ASCII, since the binding takes
   * strings
   */
  initialize(o: { label: string; soPin: Uint8Array; userPin: Uint8Array }): { serial: string } {
    if (this.info.initialized)
      throw new KeyspanError('HsmPhase', 'the token is already initialised');
    const label = o.label.padEnd(LABEL_BYTES);
    assert(Buffer.byteLength(label) === LABEL_BYTES, 'a token label is up to 32 bytes of ASCII');
    const [empty] = attempt('C_GetSlotList', () => this.cryptoki.C_GetSlotList(true));
    if (!empty) throw new KeyspanError('HsmDeviceError', 'the module has no free slot');
    attempt('C_InitToken', () => this.cryptoki.C_InitToken(empty, pinText(o.soPin), label));
    this.loginOfficer(o.soPin);
    try {
      attempt('C_InitPIN', () => this.cryptoki.C_InitPIN(this.anchor, pinText(o.userPin)));
    } finally {
      this.logout();
    }
    return { serial: this.info.serial };
  }

  /** The session that stays open, keeps the login and owns session objects. */
  get anchor(): Handle {
    this.#anchor ??= attempt('C_OpenSession', () =>
      this.cryptoki.C_OpenSession(this.#initializedSlot(), CKF.SERIAL_SESSION | CKF.RW_SESSION),
    );
    return this.#anchor;
  }

  /** Logs in the token's user, after logging out the officer. */
  loginUser(pin: Uint8Array): void {
    this.#login(CKU.USER, pin);
  }

  /**
   * Logs in the token's officer, after logging out the user, which destroys private session
   * objects.
   */
  loginOfficer(pin: Uint8Array): void {
    this.#login(CKU.SO, pin);
  }

  /** Logs out, which destroys private session objects. */
  logout(): void {
    try {
      this.cryptoki.C_Logout(this.anchor);
    } catch (error) {
      if (extractCkr(error) !== CKR.USER_NOT_LOGGED_IN) throw tokenError(error, 'C_Logout');
    }
  }

  /** 1 to LIMITS.hsm_random_max_bytes random bytes from the token. */
  random(length: number): Buffer {
    if (!Number.isInteger(length) || length < 1 || length > LIMITS.hsm_random_max_bytes) {
      throw new KeyspanError('HsmBadFrame', 'the number of random bytes is out of range');
    }
    // use the buffer pool, because V8 is slow to free small buffers that have their own memory
    return this.#fillRandom(Buffer.allocUnsafe(length));
  }

  /** Returns a new IV: 12 random bytes from the token, which are fetched in blocks. */
  iv(): Buffer {
    if (this.#ivNext >= this.#ivBlock.length) {
      // allocate a new block, because callers may still hold IVs from the old one
      this.#ivBlock = this.#fillRandom(Buffer.alloc(IV_BLOCK_BYTES));
      this.#ivNext = 0;
    }
    const start = this.#ivNext;
    this.#ivNext = start + GCM_IV_BYTES;
    return this.#ivBlock.subarray(start, this.#ivNext);
  }

  /**
   * Writes an object to the token. Checks the disk's free space before and after.
   * @throws KeyspanError HsmDeviceError when the disk may be too full for the object
   */
  write(create: () => Handle): Handle {
    requireHomeInPlace('HsmDeviceError');
    this.#requireSpace();
    const created = create();
    try {
      this.#requireSpace();
    } catch (error) {
      this.destroy(created);
      throw error;
    }
    this.afterWrite?.();
    return created;
  }

  #requireSpace(): void {
    if (hasFreeSpace(statfsSync(this.directory))) return;
    const detail = toUnavailableDetail('disk-full');
    throw new KeyspanError('HsmDeviceError', 'the disk of the token is full', { detail });
  }

  /** Creates an object in the anchor session. Wrap the call in `write` for a token object. */
  create(template: NativeTemplate): Handle {
    return attempt('C_CreateObject', () => this.cryptoki.C_CreateObject(this.anchor, template));
  }

  /** Generates a secret key in the anchor session. */
  generateKey(mechanism: Mechanism, template: NativeTemplate): Handle {
    return attempt('C_GenerateKey', () =>
      this.cryptoki.C_GenerateKey(this.anchor, mechanism, template),
    );
  }

  /** Copies an object in the anchor session, with the attributes in `changes`. */
  copy(handle: Handle, changes: NativeTemplate): Handle {
    return attempt('C_CopyObject', () => this.cryptoki.C_CopyObject(this.anchor, handle, changes));
  }

  /** Destroys a token object or a session object. */
  destroy(handle: Handle): void {
    attempt('C_DestroyObject', () => this.cryptoki.C_DestroyObject(this.anchor, asBuffer(handle)));
  }

  /**
   * Closes this Token's sessions. The Token that opened the module finalises it, for all threads.
   */
  [Symbol.dispose](): void {
    this.sessions.close();
    const anchor = this.#anchor;
    this.#anchor = undefined;
    if (anchor) attempt('C_CloseSession', () => this.cryptoki.C_CloseSession(anchor));
    if (this.#owner) attempt('C_Finalize', () => this.cryptoki.C_Finalize());
  }

  #fillRandom(bytes: Buffer): Buffer {
    return attempt('C_GenerateRandom', () => this.cryptoki.C_GenerateRandom(this.anchor, bytes));
  }

  #login(user: number, pin: Uint8Array): void {
    const login = (): void => this.cryptoki.C_Login(this.anchor, user, pinText(pin));
    try {
      login();
    } catch (error) {
      const ckr = extractCkr(error);
      if (ckr === CKR.USER_ALREADY_LOGGED_IN) return;
      if (ckr !== CKR.USER_ANOTHER_ALREADY_LOGGED_IN) throw tokenError(error, 'C_Login');
      this.logout();
      attempt('C_Login', login);
    }
  }

  #initializedSlot(): Handle {
    this.#slot ??= this.#initializedSlots()[0];
    if (!this.#slot) throw new KeyspanError('HsmPhase', 'the token is not initialised');
    return this.#slot;
  }

  #initializedSlots(): Handle[] {
    return attempt('C_GetSlotList', () =>
      this.cryptoki
        .C_GetSlotList(true)
        .filter((slot) => this.cryptoki.C_GetTokenInfo(slot).flags & CKF.TOKEN_INITIALIZED),
    );
  }
}

/** @returns whether this call initialised the module; false if another thread already had */
function initialize(cryptoki: Cryptoki): boolean {
  try {
    // without this flag SoftHSM does not lock, and crashes with threads
    cryptoki.C_Initialize({ flags: CKF.OS_LOCKING_OK });
    return true;
  } catch (error) {
    if (extractCkr(error) === CKR.CRYPTOKI_ALREADY_INITIALIZED) return false;
    throw tokenError(error, 'C_Initialize');
  }
}

function pinText(pin: Uint8Array): string {
  const text = asBuffer(pin).toString('latin1');
  assert(/^[\x20-\x7e]{4,255}$/.test(text), 'a PIN is 4 to 255 printable ASCII characters');
  return text;
}

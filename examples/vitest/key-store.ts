import { createHash } from 'node:crypto';
import p11 from 'pkcs11js';

export interface TokenSettings {
  readonly module: string;
  readonly pin: string;
}

/** The object identifier of the curve P-256, in DER. */
const P256 = Buffer.from('06082a8648ce3d030107', 'hex');
const ECDSA = { mechanism: p11.CKM_ECDSA };
const SIGNATURE_BYTES = 64;

const hash = (message: string): Buffer => createHash('sha256').update(message).digest();

/** Signing keys in the module's first token, by label. */
export class KeyStore {
  readonly #library = new p11.PKCS11();
  readonly #pin: string;
  #session: Buffer;

  constructor({ module, pin }: TokenSettings) {
    this.#pin = pin;
    this.#library.load(module);
    this.#library.C_Initialize();
    this.#session = this.#logIn();
  }

  create(label: string): void {
    const stored = [
      { type: p11.CKA_TOKEN, value: true },
      { type: p11.CKA_LABEL, value: label },
    ];
    this.#library.C_GenerateKeyPair(
      this.#session,
      { mechanism: p11.CKM_EC_KEY_PAIR_GEN },
      [...stored, { type: p11.CKA_EC_PARAMS, value: P256 }, { type: p11.CKA_VERIFY, value: true }],
      [...stored, { type: p11.CKA_SIGN, value: true }],
    );
  }

  /** If the session is lost, it logs in again and retries once. */
  sign(label: string, message: string): Buffer {
    try {
      return this.#sign(label, message);
    } catch (error) {
      if ((error as p11.Pkcs11Error).code !== p11.CKR_SESSION_HANDLE_INVALID) throw error;
      this.#library.C_CloseAllSessions(this.#findSlot());
      this.#session = this.#logIn();
      return this.#sign(label, message);
    }
  }

  /** @throws Pkcs11Error CKR_SIGNATURE_INVALID */
  verify(label: string, message: string, signature: Buffer): void {
    this.#library.C_VerifyInit(this.#session, ECDSA, this.#findKey(label, p11.CKO_PUBLIC_KEY));
    this.#library.C_Verify(this.#session, hash(message), signature);
  }

  close(): void {
    this.#library.C_Finalize();
  }

  #sign(label: string, message: string): Buffer {
    this.#library.C_SignInit(this.#session, ECDSA, this.#findKey(label, p11.CKO_PRIVATE_KEY));
    return this.#library.C_Sign(this.#session, hash(message), Buffer.alloc(SIGNATURE_BYTES));
  }

  #findSlot(): Buffer {
    return this.#library.C_GetSlotList(true)[0];
  }

  #logIn(): Buffer {
    const flags = p11.CKF_SERIAL_SESSION | p11.CKF_RW_SESSION;
    const session = this.#library.C_OpenSession(this.#findSlot(), flags);
    this.#library.C_Login(session, p11.CKU_USER, this.#pin);
    return session;
  }

  #findKey(label: string, keyClass: number): Buffer {
    this.#library.C_FindObjectsInit(this.#session, [
      { type: p11.CKA_CLASS, value: keyClass },
      { type: p11.CKA_LABEL, value: label },
    ]);
    const [key] = this.#library.C_FindObjects(this.#session, 1);
    this.#library.C_FindObjectsFinal(this.#session);
    if (!key) throw new Error(`There is no key ${label}.`);
    return key;
  }
}

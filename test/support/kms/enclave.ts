import { X509Certificate, type KeyObject } from 'node:crypto';
import { attest, makeRoot } from '../../../src/cli/kms/attestation.js';
import { OpenSsl } from '../programs/openssl.js';
import { rsaPair } from '../cryptography/rsa-pair.js';

/**
 * An enclave with its own key, and the root CA under which its attestation documents are signed.
 */
export class Enclave implements Disposable {
  readonly root: X509Certificate;
  readonly publicKey: Buffer;
  readonly #rootPem: string;
  readonly #privateKey: KeyObject;
  readonly #openssl = new OpenSsl();

  private constructor(rootPem: string) {
    const { publicKey, privateKey } = rsaPair();
    this.#rootPem = rootPem;
    this.root = new X509Certificate(rootPem);
    this.publicKey = publicKey.export({ format: 'der', type: 'spki' });
    this.#privateKey = privateKey;
  }

  static async start(): Promise<Enclave> {
    return new Enclave(await makeRoot());
  }

  /** @param image PCR0 */
  document(image: Buffer = Buffer.alloc(48), publicKey = this.publicKey): Promise<Buffer> {
    const pcrs = { 0: image, 3: Buffer.alloc(48, 3) };
    return attest(this.#rootPem, { module_id: 'i-1-enc1', pcrs, public_key: publicKey });
  }

  /** Decrypts a CiphertextForRecipient with OpenSSL. */
  open(ciphertext: Uint8Array): Buffer {
    const key = this.#openssl.file(this.#privateKey.export({ format: 'pem', type: 'pkcs8' }));
    const file = this.#openssl.file(ciphertext);
    const how = ['-decrypt', '-binary', '-inform', 'DER'];
    return this.#openssl.run('cms', ...how, '-in', file, '-inkey', key);
  }

  [Symbol.dispose](): void {
    this.#openssl[Symbol.dispose]();
  }
}

import { createHmac, randomBytes } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { openChunk, sealChunk } from '../../../core/streams/chunked-gcm.js';

export const KEY_BYTES = 32;
const SALT_BYTES = 16;
const ONLY_CHUNK = { index: 0, last: true };

/**
 * A data key, a bucket key or a customer's key. It encrypts nothing itself: each file and each
 * value has a key derived from it. Disposing of it wipes it.
 */
export class SecretKey implements Disposable {
  readonly bytes: Uint8Array;

  /** @param bytes 32 bytes; the instance takes ownership */
  constructor(bytes: Uint8Array = randomBytes(KEY_BYTES)) {
    this.bytes = bytes;
  }

  copy(): SecretKey {
    return new SecretKey(Uint8Array.from(this.bytes));
  }

  /** A file's key depends on its name, so that no file can take the place of another. */
  deriveFileKey(name: string): SecretKey {
    return this.#derive('file', name);
  }

  /** Encrypts a small value, which can only be decrypted for the same purpose. */
  seal(purpose: string, plaintext: Uint8Array): Buffer {
    const salt = randomBytes(SALT_BYTES);
    using key = this.#derive('value', salt, purpose);
    return Buffer.concat([salt, ...sealChunk(key.bytes, ONLY_CHUNK, plaintext)]);
  }

  /** @throws KeyspanError KeyspanFileFormat */
  open(purpose: string, sealed: Uint8Array): Buffer {
    using key = this.#derive('value', sealed.subarray(0, SALT_BYTES), purpose);
    return openChunk(key.bytes, ONLY_CHUNK, sealed.subarray(SALT_BYTES));
  }

  [Symbol.dispose](): void {
    wipe(this.bytes);
  }

  #derive(kind: 'file' | 'value', ...inputs: readonly (string | Uint8Array)[]): SecretKey {
    const hmac = createHmac('sha256', this.bytes).update(`keyspan s3 ${kind} 1\0`);
    for (const input of inputs) hmac.update(input);
    return new SecretKey(hmac.digest());
  }
}

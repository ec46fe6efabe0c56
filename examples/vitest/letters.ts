import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import type { KeyspanClient } from 'keyspan';

type Kms = KeyspanClient['kms'];

export interface Letter {
  readonly to: string;
  /** the data key, which only KMS can decrypt */
  readonly key: Uint8Array;
  readonly nonce: Buffer;
  readonly body: Buffer;
  readonly tag: Buffer;
}

const ALGORITHM = 'aes-256-gcm';
const KEY = 'alias/letters';

/** Encrypts a text under a new data key, which is bound to the recipient. */
export async function encryptLetter(kms: Kms, to: string, text: string): Promise<Letter> {
  const { Plaintext, CiphertextBlob } = await kms.generateDataKey({
    KeyId: KEY,
    KeySpec: 'AES_256',
    EncryptionContext: { to },
  });
  const nonce = randomBytes(12);
  const cipher = createCipheriv(ALGORITHM, Plaintext, nonce);
  Plaintext.fill(0);
  const body = Buffer.concat([cipher.update(text, 'utf8'), cipher.final()]);
  return { to, key: CiphertextBlob, nonce, body, tag: cipher.getAuthTag() };
}

export async function decryptLetter(kms: Kms, letter: Letter): Promise<string> {
  const { Plaintext } = await kms.decrypt({
    CiphertextBlob: letter.key,
    EncryptionContext: { to: letter.to },
  });
  const decipher = createDecipheriv(ALGORITHM, Plaintext, letter.nonce).setAuthTag(letter.tag);
  Plaintext.fill(0);
  return Buffer.concat([decipher.update(letter.body), decipher.final()]).toString('utf8');
}

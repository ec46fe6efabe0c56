import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';
import { DecryptCommand, GenerateDataKeyCommand } from '@aws-sdk/client-kms';

const ALGORITHM = 'aes-256-gcm';
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** Encrypts a string under a new data key, which only KMS can decrypt. */
export async function seal(kms, { keyId, to, text }) {
  const EncryptionContext = { to };
  const { Plaintext, CiphertextBlob } = await kms.send(
    new GenerateDataKeyCommand({ KeyId: keyId, KeySpec: 'AES_256', EncryptionContext }),
  );
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv(ALGORITHM, Plaintext, nonce);
  const body = Buffer.concat([nonce, cipher.update(text, 'utf8'), cipher.final()]);
  Plaintext.fill(0);
  return { to, key: CiphertextBlob, body: Buffer.concat([body, cipher.getAuthTag()]) };
}

export async function open(kms, { to, key, body }) {
  const { Plaintext } = await kms.send(
    new DecryptCommand({ CiphertextBlob: key, EncryptionContext: { to } }),
  );
  const decipher = createDecipheriv(ALGORITHM, Plaintext, body.subarray(0, NONCE_BYTES));
  decipher.setAuthTag(body.subarray(-TAG_BYTES));
  const text = decipher.update(body.subarray(NONCE_BYTES, -TAG_BYTES), undefined, 'utf8');
  Plaintext.fill(0);
  return text + decipher.final('utf8');
}

// An object's digest can be computed both from its file and through PKCS #11, which links the two.
import { createDecipheriv, createHash, createSecretKey, type KeyObject } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { wipe } from '../../../core/bytes.js';
import { tryOr } from '../../../core/fallback.js';
import { CKA } from '../../../core/pkcs11.js';
import { findByteString } from '../keys/object-file.js';
import { readAttributes, tryReadAttributes } from '../objects.js';
import { TOKEN_OBJECT } from '../softhsm.js';
import type { Handle, Token } from '../token.js';

/** A key is identified by its record, so its value is never decrypted here. */
const KEY_ATTRIBUTES = [CKA.ID];
const DATA_ATTRIBUTES = [CKA.APPLICATION, CKA.VALUE];

// softhsm/README.md, "What is encrypted", describes these
const CKA_OS_USERPIN = 0x8000534d;
const SALT_BYTES = 8;
const ROUNDS_MIN = 1_500;
const MAGIC = 'RJR';
const IV_BYTES = 16;

/** Reads the key that encrypts a token's attributes. Undefined unless SoftHSM2 wrote the token. */
export function readTokenKey(folder: string, userPin: Uint8Array): KeyObject | undefined {
  return tryOr(() => {
    const blob = findByteString(readFileSync(join(folder, TOKEN_OBJECT)), CKA_OS_USERPIN);
    return blob && unwrapTokenKey(blob, userPin);
  }, undefined);
}

function unwrapTokenKey(blob: Buffer, userPin: Uint8Array): KeyObject | undefined {
  const pinKey = derivePinKey(blob.subarray(0, SALT_BYTES), userPin);
  const plaintext = decrypt(pinKey, blob.subarray(SALT_BYTES));
  try {
    if (plaintext.toString('latin1', 0, MAGIC.length) !== MAGIC) return undefined;
    return createSecretKey(plaintext.subarray(MAGIC.length));
  } finally {
    wipe(plaintext);
    wipe(pinKey);
  }
}

function derivePinKey(salt: Buffer, pin: Uint8Array): Buffer {
  const rounds = ROUNDS_MIN + salt.readUInt8(SALT_BYTES - 1);
  let key = createHash('sha256').update(salt).update(pin).digest();
  for (let round = 1; round < rounds; round += 1) key = createHash('sha256').update(key).digest();
  return key;
}

/** The digest of the object in a file. Undefined if the file lacks a part of it, or is damaged. */
export function digestFile(file: Buffer, tokenKey: KeyObject): string | undefined {
  const types = findByteString(file, CKA.APPLICATION) ? DATA_ATTRIBUTES : KEY_ATTRIBUTES;
  const values = types.map((type) => findByteString(file, type));
  if (!values.every((value) => value !== undefined)) return undefined;
  return tryOr(() => digest(values.map((value) => decrypt(tokenKey, value))), undefined);
}

/** The digest of the object behind a handle. Undefined if the module cannot read the object. */
export function digestObject(token: Token, handle: Handle): string | undefined {
  const read = (): Buffer[] =>
    tryReadAttributes(token, handle, KEY_ATTRIBUTES) ??
    readAttributes(token, handle, DATA_ATTRIBUTES);
  return tryOr(() => digest(read()), undefined);
}

function digest(values: readonly Buffer[]): string {
  const hash = createHash('sha256');
  for (const value of values) hash.update(`${value.length}:`).update(value);
  return hash.digest('base64');
}

function decrypt(key: KeyObject | Buffer, bytes: Buffer): Buffer {
  const decipher = createDecipheriv('aes-256-cbc', key, bytes.subarray(0, IV_BYTES));
  const parts = [decipher.update(bytes.subarray(IV_BYTES)), decipher.final()];
  const plaintext = Buffer.concat(parts);
  for (const part of parts) wipe(part);
  return plaintext;
}

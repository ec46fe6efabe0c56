// The file of `keyspan key import`. It has the formats of a seed's material, or a secret's bytes.
import { createPublicKey, sign, verify, type KeyObject } from 'node:crypto';
import { existsSync } from 'node:fs';
import { detectPairSpec, deriveSpki } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { ByteReader } from '../../core/streams/byte-reader.js';
import { describeKey, readPrivateKey, readPublicKey } from '../../core/text/input-keys.js';
import {
  decodeSecret,
  describeMaterial,
  hasSecretLength,
  readPairMaterial,
  type SecretKeySpec,
} from '../../core/text/input-material.js';
import { decodeLeniently } from '../../core/text/input-pem.js';
import { explainInput, InputError } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import { isPairSpec, type PairSpec, type VaultKeySpec } from '../../core/vault.js';
import type { KeySpec } from '../../protocol/aws/kms-fields.js';
import { inputName, openInput } from '../../terminal/file-stream.js';

export interface MaterialFile {
  readonly name: string;
  /** the caller wipes them */
  readonly bytes: Uint8Array;
}

const usage = (message: string): KeyspanError => new KeyspanError('KeyspanUsage', message);

/** @throws FileError; KeyspanError KeyspanUsage */
export async function readMaterialFile(path: string): Promise<MaterialFile> {
  if (looksLikeMaterial(path) && !existsSync(path)) {
    throw usage(
      'There is no such file. Give the name of a file or -, and not the material itself.',
    );
  }
  if (path === '-' && process.stdin.isTTY) {
    throw usage('A terminal would show the material. Pipe it in, or name a file.');
  }
  const name = inputName(path);
  const max = LIMITS.certificate_file_max_bytes;
  const reader = new ByteReader((await openInput(path)).stream);
  try {
    const bytes = await reader.read(max + 1);
    if (bytes.length <= max) return { name, bytes };
    throw usage(line`${name} has more than ${max} bytes, which is too long for a key.`);
  } finally {
    await reader.close();
  }
}

/** The usual error for a missing file would repeat such a name. */
const looksLikeMaterial = (path: string): boolean =>
  path.includes('-----BEGIN') || (decodeSecret(path)?.length ?? 0) >= 16;

/** @throws InputError for PEM that has something else, such as a certificate or an encrypted key */
function findPrivateKey(bytes: Uint8Array): KeyObject | undefined {
  const isPem = decodeLeniently(bytes).includes('-----BEGIN');
  return isPem ? readPrivateKey(bytes) : tryOr(() => readPrivateKey(bytes), undefined);
}

/**
 * @returns undefined if the file has no private key
 * @throws KeyspanError KeyspanUsage for other PEM, and for a key that has no spec in KMS
 */
export function detectSpec({ name, bytes }: MaterialFile): PairSpec | undefined {
  const key = explainInput(
    () => findPrivateKey(bytes),
    (reason) => usage(line`${name} cannot be imported: ${reason}.`),
  );
  if (!key) return undefined;
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  const spec = tryOr(() => detectPairSpec(deriveSpki(pkcs8)), undefined);
  if (spec) return spec;
  throw usage(line`${name} holds ${describeKey(key)}, for which KMS has no key spec.`);
}

/**
 * Converts a file to the format that KMS imports.
 * @throws KeyspanError KeyspanUsage, which never quotes the file
 */
export function decodeMaterial({ name, bytes }: MaterialFile, keySpec: KeySpec): Uint8Array {
  const spec = (keySpec === 'SYMMETRIC_DEFAULT' ? 'AES_256' : keySpec) as VaultKeySpec;
  return explainInput(
    () => (isPairSpec(spec) ? readPair(bytes, spec) : readSecret(bytes, spec)),
    (reason) => usage(line`${name} is no material for a key of spec ${keySpec}: ${reason}.`),
  );
}

/**
 * The HSMs would find a damaged key too, but only after a KMS key has been created for it.
 * @throws InputError
 */
function readPair(bytes: Uint8Array, spec: PairSpec): Uint8Array {
  const pkcs8 = readPairMaterial(bytes, spec);
  const key = readPrivateKey(pkcs8);
  const message = Buffer.from('a trial');
  const isSound = (): boolean =>
    verify(null, message, createPublicKey(key), sign(null, message, key));
  if (tryOr(isSound, false)) return pkcs8;
  throw new InputError('the private key does not match its public key');
}

/** @throws InputError */
function readSecret(bytes: Uint8Array, spec: SecretKeySpec): Uint8Array {
  const key = findPrivateKey(bytes);
  if (key) throw new InputError(`it is ${describeKey(key)}`);
  if (tryOr(() => readPublicKey(bytes), undefined)) throw new InputError('it is a public key');
  const text = decodeLeniently(bytes);
  const isEncoded = isText(text);
  const secret = isEncoded ? decodeSecret(text) : bytes;
  if (!secret) throw new InputError('it is text, but neither hex nor base64');
  if (hasSecretLength(secret, spec)) return secret;
  const found = `${isEncoded ? 'its text encodes' : 'it has'} ${secret.length} bytes`;
  throw new InputError(`${found}, but the key needs ${describeMaterial(spec)}`);
}

/**
 * Text is never taken for a key's bytes, so that a typing mistake in hex cannot become an HMAC key.
 * The chance that 32 random bytes count as text is about one in a billion.
 */
function isText(text: string): boolean {
  const printable = text.replaceAll(/[^\t\n\r -~]/g, '');
  return text !== '' && printable.length >= 0.9 * text.length;
}

// The file of `keyspan key import`. It has the formats of a seed's material, or a secret's bytes.
import { createPublicKey, sign, verify, type KeyObject } from 'node:crypto';
import { existsSync } from 'node:fs';
import { CURVES } from '../../core/cryptography/curves.js';
import { keyFromScalar } from '../../core/cryptography/scalar-key.js';
import { detectPairSpec, deriveSpki, EC_CURVES } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { ByteReader } from '../../core/streams/byte-reader.js';
import {
  describeKey,
  readBundle,
  readPrivateKey,
  readPublicKey,
} from '../../core/text/input-keys.js';
import { decodeSecret, readPairMaterial } from '../../core/text/input-material.js';
import { decodeLeniently } from '../../core/text/input-pem.js';
import { explainInput, InputError } from '../../core/text/input-text.js';
import { line } from '../../core/text/printable-text.js';
import { findSecretMistake } from '../../core/text/secret-mistakes.js';
import { isPairSpec, type EcSpec, type PairSpec, type VaultKeySpec } from '../../core/vault.js';
import type { KeySpec } from '../../protocol/aws/kms-fields.js';
import { inputName, openInput } from '../../terminal/file-stream.js';
import type { MaterialFormat } from './material-formats.js';
import {
  decodeAs,
  describeReading,
  readSecret,
  requireFormat,
  type Reading,
} from './secret-file.js';

export interface MaterialFile {
  readonly name: string;
  /** the caller wipes them */
  readonly bytes: Uint8Array;
  /** absent if it must be detected */
  readonly format?: MaterialFormat | undefined;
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
  using input = await openInput(path);
  const reader = new ByteReader(input.stream);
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
  path.includes('-----BEGIN') || (decodeSecret(path)?.bytes.length ?? 0) >= 16;

/** @throws InputError for an encrypted key, PKCS #12, and PEM that has something else */
function findPrivateKey(bytes: Uint8Array): KeyObject | undefined {
  const isPem = tryOr(() => decodeLeniently(bytes), '').includes('-----BEGIN');
  const isLocked = typeof tryOr(() => readBundle(bytes), undefined) === 'string';
  return isPem || isLocked ? readPrivateKey(bytes) : tryOr(() => readPrivateKey(bytes), undefined);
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
export function readMaterial(file: MaterialFile, keySpec: KeySpec): Reading {
  const spec = (keySpec === 'SYMMETRIC_DEFAULT' ? 'AES_256' : keySpec) as VaultKeySpec;
  const read = (): Reading => {
    if (isPairSpec(spec)) return readScalar(file, spec) ?? readPair(file, spec);
    refuseKeys(file.bytes);
    return readSecret(file.bytes, spec, file.format);
  };
  return explainInput(read, (reason) =>
    usage(line`${file.name} is no material for a key of spec ${keySpec}: ${reason}.`),
  );
}

/** Whether the file could be the bare number of a private key, which does not name its curve. */
export const isBareNumber = ({ bytes, format = 'hex' }: MaterialFile): boolean =>
  tryOr(() => decodeAs(bytes, format), undefined) !== undefined && !findPrivateKey(bytes);

/**
 * Reads an elliptic-curve key as wallets store it.
 * @returns undefined if the file or the spec is of another kind
 * @throws InputError
 */
function readScalar(file: MaterialFile, spec: PairSpec): Reading | undefined {
  if (!Object.hasOwn(EC_CURVES, spec)) return undefined;
  if (!isBareNumber(file)) {
    const mistake = findPrivateKey(file.bytes)
      ? undefined
      : findSecretMistake(decodeLeniently(file.bytes));
    if (mistake) throw new InputError(mistake);
    return undefined;
  }
  const { format = 'hex' } = file;
  const curve = EC_CURVES[spec as EcSpec];
  const scalar = requireFormat(file.bytes, format);
  const needed = CURVES[curve].bytes;
  if (scalar.length !== needed) {
    throw new InputError(`it has ${scalar.length} bytes, but such a private key has ${needed}`);
  }
  const key = tryOr(() => keyFromScalar(curve, scalar), undefined);
  if (!key) throw new InputError('its number is zero, or too large for the curve');
  const bytes = key.export({ format: 'der', type: 'pkcs8' });
  return { bytes, summary: `${describeReading(format, scalar)} for ${describeKey(key)}` };
}

/**
 * The HSMs would find a damaged key too, but only after a KMS key has been created for it.
 * @throws InputError
 */
function readPair({ bytes, format }: MaterialFile, spec: PairSpec): Reading {
  const pkcs8 = readPairMaterial(format ? requireFormat(bytes, format) : bytes, spec);
  const key = readPrivateKey(pkcs8);
  const message = Buffer.from('a trial');
  const isSound = (): boolean =>
    verify(null, message, createPublicKey(key), sign(null, message, key));
  if (!tryOr(isSound, false)) throw new InputError('the private key does not match its public key');
  return {
    bytes: pkcs8,
    summary: `${describeKey(key)}, which gave ${pkcs8.length} bytes of PKCS #8`,
  };
}

/** @throws InputError if the file has half of a key pair, and not a secret */
function refuseKeys(bytes: Uint8Array): void {
  const key = findPrivateKey(bytes);
  if (key) throw new InputError(`it is ${describeKey(key)}`);
  if (tryOr(() => readPublicKey(bytes), undefined)) throw new InputError('it is a public key');
}

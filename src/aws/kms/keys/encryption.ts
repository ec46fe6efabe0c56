import { wipe } from '../../../core/bytes.js';
import type { Call } from '../../../core/call.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { HASHES, type HashName } from '../../../core/cryptography/hashes.js';
import {
  canUsePairs,
  MODULUS_BYTES,
  type AnyOpenStep,
  type AnySealStep,
  type PairVault,
  type Sealed,
  type Vault,
} from '../../../core/vault.js';
import type { EncryptionAlgorithm } from '../../../protocol/aws/kms-fields.js';
import {
  authenticatedData,
  formatCiphertext,
  type EncryptionContext,
  type ParsedCiphertext,
} from '../formats/ciphertext.js';
import { invalid, unsupported } from '../formats/key-spec.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { invalidCiphertext } from '../requests/vault-errors.js';
import {
  additionalData,
  currentMaterial,
  isHeld,
  getVault,
  type HeldMaterial,
} from './materials.js';

/** How a key encrypts: AES-256-GCM with a header and a context, or RSAES-OAEP with neither. */
export interface EncryptionMethod {
  readonly algorithm: EncryptionAlgorithm;
  readonly context: EncryptionContext | undefined;
}

/** The key material that encrypts, and how. */
export interface SealTarget {
  readonly key: StoredKey;
  readonly method: EncryptionMethod;
  readonly material: HeldMaterial;
  readonly vault: Vault;
  readonly step: AnySealStep;
}

/** The key material that decrypts, and how. */
export interface OpenSource {
  readonly material: HeldMaterial;
  readonly vault: Vault;
  readonly step: AnyOpenStep;
}

export const requirePairVault = (vault: Vault): Vault & PairVault => {
  if (canUsePairs(vault)) return vault;
  throw new KeyspanError('VaultUnsupported');
};

/** @throws ValidationException */
function oaepHash(key: StoredKey, { algorithm, context }: EncryptionMethod): HashName {
  if (context && context.size > 0) {
    throw invalid(`An encryption context is not valid with key spec ${key.spec}.`);
  }
  if (algorithm === 'RSAES_OAEP_SHA_1') return 'sha1';
  if (algorithm === 'RSAES_OAEP_SHA_256') return 'sha256';
  throw unsupported(`Algorithm ${algorithm}`);
}

const RSA_BYTES: Readonly<Partial<Record<StoredKey['spec'], number>>> = MODULUS_BYTES;

/** @throws ValidationException if the data is too long for an RSA key (RFC 8017, 7.1.1) */
export function requirePlaintextFits({ key, method }: SealTarget, length: number): void {
  const modulus = RSA_BYTES[key.spec];
  if (modulus === undefined) return;
  const max = modulus - 2 * HASHES[oaepHash(key, method)].bytes - 2;
  if (length > max) throw tooLong(key, method, max);
}

const tooLong = ({ spec }: StoredKey, { algorithm }: EncryptionMethod, max: number): KeyspanError =>
  invalid(
    `Algorithm ${algorithm} and key spec ${spec} cannot encrypt data larger than ${max} bytes.`,
  );

/**
 * Selects the material and vault that currently encrypt for a key.
 * @throws ValidationException
 */
export function sealTarget(kms: KmsContext, key: StoredKey, method: EncryptionMethod): SealTarget {
  const material = currentMaterial(kms, key);
  const vault = getVault(kms, material);
  const { hsmKey } = material;
  if (key.spec !== 'SYMMETRIC_DEFAULT') {
    return { key, method, material, vault, step: { key: hsmKey, rsa: oaepHash(key, method) } };
  }
  const aad = additionalData(material, method.context);
  return { key, method, material, vault, step: { key: hsmKey, aad } };
}

/**
 * Encrypts.
 * @returns the CiphertextBlob
 */
export async function seal(
  { material, vault, step }: SealTarget,
  plaintext: Uint8Array,
  call: Call,
): Promise<Uint8Array> {
  if ('rsa' in step) {
    return await requirePairVault(vault).rsaEncrypt(
      step.key,
      { hash: step.rsa, data: plaintext },
      call,
    );
  }
  const sealed = await vault.encrypt(step.key, { plaintext, aad: step.aad }, call);
  return formatCiphertext(material.header, sealed);
}

/** A ciphertext of a request. */
export interface GivenCiphertext {
  readonly key: StoredKey;
  readonly blob: Uint8Array | undefined;
  readonly ciphertext: ParsedCiphertext | undefined;
}

/**
 * The caller has checked that the ciphertext names no other key.
 * @throws InvalidCiphertextException
 */
export function openSource(
  kms: KmsContext,
  { key, blob, ciphertext }: GivenCiphertext,
  method: EncryptionMethod,
): OpenSource {
  if (!blob) throw invalidCiphertext();
  if (key.spec !== 'SYMMETRIC_DEFAULT') {
    const material = currentMaterial(kms, key);
    if (blob.length !== RSA_BYTES[key.spec]) throw invalidCiphertext();
    const rsa = { hash: oaepHash(key, method), data: blob };
    return { material, vault: getVault(kms, material), step: { key: material.hsmKey, rsa } };
  }
  if (!ciphertext) throw invalidCiphertext();
  const material = kms.records.material(key, ciphertext.materialId);
  // material that has never been current cannot have encrypted anything
  if (!isHeld(material) || material.imported?.isPending) throw invalidCiphertext();
  // the material's own header is that of the newest version, and the ciphertext may be older
  const aad = authenticatedData(ciphertext.header, method.context);
  const { iv, tag } = ciphertext;
  const input = { iv, ciphertext: ciphertext.ciphertext, tag, aad };
  return { material, vault: getVault(kms, material), step: { key: material.hsmKey, input } };
}

/**
 * Decrypts.
 * @throws VaultDataInvalid
 */
export const open = ({ vault, step }: OpenSource, call: Call): Promise<Uint8Array> =>
  'rsa' in step
    ? requirePairVault(vault).rsaDecrypt(step.key, step.rsa, call)
    : vault.decrypt(step.key, step.input, call);

/** Decrypts and encrypts again. If one vault holds both keys, the plaintext stays in an HSM. */
export async function reencryptData(
  from: OpenSource,
  to: SealTarget,
  call: Call,
): Promise<Uint8Array> {
  const { material, vault, step } = to;
  if (from.vault.id !== vault.id) {
    using _held = vault.hold?.();
    const plaintext = await open(from, call);
    try {
      requirePlaintextFits(to, plaintext.length);
      return await seal(to, plaintext, call);
    } finally {
      wipe(plaintext);
    }
  }
  if (!('rsa' in from.step) && !('rsa' in step)) {
    return formatCiphertext(material.header, await vault.reencrypt(from.step, step, call));
  }
  try {
    const reencrypted = await requirePairVault(vault).reencryptAny(from.step, step, call);
    return isSealed(reencrypted) ? formatCiphertext(material.header, reencrypted) : reencrypted;
  } catch (error) {
    // only the HSM knows how long the data is
    if (isKeyspanError(error, 'VaultUnsupported')) requirePlaintextFits(to, Infinity);
    throw error;
  }
}

const isSealed = (reencrypted: Sealed | Uint8Array): reencrypted is Sealed => 'iv' in reencrypted;

import type { Call } from './call.js';
import type { CommitPart } from './commit.js';
import type { HashName } from './cryptography/hashes.js';
import { KeyspanError } from './errors.js';
import type { HsmKeyId } from './ids.js';
import type { ParameterSet } from './cryptography/post-quantum.js';

/** RSA keys, by the length of their modulus in bits. */
export type RsaSpec = 'RSA_2048' | 'RSA_3072' | 'RSA_4096';
export type EcSpec =
  | 'ECC_NIST_P256'
  | 'ECC_NIST_P384'
  | 'ECC_NIST_P521'
  | 'ECC_SECG_P256K1'
  | 'ECC_NIST_EDWARDS25519';
export type PairSpec = RsaSpec | EcSpec | ParameterSet;
export type HmacSpec = 'HMAC_224' | 'HMAC_256' | 'HMAC_384' | 'HMAC_512';
/** The key specs that a vault can hold. The names match those in KMS, except for AES keys. */
export type VaultKeySpec = 'AES_256' | HmacSpec | PairSpec;

export const MODULUS_BYTES: Readonly<Record<RsaSpec, number>> = {
  RSA_2048: 256,
  RSA_3072: 384,
  RSA_4096: 512,
};

export const isPairSpec = (spec: VaultKeySpec): spec is PairSpec => /^(RSA|ECC|ML)_/.test(spec);

/**
 * The single purpose of a key. `decrypt` and `unwrap` are for RSA, `agree` for ECDH, and
 * `encapsulate` for ML-KEM.
 */
export type KeyPurpose =
  | 'encrypt'
  | 'decrypt'
  | 'sign'
  | 'mac'
  | 'agree'
  | 'encapsulate'
  | 'unwrap';

export interface VaultKeyKind {
  readonly spec: VaultKeySpec;
  readonly purpose: KeyPurpose;
  /** extra data that only custom key stores need */
  readonly inKeyStore?: KeyStoreKey | undefined;
}

/** A new key in a custom key store. */
export interface KeyStoreKey {
  /** the ARN of the KMS key, which the owner of the HSMs sees as the key's label */
  readonly label: string;
  /** the id of the key to use in the external key manager */
  readonly xksKey?: string | undefined;
}

/** The kind of key that every vault can hold. */
export const SYMMETRIC = { spec: 'AES_256', purpose: 'encrypt' } as const satisfies VaultKeyKind;

/**
 * The output of AES-256-GCM with a 12-byte IV and a 16-byte tag (NIST SP 800-38D). In an external
 * key store the ciphertext is encrypted a second time, which makes it longer.
 */
export interface Sealed {
  readonly iv: Uint8Array;
  readonly ciphertext: Uint8Array;
  readonly tag: Uint8Array;
}

/**
 * A new key that is on as many HSMs as the key-availability rule requires, but not yet live. The
 * caller commits `part` together with its own changes and then calls exactly one of `committed` and
 * `abandon`, once.
 */
export interface PreparedKey {
  readonly id: HsmKeyId;
  /** the public key of a pair: SubjectPublicKeyInfo, DER */
  readonly publicKey?: Uint8Array | undefined;
  /** makes the key live in the ledger */
  readonly part: CommitPart;
  /** call after the commit succeeds; the key may then be used */
  committed(): void;
  /** call after the commit fails; the key's copies are then destroyed */
  abandon(): void;
}

/**
 * Holds and uses HSM keys for KMS. Every vault supports these operations; each optional capability
 * has a separate interface. A vault throws KeyspanErrors whose codes begin with `Vault`, and an
 * external key store's vault also throws the AWS exceptions that describe proxy failures. Every
 * call finishes by `call.deadline` and records the HSM that served it in `call.servedBy`.
 */
export interface Vault {
  /** the id of the cluster or of the external key store */
  readonly id: string;

  /**
   * Keeps an external key store's client open, even if the store is updated or disconnected. Each
   * operation does this itself, so it is needed only to keep the vault across an `await`.
   */
  hold?(): Disposable;

  /** AES-256-GCM with an IV from the token; `plaintext` is 1 to 4096 bytes. */
  encrypt(key: HsmKeyId, input: EncryptInput, call: Call): Promise<Sealed>;
  /** @throws VaultDataInvalid when the tag does not match the data, the IV, the AAD or the key */
  decrypt(key: HsmKeyId, input: DecryptInput, call: Call): Promise<Uint8Array>;
  /**
   * Decrypts with one key and encrypts with another inside a single HSM, so that the plaintext
   * never leaves it.
   */
  reencrypt(from: OpenStep, to: SealStep, call: Call): Promise<Sealed>;
  /**
   * Generates `length` random bytes in an HSM and encrypts them. The plaintext is returned only if
   * requested.
   */
  dataKey(key: HsmKeyId, input: DataKeyInput, call: Call): Promise<DataKey>;
  /** Generates `length` random bytes (1 to 1024) on a token. */
  random(length: number, call: Call): Promise<Uint8Array>;
}

/** The ability to create and destroy keys. A follower's vaults lack it. */
export interface CreatingVault {
  /** @throws VaultNotDurable, VaultUnavailable, VaultTimeout, VaultUnsupported */
  createKey(kind: VaultKeyKind, call: Call): Promise<PreparedKey>;
  /**
   * Returns the part of a commit that marks the key as deleted; HSMs destroy their copies
   * afterwards.
   */
  destroyKey(key: HsmKeyId): Promise<CommitPart>;
}

/** The ability to import key material. */
export interface ImportingVault {
  /**
   * Like `createKey`, but with the given material: an AES or HMAC key, or a private key in DER PKCS
   * #8. The caller keeps ownership of the material and wipes it.
   * @throws the same errors as `createKey`; VaultDataInvalid if the material does not match `kind`
   */
  importKey(kind: VaultKeyKind, material: Uint8Array, call: Call): Promise<PreparedKey>;
}

/** The ability to import wrapped key material, which only the HSMs see in plaintext. */
export interface UnwrappingVault {
  /**
   * Like `createKey`, but with material that a key of purpose `unwrap` decrypts.
   * @throws the same errors as `createKey`; VaultDataInvalid, without a reason, if the material
   * cannot be decrypted or does not match `kind`
   */
  unwrapKey(kind: VaultKeyKind, wrapped: WrappedKey, call: Call): Promise<UnwrappedKey>;
  /** Whether a live key is known to be on none of the HSMs. It asks no HSM. */
  hasLost?(key: HsmKeyId): boolean;
}

/** The ability to copy keys from a related vault. */
export interface CopyingVault {
  /**
   * Like `createKey`, but with the material of a key in another vault, which need not be live yet.
   * The material moves from HSM to HSM in encrypted form.
   * @throws the same errors as `createKey`; VaultUnsupported if the vaults are not related
   */
  copyKey(from: Vault, key: HsmKeyId, call: Call): Promise<PreparedKey>;
}

/** The ability to use key pairs. */
export interface PairVault {
  /** @returns the signature; for ECDSA, r and s, each as long as a coordinate */
  sign(key: HsmKeyId, input: SignInput, call: Call): Promise<Uint8Array>;
  verify(key: HsmKeyId, input: VerifyInput, call: Call): Promise<boolean>;
  /**
   * RSAES-OAEP with the public key.
   * @throws VaultDataInvalid when the data is too long
   */
  rsaEncrypt(key: HsmKeyId, input: RsaInput, call: Call): Promise<Uint8Array>;
  /** @throws VaultDataInvalid, which deliberately gives no reason */
  rsaDecrypt(key: HsmKeyId, input: RsaInput, call: Call): Promise<Uint8Array>;
  /**
   * Like `reencrypt`, but either key may be an RSA key.
   * @returns the raw ciphertext if the destination is an RSA key
   * @throws VaultDataInvalid if the input cannot be decrypted or the plaintext is too long for the
   * destination key
   */
  reencryptAny(from: AnyOpenStep, to: AnySealStep, call: Call): Promise<Sealed | Uint8Array>;
  /**
   * Performs ECDH and returns the x-coordinate of the shared point.
   * @param point the other party's public point
   * @throws VaultDataInvalid if the point is not on the key's curve
   */
  agree(key: HsmKeyId, point: Uint8Array, call: Call): Promise<Uint8Array>;
  /** Generates a key pair in an HSM and encrypts its private key, which is in DER PKCS #8. */
  dataKeyPair(key: HsmKeyId, input: DataKeyPairInput, call: Call): Promise<DataKeyPair>;
}

/** The ability to establish shared secrets with ML-KEM keys. */
export interface KemVault {
  encapsulate(key: HsmKeyId, call: Call): Promise<Encapsulated>;
  /**
   * Recovers the shared secret from a ciphertext. An invalid ciphertext yields a different secret,
   * not an error.
   * @throws VaultDataInvalid if the ciphertext has the wrong length
   */
  decapsulate(key: HsmKeyId, ciphertext: Uint8Array, call: Call): Promise<Uint8Array>;
}

/** A shared secret for the caller, and its ciphertext for the holder of the private key. */
export interface Encapsulated {
  readonly secret: Uint8Array;
  readonly ciphertext: Uint8Array;
}

/** The ability to compute HMACs. */
export interface MacVault {
  mac(key: HsmKeyId, input: MacInput, call: Call): Promise<Uint8Array>;
  verifyMac(key: HsmKeyId, input: MacInput & { mac: Uint8Array }, call: Call): Promise<boolean>;
}

/** @throws KeyspanError VaultUnsupported */
export function requireCreating(vault: Vault): CreatingVault {
  if ('createKey' in vault) return vault as Vault & CreatingVault;
  throw new KeyspanError('VaultUnsupported');
}

export const canImport = (vault: Vault): vault is Vault & ImportingVault => 'importKey' in vault;
export const canUnwrap = (vault: Vault): vault is Vault & UnwrappingVault => 'unwrapKey' in vault;
export const canCopy = (vault: Vault): vault is Vault & CopyingVault => 'copyKey' in vault;
export const canUsePairs = (vault: Vault): vault is Vault & PairVault => 'sign' in vault;
export const canEncapsulate = (vault: Vault): vault is Vault & KemVault => 'encapsulate' in vault;
export const canMac = (vault: Vault): vault is Vault & MacVault => 'mac' in vault;

export interface EncryptInput {
  readonly plaintext: Uint8Array;
  readonly aad: Uint8Array;
}

export interface DecryptInput extends Sealed {
  readonly aad: Uint8Array;
}

export interface OpenStep {
  readonly key: HsmKeyId;
  readonly input: DecryptInput;
}

export interface SealStep {
  readonly key: HsmKeyId;
  readonly aad: Uint8Array;
}

/** Like `OpenStep`, but also allows an RSA key. */
export type AnyOpenStep = OpenStep | { readonly key: HsmKeyId; readonly rsa: RsaInput };
/** Like `SealStep`, but also allows an RSA key, which takes a hash and no additional data. */
export type AnySealStep = SealStep | { readonly key: HsmKeyId; readonly rsa: HashName };

/**
 * A signature scheme. `hash` is set for all but Ed25519 and ML-DSA. A PSS salt is as long as the
 * digest.
 */
export interface SignatureScheme {
  readonly name: 'rsa-pkcs' | 'rsa-pkcs-pss' | 'ecdsa' | 'ed25519' | 'ed25519ph' | 'ml-dsa';
  readonly hash?: HashName | undefined;
}

export interface SignInput {
  readonly scheme: SignatureScheme;
  readonly data: Uint8Array;
  /** whether `data` is the message's digest or, for ML-DSA, its representative μ */
  readonly digested: boolean;
}

export interface VerifyInput extends SignInput {
  readonly signature: Uint8Array;
}

export interface RsaInput {
  /** the hash for both the padding and the mask */
  readonly hash: HashName;
  readonly data: Uint8Array;
}

export interface MacInput {
  readonly hash: HashName;
  readonly data: Uint8Array;
}

/** Encrypted key material. The plaintext has the format that `importKey` takes. */
export interface WrappedKey {
  /** the key that decrypts it */
  readonly wrappingKey: HsmKeyId;
  /** either RSAES-OAEP directly, or RSAES-OAEP of an AES key that wraps the material (RFC 5649) */
  readonly mechanism: { readonly name: 'rsa-oaep' | 'rsa-aes'; readonly hash: HashName };
  readonly data: Uint8Array;
  /**
   * the data over which a new secret key computes an HMAC-SHA-256, to derive an id from the
   * material
   */
  readonly label: Uint8Array;
}

export interface UnwrappedKey extends PreparedKey {
  /** true for an RSA key with more than two primes */
  readonly isMultiPrime?: boolean | undefined;
  /** the HMAC of `label` under the new key; absent for key pairs */
  readonly mac?: Uint8Array | undefined;
}

export interface DataKeyInput {
  /** bytes, 1 to 1024 */
  readonly length: number;
  readonly aad: Uint8Array;
  readonly withPlaintext: boolean;
}

export interface DataKey extends Sealed {
  readonly plaintext?: Uint8Array;
}

export interface DataKeyPairInput {
  readonly spec: PairSpec;
  readonly aad: Uint8Array;
  readonly withPlaintext: boolean;
}

export interface DataKeyPair extends DataKey {
  /** SubjectPublicKeyInfo, DER */
  readonly publicKey: Uint8Array;
}

export interface VaultDirectory {
  /** the vault for a region's new keys in KMS's default key store */
  own(region: string): Vault;
  /** @throws VaultUnavailable when no vault has this id */
  byId(id: string): Vault;
}

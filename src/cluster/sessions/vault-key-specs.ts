// Maps KMS key specs to HSM key specs.
import type { HsmKeyId } from '../../core/ids.js';
import {
  PARAMETER_SETS,
  typeOfSet,
  type ParameterSet,
} from '../../core/cryptography/post-quantum.js';
import { EC_CURVES } from '../../core/cryptography/spki.js';
import { secretLengths } from '../../core/text/input-material.js';
import type { EcSpec, HmacSpec, KeyPurpose, PairSpec, VaultKeySpec } from '../../core/vault.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { AnyPairSpec, SecretSpec } from '../../protocol/hsm/mechanisms.js';
import type { FlagName } from '../../protocol/hsm/objects.js';

const rsa = (bits: number): AnyPairSpec => ({ type: 'rsa', bits });
const ec = (spec: EcSpec): AnyPairSpec => ({ type: 'ec', curve: EC_CURVES[spec] });
const quantum = Object.fromEntries(
  PARAMETER_SETS.map((set) => [set, { type: typeOfSet(set), parameterSet: set }]),
) as Record<ParameterSet, AnyPairSpec>;
/** An HMAC key is as long as its hash's digest. */
const hmac = (length: number): SecretSpec => ({ type: 'generic-secret', length });

export const PAIRS: Readonly<Record<PairSpec, AnyPairSpec>> = {
  RSA_2048: rsa(2_048),
  RSA_3072: rsa(3_072),
  RSA_4096: rsa(4_096),
  ECC_NIST_P256: ec('ECC_NIST_P256'),
  ECC_NIST_P384: ec('ECC_NIST_P384'),
  ECC_NIST_P521: ec('ECC_NIST_P521'),
  ECC_SECG_P256K1: ec('ECC_SECG_P256K1'),
  ECC_NIST_EDWARDS25519: ec('ECC_NIST_EDWARDS25519'),
  ...quantum,
};

export const SECRETS: Readonly<Record<HmacSpec, SecretSpec>> = {
  HMAC_224: hmac(28),
  HMAC_256: hmac(32),
  HMAC_384: hmac(48),
  HMAC_512: hmac(64),
};

export const isHmac = (spec: VaultKeySpec): spec is HmacSpec => Object.hasOwn(SECRETS, spec);

const AES_256_BYTES = 32;

/** The key type and length that the HSM must verify when it unwraps a key. */
export function unwrapTarget(
  spec: VaultKeySpec,
): Pick<HsmFields<'key-unwrap'>, 'kind' | 'length' | 'lengthMax'> {
  if (spec === 'AES_256') return { kind: 'aes', length: AES_256_BYTES };
  if (isHmac(spec)) {
    const { min, max } = secretLengths(spec);
    return { kind: 'generic-secret', length: min, lengthMax: max };
  }
  return { kind: PAIRS[spec].type === 'rsa' ? 'rsa-private' : 'ec-private' };
}

/** What a key of each purpose may do. */
const USES: Readonly<Record<KeyPurpose, readonly FlagName[]>> = {
  encrypt: ['encrypt', 'decrypt'],
  decrypt: ['decrypt'],
  sign: ['sign'],
  mac: ['sign', 'verify'],
  agree: ['derive'],
  unwrap: ['unwrap'],
  encapsulate: ['derive'],
};

/** The label of KMS's keys on HSMs. */
export const KMS_LABEL = 'kms';

/** Derives a KMS key's reference, from a range that is never allocated to users. */
export const deriveReference = (keyId: HsmKeyId): string => `0xf${keyId.slice(0, 15)}`;

/** Builds the attributes of a key that never leaves the HSMs. */
export function buildKeyAttributes(
  keyId: HsmKeyId,
  purpose: KeyPurpose,
): HsmFields<'key-generate'>['key'] {
  const given = Object.fromEntries(['sensitive', ...USES[purpose]].map((name) => [name, true]));
  return { keyId, reference: deriveReference(keyId), label: KMS_LABEL, pkcs11: true, given };
}

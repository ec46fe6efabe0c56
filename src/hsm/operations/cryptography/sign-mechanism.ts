import { CURVES } from '../../../core/cryptography/curves.js';
import { KeyspanError } from '../../../core/errors.js';
import { HASHES } from '../../../core/cryptography/hashes.js';
import { isMlDsa } from '../../../core/cryptography/post-quantum.js';
import { CKM } from '../../../core/pkcs11.js';
import type { SignMechanism } from '../../../protocol/hsm/mechanisms.js';
import {
  isCmac,
  signatureInput,
  signatureKind,
  type SignatureInput,
  type SignatureMechanism,
} from '../../token/cryptography/signature-mechanism.js';
import type { KeyObject } from '../../authority/records.js';

/** Maps CloudHSM's names and PKCS #11's numbers to the token's signature mechanisms. */
type AnyMechanism = SignMechanism;
/** Mechanisms that the token does not support, so this process computes them. */
type SoftwareMechanismName = 'ed25519ph' | 'ml-dsa';
type NamedMechanism = AnyMechanism & {
  readonly name: Exclude<AnyMechanism['name'], SoftwareMechanismName>;
};

export const isTokenMechanism = (named: AnyMechanism): named is NamedMechanism =>
  named.name !== 'ed25519ph' && named.name !== 'ml-dsa';

/** For each kind of signature, a test of whether a key supports it. */
const KEY_RULES: Readonly<Record<ReturnType<typeof signatureKind>, (key: KeyObject) => boolean>> = {
  rsa: ({ type }) => type === 'rsa',
  pss: ({ type }) => type === 'rsa',
  ecdsa: ({ type, curve }) => type === 'ec' && curve !== 'ed25519',
  eddsa: ({ curve }) => curve === 'ed25519',
  mac: ({ class: of }) => of === 'secret-key',
};

function macKeyType(type: number): KeyObject['type'] {
  if (isCmac(type)) return 'aes';
  return type === CKM.DES3_CMAC ? 'des3' : 'generic-secret';
}

/**
 * Whether a key supports a mechanism. SoftHSM crashes when PSS is used with a key that is not RSA.
 * @throws KeyspanError HsmMechanismInvalid for an unknown mechanism
 */
export function isMechanismFor(type: number, object: KeyObject): boolean {
  if (type === CKM.ML_DSA) return isMlDsa(object.parameterSet);
  const kind = signatureKind(type);
  return KEY_RULES[kind](object) && (kind !== 'mac' || macKeyType(type) === object.type);
}

/**
 * Builds the token's input for a PKCS #11 mechanism.
 * @throws KeyspanError the errors of `signatureInput`
 */
export const inputFor = (
  object: KeyObject,
  mechanism: SignatureMechanism,
  data: Uint8Array,
): SignatureInput =>
  signatureInput(mechanism, data, {
    spki: object.public,
    curveBytes: object.curve && CURVES[object.curve].bytes,
  });

/** The CKM_ number of a named mechanism, for data or for a digest. */
function toMechanismType({ name, hash = 'sha256' }: NamedMechanism, digested: boolean): number {
  const { rsaPkcs, rsaPss, ecdsa } = HASHES[hash];
  switch (name) {
    case 'rsa-pkcs':
      return digested ? CKM.RSA_PKCS : rsaPkcs;
    case 'rsa-pkcs-pss':
      return digested ? CKM.RSA_PKCS_PSS : rsaPss;
    case 'ecdsa':
      return digested ? CKM.ECDSA : ecdsa;
    case 'ed25519':
      return CKM.EDDSA;
  }
}

function toPkcs11(named: NamedMechanism, digested: boolean): SignatureMechanism {
  const type = toMechanismType(named, digested);
  const { name, hash = 'sha256', mgf = hash, saltLength } = named;
  if (name !== 'rsa-pkcs-pss') return { type };
  const { bytes, digest } = HASHES[hash];
  return { type, hash: digest, mgf: HASHES[mgf].mgf, saltLength: saltLength ?? bytes };
}

function isKeyFor(named: AnyMechanism, object: KeyObject): boolean {
  if (isTokenMechanism(named)) return isMechanismFor(toMechanismType(named, false), object);
  return named.name === 'ml-dsa' ? isMlDsa(object.parameterSet) : object.curve === 'ed25519';
}

/** @throws KeyspanError HsmUsageRefused */
export function checkKey(
  named: AnyMechanism,
  object: KeyObject | undefined,
): asserts object is KeyObject {
  if (object && isKeyFor(named, object)) return;
  throw new KeyspanError('HsmUsageRefused', `the key does not support the mechanism ${named.name}`);
}

/** @throws KeyspanError HsmDataInvalid if the data is not a digest (a DigestInfo for `rsa-pkcs`) */
function checkDigest({ name, hash = 'sha256' }: NamedMechanism, data: Uint8Array): void {
  if (name === 'ed25519') return;
  const { bytes, prefix } = HASHES[hash];
  const isInfo = name === 'rsa-pkcs';
  const isValid = isInfo
    ? data.length === prefix.length + bytes && prefix.equals(data.subarray(0, prefix.length))
    : data.length === bytes;
  if (isValid) return;
  const what = isInfo ? `DigestInfo of ${hash}` : `digest of ${bytes} bytes`;
  throw new KeyspanError('HsmDataInvalid', `the data is not a ${what}`);
}

/**
 * Builds the token's input for a CloudHSM mechanism name.
 * @param digested `data` is already a digest (a DER DigestInfo for `rsa-pkcs`)
 * @throws KeyspanError HsmDataInvalid, HsmMechanismParamInvalid
 */
export function namedInput(
  object: KeyObject,
  named: NamedMechanism,
  { data, digested }: { readonly data: Uint8Array; readonly digested: boolean },
): SignatureInput {
  if (digested) checkDigest(named, data);
  return inputFor(object, toPkcs11(named, digested), data);
}

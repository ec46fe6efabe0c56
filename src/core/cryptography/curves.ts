import { CKA } from '../pkcs11.js';

/** Curves of ECDSA and ECDH keys, by their names in SEC 2 (`secp256r1` is P-256). */
export type EcCurve = 'secp224r1' | 'secp256r1' | 'secp384r1' | 'secp256k1' | 'secp521r1';

/** Curves of EC keys, including Ed25519. */
export type Curve = EcCurve | 'ed25519';

interface CurveInfo {
  /** its name in node:crypto */
  readonly openssl: string;
  /** CKA_EC_PARAMS: the object identifier in DER (RFC 5480, SEC 2) */
  readonly parameters: Buffer;
  /** size of a coordinate, and of a private key (SEC 1, 2.3.7) */
  readonly bytes: number;
}

const curve = (openssl: string, parameters: string, bytes: number): CurveInfo => ({
  openssl,
  parameters: Buffer.from(parameters, 'hex'),
  bytes,
});

export const CURVES: Readonly<Record<Curve, CurveInfo>> = {
  secp224r1: curve('secp224r1', '06052b81040021', 28),
  secp256r1: curve('prime256v1', '06082a8648ce3d030107', 32),
  secp384r1: curve('secp384r1', '06052b81040022', 48),
  secp256k1: curve('secp256k1', '06052b8104000a', 32),
  secp521r1: curve('secp521r1', '06052b81040023', 66),
  // SoftHSM's encoding: the curve's name as a PrintableString
  ed25519: curve('ed25519', '130c656477617264733235353139', 32),
};
export const CURVE_NAMES = Object.keys(CURVES) as readonly Curve[];

/** Ed25519's object identifier in DER (RFC 8410). */
export const ED25519_OID = Buffer.from('06032b6570', 'hex');
/** The other values of CKA_EC_PARAMS for Ed25519: its identifier, and the name "ed25519". */
const ED25519_ALIASES = [ED25519_OID, Buffer.from('130765643235353139', 'hex')];

const isEd25519Alias = (parameters: Uint8Array): boolean =>
  ED25519_ALIASES.some((alias) => alias.equals(parameters));

/** Finds a curve by its CKA_EC_PARAMS. */
export const findCurve = (parameters: Uint8Array): Curve | undefined =>
  isEd25519Alias(parameters)
    ? 'ed25519'
    : CURVE_NAMES.find((name) => CURVES[name].parameters.equals(parameters));

/** Adds CKA_EC_PARAMS to a new key's stored attributes, unless `CURVES` has them in that form. */
export function withEcParams<
  K extends { readonly extra?: Readonly<Record<string, Uint8Array>> | undefined },
>(key: K, parameters: Uint8Array | undefined): K {
  if (!parameters || !isEd25519Alias(parameters)) return key;
  return { ...key, extra: { ...key.extra, [String(CKA.EC_PARAMS)]: parameters } };
}

export const isCurve = (name: string): name is Curve => Object.hasOwn(CURVES, name);

/** Finds a curve by its node:crypto name. */
export const curveNamed = (openssl: string | undefined): Curve | undefined =>
  CURVE_NAMES.find((name) => CURVES[name].openssl === openssl);

/** Finds an ECDSA curve by its node:crypto name. */
export function ecCurveNamed(openssl: string | undefined): EcCurve | undefined {
  const name = curveNamed(openssl);
  return name === 'ed25519' ? undefined : name;
}

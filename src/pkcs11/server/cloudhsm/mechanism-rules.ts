// How AWS's library describes its mechanisms, and what it refuses of those that it lists. Pure.
import { CKM } from '../../../core/pkcs11.js';
import { hashNamed, hashOfMgf } from '../../../core/cryptography/hashes.js';
import type { Detectors } from '../../../protocol/rules/cloudhsm-rules.js';
import { citeMechanism, type VendorMechanism } from '../../../protocol/rules/vendor-mechanisms.js';
import { CKF_MECHANISM, type MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import type { P11Mechanism, P11Parameter } from '../../../protocol/p11/mechanism.js';
import type { MechanismUse } from '../../../protocol/p11/mechanism-uses.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { CKD_NULL } from '../operations/parameters.js';

const { HW, SIGN, DERIVE, EC_F_P, EC_NAMED, EC_UNCOMPRESSED } = CKF_MECHANISM;

const MEASURED_SIZES: Readonly<Record<number, Partial<Pick<MechanismInfo, 'min' | 'max'>>>> = {
  [CKM.EC_KEY_PAIR_GEN]: { min: 256 },
  [CKM.GENERIC_SECRET_KEY_GEN]: { min: 1, max: 800 },
  [CKM.SHA_1_HMAC]: { max: 64 },
};

function getMeasuredFlags({ type, family, hash, flags }: MechanismInfo): number {
  if (family === 'none') return 0;
  if (family === 'generic-secret' && hash) return HW | SIGN;
  return type === CKM.AES_CMAC ? flags | DERIVE : flags & ~(EC_F_P | EC_NAMED | EC_UNCOMPRESSED);
}

/**
 * What C_GetMechanismInfo says, as measured on a real cluster. Applications choose by it, but it is
 * not what the library enforces: digests have no flags, for example, and still work.
 */
export const describeAsLibrary = (info: MechanismInfo): MechanismInfo => ({
  ...info,
  ...MEASURED_SIZES[info.type],
  flags: getMeasuredFlags(info),
});

/** Mechanisms that the library lists and refuses, with their equivalents. */
const LISTED_ONLY: ReadonlyMap<number, VendorMechanism> = new Map([
  [CKM.AES_KEY_WRAP, 'CLOUDHSM_AES_KEY_WRAP_NO_PAD'],
  [CKM.AES_KEY_WRAP_PAD, 'CLOUDHSM_AES_KEY_WRAP_ZERO_PAD'],
]);

const CKD_VENDOR_DEFINED = 0x8000_0000;

function findOaep(parameter: P11Parameter | undefined) {
  if (parameter?.kind === 'rsa-aes') return parameter.oaep;
  return parameter?.kind === 'oaep' ? parameter : undefined;
}

function mixesHashes(parameter: P11Parameter | undefined): boolean {
  const oaep = findOaep(parameter);
  return oaep ? hashNamed(oaep.hash) !== hashOfMgf(oaep.mgf) : false;
}

interface MechanismCall extends P11Mechanism {
  readonly use: MechanismUse;
  readonly hsmType: string;
}

export const MECHANISM_DETECTORS: Detectors<MechanismCall> = {
  'standard-key-wrap': ({ type }) => {
    const equivalent = LISTED_ONLY.get(type);
    if (equivalent === undefined) return false;
    const advice = `Use ${citeMechanism(equivalent)}.`;
    return { subject: nameMechanism(type), advice, adviceNeeds: ['cloudhsm-feature'] };
  },
  'oaep-mgf': ({ parameter }) => mixesHashes(parameter),
  'java-oaep-mgf': ({ parameter }) => mixesHashes(parameter),
  'oaep-label-pointer': ({ parameter }) => findOaep(parameter)?.label?.length === 0,
  // OpenSSL removes the padding of OAEP itself, so the HSM sees a raw decryption
  'openssl-oaep': ({ type, use }) => type === CKM.RSA_X_509 && use === 'DECRYPT',
  'ecdh-standard-kdf': ({ parameter }) =>
    parameter?.kind === 'ecdh' && parameter.kdf > CKD_NULL && parameter.kdf < CKD_VENDOR_DEFINED,
  'eddsa-context': ({ parameter }) => parameter?.kind === 'eddsa' && !!parameter.context?.length,
  'cbc-unwrap-zero-iv': ({ type, parameter, use, hsmType }) =>
    type === CKM.AES_CBC &&
    use === 'UNWRAP' &&
    hsmType !== 'hsm1.medium' &&
    parameter?.kind === 'iv' &&
    parameter.iv.every((byte) => byte === 0),
};

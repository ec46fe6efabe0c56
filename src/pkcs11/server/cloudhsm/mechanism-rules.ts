// How AWS's library describes its mechanisms, and what it refuses of those that it lists. Pure.
import { CKM } from '../../../core/pkcs11.js';
import { hashNamed, hashOfMgf } from '../../../core/cryptography/hashes.js';
import { CKF_MECHANISM, type MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import type { P11Mechanism, P11Parameter } from '../../../protocol/p11/mechanism.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { CKD_NULL } from '../operations/parameters.js';
import type { Refusal } from './refusal.js';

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
const LISTED_ONLY: ReadonlyMap<number, number> = new Map([
  [CKM.AES_KEY_WRAP, CKM.CLOUDHSM_AES_KEY_WRAP_NO_PAD],
  [CKM.AES_KEY_WRAP_PAD, CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD],
]);

export function refuseMechanism({ type, parameter }: P11Mechanism): Refusal | undefined {
  const equivalent = LISTED_ONLY.get(type);
  if (equivalent !== undefined) {
    return {
      kind: 'mechanism',
      rv: 'MECHANISM_INVALID',
      subject: nameMechanism(type),
      reason: 'CloudHSM lists this mechanism, but refuses it',
      advice: `Use ${nameMechanism(equivalent)}.`,
    };
  }
  const fault = parameter && findFault(parameter);
  return fault && { kind: 'mechanism', rv: 'MECHANISM_PARAM_INVALID', ...fault };
}

/** One of the guide's known issues. Only the JCE provider unwraps with AES-CBC. */
export function refuseZeroIv(
  { type, parameter }: P11Mechanism,
  hsmType: string,
): Refusal | undefined {
  const isZero = parameter?.kind === 'iv' && parameter.iv.every((byte) => byte === 0);
  if (type !== CKM.AES_CBC || !isZero || hsmType === 'hsm1.medium') return undefined;
  return {
    kind: 'mechanism',
    rv: 'MECHANISM_PARAM_INVALID',
    subject: 'unwrapping with AES-CBC and an IV of zeros',
    reason: `${hsmType} does not allow it`,
    advice: 'Wrap the key with a random IV.',
  };
}

const CKD_VENDOR_DEFINED = 0x8000_0000;

function findFault(parameter: P11Parameter): Omit<Refusal, 'kind' | 'rv'> | undefined {
  const oaep =
    parameter.kind === 'rsa-aes' ? { ...parameter.oaep, kind: 'oaep' as const } : parameter;
  if (oaep.kind === 'oaep' && hashNamed(oaep.hash) !== hashOfMgf(oaep.mgf)) {
    return {
      subject: 'OAEP with another hash in MGF1',
      reason: 'CloudHSM needs the same hash in both places',
      advice: 'Use CKM_SHA256 with CKG_MGF1_SHA256.',
    };
  }
  if (parameter.kind === 'ecdh' && parameter.kdf > CKD_NULL && parameter.kdf < CKD_VENDOR_DEFINED) {
    return {
      subject: 'ECDH with a standard KDF',
      reason: 'CloudHSM has only its own constants for the KDFs of X9.63',
      advice: 'Use CKD_CLOUDHSM_X963_SHA256_KDF.',
    };
  }
  if (parameter.kind === 'eddsa' && parameter.context?.length) {
    const reason = 'CloudHSM has only Ed25519 and Ed25519ph without one';
    return { subject: 'EdDSA with a context', reason, advice: 'Put the context into the message.' };
  }
  return undefined;
}

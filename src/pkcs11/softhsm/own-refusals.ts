// The calls that SoftHSM2 could answer in the application, but not in an HSM.
import { GCM_REFUSAL } from '../../core/pkcs11-libraries/gcm-probe.js';
import { CKA, CKK, CKM, CKR } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { callNamed } from '../../protocol/p11/calls.js';
import {
  findSoftHsmParameter,
  isGcmWithoutData,
  type P11Mechanism,
} from '../../protocol/p11/mechanism.js';
import { nameMechanism } from '../../protocol/p11/names.js';
import type { TokenCall } from './token-session.js';

type Call = Pick<TokenCall, 'call' | 'args'>;

const findMechanism = ({ call, args }: Call): P11Mechanism | null =>
  callNamed(call).requestFields[1]?.token === 'M' ? (args[1] as P11Mechanism | null) : null;

/** Explains a refusal that follows from a parameter which Keyspan has not passed on. */
export function blameKeyspan(request: Call, rv: number): string | undefined {
  // only the HSM's crash guard returns this
  if (rv === CKR.FUNCTION_FAILED && isGcmWithoutData(findMechanism(request))) return GCM_REFUSAL;
  if (rv !== CKR.MECHANISM_PARAM_INVALID && rv !== CKR.ARGUMENTS_BAD) return undefined;
  const { type = 0, parameter } = findMechanism(request) ?? {};
  if (!parameter || findSoftHsmParameter(type)) return undefined;
  return `Keyspan cannot pass a parameter of ${nameMechanism(type)} to SoftHSM2`;
}

function usesMlDsa(request: Call): boolean {
  const type = findMechanism(request)?.type;
  if (type === CKM.ML_DSA || type === CKM.ML_DSA_KEY_PAIR_GEN) return true;
  const template = request.call === 'C_UnwrapKey' ? request.args[4] : undefined;
  const isKeyType = (one: P11Attribute): boolean =>
    one.type === CKA.KEY_TYPE && one.value === CKK.ML_DSA;
  return Array.isArray(template) && template.some(isKeyType);
}

/**
 * In an HSM, SoftHSM2 uses Node's OpenSSL. If that lacks ML-DSA, SoftHSM2 would fail to sign, and
 * call valid signatures wrong.
 * @returns the reason to refuse the call, provided that SoftHSM2 has ML-DSA
 */
export function explainOldOpenSsl(
  request: Call,
  version: string = process.versions.openssl,
): string | undefined {
  if (!usesMlDsa(request) || version.localeCompare('3.5', 'en', { numeric: true }) >= 0) {
    return undefined;
  }
  return `Keyspan runs SoftHSM2 on Node.js's OpenSSL ${version}, and ML-DSA needs 3.5 or newer`;
}

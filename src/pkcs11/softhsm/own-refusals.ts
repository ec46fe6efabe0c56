// The calls that SoftHSM2 could answer in the application, but not in an HSM.
import { GCM_REFUSAL } from '../../core/pkcs11-libraries/gcm-probe.js';
import { CKR } from '../../core/pkcs11.js';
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

// SoftHSM2 returns only an error code, so this file infers the reason from the call, without side
// effects.
import { LIMITS } from '../../core/limits.js';
import { CKK, CKM, CKO, CKR, CKU } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { callNamed, type P11Arg, type P11CallName } from '../../protocol/p11/calls.js';
import { CKF_MECHANISM } from '../../protocol/p11/mechanism-table.js';
import { MECHANISM_USES } from '../../protocol/p11/mechanism-uses.js';
import { MECHANISM_PARAMETERS, type P11Mechanism } from '../../protocol/p11/mechanism.js';
import { nameKdf, nameMechanism, nameMgf } from '../../protocol/p11/names.js';
import type { ObjectSummary } from './softhsm-keys.js';
import { explainTemplate } from './softhsm-templates.js';

export interface SoftHsmRefusal {
  readonly call: P11CallName;
  readonly args: readonly P11Arg[];
  readonly rv: number;
  /** the mechanism passed to the call, or the mechanism of the operation that the call continues */
  readonly mechanism: P11Mechanism | undefined;
  /**
   * the mechanism's CKF_ flags; 0 if SoftHSM2 does not support the mechanism, undefined if unknown
   */
  readonly mechanismFlags: number | undefined;
  /** the objects among the arguments, or the key of the operation */
  readonly objects: readonly (ObjectSummary | undefined)[];
}

const PERMISSIONS: { readonly [N in P11CallName]?: string } = {
  C_CopyObject: 'CKA_COPYABLE',
  C_DestroyObject: 'CKA_DESTROYABLE',
  C_SetAttributeValue: 'CKA_MODIFIABLE',
};

/** @returns undefined if the general meaning of the return value is all that is known */
export function explainSoftHsmRefusal(refusal: SoftHsmRefusal): string | undefined {
  return (
    explainLogin(refusal) ??
    explainObject(refusal) ??
    explainParameter(refusal) ??
    explainMechanism(refusal) ??
    explainTemplates(refusal) ??
    explainData(refusal)
  );
}

function explainLogin({ call, args, rv, objects: [key] }: SoftHsmRefusal): string | undefined {
  const { partition_pin_min_bytes: min, partition_pin_max_bytes: max } = LIMITS;
  if (rv === CKR.PIN_LEN_RANGE) return `a PIN must have ${min} to ${max} bytes`;
  if (rv === CKR.PIN_INCORRECT) {
    if (call === 'C_SetPIN') return 'the old PIN is wrong';
    if (call === 'C_Login') return `the ${args[1] === CKU.SO ? 'SO' : 'user'} PIN is wrong`;
    return `the SO PIN must have ${min} to ${max} bytes, and match that of an initialized token`;
  }
  if (rv !== CKR.USER_NOT_LOGGED_IN) return undefined;
  if (call === 'C_InitPIN') return 'only the security officer can set the user PIN';
  if (!key?.needsContextLogin) return undefined;
  return `${key.name} has CKA_ALWAYS_AUTHENTICATE, so each use needs a CKU_CONTEXT_SPECIFIC login`;
}

function explainObject({ call, rv, mechanism, objects }: SoftHsmRefusal): string | undefined {
  const [{ name = 'the key' } = {}, payload] = objects;
  switch (rv) {
    case CKR.ACTION_PROHIBITED:
      return PERMISSIONS[call] && `${PERMISSIONS[call]} is false on ${name}`;
    case CKR.KEY_FUNCTION_NOT_PERMITTED:
      return MECHANISM_USES[call] && `CKA_${MECHANISM_USES[call]} is not true on ${name}`;
    case CKR.KEY_TYPE_INCONSISTENT:
    case CKR.WRAPPING_KEY_TYPE_INCONSISTENT:
    case CKR.UNWRAPPING_KEY_TYPE_INCONSISTENT:
      return mechanism && `${nameMechanism(mechanism.type)} cannot use ${name}`;
    case CKR.KEY_SIZE_RANGE:
      if (!mechanism || !call.endsWith('Init')) return undefined;
      return `${name} is too short or too long for ${nameMechanism(mechanism.type)}`;
    case CKR.KEY_UNEXTRACTABLE:
      return payload && `CKA_EXTRACTABLE is not true on ${payload.name}`;
    case CKR.KEY_NOT_WRAPPABLE:
      return payload && explainUnwrappable(payload, name);
    default:
      return undefined;
  }
}

function explainUnwrappable(key: ObjectSummary, wrapper: string): string {
  if (key.keyType === CKK.EC_EDWARDS || key.objectClass === CKO.PUBLIC_KEY) {
    return `SoftHSM2 cannot wrap ${key.name} with any mechanism`;
  }
  if (key.needsTrustedWrapper) {
    return `${key.name} has CKA_WRAP_WITH_TRUSTED, so ${wrapper} needs CKA_TRUSTED`;
  }
  const rules = 'RSA wraps only secret keys, and a CKA_WRAP_TEMPLATE must match';
  return `${wrapper} cannot wrap ${key.name}: ${rules}`;
}

const PARAMETER_ERRORS: ReadonlySet<number> = new Set([
  CKR.ARGUMENTS_BAD,
  CKR.MECHANISM_PARAM_INVALID,
]);
const CKG_MGF1_SHA1 = 1;
const CKD_NULL = 1;

function explainParameter({ call, rv, mechanism }: SoftHsmRefusal): string | undefined {
  if (!mechanism || !MECHANISM_USES[call]) return undefined;
  const { type, parameter } = mechanism;
  const name = nameMechanism(type);
  if (parameter?.kind === 'iv' && (PARAMETER_ERRORS.has(rv) || rv === CKR.MECHANISM_INVALID)) {
    const block = name.startsWith('CKM_DES') ? 8 : 16;
    const { length } = parameter.iv;
    if (length !== block) return `the IV has ${length} bytes; ${name} takes ${block}`;
  }
  if (!PARAMETER_ERRORS.has(rv)) return undefined;
  if (!parameter) return MECHANISM_PARAMETERS.has(type) ? `${name} needs a parameter` : undefined;
  switch (parameter.kind) {
    case 'oaep':
      return parameter.hash === CKM.SHA_1 && parameter.mgf === CKG_MGF1_SHA1
        ? "SoftHSM2's OAEP needs the source CKZ_DATA_SPECIFIED, and takes no label"
        : `SoftHSM2's OAEP takes only CKM_SHA_1 with CKG_MGF1_SHA1, not ${nameHashes(parameter)}`;
    case 'pss':
      return `${name} needs a matching hash and MGF, not ${nameHashes(parameter)}`;
    case 'gcm':
      return parameter.tagBits > 128 || parameter.tagBits % 8 !== 0
        ? `the tag has ${parameter.tagBits} bits; GCM takes a multiple of 8 up to 128`
        : 'the IV or the additional data of GCM is missing or has an invalid length';
    case 'ctr':
      return `the counter has ${parameter.bits} bits; CTR takes 1 to 128`;
    case 'ecdh':
      return parameter.kdf === CKD_NULL
        ? "ECDH needs the other party's public key, and takes no shared data"
        : `SoftHSM2's ECDH takes only CKD_NULL, not ${nameKdf(parameter.kdf)}`;
    case 'data':
    case 'des-cbc-data':
    case 'aes-cbc-data':
      return `the data has ${parameter.data?.length ?? 0} bytes; ${name} takes whole blocks`;
    default:
      return `${name} does not take this parameter, or its size is wrong`;
  }
}

const nameHashes = ({ hash, mgf }: { readonly hash: number; readonly mgf: number }): string =>
  `${nameMechanism(hash)} with ${nameMgf(mgf)}`;

function explainMechanism(refusal: SoftHsmRefusal): string | undefined {
  const { call, args, rv, mechanism, mechanismFlags, objects } = refusal;
  if (rv !== CKR.MECHANISM_INVALID) return undefined;
  const type = call === 'C_GetMechanismInfo' ? (args[1] as number) : mechanism?.type;
  if (type === undefined) return undefined;
  const name = nameMechanism(type);
  const use = MECHANISM_USES[call];
  if (!use || mechanismFlags === 0) return `SoftHSM2 does not have ${name}`;
  if (mechanismFlags !== undefined && (mechanismFlags & CKF_MECHANISM[use]) === 0) {
    return `${name} does not have the flag CKF_${use}`;
  }
  const [key] = objects;
  if (!key) return `SoftHSM2 does not implement ${name} for this call`;
  const { allowedMechanisms: allowed } = key;
  if (allowed.length > 0 && !allowed.includes(type)) {
    return `${name} is not in CKA_ALLOWED_MECHANISMS of ${key.name}`;
  }
  return `SoftHSM2 cannot use ${name} for this call with ${key.name}`;
}

function explainTemplates(refusal: SoftHsmRefusal): string | undefined {
  const { call, args, rv, mechanism, objects } = refusal;
  const { requestFields } = callNamed(call);
  const templates = args.filter((_, i) => requestFields[i]?.token === 'aA') as P11Attribute[][];
  const existing = PERMISSIONS[call] ? objects[0] : undefined;
  const isPair = call === 'C_GenerateKeyPair';
  const generatesSecret =
    call === 'C_GenerateKey' && nameMechanism(mechanism?.type ?? 0).endsWith('_KEY_GEN');
  const classes = isPair
    ? [CKO.PUBLIC_KEY, CKO.PRIVATE_KEY]
    : [generatesSecret ? CKO.SECRET_KEY : existing?.objectClass];
  for (const [i, template] of templates.entries()) {
    const kind = { objectClass: classes[i], keyType: existing?.keyType };
    const reason = explainTemplate({ call, rv, template, mechanism: mechanism?.type, ...kind });
    if (reason) return isPair ? `${reason} (${i === 0 ? 'public' : 'private'} key)` : reason;
  }
  return undefined;
}

const SINGLE_PART = /^CKM_(?:RSA_|DSA$|ECDSA$|EDDSA$)/;

function explainData({ call, args, rv, mechanism, objects }: SoftHsmRefusal): string | undefined {
  if (!mechanism) return undefined;
  const name = nameMechanism(mechanism.type);
  const input = args.findLast((arg) => arg instanceof Uint8Array);
  const size = input ? `${input.length} bytes` : 'this length';
  const modulus = objects[0]?.modulusBytes;
  const hint = modulus
    ? `; the key's modulus has ${modulus} bytes`
    : /_(?:ECB|CBC)/.test(name)
      ? `; it works on blocks of ${name.startsWith('CKM_DES') ? 8 : 16} bytes`
      : '';
  switch (rv) {
    case CKR.DATA_LEN_RANGE:
    case CKR.ENCRYPTED_DATA_LEN_RANGE:
    case CKR.WRAPPED_KEY_LEN_RANGE:
      return `${name} cannot process input of ${size}${hint}`;
    case CKR.OPERATION_NOT_INITIALIZED:
      if (!call.endsWith('Update') || !SINGLE_PART.test(name)) return undefined;
      return `the session's last Init was for ${name}, which is single-part only`;
    case CKR.SIGNATURE_LEN_RANGE:
      if (name === 'CKM_ECDSA')
        return `ECDSA takes r and s without DER; ${size} do not fit this key`;
      return `${name} with this key never makes a signature of ${size}${hint}`;
    case CKR.ARGUMENTS_BAD:
      return args.includes(null) || input?.length === 0 ? 'the input is NULL or empty' : undefined;
    case CKR.GENERAL_ERROR:
    case CKR.ENCRYPTED_DATA_INVALID:
      return explainFailedOperation(
        call,
        mechanism.type,
        `${name} failed on input of ${size}${hint}`,
      );
    default:
      return undefined;
  }
}

function explainFailedOperation(call: P11CallName, type: number, otherwise: string): string {
  if (call === 'C_UnwrapKey')
    return 'the wrapped key does not match the key, mechanism or template';
  if (call.startsWith('C_DeriveKey'))
    return "the parameter does not fit the base key's type or curve";
  if (call.startsWith('C_Generate'))
    return `${nameMechanism(type)} rejected the size or parameters`;
  if (!call.startsWith('C_Decrypt')) return otherwise;
  return type === CKM.AES_GCM
    ? 'the GCM tag does not match: the key, IV, additional data or ciphertext is wrong'
    : 'the padding is invalid: the key, IV or ciphertext is wrong';
}

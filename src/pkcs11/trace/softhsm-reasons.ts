// SoftHSM2 returns only an error code, so this file infers the reason from the call, without side
// effects. One code has many causes, so a reason is given only if the call shows that it is true.
import { LIMITS } from '../../core/limits.js';
import { HASHES, hashNamed, hashOfMgf } from '../../core/cryptography/hashes.js';
import { CKA, CKK, CKM, CKO, CKR, CKU } from '../../core/pkcs11.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { callNamed, type P11Arg, type P11CallName } from '../../protocol/p11/calls.js';
import { CKF_MECHANISM } from '../../protocol/p11/mechanism-table.js';
import { MECHANISM_USES } from '../../protocol/p11/mechanism-uses.js';
import {
  MECHANISM_PARAMETERS,
  type P11Mechanism,
  type P11Parameter,
} from '../../protocol/p11/mechanism.js';
import { nameAttribute, nameKdf, nameMechanism, nameMgf } from '../../protocol/p11/names.js';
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
    explainDate(refusal) ??
    explainParameter(refusal) ??
    explainMechanism(refusal) ??
    explainKeyType(refusal) ??
    explainInit(refusal) ??
    explainTemplates(refusal) ??
    explainData(refusal) ??
    explainModulus(refusal)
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
  if (!key?.needsContextLogin || !/^C_(?:Sign|Decrypt)/.test(call)) return undefined;
  return `${key.name} has CKA_ALWAYS_AUTHENTICATE, so each use needs a CKU_CONTEXT_SPECIFIC login`;
}

function explainObject({ call, rv, mechanism, objects }: SoftHsmRefusal): string | undefined {
  const [key, payload] = objects;
  const name = key?.name ?? 'the key';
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
      return key && payload && explainUnwrappable(payload, key);
    default:
      return undefined;
  }
}

/** SoftHSM2 stores these in clear, and then tries to decrypt them (its issue 655). */
function explainDate({ call, args, rv }: SoftHsmRefusal): string | undefined {
  if (call !== 'C_GetAttributeValue' || rv !== CKR.GENERAL_ERROR) return undefined;
  const date = (args[2] as readonly { readonly type: number }[]).find(
    ({ type }) => type === CKA.START_DATE || type === CKA.END_DATE,
  );
  const bug = 'SoftHSM2 up to 2.7.0 has a bug, and cannot read';
  return date && `${bug} ${nameAttribute(date.type)} of a private object once that date is set`;
}

function explainUnwrappable(key: ObjectSummary, wrapper: ObjectSummary): string {
  if (key.keyType === CKK.EC_EDWARDS || key.objectClass === CKO.PUBLIC_KEY) {
    return `SoftHSM2 cannot wrap ${key.name} with any mechanism`;
  }
  if (key.needsTrustedWrapper && !wrapper.isTrusted) {
    return `${key.name} has CKA_WRAP_WITH_TRUSTED, so ${wrapper.name} needs CKA_TRUSTED`;
  }
  if (wrapper.keyType === CKK.RSA && key.objectClass !== CKO.SECRET_KEY) {
    return `RSA wraps only secret keys, not ${key.name}`;
  }
  return `${wrapper.name} cannot wrap ${key.name}; if it has a CKA_WRAP_TEMPLATE, that must match`;
}

/** The keys that mechanisms take. The first pattern that matches a mechanism's name applies. */
const KEY_TYPES: readonly (readonly [RegExp, string, ...number[]])[] = [
  [/RSA/, 'an RSA', CKK.RSA],
  [/ECDSA/, 'an EC', CKK.EC],
  [/ECDH/, 'an EC', CKK.EC, CKK.EC_EDWARDS, CKK.EC_MONTGOMERY],
  [/EDDSA/, 'an Edwards', CKK.EC_EDWARDS],
  [/^CKM_DSA/, 'a DSA', CKK.DSA],
  [/^CKM_DH_/, 'a DH', CKK.DH],
  [/^CKM_AES/, 'an AES', CKK.AES],
  [/^CKM_DES3/, 'a triple DES', CKK.DES2, CKK.DES3],
];

/** SoftHSM2 seldom checks a key's type, and returns one of these when the operation then fails. */
const LATE_ERRORS: ReadonlySet<number> = new Set([
  CKR.GENERAL_ERROR,
  CKR.FUNCTION_FAILED,
  CKR.MECHANISM_INVALID,
  CKR.DATA_LEN_RANGE,
  CKR.ENCRYPTED_DATA_INVALID,
  CKR.ENCRYPTED_DATA_LEN_RANGE,
  CKR.SIGNATURE_LEN_RANGE,
]);

function explainKeyType({ rv, mechanism, objects: [key] }: SoftHsmRefusal): string | undefined {
  if (!mechanism || key?.keyType === undefined || !LATE_ERRORS.has(rv)) return undefined;
  const name = nameMechanism(mechanism.type);
  const found = KEY_TYPES.find(([pattern]) => pattern.test(name));
  if (!found) return undefined;
  const [, needed, ...types] = found;
  if (types.includes(key.keyType)) return undefined;
  return `${name} needs ${needed} key, not ${key.name}`;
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
    const block = getBlockBytes(name);
    const { length } = parameter.iv;
    if (length !== block) return `the IV has ${length} bytes; ${name} takes ${block}`;
  }
  if (!PARAMETER_ERRORS.has(rv)) return undefined;
  if (!parameter) return MECHANISM_PARAMETERS.has(type) ? `${name} needs a parameter` : undefined;
  const fault = findParameterFault(name, parameter);
  if (fault || rv === CKR.ARGUMENTS_BAD) return fault || undefined;
  return `${name} does not take this parameter, or its size is wrong`;
}

function findParameterFault(name: string, parameter: P11Parameter): string | false {
  switch (parameter.kind) {
    case 'oaep':
      if (parameter.hash !== CKM.SHA_1 || parameter.mgf !== CKG_MGF1_SHA1) {
        const given = nameHashes(parameter);
        const limit = `SoftHSM2's OAEP takes only CKM_SHA_1 with CKG_MGF1_SHA1, not ${given}`;
        return `${limit}. Keyspan's module has SHA-2 in the profiles pkcs11 and cloudhsm`;
      }
      if (parameter.label?.length) return "SoftHSM2's OAEP takes no label";
      return parameter.source !== 1 && "SoftHSM2's OAEP needs the source CKZ_DATA_SPECIFIED";
    case 'pss': {
      const hash = hashNamed(parameter.hash);
      const own = /^CKM_(SHA\d+)_/.exec(name)?.[1]?.toLowerCase() ?? hash;
      const isMatching = hash !== undefined && hash === hashOfMgf(parameter.mgf) && hash === own;
      return !isMatching && `${name} needs a matching hash and MGF, not ${nameHashes(parameter)}`;
    }
    case 'gcm': {
      const { tagBits, iv } = parameter;
      if (tagBits <= 128 && tagBits % 8 === 0) return iv.length === 0 && 'the IV of GCM is empty';
      return `the tag has ${tagBits} bits; GCM takes a multiple of 8 up to 128`;
    }
    case 'ctr': {
      const { bits } = parameter;
      return (bits < 1 || bits > 128) && `the counter has ${bits} bits; CTR takes 1 to 128`;
    }
    case 'ecdh':
      if (parameter.kdf !== CKD_NULL) {
        return `SoftHSM2's ECDH takes only CKD_NULL, not ${nameKdf(parameter.kdf)}`;
      }
      if (parameter.sharedData?.length) return 'ECDH with CKD_NULL takes no shared data';
      return !parameter.publicData?.length && "ECDH needs the other party's public key";
    case 'data':
    case 'des-cbc-data':
    case 'aes-cbc-data': {
      const length = parameter.data?.length ?? 0;
      const isWhole = length > 0 && length % getBlockBytes(name) === 0;
      return !isWhole && `the data has ${length} bytes; ${name} takes whole blocks`;
    }
    default:
      return false;
  }
}

const getBlockBytes = (name: string): number => (name.startsWith('CKM_DES') ? 8 : 16);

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
  if (!key?.allowedMechanisms.length || key.allowedMechanisms.includes(type)) return undefined;
  return `${name} is not in CKA_ALLOWED_MECHANISMS of ${key.name}`;
}

/** SoftHSM2 blames the mechanism whenever an operation cannot start. */
function explainInit({ rv, mechanism, objects: [key] }: SoftHsmRefusal): string | undefined {
  if (rv !== CKR.MECHANISM_INVALID || !mechanism || !key) return undefined;
  const { type, parameter } = mechanism;
  const hash = parameter?.kind === 'pss' && hashNamed(parameter.hash);
  const max = hash && key.modulusBytes && key.modulusBytes - HASHES[hash].bytes - 2;
  if (parameter?.kind === 'pss' && max && parameter.saltLength > max) {
    return `the salt has ${parameter.saltLength} bytes; this key and hash take at most ${max}`;
  }
  return `SoftHSM2 cannot use ${nameMechanism(type)} for this call with ${key.name}`;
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
    const kind = { objectClass: classes[i], existing };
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
      ? `; it works on blocks of ${getBlockBytes(name)} bytes`
      : '';
  switch (rv) {
    case CKR.DATA_LEN_RANGE:
    case CKR.ENCRYPTED_DATA_LEN_RANGE:
    case CKR.WRAPPED_KEY_LEN_RANGE:
      return `${name} cannot process input of ${size}${hint}`;
    case CKR.OPERATION_NOT_INITIALIZED:
      if (!call.endsWith('Update') || !SINGLE_PART.test(name)) return undefined;
      // the last Init may have been for another kind of operation
      if (!name.includes('RSA') && !/^C_(?:Sign|Verify)/.test(call)) return undefined;
      return `the session's last Init was for ${name}, which is single-part only`;
    case CKR.SIGNATURE_LEN_RANGE:
      if (name === 'CKM_ECDSA')
        return `ECDSA takes r and s without DER; ${size} do not fit this key`;
      return `${name} with this key never makes a signature of ${size}${hint}`;
    case CKR.ARGUMENTS_BAD:
      return args.includes(null) || input?.length === 0 ? 'the input is NULL or empty' : undefined;
    case CKR.GENERAL_ERROR:
    case CKR.ENCRYPTED_DATA_INVALID:
      return explainFailedOperation(call, mechanism, { bytes: input?.length, modulus });
    default:
      return undefined;
  }
}

/** SoftHSM2 imports such a key, and takes the length of its modulus for that of a signature. */
function explainModulus({ call, rv, mechanism, objects }: SoftHsmRefusal): string | undefined {
  const [key] = objects;
  if (rv !== CKR.GENERAL_ERROR || !call.startsWith('C_Sign') || !key?.isModulusPadded)
    return undefined;
  if (!/_(?:PSS|X_509)$/.test(nameMechanism(mechanism?.type ?? 0))) return undefined;
  return `CKA_MODULUS of ${key.name} begins with a zero byte; import the modulus without it`;
}

/** The bytes that RSA's paddings add. SoftHSM2's OAEP has only SHA-1. */
const PADDING_BYTES: ReadonlyMap<number, number> = new Map([
  [CKM.RSA_X_509, 0],
  [CKM.RSA_PKCS, 11],
  [CKM.RSA_PKCS_OAEP, 42],
]);

function explainFailedOperation(
  call: P11CallName,
  { type, parameter }: P11Mechanism,
  { bytes, modulus }: { readonly bytes: number | undefined; readonly modulus: number | undefined },
): string | undefined {
  const name = nameMechanism(type);
  if (call === 'C_UnwrapKey')
    return 'the wrapped key does not match the key, mechanism or template';
  if (call.startsWith('C_DeriveKey') && type === CKM.ECDH1_DERIVE) {
    return "the other party's public key is not a point on the base key's curve";
  }
  const padding = PADDING_BYTES.get(type);
  if (padding !== undefined && bytes !== undefined && modulus !== undefined) {
    const max = modulus - padding;
    if (call === 'C_Decrypt' && bytes !== modulus) {
      return `the ciphertext has ${bytes} bytes, but the key's modulus has ${modulus}`;
    }
    if ((call === 'C_Sign' || call === 'C_Encrypt') && bytes > max) {
      return `the input has ${bytes} bytes; ${name} with this key takes at most ${max}`;
    }
  }
  if (call !== 'C_Decrypt' && call !== 'C_DecryptFinal') return undefined;
  if (parameter?.kind === 'gcm' && parameter.tagBits === 0) {
    return 'the GCM tag has 0 bits, with which SoftHSM2 never decrypts; set ulTagBits to 128';
  }
  if (type === CKM.AES_GCM) {
    const causes = 'the key, IV, additional data, tag length or ciphertext';
    return `the GCM tag does not match: ${causes} is wrong`;
  }
  const isPadded = padding || name.endsWith('_PAD');
  return isPadded ? 'the padding is invalid: the key, IV or ciphertext is wrong' : undefined;
}

// Suggests alternatives to what CloudHSM does not support.
import { CKM } from '../../core/pkcs11.js';
import {
  describeBreach,
  type Breach,
  type Detail,
  type RuleId,
} from '../../rule-books/cloudhsm-rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { blockBytes, type MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import type { MechanismUse } from '../../protocol/p11/mechanism-uses.js';
import { explainMissingKdf } from '../server/operations/parameters.js';

const ECDH = 'CKM_ECDH1_DERIVE with CKD_CLOUDHSM_X963_SHA256_KDF';
const NO_KEM = `Use ${ECDH}, or wrap keys with CKM_RSA_PKCS_OAEP.`;
const GCM = 'CKM_AES_GCM with an IV of 12 zero bytes';
const NO_ASYNC = 'Use ordinary sessions, one for each thread.';

const NO_RECOVERY = 'Use C_Sign and C_Verify, and send the data along with the signature.';
const NO_STATE = 'Give each unfinished operation a session of its own.';
const USE_KDF = 'Use CKM_CLOUDHSM_SP800_108_COUNTER_KDF.';
const NO_PARAMETER = 'Pass no parameter: set pParameter to NULL and ulParameterLen to 0.';

/** The first pattern that matches applies. */
type AdviceTable = readonly (readonly [RegExp, string])[];

/** By the mechanism's name. Hashes come last, because many other names contain a hash. */
const MECHANISMS: AdviceTable = [
  [/HMAC/, 'Use CKM_SHA256_HMAC, and truncate the result if necessary.'],
  [/_RSA_PKCS_PSS$/, 'Use CKM_SHA256_RSA_PKCS_PSS.'],
  [/_RSA_PKCS$/, 'Use CKM_SHA256_RSA_PKCS.'],
  [/ECDSA_SHA/, 'Use CKM_ECDSA_SHA256, or hash in the application and use CKM_ECDSA.'],
  [/ML_KEM/, NO_KEM],
  [/ML_DSA|SLH_DSA/, 'Use CKM_CLOUDHSM_ML_DSA_KEY_PAIR_GEN and CKM_CLOUDHSM_ML_DSA.'],
  [/EDWARDS/, 'Generate Ed25519 keys with CKM_EC_KEY_PAIR_GEN.'],
  [/EDDSA/, 'Use CKM_CLOUDHSM_EDDSA with an Ed25519 key.'],
  [/^CKM_DSA/, 'Use CKM_EC_KEY_PAIR_GEN and CKM_ECDSA.'],
  [/DH|MONTGOMERY/, `Use CKM_EC_KEY_PAIR_GEN, and ${ECDH}.`],
  [/ENCRYPT_DATA|KDF|CONCATENATE|DERIV/, USE_KDF],
  [/MAC/, 'Use CKM_AES_CMAC.'],
  [/KWP/, 'Use CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD.'],
  [/PKCS7/, 'Use CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD.'],
  [/DES.*KEY_GEN/, 'Use CKM_AES_KEY_GEN.'],
  [
    /DES|AES|CHACHA/,
    `To encrypt, use CKM_AES_CBC_PAD or ${GCM}. To wrap, use CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD.`,
  ],
  [/(?:SHA|MD5).*KEY_GEN/, 'Use CKM_GENERIC_SECRET_KEY_GEN.'],
  [/MD5|RIPEMD|SHA3_|SHA512_/, 'Use CKM_SHA256, or hash in the application.'],
];

/** Nothing, if the rule's own advice is all that there is to say. */
const toDetail = (advice: string | undefined): Detail => (advice === undefined ? {} : { advice });

const lookUp = (table: AdviceTable, text: string): Detail =>
  toDetail(table.find(([pattern]) => pattern.test(text))?.[1]);

export const adviseOnMechanism = (name: string): Detail => lookUp(MECHANISMS, name);

/** Suggests a mechanism for an operation that the given one cannot perform on CloudHSM. */
export function adviseOnUse({ family }: MechanismInfo, use: MechanismUse): Detail {
  const isWrapping = use === 'WRAP' || use === 'UNWRAP';
  const isCipher = use === 'ENCRYPT' || use === 'DECRYPT';
  if (family === 'rsa' && (isWrapping || isCipher)) return { advice: 'Use CKM_RSA_PKCS_OAEP.' };
  if (isWrapping) return { advice: 'Use CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD with an AES key.' };
  if (isCipher) return { advice: 'Use CKM_AES_GCM or CKM_AES_CBC_PAD.' };
  if (use === 'DERIVE') return { advice: family === 'ec' ? `Use ${ECDH}.` : USE_KDF };
  return {};
}

const OAEP_PARAMETER = 'CKM_SHA256, CKG_MGF1_SHA256 and no label';
const GCM_LIMITS = 'and a tag of 128 bits. If the additional data is too long, pass its hash';

const PARAMETERS: Partial<Record<MechanismInfo['parameter'], string>> = {
  none: NO_PARAMETER,
  bytes: NO_PARAMETER,
  ctr: 'Pass CK_AES_CTR_PARAMS with a valid ulCounterBits, such as 32.',
  gcm: `Pass CK_GCM_PARAMS with an IV of 12 bytes ${GCM_LIMITS}.`,
  pss: "Pass CK_RSA_PKCS_PSS_PARAMS with the signature's hash, its MGF1, and its length as sLen.",
  oaep: `Pass CK_RSA_PKCS_OAEP_PARAMS, for example with ${OAEP_PARAMETER}.`,
  'rsa-aes': `Set ulAESKeyBits to 256, and give OAEP, for example, ${OAEP_PARAMETER}.`,
  eddsa: 'Pass no parameter, or CK_EDDSA_PARAMS with phFlag set and no context.',
  'sign-context': NO_PARAMETER,
};

/** Describes a parameter that the mechanism accepts. */
export function adviseOnParameter(info: MechanismInfo): Detail {
  if (info.parameter === 'iv') return { advice: `Pass an IV of ${blockBytes(info)} bytes.` };
  if (info.type === CKM.CLOUDHSM_AES_GCM) {
    return { advice: `Pass CK_GCM_PARAMS with pIv set to NULL ${GCM_LIMITS}.` };
  }
  return toDetail(PARAMETERS[info.parameter]);
}

/** @param kind Encrypt, Decrypt, Sign or Verify */
export function adviseOnDataSize(
  { pieces }: MechanismInfo,
  { kind, max }: { readonly kind: string | undefined; readonly max: number },
): string {
  if (kind === 'Sign' || kind === 'Verify') {
    return 'Hash the data in the application, and sign and verify the hash instead.';
  }
  if (pieces === 'blocks')
    return `Pass the data to C_${kind}Update, at most ${max} bytes at a time.`;
  return (
    'Encrypt the data in the application with a data key, ' +
    `or as separate messages of at most ${max} bytes.`
  );
}

const CALLS: { readonly [N in P11CallName]?: string } = {
  C_SetPIN: 'Change passwords with cloudhsm-cli user change-password.',
  C_CopyObject: 'Create the object with its final attributes, or wrap and unwrap it.',
  C_GetObjectSize: 'Read the lengths of the attributes with C_GetAttributeValue.',
  C_DigestKey: 'Identify the key by CKA_CHECK_VALUE, or by a MAC of fixed data.',
  C_LoginUser: 'Use C_Login with the PIN user:password.',
  C_SeedRandom: 'Leave the call out; the HSM seeds itself.',
  C_SessionCancel: 'Finish the operation, or close the session.',
  C_SignRecoverInit: NO_RECOVERY,
  C_SignRecover: NO_RECOVERY,
  C_VerifyRecoverInit: NO_RECOVERY,
  C_VerifyRecover: NO_RECOVERY,
  C_GetOperationState: NO_STATE,
  C_SetOperationState: NO_STATE,
  C_WaitForSlotEvent: 'Leave the call out, and list the slots with C_GetSlotList.',
  C_EncapsulateKey: NO_KEM,
  C_DecapsulateKey: NO_KEM,
  C_VerifySignatureInit: 'Use C_VerifyInit, and pass the signature with the last call.',
  C_GetSessionValidationFlags: "Leave the call out; the cluster's mode decides about FIPS.",
  C_AsyncComplete: NO_ASYNC,
  C_AsyncGetID: NO_ASYNC,
  C_AsyncJoin: NO_ASYNC,
  C_WrapKeyAuthenticated: `Use C_WrapKey with ${GCM}.`,
  C_UnwrapKeyAuthenticated: 'Use C_UnwrapKey with CKM_AES_GCM.',
};

export const adviseOnCall = (call: P11CallName): Detail => toDetail(CALLS[call]);

const NO_ED25519: Breach = {
  rule: 'fips-ed25519',
  kind: 'mechanism',
  reason: 'CloudHSM lacks this mechanism, and FIPS mode does not allow Ed25519 at all',
  advice: 'Use CKM_EC_KEY_PAIR_GEN with P-256, and CKM_ECDSA with a SHA-256 hash.',
};
/** What advice may ask for, although only CloudHSM has it. */
const ONLY_ON_CLOUDHSM = /CK[MD]_CLOUDHSM_|12 zero bytes|Ed25519/;
const USE_PROFILE =
  'To test this CloudHSM feature, give Keyspan --pkcs11-profile cloudhsm ' +
  'and load $KEYSPAN_PKCS11_MODULE.';
const USE_CLIENT = 'To run the configure tool during a check, give Keyspan the option --cloudhsm.';

const JAVA_WITHOUT_KDF: Detail = {
  reason: explainMissingKdf('jce'),
  advice:
    'Use ECDHwithX963SHA256KDF, or run configure-jce --enable-ecdh-without-kdf on each client.',
};

/** For rules that several detectors share, by the words of the subject and the reason. */
const CASES: Partial<Record<RuleId, AdviceTable>> = {
  'attribute-value': [
    [/^CKA_PUBLIC_EXPONENT must/, 'Use the public exponent 65537.'],
    [/^CKA_CERTIFICATE_TYPE must/, 'Store only X.509 certificates in the HSM.'],
    [/objects are not supported|^the value has/, 'Keep this object outside the HSM.'],
    [/ML-DSA takes/, 'Use CKP_CLOUDHSM_ML_DSA_44, _65 or _87 as the parameter set.'],
    [/CKA_ID has \d+ bytes/, 'Use a shorter CKA_ID, such as a hash of the current value.'],
    [
      /admin can set CKA_TRUSTED/,
      'Remove CKA_TRUSTED, and let an admin set it with cloudhsm-cli key set-attribute.',
    ],
  ],
  'key-size': [
    [/RSA/, 'Use an RSA key of 2048, 3072 or 4096 bits.'],
    [/AES|3DES/, 'Use an AES key of 16, 24 or 32 bytes.'],
    [/generic secret/, 'Use a secret of 16 to 800 bytes.'],
  ],
  'key-type': [
    [/HMAC/, 'Use the type CKK_GENERIC_SECRET for an HMAC key.'],
    [/EDWARDS/, 'Use the type CKK_EC, and name the curve in CKA_EC_PARAMS.'],
    [/ML_DSA/, 'Generate the key pair in the HSM with CKM_CLOUDHSM_ML_DSA_KEY_PAIR_GEN.'],
    [/secret key/, 'Use a key of the type CKK_AES or CKK_GENERIC_SECRET.'],
    [/public key.*C_UnwrapKey/, 'Import a public key with C_CreateObject.'],
    [/(?:private|public) key/, 'Use a key of the type CKK_EC or CKK_RSA.'],
  ],
};

function fitToCase(breach: Breach): Breach {
  const { rule, subject, reason } = describeBreach(breach);
  return { ...breach, ...lookUp(CASES[rule] ?? [], `${subject}: ${reason}`) };
}

export interface Circumstances {
  readonly isFips: boolean;
  readonly isSoftHsm: boolean;
  /** whether the program loads AWS's client layout */
  readonly hasClient: boolean;
  readonly isJava: boolean;
}

/** Fits advice to the run, so that following it leads to a check without findings. */
export function fitAdvice(
  given: Breach,
  { isFips, isSoftHsm, hasClient, isJava }: Circumstances,
): Breach {
  const breach = fitToCase(given);
  const { advice, liftedBy, rule } = describeBreach(breach);
  if (isFips && rule === 'mechanism' && advice.includes('Ed25519'))
    return { ...breach, ...NO_ED25519 };
  if (isJava && rule === 'ecdh-without-kdf') return { ...breach, ...JAVA_WITHOUT_KDF };
  if (liftedBy && !hasClient && advice.includes('configure-pkcs11'))
    return { ...breach, advice: `${advice} ${USE_CLIENT}` };
  return isSoftHsm && ONLY_ON_CLOUDHSM.test(advice)
    ? { ...breach, advice: `${advice} ${USE_PROFILE}` }
    : breach;
}

// Suggests alternatives to what CloudHSM does not support.
import { CKM } from '../../core/pkcs11.js';
import { describeBreach, type Breach, type Detail } from '../../protocol/rules/cloudhsm-rules.js';
import { citeMechanism } from '../../protocol/rules/vendor-mechanisms.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import { blockBytes, type MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import type { MechanismUse } from '../../protocol/p11/mechanism-uses.js';
import type { IvLosingClient } from '../lost-iv.js';
import { explainMissingKdf } from '../server/operations/parameters.js';

/** Advice that a program can follow with any library. */
const portable = (advice: string): Detail => ({ advice });
const cloudHsmOnly = (advice: string): Detail => ({ advice, adviceNeeds: ['cloudhsm-feature'] });
const withEd25519 = (advice: string): Detail => ({
  advice,
  adviceNeeds: ['cloudhsm-feature', 'ed25519'],
});

/** That library has both CloudHSM's features and the configure tool's options. */
const USE_CLIENT =
  'To test that, give Keyspan the option --cloudhsm, ' +
  'and load $KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so.';

const ECDH = 'CKM_ECDH1_DERIVE with CKD_CLOUDHSM_X963_SHA256_KDF';
const NO_KEM = cloudHsmOnly(`Use ${ECDH}, or wrap keys with CKM_RSA_PKCS_OAEP.`);
const GCM = 'CKM_AES_GCM with an IV of 12 zero bytes';
const ZERO_PAD = citeMechanism('CLOUDHSM_AES_KEY_WRAP_ZERO_PAD');
const PKCS5_PAD = citeMechanism('CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD');
const ML_DSA_KEY_PAIR_GEN = citeMechanism('CLOUDHSM_ML_DSA_KEY_PAIR_GEN');
const ML_DSA = citeMechanism('CLOUDHSM_ML_DSA');
const NO_ASYNC = portable('Use ordinary sessions, one for each thread.');

const NO_RECOVERY = portable(
  'Use C_Sign and C_Verify, and send the data along with the signature.',
);
const NO_STATE = portable('Give each unfinished operation a session of its own.');
const USE_KDF = cloudHsmOnly(`Use ${citeMechanism('CLOUDHSM_SP800_108_COUNTER_KDF')}.`);
const NO_PARAMETER = 'Pass no parameter: set pParameter to NULL and ulParameterLen to 0.';

/**
 * The first pattern that matches the mechanism's name applies. Hashes come last, because many other
 * names contain a hash.
 */
const MECHANISMS: readonly (readonly [RegExp, Detail])[] = [
  [/HMAC/, portable('Use CKM_SHA256_HMAC, and truncate the result if necessary.')],
  [/_RSA_PKCS_PSS$/, portable('Use CKM_SHA256_RSA_PKCS_PSS.')],
  [/_RSA_PKCS$/, portable('Use CKM_SHA256_RSA_PKCS.')],
  [/ECDSA_SHA/, portable('Use CKM_ECDSA_SHA256, or hash in the application and use CKM_ECDSA.')],
  [/ML_KEM/, NO_KEM],
  [/ML_DSA|SLH_DSA/, cloudHsmOnly(`Use ${ML_DSA_KEY_PAIR_GEN} and ${ML_DSA}.`)],
  [/EDWARDS/, withEd25519('Generate Ed25519 keys with CKM_EC_KEY_PAIR_GEN.')],
  [/EDDSA/, withEd25519(`Use ${citeMechanism('CLOUDHSM_EDDSA')} with an Ed25519 key.`)],
  [/^CKM_DSA/, portable('Use CKM_EC_KEY_PAIR_GEN and CKM_ECDSA.')],
  [/DH|MONTGOMERY/, cloudHsmOnly(`Use CKM_EC_KEY_PAIR_GEN, and ${ECDH}.`)],
  [/ENCRYPT_DATA|KDF|CONCATENATE|DERIV/, USE_KDF],
  [/MAC/, portable('Use CKM_AES_CMAC.')],
  [/KWP/, cloudHsmOnly(`Use ${ZERO_PAD}.`)],
  [/PKCS7/, cloudHsmOnly(`Use ${PKCS5_PAD}.`)],
  [/DES.*KEY_GEN/, portable('Use CKM_AES_KEY_GEN.')],
  [
    /DES|AES|CHACHA/,
    cloudHsmOnly(`To encrypt, use CKM_AES_CBC_PAD or ${GCM}. To wrap, use ${PKCS5_PAD}.`),
  ],
  [/(?:SHA|MD5).*KEY_GEN/, portable('Use CKM_GENERIC_SECRET_KEY_GEN.')],
  [/MD5|RIPEMD|SHA3_|SHA512_/, portable('Use CKM_SHA256, or hash in the application.')],
];

export const adviseOnMechanism = (name: string): Detail =>
  MECHANISMS.find(([pattern]) => pattern.test(name))?.[1] ?? {};

/** Suggests a mechanism for an operation that the given one cannot perform on CloudHSM. */
export function adviseOnUse({ family }: MechanismInfo, use: MechanismUse): Detail {
  const isWrapping = use === 'WRAP' || use === 'UNWRAP';
  const isCipher = use === 'ENCRYPT' || use === 'DECRYPT';
  if (family === 'rsa' && (isWrapping || isCipher)) return portable('Use CKM_RSA_PKCS_OAEP.');
  if (isWrapping) return cloudHsmOnly(`Use ${ZERO_PAD} with an AES key.`);
  if (isCipher) return portable('Use CKM_AES_GCM or CKM_AES_CBC_PAD.');
  if (use === 'DERIVE') return family === 'ec' ? cloudHsmOnly(`Use ${ECDH}.`) : USE_KDF;
  return {};
}

const WITHOUT_SERVER = cloudHsmOnly(
  'Load the PKCS #11 library in the program itself. After encrypting, read the IV that has ' +
    'replaced the 12 zero bytes, and store it with the ciphertext.',
);

/** The rule's own advice is for Java. */
export const adviseOnLostIv = (client: IvLosingClient): Detail =>
  client === "p11-kit's server" ? WITHOUT_SERVER : {};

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
  const advice = PARAMETERS[info.parameter];
  return advice === undefined ? {} : { advice };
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

const CALLS: { readonly [N in P11CallName]?: Detail } = {
  C_SetPIN: portable('Change passwords with cloudhsm-cli user change-password.'),
  C_CopyObject: portable(
    'Create the object with its final attributes, or wrap and unwrap it. ' +
      "With OpenSSL's pkcs11 provider, set pkcs11-module-cache-keys = false in the provider's " +
      'section of your OpenSSL configuration.',
  ),
  C_GetObjectSize: portable('Read the lengths of the attributes with C_GetAttributeValue.'),
  C_DigestKey: portable('Identify the key by CKA_CHECK_VALUE, or by a MAC of fixed data.'),
  C_LoginUser: portable('Use C_Login with the PIN user:password.'),
  C_SeedRandom: portable('Leave the call out; the HSM seeds itself.'),
  C_SessionCancel: portable(
    "Finish the operation, or close the session. Java's SunPKCS11 does that by itself on " +
      `CloudHSM. ${USE_CLIENT}`,
  ),
  C_SignRecoverInit: NO_RECOVERY,
  C_SignRecover: NO_RECOVERY,
  C_VerifyRecoverInit: NO_RECOVERY,
  C_VerifyRecover: NO_RECOVERY,
  C_GetOperationState: NO_STATE,
  C_SetOperationState: NO_STATE,
  C_WaitForSlotEvent: portable('Leave the call out, and list the slots with C_GetSlotList.'),
  C_EncapsulateKey: NO_KEM,
  C_DecapsulateKey: NO_KEM,
  C_VerifySignatureInit: portable('Use C_VerifyInit, and pass the signature with the last call.'),
  C_GetSessionValidationFlags: portable(
    "Leave the call out; the cluster's mode decides about FIPS.",
  ),
  C_AsyncComplete: NO_ASYNC,
  C_AsyncGetID: NO_ASYNC,
  C_AsyncJoin: NO_ASYNC,
  C_WrapKeyAuthenticated: cloudHsmOnly(`Use C_WrapKey with ${GCM}.`),
  C_UnwrapKeyAuthenticated: portable('Use C_UnwrapKey with CKM_AES_GCM.'),
};

export const adviseOnCall = (call: P11CallName): Detail => CALLS[call] ?? {};

const NO_ED25519: Breach = {
  rule: 'fips-ed25519',
  kind: 'mechanism',
  reason: 'CloudHSM lacks this mechanism, and FIPS mode does not allow Ed25519 at all',
  advice: 'Use CKM_EC_KEY_PAIR_GEN with P-256, and CKM_ECDSA with a SHA-256 hash.',
};

const JAVA_WITHOUT_KDF: Detail = {
  reason: explainMissingKdf('jce'),
  advice:
    'Use ECDHwithX963SHA256KDF, or run configure-jce --enable-ecdh-without-kdf on each client.',
};

export interface Circumstances {
  readonly isFips: boolean;
  readonly isSoftHsm: boolean;
  /** whether the program loads AWS's client layout */
  readonly hasClient: boolean;
  readonly isJava: boolean;
}

/** Fits advice to the run, so that following it leads to a check without findings. */
export function fitAdvice(
  breach: Breach,
  { isFips, isSoftHsm, hasClient, isJava }: Circumstances,
): Breach {
  const { rule, advice, adviceNeeds: needs = [] } = describeBreach(breach);
  if (isFips && needs.includes('ed25519')) return { ...breach, ...NO_ED25519 };
  if (isJava && rule === 'ecdh-without-kdf') return { ...breach, ...JAVA_WITHOUT_KDF };
  const needsClient =
    (!hasClient && needs.includes('configure-tool')) ||
    (isSoftHsm && needs.includes('cloudhsm-feature'));
  return needsClient ? { ...breach, advice: `${advice} ${USE_CLIENT}` } : breach;
}

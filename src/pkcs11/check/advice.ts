// Suggests alternatives to the mechanisms and functions that CloudHSM does not support.
import { describeBreach, type Breach, type Detail } from '../../protocol/cloudhsm/rules.js';
import type { P11CallName } from '../../protocol/p11/calls.js';

const ECDH = 'CKM_ECDH1_DERIVE with CKD_CLOUDHSM_X963_SHA256_KDF';
const NO_KEM = `Use ${ECDH}, or wrap keys with CKM_RSA_PKCS_OAEP.`;
const GCM = 'CKM_AES_GCM with an IV of 12 zero bytes';
const NO_ASYNC = 'Use ordinary sessions, one for each thread.';

/** The first pattern that matches the mechanism's name applies. */
const MECHANISMS: readonly (readonly [RegExp, string])[] = [
  [/MD5_HMAC|HMAC_GENERAL/, 'Use CKM_SHA256_HMAC, and truncate the result if necessary.'],
  [/MD5_RSA/, 'Use CKM_SHA256_RSA_PKCS.'],
  [/MD5|RIPEMD|SHA3/, 'Use CKM_SHA256, or hash in the application.'],
  [/ML_KEM/, NO_KEM],
  [/ML_DSA|SLH_DSA/, 'Use CKM_CLOUDHSM_ML_DSA_KEY_PAIR_GEN and CKM_CLOUDHSM_ML_DSA.'],
  [/EDWARDS/, 'Generate Ed25519 keys with CKM_EC_KEY_PAIR_GEN.'],
  [/EDDSA/, 'Use CKM_CLOUDHSM_EDDSA with an Ed25519 key.'],
  [/^CKM_DSA/, 'Use CKM_EC_KEY_PAIR_GEN and CKM_ECDSA.'],
  [/DH|MONTGOMERY/, `Use CKM_EC_KEY_PAIR_GEN, and ${ECDH}.`],
  [/ENCRYPT_DATA|KDF|CONCATENATE|DERIVATION/, 'Use CKM_CLOUDHSM_SP800_108_COUNTER_KDF.'],
  [/MAC/, 'Use CKM_AES_CMAC.'],
  [/KWP/, 'Use CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD.'],
  [/PKCS7/, 'Use CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD.'],
  [/DES.*KEY_GEN/, 'Use CKM_AES_KEY_GEN.'],
  [
    /DES|AES|CHACHA/,
    `To encrypt, use CKM_AES_CBC_PAD or ${GCM}. To wrap, use CKM_CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD.`,
  ],
];

/** Nothing, if the rule's own advice is all that there is to say. */
const toDetail = (advice: string | undefined): Detail => (advice === undefined ? {} : { advice });

export const adviseOnMechanism = (name: string): Detail =>
  toDetail(MECHANISMS.find(([pattern]) => pattern.test(name))?.[1]);

const CALLS: { readonly [N in P11CallName]?: string } = {
  C_SetPIN: 'Change passwords with cloudhsm-cli user change-password.',
  C_CopyObject: 'Create the object with its final attributes, or wrap and unwrap it.',
  C_GetObjectSize: 'Read the lengths of the attributes with C_GetAttributeValue.',
  C_DigestKey: 'Identify the key by CKA_CHECK_VALUE, or by a MAC of fixed data.',
  C_LoginUser: 'Use C_Login with the PIN user:password.',
  C_SeedRandom: 'Leave the call out; the HSM seeds itself.',
  C_SessionCancel: 'Finish the operation, or close the session.',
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
  reason: 'CloudHSM does not have it, and FIPS mode does not allow Ed25519 at all',
  advice: 'Use CKM_EC_KEY_PAIR_GEN with P-256, and CKM_ECDSA with a SHA-256 hash.',
};
/** What advice may ask for, although only CloudHSM has it. */
const ONLY_ON_CLOUDHSM = /CK[MD]_CLOUDHSM_|12 zero bytes|Ed25519/;
const USE_PROFILE =
  'SoftHSM2 cannot do that, so test it with --pkcs11-profile cloudhsm and $KEYSPAN_PKCS11_MODULE.';
const USE_CLIENT =
  "Keyspan sees that option only with --cloudhsm, which installs AWS's configure tool.";

export interface Circumstances {
  readonly isFips: boolean;
  readonly isSoftHsm: boolean;
  /** whether the program loads AWS's client layout */
  readonly hasClient: boolean;
}

/** Fits advice to the run, so that following it leads to a check without findings. */
export function fitAdvice(breach: Breach, { isFips, isSoftHsm, hasClient }: Circumstances): Breach {
  const { advice, liftedBy, rule } = describeBreach(breach);
  if (isFips && rule === 'mechanism' && advice.includes('Ed25519'))
    return { ...breach, ...NO_ED25519 };
  if (liftedBy && !hasClient && advice.includes('that option'))
    return { ...breach, advice: `${advice} ${USE_CLIENT}` };
  return isSoftHsm && ONLY_ON_CLOUDHSM.test(advice)
    ? { ...breach, advice: `${advice} ${USE_PROFILE}` }
    : breach;
}

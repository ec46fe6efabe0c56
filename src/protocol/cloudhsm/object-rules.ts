// CloudHSM's rules about keys, certificates and their attributes.
import { ALL_CLIENTS, COMPONENTS, LIBRARY, type RuleTable } from './rule.js';

const LEAVE_OUT = 'Leave it out of the template.';
const ATTRIBUTE = { kind: 'attribute', clients: LIBRARY } as const;
const INVALID = { ...ATTRIBUTE, rv: 'ATTRIBUTE_VALUE_INVALID' } as const;
const SIZE = { ...INVALID, kind: 'key-size', clients: ALL_CLIENTS } as const;

export const TEMPLATE_RULES = {
  'object-class': {
    ...ATTRIBUTE,
    title: 'an object that is neither a key nor a certificate',
    rv: 'TEMPLATE_INCOMPLETE',
    reason: 'CloudHSM stores only keys and certificates',
    advice: 'Keep the data outside the HSM, encrypted with a key that is inside it.',
    source: 'probe',
  },
  'key-type': {
    ...INVALID,
    title: 'a type of key that the call does not take',
    reason: 'CloudHSM does not take such a key in this call',
    advice: 'Use CKK_RSA, CKK_EC, CKK_AES or, for an HMAC, CKK_GENERIC_SECRET.',
    source:
      'probe for `CKK_EC_EDWARDS` and HMAC types such as `CKK_SHA256_HMAC`; guide for importing ' +
      'ML-DSA keys, inferred for unwrapping them',
  },
  'always-private': {
    ...INVALID,
    title: 'a key with CKA_PRIVATE=false',
    reason: 'CloudHSM allows only true',
    advice: LEAVE_OUT,
    source: 'guide; the code by the probe for public keys, inferred for others',
  },
  'always-sensitive': {
    ...INVALID,
    title: 'a key with CKA_SENSITIVE=false',
    reason: 'CloudHSM allows only true',
    advice: 'Leave it out, and export the key with C_WrapKey.',
    source:
      'guide for key pairs, Besu for deriving, inferred elsewhere. That deriving accepts true is ' +
      'inferred from the probe; the guide says read-only',
  },
  'attribute-misplaced': {
    ...ATTRIBUTE,
    title: 'an attribute that does not belong to the call or the kind of key',
    rv: 'TEMPLATE_INCONSISTENT',
    reason: 'CloudHSM does not take this attribute here, whatever its value',
    advice: LEAVE_OUT,
    source:
      'guide. That a flag is refused even if it is false is inferred. The probe got ' +
      '`CKR_ATTRIBUTE_TYPE_INVALID` for `CKA_VALUE_LEN` when unwrapping, and so does Keyspan',
  },
  'attribute-unknown': {
    ...ATTRIBUTE,
    title: 'an attribute that keys do not have',
    rv: 'ATTRIBUTE_TYPE_INVALID',
    reason: 'keys on CloudHSM do not have this attribute',
    advice: LEAVE_OUT,
    source: 'probe for `CKA_ALLOWED_MECHANISMS`, inferred for others',
  },
  'attribute-read-only': {
    ...ATTRIBUTE,
    title: 'a read-only attribute in a template',
    rv: 'ATTRIBUTE_READ_ONLY',
    reason: 'CloudHSM sets this attribute itself',
    advice: LEAVE_OUT,
    source: 'guide',
  },
  'attribute-missing': {
    ...ATTRIBUTE,
    title: 'a template without a required attribute',
    rv: 'TEMPLATE_INCOMPLETE',
    reason: 'CloudHSM requires this attribute',
    advice: 'Add it to the template.',
    source: 'guide, which calls the code `CKR_ATTRIBUTE_INCOMPLETE`',
  },
  'attribute-value': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'a value that an attribute cannot have',
    reason: 'CloudHSM does not accept this template',
    advice: 'Correct the template.',
    source: 'guide and PKCS #11; the codes are inferred',
  },
  'label-length': {
    ...INVALID,
    clients: ['pkcs11', 'jce'],
    title: 'a label of more than 127 characters',
    reason: 'CloudHSM allows at most 127',
    advice: 'Use a shorter label.',
    source: "inferred from the guide's limit for `cloudhsm-cli`",
  },
  'ecdh-secret-extractable': {
    ...INVALID,
    title: 'CKA_EXTRACTABLE=false in ECDH without a KDF',
    reason: 'CloudHSM allows only true',
    advice: 'Set CKA_EXTRACTABLE to true.',
    source: 'probe',
  },
  'certificate-flags': {
    ...INVALID,
    title: 'a certificate that is not a public, modifiable token object',
    reason: 'CloudHSM fixes the flags of certificates',
    advice: LEAVE_OUT,
    source: 'guide; the code is inferred',
  },
  'certificate-storage': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'a certificate without certificate storage',
    rv: 'FUNCTION_FAILED',
    liftedBy: 'certificateStorage',
    reason: 'CloudHSM has certificates only after configure-pkcs11 --enable-certificate-storage',
    advice: 'Add that option to your setup, or keep certificates in files.',
    source: 'probe',
  },
  'default-use': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'using a key whose template did not allow that use',
    rv: 'KEY_FUNCTION_NOT_PERMITTED',
    reason: 'uses are false by default, except that a generated secret key can sign and verify',
    advice: "Set each use in the key's template.",
    source: 'guide',
  },
  'default-extractable': {
    ...ATTRIBUTE,
    title: 'a template without CKA_EXTRACTABLE',
    outcome: 'different',
    reason: 'it is false by default here, but true on CloudHSM, so the key could be exported',
    advice: 'Set CKA_EXTRACTABLE in the template.',
    source: 'guide',
  },
  'default-no-use': {
    ...ATTRIBUTE,
    title: 'a template without any use',
    outcome: 'different',
    reason: 'its uses are false by default on CloudHSM, so the key could do nothing',
    advice: 'Set CKA_SIGN, CKA_DECRYPT, CKA_UNWRAP or CKA_DERIVE in the template.',
    source: 'guide',
  },
  'default-search': {
    ...ATTRIBUTE,
    title: "a search by a flag that a key's template left out",
    outcome: 'different',
    reason: 'CloudHSM has another default for the flag or lacks it, so the search finds other keys',
    advice: "Set the flag in the key's template, or search by label or id.",
    source: 'guide',
  },
  'read-value': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: "reading a key's value",
    rv: 'ATTRIBUTE_SENSITIVE',
    reason: 'secret and private keys are always sensitive on CloudHSM',
    advice: 'Export the key with C_WrapKey.',
    source: 'guide',
  },
  'read-attribute': {
    ...ATTRIBUTE,
    title: 'reading an attribute that CloudHSM lacks',
    outcome: 'tolerated',
    rv: 'ATTRIBUTE_TYPE_INVALID',
    reason: 'CloudHSM does not have it for this kind of key',
    advice: 'Make sure that the program goes on without it, as most do.',
    source: 'guide; the probe for `CKA_KEY_GEN_MECHANISM`',
  },
} as const satisfies RuleTable;

export const SIZE_RULES = {
  'key-size': {
    ...SIZE,
    title: 'a key size that CloudHSM does not have',
    reason: 'RSA takes 2048 to 4096 bits in steps of 256, and a generic secret up to 800 bytes',
    advice: 'Use a size from this range.',
    source:
      'probe; inferred for deriving. For importing a private RSA key, the probe got ' +
      '`CKR_FUNCTION_FAILED`, and so does Keyspan',
  },
  curve: {
    ...SIZE,
    title: 'a curve that CloudHSM does not have',
    reason: 'it has P-224, P-256, P-384, P-521, secp256k1 and Ed25519',
    advice: 'Use P-256, P-384 or P-521.',
    source: 'guide and probe',
  },
  'key-count': {
    kind: 'call',
    clients: ALL_CLIENTS,
    title: 'more keys than a cluster holds',
    rv: 'FUNCTION_FAILED',
    reason: 'hsm2m.medium holds 16,666 keys, of which 3,333 may be asymmetric',
    advice: 'Delete unused keys, or store them wrapped outside the HSM.',
    source: "the guide's quotas. The code is inferred, and so is that a pair counts as two keys",
  },
  'certificate-count': {
    kind: 'call',
    clients: COMPONENTS,
    title: 'more certificates than a cluster holds',
    rv: 'FUNCTION_FAILED',
    reason: 'hsm2m.medium holds 60 certificates, and hsm1.medium holds none',
    advice: 'Delete unused certificates, or keep them in files.',
    source: 'guide',
  },
} as const satisfies RuleTable;

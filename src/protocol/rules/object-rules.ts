// CloudHSM's rules about keys, certificates and their attributes.
import { ALL_CLIENTS, COMPONENTS, LIBRARY, type RuleTable } from './rule.js';

const LEAVE_OUT = 'Remove the attribute from the template.';
const ATTRIBUTE = { kind: 'attribute', clients: LIBRARY } as const;
const INVALID = { ...ATTRIBUTE, rv: 'ATTRIBUTE_VALUE_INVALID' } as const;
const SIZE = { ...INVALID, kind: 'key-size', clients: ALL_CLIENTS } as const;

export const TEMPLATE_RULES = {
  'object-class': {
    ...ATTRIBUTE,
    title: 'an object that is neither a key nor a certificate',
    problem: 'CloudHSM cannot store this class of object',
    rv: 'TEMPLATE_INCOMPLETE',
    reason: 'CloudHSM stores only keys and certificates',
    advice: 'Keep the data outside the HSM, encrypted with a key that is inside it.',
    source: 'probe',
  },
  'key-type': {
    ...INVALID,
    title: 'a type of key that the call does not take',
    problem: 'CloudHSM refuses this type of key',
    reason: 'CloudHSM does not accept this key type in this call',
    advice: 'Use CKK_RSA, CKK_EC, CKK_AES or, for an HMAC, CKK_GENERIC_SECRET.',
    source:
      'the probe tested `CKK_EC_EDWARDS` and HMAC key types. The guide rules out importing ' +
      'ML-DSA keys. For unwrapping them, the rule is inferred',
  },
  'always-private': {
    ...INVALID,
    title: 'a key with CKA_PRIVATE=false',
    problem: 'CloudHSM refuses keys that are visible without a login',
    reason: 'on CloudHSM, CKA_PRIVATE is true for every key, even a public key',
    advice: "Set CKA_PRIVATE to true in the key's template.",
    source: 'guide. The error code is from the probe, which tested only public keys',
  },
  'always-sensitive': {
    ...INVALID,
    title: 'a key with CKA_SENSITIVE=false',
    problem: 'CloudHSM refuses keys whose value can be read',
    reason: 'on CloudHSM, CKA_SENSITIVE is true for every secret or private key',
    advice: 'Remove CKA_SENSITIVE from the template. To export the key, use C_WrapKey.',
    source: 'guide (key pairs) and Besu (derived keys). The rule is inferred for other keys',
  },
  'attribute-misplaced': {
    ...ATTRIBUTE,
    title: 'an attribute that does not belong to the call or the kind of key',
    problem: 'CloudHSM refuses an attribute for this call or this kind of key',
    rv: 'TEMPLATE_INCONSISTENT',
    reason: 'CloudHSM refuses such an attribute regardless of its value',
    advice: LEAVE_OUT,
    source:
      'guide. Keyspan infers that even the value false is refused. For `CKA_VALUE_LEN` in ' +
      '`C_UnwrapKey`, the error is `CKR_ATTRIBUTE_TYPE_INVALID`, as in the probe',
  },
  'attribute-unknown': {
    ...ATTRIBUTE,
    title: 'an attribute that keys do not have',
    problem: 'CloudHSM refuses an attribute that it does not support',
    rv: 'ATTRIBUTE_TYPE_INVALID',
    reason: 'keys on CloudHSM do not have this attribute',
    advice: LEAVE_OUT,
    source: 'the probe tested `CKA_ALLOWED_MECHANISMS`. The rule is inferred for other attributes',
  },
  'attribute-read-only': {
    ...ATTRIBUTE,
    title: 'a read-only attribute in a template',
    problem: 'CloudHSM refuses a template that sets a read-only attribute',
    rv: 'ATTRIBUTE_READ_ONLY',
    reason: 'CloudHSM sets this attribute itself',
    advice: LEAVE_OUT,
    source: 'guide',
  },
  'attribute-missing': {
    ...ATTRIBUTE,
    title: 'a template without a required attribute',
    problem: 'CloudHSM refuses a template that lacks a required attribute',
    rv: 'TEMPLATE_INCOMPLETE',
    reason: 'CloudHSM requires this attribute',
    advice: 'Add the attribute to the template.',
    source: 'the guide, which names a nonstandard error code, `CKR_ATTRIBUTE_INCOMPLETE`',
  },
  'attribute-value': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'a value that an attribute cannot have',
    problem: 'CloudHSM refuses the value of an attribute',
    reason: 'CloudHSM does not accept this value for the attribute',
    advice: "Correct the attribute's value in the template.",
    source: 'guide and the PKCS #11 standard. The error codes are inferred',
  },
  'label-length': {
    ...INVALID,
    clients: ['pkcs11', 'jce'],
    title: 'a label of more than 127 characters',
    problem: 'CloudHSM refuses a key label this long',
    reason: 'CloudHSM allows at most 127 characters',
    advice: 'Shorten the label to 127 characters or fewer.',
    source: "inferred from the guide's limit for `cloudhsm-cli`",
  },
  'ecdh-secret-extractable': {
    ...INVALID,
    title: 'CKA_EXTRACTABLE=false in ECDH without a KDF',
    problem: 'CloudHSM refuses to derive a non-extractable secret without a KDF',
    reason: 'on CloudHSM, a secret that ECDH derives with CKD_NULL must be extractable',
    advice: 'Set CKA_EXTRACTABLE to true, or use a KDF if the secret must stay in the HSM.',
    source: 'probe',
  },
  'certificate-flags': {
    ...INVALID,
    title: 'a certificate that is not a public, modifiable token object',
    problem: "CloudHSM refuses a flag in a certificate's template",
    reason: 'on CloudHSM, every certificate is a public, modifiable token object',
    advice: LEAVE_OUT,
    source: 'guide. The error code is inferred',
  },
  'certificate-storage': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'a certificate without certificate storage',
    problem: 'CloudHSM refuses certificates, unless its client is configured for them',
    rv: 'FUNCTION_FAILED',
    liftedBy: 'certificateStorage',
    reason: "certificate storage is off by default in CloudHSM's client",
    advice:
      'Keep certificates in files, or run configure-pkcs11 --enable-certificate-storage on each ' +
      'client.',
    adviceNeeds: ['configure-tool'],
    source: 'probe',
  },
  'default-use': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: 'using a key whose template did not allow that use',
    problem: 'CloudHSM refuses to use a key in a way that its template did not allow',
    rv: 'KEY_FUNCTION_NOT_PERMITTED',
    reason:
      'usage flags such as CKA_ENCRYPT are false by default. The exceptions are CKA_SIGN and ' +
      'CKA_VERIFY on a generated secret key',
    advice: "For each operation that you need, set its flag to true in the key's template.",
    source: 'guide',
  },
  'default-extractable': {
    ...ATTRIBUTE,
    title: 'a template without CKA_EXTRACTABLE',
    problem: 'CloudHSM makes a key exportable unless its template says otherwise',
    outcome: 'different',
    reason: 'CKA_EXTRACTABLE was false by default in this run, but is true by default on CloudHSM',
    advice:
      "Set CKA_EXTRACTABLE in the key's template: false to keep the key in the HSM, or true to " +
      'allow its export.',
    source: 'guide',
  },
  'default-no-use': {
    ...ATTRIBUTE,
    title: 'a template without any use',
    problem: 'CloudHSM creates an unusable key if the template allows no operation',
    outcome: 'different',
    reason: 'flags such as CKA_SIGN and CKA_DECRYPT are false by default on CloudHSM',
    advice:
      "In the key's template, allow each operation that you need, such as CKA_SIGN, " +
      'CKA_DECRYPT, CKA_UNWRAP or CKA_DERIVE.',
    source: 'guide',
  },
  'default-search': {
    ...ATTRIBUTE,
    title: "a search by a flag that a key's template left out",
    problem: 'CloudHSM returns different keys for this search',
    outcome: 'different',
    reason: 'on CloudHSM, the omitted flag has a different default or does not exist',
    advice: 'Search by CKA_LABEL or CKA_ID instead, or set the flag when you create the key.',
    source: 'guide',
  },
  'read-value': {
    ...ATTRIBUTE,
    clients: COMPONENTS,
    title: "reading a key's value",
    problem: 'CloudHSM refuses to reveal the value of a secret or private key',
    rv: 'ATTRIBUTE_SENSITIVE',
    reason: 'secret and private keys are always sensitive on CloudHSM',
    advice: 'Use the key inside the HSM, or export it in encrypted form with C_WrapKey.',
    source: 'guide',
  },
  'read-attribute': {
    ...ATTRIBUTE,
    title: 'reading an attribute that CloudHSM lacks',
    problem: 'CloudHSM cannot return an attribute that the program reads',
    outcome: 'tolerated',
    rv: 'ATTRIBUTE_TYPE_INVALID',
    reason: 'on CloudHSM, this kind of key does not have the attribute',
    advice: 'Make sure that the program continues without the attribute, as most do.',
    source: 'guide. The probe tested `CKA_KEY_GEN_MECHANISM`',
  },
} as const satisfies RuleTable;

export const SIZE_RULES = {
  'key-size': {
    ...SIZE,
    title: 'a key size that CloudHSM does not have',
    problem: 'CloudHSM refuses keys of this size',
    reason:
      'an RSA key must have 2048 to 4096 bits, in steps of 256. A generic secret can have up to ' +
      '800 bytes',
    advice: 'Use a key of a supported size, such as RSA with 2048 bits or AES with 32 bytes.',
    source:
      'probe. The rule is inferred for derived keys. For an imported private RSA key, the error ' +
      'is `CKR_FUNCTION_FAILED`',
  },
  curve: {
    ...SIZE,
    title: 'a curve that CloudHSM does not have',
    problem: 'CloudHSM refuses keys on this elliptic curve',
    reason: 'CloudHSM has only P-224, P-256, P-384, P-521, secp256k1 and Ed25519',
    advice: 'Use P-256, P-384 or P-521.',
    source: 'guide and probe',
  },
  'key-count': {
    kind: 'call',
    clients: ALL_CLIENTS,
    title: 'more keys than a cluster holds',
    problem: 'CloudHSM refuses new keys when a cluster is full',
    rv: 'FUNCTION_FAILED',
    reason: 'a cluster of hsm2m.medium holds 16,666 keys, of which 3,333 may be asymmetric',
    advice: 'Delete unused keys, or store them wrapped outside the HSM.',
    source:
      "the guide's quotas. The error code is inferred. Keyspan also infers that a key pair " +
      'counts as two keys',
  },
  'certificate-count': {
    kind: 'call',
    clients: COMPONENTS,
    title: 'more certificates than a cluster holds',
    problem: 'CloudHSM refuses to store this many certificates',
    rv: 'FUNCTION_FAILED',
    reason:
      'an hsm2m.medium cluster holds at most 60 certificates. An hsm1.medium cluster cannot ' +
      'store certificates',
    advice: 'Delete unused certificates, or keep them in files.',
    source: 'guide',
  },
} as const satisfies RuleTable;

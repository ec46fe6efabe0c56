// CloudHSM's rules about mechanisms, functions and logins.
import { ALL_CLIENTS, COMPONENTS, LIBRARY, type RuleTable } from './rule.js';

const MECHANISM = { kind: 'mechanism', clients: COMPONENTS, rv: 'MECHANISM_INVALID' } as const;
const PARAMETER = { ...MECHANISM, rv: 'MECHANISM_PARAM_INVALID' } as const;
const USE_LISTED = 'Use a mechanism that C_GetMechanismList returns in the cloudhsm profile.';
const IV = {
  kind: 'iv',
  clients: COMPONENTS,
  reason: 'CloudHSM generates the IV itself, with 12 bytes',
  advice: 'Pass 12 zero bytes, and store the IV that the call writes into them.',
  source: 'guide',
} as const;

export const MECHANISM_RULES = {
  mechanism: {
    ...MECHANISM,
    title: 'a mechanism that CloudHSM does not have',
    reason: 'CloudHSM does not have it',
    advice: USE_LISTED,
    source: 'guide and probe',
  },
  'mechanism-use': {
    ...MECHANISM,
    title: 'a mechanism in a call that it is not for',
    reason: 'CloudHSM has the mechanism, but not for this call',
    advice: USE_LISTED,
    source: 'guide',
  },
  'standard-key-wrap': {
    ...MECHANISM,
    clients: LIBRARY,
    title: 'CKM_AES_KEY_WRAP or CKM_AES_KEY_WRAP_PAD',
    reason: 'CloudHSM lists this mechanism, but refuses it',
    advice: 'Use CKM_CLOUDHSM_AES_KEY_WRAP_NO_PAD or CKM_CLOUDHSM_AES_KEY_WRAP_ZERO_PAD.',
    source: 'probe; inferred for unwrapping',
  },
  parameter: {
    ...PARAMETER,
    title: "a parameter outside its mechanism's limits",
    reason: 'CloudHSM limits the lengths of tags, IVs, labels and additional data',
    advice: 'Use a parameter within these limits.',
    source: 'guide; the code is inferred',
  },
  'oaep-mgf': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'OAEP with another hash in MGF1',
    reason: 'CloudHSM needs the same hash in both places',
    advice: 'Use CKM_SHA256 with CKG_MGF1_SHA256.',
    source: 'guide; the code is inferred',
  },
  'ecdh-standard-kdf': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'ECDH with a standard KDF',
    reason: 'CloudHSM has only its own constants for the KDFs of X9.63',
    advice: 'Use CKD_CLOUDHSM_X963_SHA256_KDF.',
    source: 'inferred; the guide lists only vendor KDFs',
  },
  'ecdh-without-kdf': {
    ...PARAMETER,
    title: 'ECDH without a KDF',
    liftedBy: 'ecdhWithoutKdf',
    reason: 'ECDH with CKD_NULL needs configure-pkcs11 --enable-ecdh-without-kdf',
    advice: 'Add that option to your setup, or use a KDF such as CKD_CLOUDHSM_X963_SHA256_KDF.',
    source: 'guide',
  },
  'kdf-counter': {
    ...PARAMETER,
    clients: ['pkcs11', 'openssl'],
    title: 'a KDF counter of 8 or 24 bits',
    reason: 'the counter must have 16 or 32 bits',
    advice: 'Use a counter of 32 bits.',
    source: 'guide',
  },
  'eddsa-context': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'EdDSA with a context',
    reason: 'CloudHSM has only Ed25519 and Ed25519ph without one',
    advice: 'Put the context into the message.',
    source: 'guide; the code is inferred',
  },
  'gcm-iv': { ...IV, title: 'an AES-GCM IV that CloudHSM did not generate', rv: PARAMETER.rv },
  'gcm-zero-iv': { ...IV, title: 'an AES-GCM IV of 12 zero bytes', outcome: 'different' },
  'cbc-unwrap-zero-iv': {
    ...PARAMETER,
    clients: ['jce'],
    title: 'unwrapping with AES-CBC and an IV of zeros',
    reason: 'hsm2m.medium does not allow it',
    advice: 'Wrap the key with a random IV.',
    source: "the guide's known issues. The error, `InvalidKeyException`, is assumed",
  },
  'data-size': {
    kind: 'data',
    clients: COMPONENTS,
    title: 'more data than one operation takes',
    rv: 'DATA_LEN_RANGE',
    reason: 'CloudHSM limits the data of one operation',
    advice: 'Split the data, or process it in the application with a data key or a hash.',
    source: 'guide',
  },
} as const satisfies RuleTable;

const CALL = { kind: 'call', clients: COMPONENTS, rv: 'FUNCTION_NOT_SUPPORTED' } as const;
const TOKEN = { kind: 'token', clients: LIBRARY, source: 'guide' } as const;
const LOGIN = {
  kind: 'call',
  clients: LIBRARY,
  reason: 'on CloudHSM, every object belongs to a crypto-user',
  advice: 'Call C_Login first.',
  source: 'guide, by which every key is private',
} as const;

const FORK = {
  kind: 'call',
  clients: LIBRARY,
  source: 'inferred from PKCS #11, by which a child is a new application',
} as const;

export const CALL_RULES = {
  function: {
    ...CALL,
    title: 'a function that CloudHSM does not have',
    reason: 'CloudHSM does not have this function',
    advice: 'Use the plain encrypt, decrypt, digest, sign and verify functions.',
    source: 'guide',
  },
  'change-key': {
    ...CALL,
    clients: ['pkcs11', 'openssl'],
    title: "changing a key's attributes",
    reason: 'CloudHSM has this function only for certificates',
    advice: 'Give the attribute at creation, or use cloudhsm-cli key set-attribute.',
    source: 'guide',
  },
  'single-part': {
    ...CALL,
    title: 'an Update call with a single-part mechanism',
    reason: 'the mechanism is single-part only on CloudHSM',
    advice: 'Pass all the data in one call.',
    source: 'guide; the code is inferred',
  },
  'read-only-session': {
    ...CALL,
    clients: LIBRARY,
    title: 'creating an object in a read-only session',
    rv: 'SESSION_READ_ONLY',
    reason: 'CloudHSM needs a read-write session even for session objects',
    advice: 'Open the session with CKF_RW_SESSION.',
    source: 'probe. The guide says that such a session cannot be opened',
  },
  'session-count': {
    ...CALL,
    title: 'more than 1,024 open sessions',
    rv: 'SESSION_COUNT',
    reason: 'CloudHSM allows an application at most 1,024',
    advice: 'Close sessions after use, or keep them in a pool.',
    source: "the guide's quotas; the code is inferred",
  },
  'saved-handle': {
    ...CALL,
    clients: LIBRARY,
    title: 'using a handle that another process obtained',
    rv: 'KEY_HANDLE_INVALID',
    reason: 'with Client SDK 5, a handle is valid only in the run that obtained it',
    advice: 'Store the label or id of the key, and call C_FindObjects in each run.',
    source: "the guide's page on migrating to Client SDK 5; the code is from AWS re:Post",
  },
  lockout: {
    ...CALL,
    clients: ALL_CLIENTS,
    title: 'a login after five wrong PINs in a row',
    rv: 'PIN_LOCKED',
    reason: 'CloudHSM locks the user until an admin sets a new password',
    advice: 'Do not retry a wrong PIN. Give tests of wrong PINs a user of their own.',
    source: 'guide; the code is inferred',
  },
  'limited-write': {
    ...CALL,
    clients: ALL_CLIENTS,
    title: 'changing token keys or users during a migration',
    rv: 'FUNCTION_FAILED',
    reason: 'a cluster is in limited-write mode while its HSM type changes',
    advice: 'Use session keys, or wait until the cluster is ACTIVE.',
    source: 'guide; the code is inferred',
  },
  'fork-login': {
    ...FORK,
    title: "relying on the parent's login after a fork",
    rv: 'USER_NOT_LOGGED_IN',
    reason: "a login belongs to its process's connection to the cluster",
    advice: 'In the child, call C_Initialize, C_OpenSession and C_Login.',
  },
  'fork-session-key': {
    ...FORK,
    title: "using the parent's session key after a fork",
    reason: 'a session key exists only for the process that has created it',
    advice: 'Create the key in the child, or make it a token key.',
  },
  'fork-operation': {
    ...FORK,
    title: "continuing the parent's operation after a fork",
    reason: 'an operation exists only for the process that has begun it',
    advice: 'Begin the operation in the child.',
  },
  'login-required': { ...LOGIN, title: 'changing objects or using a key without a login' },
  'hidden-before-login': {
    ...LOGIN,
    title: 'reading a key without a login',
    outcome: 'different',
    reason: 'on CloudHSM, even public keys are found only after the login',
  },
  'logout-without-login': {
    ...CALL,
    clients: LIBRARY,
    title: 'C_Logout without a login',
    outcome: 'tolerated',
    rv: 'USER_NOT_LOGGED_IN',
    reason: 'only SoftHSM2 lets it succeed',
    advice: 'Log out once, or ignore the error.',
    source: 'inferred from PKCS #11',
  },
  'token-init': {
    ...TOKEN,
    title: 'initializing a token or its PIN',
    rv: CALL.rv,
    reason: 'CloudHSM does not have this function',
    advice: 'Create a crypto-user with cloudhsm-cli; a cluster has exactly one token.',
  },
  'token-label': {
    ...TOKEN,
    title: 'selecting a token by its label',
    outcome: 'different',
    reason: `CloudHSM's token always has the label "hsm1"`,
    advice: 'Make the label configurable, or use the first slot.',
    source: 'probe',
  },
  'security-officer': {
    ...TOKEN,
    title: 'a login as CKU_SO',
    reason: 'CloudHSM has no security officer in PKCS #11',
    advice: 'Manage users and trusted keys with cloudhsm-cli, as an admin.',
  },
  'pin-format': {
    ...TOKEN,
    title: 'a PIN without a user name',
    reason: 'on CloudHSM, the PIN is the name and password of a crypto-user',
    advice: 'Use the PIN user:password, and make it configurable.',
  },
} as const satisfies RuleTable;

const FIPS = {
  kind: 'mechanism',
  clients: ALL_CLIENTS,
  isFipsOnly: true,
  rv: 'FUNCTION_FAILED',
  reason: 'a cluster in FIPS mode does not allow it',
} as const;

export const FIPS_RULES = {
  'fips-weak-hash': {
    ...FIPS,
    title: 'ECDSA signing with a hash that is weaker than the key',
    liftedBy: 'ecdsaWithWeakHash',
    reason: 'in FIPS mode, the hash must be as strong as the key',
    advice: 'Use SHA-256 with P-256, SHA-384 with P-384, and SHA-512 with P-521.',
    source: 'guide, and the probe for SHA-1. Inferred for `CKM_ECDSA`, by the length of its input',
  },
  'fips-rsa-pkcs': {
    ...FIPS,
    title: 'encrypting, decrypting, wrapping or unwrapping with CKM_RSA_PKCS',
    advice: 'Use CKM_RSA_PKCS_OAEP.',
    source:
      'guide; the code is inferred. For decrypting, the probe got `CKR_ENCRYPTED_DATA_INVALID`, ' +
      'and so does Keyspan',
  },
  'fips-des3': {
    ...FIPS,
    title: 'triple DES',
    advice: 'Use AES.',
    source: 'guide and probe. CloudHSM can still decrypt with such a key, but Keyspan cannot',
  },
  'fips-ed25519': {
    ...FIPS,
    kind: 'key-size',
    title: 'Ed25519',
    rv: 'ATTRIBUTE_VALUE_INVALID',
    advice: 'Use ECDSA with P-256 and SHA-256.',
    source: 'guide and probe',
  },
  'fips-short-secret': {
    ...FIPS,
    kind: 'key-size',
    title: 'generating a generic secret of less than 14 bytes',
    advice: 'Use at least 16 bytes.',
    source: "the probe for 1 byte, and 16 work. The limit is inferred from NIST's 112 bits",
  },
} as const satisfies RuleTable;

export const UNCERTAIN_RULES = {
  'search-before-login': {
    kind: 'call',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'a search for private keys before the login',
    reason: 'users report that programs which search first then find no key on CloudHSM',
    advice: 'Call C_Login before the first search. With libp11, set FORCE_LOGIN.',
    source: 'issues 389 and 421 of `mtrojnar/osslsigncode` on GitHub',
  },
  'fork-session': {
    ...FORK,
    outcome: 'uncertain',
    title: "using the parent's session after a fork",
    reason: "Keyspan opens the session again, but AWS's library may not",
    advice: 'In the child, call C_Initialize and open a new session.',
  },
  'derive-on-public-key': {
    kind: 'attribute',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'CKA_DERIVE=true on a public key',
    reason: 'one user reports that CloudHSM refuses it, although the guide allows it',
    advice: 'Set CKA_DERIVE only on the private key.',
    source: 'one question on AWS re:Post',
  },
  'duplicate-id': {
    kind: 'attribute',
    clients: COMPONENTS,
    outcome: 'uncertain',
    title: 'a second token key of the same class with the same CKA_ID',
    reason: 'users report that CloudHSM refuses it, but their reports predate hsm2m.medium',
    advice: 'Give each key or key pair its own CKA_ID.',
    source:
      'issue 65 of `aws-samples/aws-cloudhsm-pkcs11-examples` and issue 26 of ' +
      '`awsdocs/aws-cloudhsm-user-guide` on GitHub',
  },
  'java-oaep-mgf': {
    kind: 'mechanism',
    clients: ['jce'],
    outcome: 'uncertain',
    title: 'OAEP with another hash in MGF1, from Java',
    reason: "AWS's PKCS #11 library needs the same hash in both places, and its provider may too",
    advice: 'Give OAEPParameterSpec the same hash twice.',
    source: "inferred from the guide's rule for PKCS #11",
  },
  'oaep-label-pointer': {
    kind: 'mechanism',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'an empty OAEP label whose pointer is not NULL',
    reason: 'one project reports that CloudHSM refuses it in C_UnwrapKey',
    advice: 'Set pSourceData to NULL if ulSourceDataLen is 0.',
    source: 'a note in Cosmian KMS, which is tested on a real cluster',
  },
  'openssl-oaep': {
    kind: 'mechanism',
    clients: ['openssl'],
    outcome: 'uncertain',
    title: 'decrypting with OAEP or without padding in the OpenSSL provider',
    reason: "it works with Keyspan's provider, but AWS's may have only PKCS #1 v1.5",
    advice: 'Try it on a real cluster, or decrypt through PKCS #11.',
    source: "inferred from the guide's list of the provider's mechanisms",
  },
  'cluster-mode': {
    kind: 'call',
    clients: ['api'],
    outcome: 'uncertain',
    title: 'creating a cluster of hsm2m.medium without Mode',
    reason: 'Keyspan creates it in FIPS mode, but AWS may require the parameter',
    advice: 'Always give Mode.',
    source: "the page of Terraform's `aws_cloudhsm_v2_cluster`",
  },
} as const satisfies RuleTable;

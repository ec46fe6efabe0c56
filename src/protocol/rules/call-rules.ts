// CloudHSM's rules about mechanisms, functions and logins.
import { ALL_CLIENTS, COMPONENTS, LIBRARY, type RuleTable } from './rule.js';
import { TOKEN_RULES } from './token-rules.js';
import { citeMechanism } from './vendor-mechanisms.js';

const MECHANISM = { kind: 'mechanism', clients: COMPONENTS, rv: 'MECHANISM_INVALID' } as const;
const PARAMETER = { ...MECHANISM, rv: 'MECHANISM_PARAM_INVALID' } as const;
const IV = {
  kind: 'iv',
  clients: COMPONENTS,
  reason: 'CloudHSM generates the 12-byte IV itself',
  advice:
    'Pass a buffer of 12 zero bytes as the IV. CloudHSM writes its own IV into the buffer, so ' +
    "store that IV with the ciphertext. Java's SunPKCS11 loses it, so use AWS's JCE provider.",
  adviceNeeds: ['cloudhsm-feature'],
  source: 'guide',
} as const;

export const MECHANISM_RULES = {
  mechanism: {
    ...MECHANISM,
    title: 'a mechanism that CloudHSM does not have',
    problem: 'CloudHSM does not support a mechanism that the program uses',
    reason: "CloudHSM's library does not implement this mechanism",
    advice: 'Choose a mechanism from "Supported mechanisms" in the CloudHSM User Guide.',
    source: 'guide and probe',
  },
  'mechanism-use': {
    ...MECHANISM,
    title: 'a mechanism in a call that it is not for',
    problem: 'CloudHSM supports some mechanisms only for certain operations',
    reason: 'CloudHSM refuses a call that uses such a mechanism for any other operation',
    advice: 'Choose a mechanism that the CloudHSM User Guide lists for this operation.',
    source: 'guide',
  },
  'standard-key-wrap': {
    ...MECHANISM,
    clients: LIBRARY,
    title: 'CKM_AES_KEY_WRAP or CKM_AES_KEY_WRAP_PAD',
    problem: 'CloudHSM refuses the standard AES key wrap mechanisms',
    reason: 'CloudHSM lists these mechanisms as supported, but calls that use them fail',
    advice:
      `Use ${citeMechanism('CLOUDHSM_AES_KEY_WRAP_NO_PAD')} or ` +
      `${citeMechanism('CLOUDHSM_AES_KEY_WRAP_ZERO_PAD')}.`,
    adviceNeeds: ['cloudhsm-feature'],
    source: 'probe. The rule is inferred for unwrapping',
  },
  parameter: {
    ...PARAMETER,
    title: "a parameter outside its mechanism's limits",
    problem: 'CloudHSM refuses the parameter of a mechanism',
    reason: 'CloudHSM limits the lengths of tags, IVs, labels and additional data',
    advice: "Correct the mechanism's parameter.",
    source: 'guide. The error code is inferred',
  },
  'oaep-mgf': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'OAEP with another hash in MGF1',
    problem: 'CloudHSM refuses RSA-OAEP with two different hashes',
    reason: 'CloudHSM needs the same hash for OAEP and for its mask function, MGF1',
    advice:
      'Use the same hash in the fields hashAlg and mgf, such as CKM_SHA256 and CKG_MGF1_SHA256.',
    source: 'guide. The error code is inferred',
  },
  'ecdh-standard-kdf': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'ECDH with a standard KDF',
    problem: 'CloudHSM refuses ECDH with a standard KDF constant',
    reason:
      'CloudHSM has the X9.63 KDFs, but you must select them with its vendor-defined constants',
    advice:
      "Set the field kdf to CloudHSM's constant for your hash, such as " +
      'CKD_CLOUDHSM_X963_SHA256_KDF.',
    adviceNeeds: ['cloudhsm-feature'],
    source: 'inferred; the guide lists only vendor KDFs',
  },
  'ecdh-without-kdf': {
    ...PARAMETER,
    title: 'ECDH without a KDF',
    problem: 'CloudHSM refuses ECDH without a KDF, unless its client is configured for it',
    liftedBy: 'ecdhWithoutKdf',
    reason: "ECDH with CKD_NULL is off by default in CloudHSM's client",
    advice:
      'Use a KDF such as CKD_CLOUDHSM_X963_SHA256_KDF, or run configure-pkcs11 ' +
      '--enable-ecdh-without-kdf on each client.',
    adviceNeeds: ['cloudhsm-feature', 'configure-tool'],
    source: 'guide',
  },
  'kdf-counter': {
    ...PARAMETER,
    clients: ['pkcs11', 'openssl'],
    title: 'a KDF counter of 8 or 24 bits',
    problem: "CloudHSM refuses the width of a key derivation's counter",
    reason: 'the counter must have 16 or 32 bits',
    advice: 'Use a counter of 32 bits.',
    source: 'guide',
  },
  'eddsa-context': {
    ...PARAMETER,
    clients: LIBRARY,
    title: 'EdDSA with a context',
    problem: 'CloudHSM refuses EdDSA with a context',
    reason: 'CloudHSM supports Ed25519 and Ed25519ph only with an empty context',
    advice:
      'Set ulContextDataLen to 0. Have both the signer and the verifier include the context in ' +
      'the message instead.',
    source: 'guide. The error code is inferred',
  },
  'gcm-iv': {
    ...IV,
    title: 'an AES-GCM IV that CloudHSM did not generate',
    problem: 'CloudHSM does not let the program choose an AES-GCM IV',
    rv: PARAMETER.rv,
  },
  'gcm-zero-iv': {
    ...IV,
    title: 'an AES-GCM IV of 12 zero bytes',
    problem: 'CloudHSM replaces an all-zero AES-GCM IV with a random one',
    outcome: 'different',
    reason: 'CloudHSM encrypts with an IV of its own, so decrypting with zeros would fail',
    advice:
      'After encrypting, read the IV that has replaced the 12 zero bytes, and decrypt with it.',
  },
  'gcm-lost-iv': {
    kind: 'iv',
    clients: LIBRARY,
    title: 'an AES-GCM IV of zeros from a client that cannot read it back',
    problem: 'CloudHSM generates an AES-GCM IV that the program never gets',
    outcome: 'different',
    reason:
      "CloudHSM replaces the zeros with its own IV. Java's SunPKCS11 and p11-kit's server lose " +
      'that IV, so nobody can decrypt the result',
    advice:
      "In Java, encrypt with AWS's JCE provider, and store Cipher.getIV() with the ciphertext. " +
      'To test that, give Keyspan the option --cloudhsm, and put the output of keyspan ' +
      'cloudhsm-client jar on the class path.',
    source: 'guide, and tests of these clients',
  },
  'cbc-unwrap-zero-iv': {
    ...PARAMETER,
    clients: ['jce'],
    title: 'unwrapping with AES-CBC and an IV of zeros',
    problem: 'CloudHSM refuses to unwrap with AES-CBC and an all-zero IV',
    reason: 'the HSM type hsm2m.medium does not allow this IV for unwrapping',
    advice: 'Wrap the key with a random IV.',
    source: "the guide's known issues. The exception type, `InvalidKeyException`, is a guess",
  },
  'data-size': {
    kind: 'data',
    clients: COMPONENTS,
    title: 'more data than one operation takes',
    problem: 'CloudHSM refuses this much data in one operation',
    rv: 'DATA_LEN_RANGE',
    reason: 'CloudHSM limits how much data one operation can process',
    advice:
      'Split the data. Alternatively, have your application encrypt the data with a data key, or ' +
      'hash the data before signing.',
    source: 'guide',
  },
} as const satisfies RuleTable;

const CALL = { kind: 'call', clients: COMPONENTS, rv: 'FUNCTION_NOT_SUPPORTED' } as const;
const LOGIN = {
  kind: 'call',
  clients: LIBRARY,
  reason: 'on CloudHSM, you must log in as a crypto-user to use or change objects',
  advice: 'Call C_Login first.',
  source: 'the guide, which says that `CKA_PRIVATE` is true for every key',
} as const;

const FORK = {
  kind: 'call',
  clients: LIBRARY,
  source: 'inferred from the PKCS #11 standard, which treats a child process as a new application',
} as const;

export const CALL_RULES = {
  function: {
    ...CALL,
    title: 'a function that CloudHSM does not have',
    problem: 'CloudHSM does not support a PKCS #11 function that the program calls',
    reason: 'CloudHSM does not have this function',
    advice: 'Use the basic functions, such as C_Encrypt, C_Decrypt, C_Digest, C_Sign and C_Verify.',
    source: 'guide',
  },
  'change-key': {
    ...CALL,
    clients: ['pkcs11', 'openssl'],
    title: "changing a key's attributes",
    problem: "CloudHSM does not let PKCS #11 change a key's attributes",
    reason:
      'through PKCS #11, CloudHSM lets you change the attributes of certificates, but not of keys',
    advice: 'Set the attribute when you create the key, or use cloudhsm-cli key set-attribute.',
    source: 'guide',
  },
  'single-part': {
    ...CALL,
    title: 'an Update call with a single-part mechanism',
    problem: 'CloudHSM refuses multi-part operations with this mechanism',
    reason: 'CloudHSM supports this mechanism only in single-part operations',
    advice: 'Pass all the data in one call.',
    source: 'guide. The error code is inferred',
  },
  'read-only-session': {
    ...CALL,
    clients: LIBRARY,
    title: 'creating an object in a read-only session',
    problem: 'CloudHSM refuses to create objects in a read-only session',
    rv: 'SESSION_READ_ONLY',
    reason: 'CloudHSM needs a read-write session even for session objects',
    advice: 'Pass CKF_SERIAL_SESSION and CKF_RW_SESSION to C_OpenSession.',
    source: 'probe. The guide is stricter, and says that you cannot open a read-only session',
  },
  'session-count': {
    ...CALL,
    title: 'more than 1,024 open sessions',
    problem: 'CloudHSM refuses to open this many sessions',
    rv: 'SESSION_COUNT',
    reason: 'CloudHSM allows an application at most 1,024 open sessions',
    advice: 'Close sessions after use, or keep them in a pool.',
    source: "the guide's quotas. The error code is inferred",
  },
  'saved-handle': {
    ...CALL,
    clients: LIBRARY,
    title: 'using a handle that another process obtained',
    problem: 'CloudHSM refuses a key handle that was saved from another run',
    rv: 'KEY_HANDLE_INVALID',
    reason: 'with Client SDK 5, a handle is valid only in the process that obtained it',
    advice:
      "Store the key's label or id, and find the key with C_FindObjects each time your program " +
      'runs.',
    source: "the guide's page on migrating to Client SDK 5. The error code is from AWS re:Post",
  },
  lockout: {
    ...CALL,
    clients: ALL_CLIENTS,
    title: 'a login after five wrong PINs in a row',
    problem: 'CloudHSM locks a user after five wrong PINs in a row',
    rv: 'PIN_LOCKED',
    reason: 'CloudHSM locks the user until an admin sets a new password',
    advice:
      'Do not retry a wrong PIN. If a test tries a wrong PIN, give that test its own HSM user.',
    source: 'guide. The error code is inferred',
  },
  'limited-write': {
    ...CALL,
    clients: ALL_CLIENTS,
    title: 'changing token keys or users during a migration',
    problem: 'CloudHSM refuses changes to keys and users while a cluster migrates',
    rv: 'FUNCTION_FAILED',
    reason: 'while a cluster migrates to another HSM type, its token keys and users are read-only',
    advice: 'Use session keys, or wait until the cluster is ACTIVE.',
    source: 'guide. The error code is inferred',
  },
  'fork-login': {
    ...FORK,
    title: "relying on the parent's login after a fork",
    problem: 'CloudHSM does not pass a login on to a forked process',
    rv: 'USER_NOT_LOGGED_IN',
    reason:
      'each process has its own connection to the cluster, and must log in on that connection',
    advice: 'In the child, call C_Initialize, C_OpenSession and C_Login.',
  },
  'fork-session-key': {
    ...FORK,
    title: "using the parent's session key after a fork",
    problem: 'CloudHSM does not pass a session key on to a forked process',
    reason: 'a session key exists only for the process that has created it',
    advice: 'Create the key in the child, or make it a token key.',
  },
  'fork-operation': {
    ...FORK,
    title: "continuing the parent's operation after a fork",
    problem: 'CloudHSM does not pass an unfinished operation on to a forked process',
    reason: 'an operation exists only for the process that has begun it',
    advice: 'Begin the operation in the child.',
  },
  'login-required': {
    ...LOGIN,
    title: 'changing objects or using a key without a login',
    problem: 'CloudHSM refuses to use or change objects before the login',
  },
  'hidden-before-login': {
    ...LOGIN,
    title: 'reading a key without a login',
    problem: 'CloudHSM hides all keys until the program logs in',
    outcome: 'different',
    reason: 'on CloudHSM, even public keys are found only after the login',
  },
  'logout-without-login': {
    ...CALL,
    clients: LIBRARY,
    title: 'C_Logout without a login',
    problem: 'CloudHSM refuses a logout when nobody is logged in',
    outcome: 'tolerated',
    rv: 'USER_NOT_LOGGED_IN',
    reason: 'PKCS #11 requires this call to fail, although it succeeds in SoftHSM2',
    advice: 'Call C_Logout only once after a login, or ignore the error.',
    source: 'inferred from PKCS #11',
  },
  ...TOKEN_RULES,
} as const satisfies RuleTable;

const FIPS = {
  kind: 'mechanism',
  clients: ALL_CLIENTS,
  isFipsOnly: true,
  rv: 'FUNCTION_FAILED',
} as const;

export const FIPS_RULES = {
  'fips-weak-hash': {
    ...FIPS,
    title: 'ECDSA signing with a hash that is weaker than the key',
    problem: 'CloudHSM in FIPS mode refuses ECDSA with a hash that is weaker than the key',
    liftedBy: 'ecdsaWithWeakHash',
    reason: 'in FIPS mode, the hash must be as strong as the key',
    advice: 'Use SHA-256 with P-256, SHA-384 with P-384, and SHA-512 with P-521.',
    source: 'guide. The probe tested SHA-1. The rule is inferred for `CKM_ECDSA`',
  },
  'fips-rsa-pkcs': {
    ...FIPS,
    title: 'encrypting, decrypting, wrapping or unwrapping with CKM_RSA_PKCS',
    problem: 'CloudHSM in FIPS mode refuses RSA encryption with PKCS #1 v1.5 padding',
    reason: 'FIPS mode does not allow PKCS #1 v1.5 padding for these operations',
    advice: 'Use CKM_RSA_PKCS_OAEP.',
    source:
      'guide. Decryption fails with `CKR_ENCRYPTED_DATA_INVALID` instead, as in the probe. For ' +
      'the other operations, the error code is inferred',
  },
  'fips-des3': {
    ...FIPS,
    title: 'triple DES',
    problem: 'CloudHSM in FIPS mode refuses triple DES',
    reason: 'FIPS mode does not allow triple DES',
    advice: 'Use AES.',
    source:
      'guide and probe. Keyspan also refuses decryption, which CloudHSM still allows in FIPS mode',
  },
  'fips-ed25519': {
    ...FIPS,
    kind: 'key-size',
    title: 'Ed25519',
    problem: 'CloudHSM in FIPS mode refuses Ed25519',
    rv: 'ATTRIBUTE_VALUE_INVALID',
    reason: 'FIPS mode does not allow Ed25519',
    advice: 'Use ECDSA with P-256 and SHA-256.',
    source: 'guide and probe',
  },
  'fips-short-secret': {
    ...FIPS,
    kind: 'key-size',
    title: 'generating a generic secret of less than 14 bytes',
    problem: 'CloudHSM in FIPS mode refuses to generate a secret this short',
    reason: 'FIPS mode does not allow generating a secret this short',
    advice: 'Generate a secret of at least 16 bytes.',
    source:
      'in the probe, a 1-byte secret failed and a 16-byte secret worked. The limit of 14 bytes ' +
      "is inferred from NIST's minimum of 112 bits",
  },
} as const satisfies RuleTable;

export const UNCERTAIN_RULES = {
  'search-before-login': {
    kind: 'call',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'a search for private keys before the login',
    problem: 'CloudHSM may find no keys if the program searches before it logs in',
    reason:
      'users report that a program finds no keys on CloudHSM if it searches before it logs in',
    advice: 'Call C_Login before the first search. With libp11, set FORCE_LOGIN.',
    source: 'issues 389 and 421 of `mtrojnar/osslsigncode` on GitHub',
  },
  'fork-session': {
    ...FORK,
    outcome: 'uncertain',
    title: "using the parent's session after a fork",
    problem: 'CloudHSM may refuse a session that a forked process has inherited',
    reason: "Keyspan reopens the session in the child process, but AWS's library may not",
    advice: 'In the child, call C_Initialize and open a new session.',
  },
  'session-callback': {
    kind: 'call',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'a callback or its argument in C_OpenSession',
    problem: 'CloudHSM may refuse to open a session with a callback',
    reason: "in 2024, AWS's library returned CKR_ARGUMENTS_BAD for a session with a callback",
    advice:
      "Pass NULL for both pApplication and Notify. With OpenSSL's pkcs11 provider, set " +
      "pkcs11-module-quirks = no-session-callbacks in the provider's section of your OpenSSL " +
      'configuration. If that line already exists, add the quirk to it, after a space.',
    source: 'issue 342 of `openssl-projects/pkcs11-provider` on GitHub',
  },
  'finalized-handle': {
    kind: 'call',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'using a handle from before C_Finalize',
    problem: 'CloudHSM may refuse a key handle from before C_Finalize',
    reason:
      'neither PKCS #11 nor AWS promises that a handle outlives C_Finalize, and SoftHSM2 ' +
      'refuses such a handle',
    advice: 'After each C_Initialize, find the key again with C_FindObjects.',
    source: "inferred from the guide's page on migrating to Client SDK 5",
  },
  'derive-on-public-key': {
    kind: 'attribute',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'CKA_DERIVE=true on a public key',
    problem: 'CloudHSM may refuse a public key with CKA_DERIVE=true',
    reason:
      'one user reports that CloudHSM refuses such a public key, although the guide allows it',
    advice: 'Set CKA_DERIVE only on the private key.',
    source: 'one question on AWS re:Post',
  },
  'duplicate-id': {
    kind: 'attribute',
    clients: COMPONENTS,
    outcome: 'uncertain',
    title: 'a second token key of the same class with the same CKA_ID',
    problem: 'CloudHSM may refuse two keys with the same CKA_ID',
    reason:
      'users report that CloudHSM refuses the second key, but their reports predate hsm2m.medium',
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
    problem: "CloudHSM's JCE provider may refuse RSA-OAEP with two different hashes",
    reason:
      "AWS's PKCS #11 library needs the same hash for OAEP and MGF1. AWS's JCE provider may have " +
      'the same restriction',
    advice: 'Give OAEPParameterSpec and its MGF1ParameterSpec the same hash.',
    source: "inferred from the guide's rule for PKCS #11",
  },
  'oaep-label-pointer': {
    kind: 'mechanism',
    clients: LIBRARY,
    outcome: 'uncertain',
    title: 'an empty OAEP label whose pointer is not NULL',
    problem: 'CloudHSM may refuse an empty OAEP label whose pointer is not NULL',
    reason: 'one project reports that CloudHSM refuses such a label in C_UnwrapKey',
    advice: 'Set pSourceData to NULL if ulSourceDataLen is 0.',
    source: 'a note in Cosmian KMS, a project that tests on a real cluster',
  },
  'openssl-oaep': {
    kind: 'mechanism',
    clients: ['openssl'],
    outcome: 'uncertain',
    title: 'decrypting with OAEP or without padding in the OpenSSL provider',
    problem: "CloudHSM's OpenSSL provider may refuse OAEP and raw RSA decryption",
    reason:
      "Keyspan's provider can decrypt in these ways, but AWS's provider may support only PKCS #1 " +
      'v1.5 padding',
    advice: 'Test the decryption on a real cluster, or decrypt through PKCS #11.',
    source: "inferred from the guide's list of the provider's mechanisms",
  },
} as const satisfies RuleTable;

// The fields of KMS requests, with their limits, patterns and enums. They come from AWS's model
// (TrentService 2014-11-01), or from AWS's documentation for newer fields.
import { LIMITS } from '../../core/limits.js';
import {
  blob,
  BOOLEAN,
  integer,
  list,
  oneOf,
  pattern,
  printedAs,
  required,
  string,
  STRING_MAP,
  structure,
} from './shapes.js';

const RSA_SPECS = ['RSA_2048', 'RSA_3072', 'RSA_4096'] as const;
const ECC_SPECS = ['ECC_NIST_P256', 'ECC_NIST_P384', 'ECC_NIST_P521', 'ECC_SECG_P256K1'] as const;
const HMAC_SPECS = ['HMAC_224', 'HMAC_256', 'HMAC_384', 'HMAC_512'] as const;
const ML_DSA_SPECS = ['ML_DSA_44', 'ML_DSA_65', 'ML_DSA_87'] as const;
const ML_KEM_SPECS = ['ML_KEM_512', 'ML_KEM_768', 'ML_KEM_1024'] as const;

export const KEY_SPECS = [
  'SYMMETRIC_DEFAULT',
  ...RSA_SPECS,
  ...ECC_SPECS,
  'ECC_NIST_EDWARDS25519',
  ...HMAC_SPECS,
  ...ML_DSA_SPECS,
  ...ML_KEM_SPECS,
  'SM2',
] as const;
export type KeySpec = (typeof KEY_SPECS)[number];

/** The predecessor of KeySpec, without newer specs. */
export const CUSTOMER_MASTER_KEY_SPECS = [
  'SYMMETRIC_DEFAULT',
  ...RSA_SPECS,
  ...ECC_SPECS,
  ...HMAC_SPECS,
  'SM2',
] as const;

export const KEY_USAGES = [
  'ENCRYPT_DECRYPT',
  'SIGN_VERIFY',
  'GENERATE_VERIFY_MAC',
  'KEY_AGREEMENT',
  'ENCAPSULATE_DECAPSULATE',
] as const;
export type KeyUsage = (typeof KEY_USAGES)[number];

export const ORIGINS = ['AWS_KMS', 'EXTERNAL', 'AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'] as const;
export type Origin = (typeof ORIGINS)[number];

export const KEY_STATES = [
  'Creating',
  'Enabled',
  'Disabled',
  'PendingDeletion',
  'PendingImport',
  'PendingReplicaDeletion',
  'Unavailable',
  'Updating',
] as const;
export type KeyState = (typeof KEY_STATES)[number];

const ENCRYPTION_ALGORITHMS = [
  'SYMMETRIC_DEFAULT',
  'RSAES_OAEP_SHA_1',
  'RSAES_OAEP_SHA_256',
  'SM2PKE',
] as const;
export type EncryptionAlgorithm = (typeof ENCRYPTION_ALGORITHMS)[number];

export const SIGNING_ALGORITHMS = [
  'RSASSA_PSS_SHA_256',
  'RSASSA_PSS_SHA_384',
  'RSASSA_PSS_SHA_512',
  'RSASSA_PKCS1_V1_5_SHA_256',
  'RSASSA_PKCS1_V1_5_SHA_384',
  'RSASSA_PKCS1_V1_5_SHA_512',
  'ECDSA_SHA_256',
  'ECDSA_SHA_384',
  'ECDSA_SHA_512',
  'SM2DSA',
  'ML_DSA_SHAKE_256',
  'ED25519_SHA_512',
  'ED25519_PH_SHA_512',
] as const;

/** in the order of AWS's validation message */
export const MAC_ALGORITHMS = [
  'HMAC_SHA_384',
  'HMAC_SHA_256',
  'HMAC_SHA_224',
  'HMAC_SHA_512',
] as const;

export const DATA_KEY_PAIR_SPECS = [
  ...RSA_SPECS,
  ...ECC_SPECS,
  'SM2',
  'ECC_NIST_EDWARDS25519',
  ...ML_KEM_SPECS,
  ...ML_DSA_SPECS,
] as const;

export const WRAPPING_ALGORITHMS = [
  'RSAES_PKCS1_V1_5',
  'RSAES_OAEP_SHA_1',
  'RSAES_OAEP_SHA_256',
  'RSA_AES_KEY_WRAP_SHA_1',
  'RSA_AES_KEY_WRAP_SHA_256',
  'SM2PKE',
] as const;

/** The operations that a grant can allow (KMS API, GrantOperation). */
export const GRANT_OPERATIONS = [
  'Decrypt',
  'Encrypt',
  'GenerateDataKey',
  'GenerateDataKeyWithoutPlaintext',
  'ReEncryptFrom',
  'ReEncryptTo',
  'Sign',
  'Verify',
  'GetPublicKey',
  'CreateGrant',
  'RetireGrant',
  'DescribeKey',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
  'GenerateMac',
  'VerifyMac',
  'DeriveSharedSecret',
  'Encapsulate',
  'Decapsulate',
] as const;
export type GrantOperation = (typeof GRANT_OPERATIONS)[number];

export const KEY_ID = string({ min: 1, max: 2048, pattern: pattern('^\\p{ASCII}+$') });
export const ALIAS_NAME = string({ min: 1, max: 256, pattern: pattern('^[a-zA-Z0-9:/_-]+$') });
export const DESCRIPTION = string({ min: 0, max: 8192 });
export const GRANT_TOKEN = string({ min: 1, max: 8192, unlogged: true });
export const GRANT_TOKENS = list(GRANT_TOKEN, { min: 0, max: 10 });
export const GRANT_ID = string({ min: 1, max: 128 });
export const GRANT_NAME = string({ min: 1, max: 256, pattern: pattern('^[a-zA-Z0-9:/_-]+$') });
export const PRINCIPAL_ID = string({ min: 1, max: 256, pattern: pattern('^[\\w+=,.@:/-]+$') });
export const SERVICE_PRINCIPAL = string({
  min: 1,
  max: 128,
  pattern: pattern('^([A-Za-z0-9\\-]+)\\.([A-Za-z0-9\\-]+)(\\.[A-Za-z0-9\\-]+)+$'),
});
export const GRANT_CONSTRAINTS = structure({
  EncryptionContextSubset: STRING_MAP,
  EncryptionContextEquals: STRING_MAP,
  SourceArn: string({
    min: 20,
    max: 512,
    pattern: pattern('^arn:aws[a-z0-9-]*:[a-z0-9-]+:[a-z0-9-]*:[0-9]{12}:.+$'),
  }),
});
export const MARKER = string({
  min: 1,
  max: 1024,
  pattern: pattern('[\\u0020-\\u00FF]*'),
});
export const LIMIT = integer({ min: 1, max: 1000 });
export const PLAINTEXT = blob({ min: 1, max: LIMITS.kms_plaintext_max_bytes, secret: true });
export const CIPHERTEXT = blob({ min: 1, max: LIMITS.kms_ciphertext_max_bytes });
export const PUBLIC_KEY = blob({ min: 1, max: 8192 });
export const NUMBER_OF_BYTES = integer({ min: 1, max: 1024 });
export const PENDING_WINDOW = integer({ min: 1, max: 365 });
export const ROTATION_PERIOD = integer({ min: 90, max: 2560 });
export const ENCRYPTION_ALGORITHM = printedAs(
  oneOf(...ENCRYPTION_ALGORITHMS),
  ENCRYPTION_ALGORITHMS.toSorted(),
);
export const KEY_USAGE = printedAs(oneOf(...KEY_USAGES), [
  'SIGN_VERIFY',
  'ENCRYPT_DECRYPT',
  'GENERATE_VERIFY_MAC',
  'KEY_AGREEMENT',
]);
export const WRAPPING_ALGORITHM = printedAs(
  oneOf(...WRAPPING_ALGORITHMS),
  WRAPPING_ALGORITHMS.filter((algorithm) => algorithm !== 'SM2PKE'),
);
export const WRAPPING_KEY_SPEC = printedAs(oneOf(...RSA_SPECS, 'SM2'), RSA_SPECS);
export const POLICY_NAME = string({ min: 1, max: 128, pattern: pattern('[\\w]+') });
export const POLICY = string({
  min: 1,
  max: 131_072,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+'),
});
/** whose keys ListKeys returns: the caller's, those shared through AWS RAM, or both */
export const RESOURCE_OWNERS = list(oneOf('SELF', 'OTHER_ACCOUNTS_VIA_RAM'), { min: 1, max: 2 });
export const DRY_RUN_MODIFIERS = list(oneOf('IGNORE_CIPHERTEXT'));
export const TAG_KEY = string({ min: 1, max: 128 });
export const TAGS = list(
  structure({
    TagKey: required(TAG_KEY),
    TagValue: required(string({ min: 0, max: 256 })),
  }),
);
export const TAG_KEYS = list(TAG_KEY);
export const REGION = string({ min: 1, max: 32, pattern: pattern('^([a-z]+-){2,3}\\d+$') });
export const MATERIAL_ID = string({ min: 64, max: 64, pattern: pattern('^[a-f0-9]+$') });
export const MATERIAL_DESCRIPTION = string({
  min: 0,
  max: 256,
  pattern: pattern('^[a-zA-Z0-9:/_\\s.-]+$'),
});
export const MESSAGE_TYPE = printedAs(oneOf('RAW', 'DIGEST', 'EXTERNAL_MU', 'PRE_HASH'), [
  'RAW',
  'DIGEST',
  'EXTERNAL_MU',
]);
/** a Nitro enclave for which the result is encrypted */
export const RECIPIENT = structure({
  KeyEncryptionAlgorithm: oneOf('RSAES_OAEP_SHA_256'),
  AttestationDocument: blob({ min: 1, max: 262_144 }),
});

export const CUSTOM_KEY_STORE_ID = string({ min: 1, max: 64 });
export const CUSTOM_KEY_STORE_NAME = string({ min: 1, max: 256 });
export const NEW_CUSTOM_KEY_STORE_NAME = string({ min: 1, max: 256, pattern: pattern('[ -~]+') });
export const XKS_KEY_ID = string({ min: 1, max: 128, pattern: pattern('^[a-zA-Z0-9-_.]+$') });
/** fields that CreateCustomKeyStore and UpdateCustomKeyStore share */
export const CUSTOM_KEY_STORE = {
  CloudHsmClusterId: string({
    min: 19,
    max: 24,
    pattern: pattern('cluster-[2-7a-zA-Z]{11,16}'),
  }),
  KeyStorePassword: string({ min: 7, max: 32, secret: true }),
  XksProxyUriEndpoint: string({
    min: 10,
    max: 128,
    // AWS's pattern allows no port, but a proxy on a developer's machine needs one
    pattern: {
      ...pattern('^https://[a-zA-Z0-9.-]+$'),
      regexp: /^https:\/\/[a-zA-Z0-9.-]+(?::\d{1,5})?$/u,
    },
  }),
  XksProxyUriPath: string({
    min: 10,
    max: 128,
    pattern: pattern('^(/[a-zA-Z0-9\\/_-]+/kms/xks/v\\d{1,2})$|^(/kms/xks/v\\d{1,2})$'),
  }),
  XksProxyVpcEndpointServiceName: string({
    min: 20,
    max: 64,
    pattern: pattern('^(com|eu)\\.amazonaws\\.vpce\\.([a-z]+-){2,3}\\d+\\.vpce-svc-[0-9a-z]+$'),
  }),
  XksProxyVpcEndpointServiceOwner: string({ min: 12, max: 12, pattern: pattern('[0-9]{12}') }),
  XksProxyAuthenticationCredential: structure({
    AccessKeyId: required(
      string({ min: 20, max: 30, pattern: pattern('^[A-Z2-7]+$'), secret: true }),
    ),
    RawSecretAccessKey: required(
      string({ min: 43, max: 64, pattern: pattern('^[a-zA-Z0-9\\/+=]+$'), secret: true }),
    ),
  }),
  XksProxyConnectivity: oneOf('VPC_ENDPOINT_SERVICE', 'PUBLIC_ENDPOINT'),
};

/** AWS's message lists the specs of KMS keys, none of which is valid here. */
const DATA_KEY_SPEC = printedAs(oneOf('AES_256', 'AES_128'), [
  ...RSA_SPECS,
  ...ECC_SPECS,
  'ECC_NIST_EDWARDS25519',
  'SYMMETRIC_DEFAULT',
  ...HMAC_SPECS,
  'SM2',
  ...ML_DSA_SPECS,
]);
const DATA_KEY_PAIR_SPEC = printedAs(oneOf(...DATA_KEY_PAIR_SPECS), [
  'RSA_2048',
  'ECC_NIST_P384',
  'ML_KEM_512',
  'ECC_NIST_EDWARDS25519',
  'ML_DSA_87',
  'ML_DSA_65',
  'ECC_NIST_P256',
  'ML_KEM_1024',
  'ML_KEM_768',
  'ML_DSA_44',
  'ECC_NIST_P521',
  'RSA_3072',
  'SM2',
  'ECC_SECG_P256K1',
  'RSA_4096',
]);

export const DATA_KEY = {
  KeyId: required(KEY_ID),
  EncryptionContext: STRING_MAP,
  NumberOfBytes: NUMBER_OF_BYTES,
  KeySpec: DATA_KEY_SPEC,
  GrantTokens: GRANT_TOKENS,
  DryRun: BOOLEAN,
};
export const DATA_KEY_PAIR = {
  KeyId: required(KEY_ID),
  KeyPairSpec: required(DATA_KEY_PAIR_SPEC),
  EncryptionContext: STRING_MAP,
  GrantTokens: GRANT_TOKENS,
  DryRun: BOOLEAN,
};
export const ONLY_KEY = { KeyId: required(KEY_ID) };
export const ALIAS_OF_KEY = { AliasName: required(ALIAS_NAME), TargetKeyId: required(KEY_ID) };
/** the fields for listing one page of a key's resources */
export const KEY_PAGE = { KeyId: required(KEY_ID), Limit: LIMIT, Marker: MARKER };

import { KeyspanError } from '../../core/errors.js';
import { parseStructure, getPlan, type Encoding, type Plan } from './parser.js';
import {
  BOOLEAN,
  list,
  oneOf,
  required,
  string,
  STRING_MAP,
  TIMESTAMP,
  type Fields,
  type ParamsOf,
} from './shapes.js';
import * as field from './kms-fields.js';

const ENCAPSULATION_ALGORITHM = oneOf('ML_KEM');
const USE = { GrantTokens: field.GRANT_TOKENS, DryRun: BOOLEAN };
const SIGNATURE = {
  KeyId: required(field.KEY_ID),
  Message: required(field.PLAINTEXT),
  MessageType: field.MESSAGE_TYPE,
  SigningAlgorithm: required(oneOf(...field.SIGNING_ALGORITHMS)),
  ...USE,
};
const MAC = {
  Message: required(field.PLAINTEXT),
  KeyId: required(field.KEY_ID),
  MacAlgorithm: required(oneOf(...field.MAC_ALGORITHMS)),
  ...USE,
};

/**
 * All KMS actions with their request fields from AWS's model (TrentService 2014-11-01), including
 * actions that Keyspan does not support yet. All endpoints validate requests against this table.
 */
export const KMS_ACTIONS = {
  CancelKeyDeletion: field.ONLY_KEY,
  ConnectCustomKeyStore: { CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) },
  CreateAlias: field.ALIAS_OF_KEY,
  CreateCustomKeyStore: {
    CustomKeyStoreName: required(field.CUSTOM_KEY_STORE_NAME),
    TrustAnchorCertificate: string({ min: 1, max: 5000 }),
    CustomKeyStoreType: oneOf('AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'),
    ...field.CUSTOM_KEY_STORE,
  },
  CreateGrant: {
    KeyId: required(field.KEY_ID),
    GranteePrincipal: field.PRINCIPAL_ID,
    RetiringPrincipal: field.PRINCIPAL_ID,
    Operations: required(list(oneOf(...field.GRANT_OPERATIONS))),
    Constraints: field.GRANT_CONSTRAINTS,
    GrantTokens: field.GRANT_TOKENS,
    Name: field.GRANT_NAME,
    DryRun: BOOLEAN,
    GranteeServicePrincipal: field.SERVICE_PRINCIPAL,
    RetiringServicePrincipal: field.SERVICE_PRINCIPAL,
  },
  CreateKey: {
    Policy: field.POLICY,
    Description: field.DESCRIPTION,
    KeyUsage: oneOf(...field.KEY_USAGES),
    CustomerMasterKeySpec: oneOf(...field.CUSTOMER_MASTER_KEY_SPECS),
    KeySpec: oneOf(...field.KEY_SPECS),
    Origin: oneOf(...field.ORIGINS),
    CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
    BypassPolicyLockoutSafetyCheck: BOOLEAN,
    Tags: field.TAGS,
    MultiRegion: BOOLEAN,
    XksKeyId: field.XKS_KEY_ID,
  },
  Decapsulate: {
    KeyId: required(field.KEY_ID),
    SharedSecretCiphertextBlob: required(field.CIPHERTEXT),
    EncapsulationAlgorithm: required(ENCAPSULATION_ALGORITHM),
    ...USE,
  },
  Decrypt: {
    CiphertextBlob: field.CIPHERTEXT,
    EncryptionContext: STRING_MAP,
    GrantTokens: field.GRANT_TOKENS,
    KeyId: field.KEY_ID,
    EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    Recipient: field.RECIPIENT,
    DryRun: BOOLEAN,
    DryRunModifiers: field.DRY_RUN_MODIFIERS,
  },
  DeleteAlias: { AliasName: required(field.ALIAS_NAME) },
  DeleteCustomKeyStore: { CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) },
  DeleteImportedKeyMaterial: {
    KeyId: required(field.KEY_ID),
    KeyMaterialId: field.MATERIAL_ID,
  },
  DeriveSharedSecret: {
    KeyId: required(field.KEY_ID),
    KeyAgreementAlgorithm: required(oneOf('ECDH')),
    PublicKey: required(field.PUBLIC_KEY),
    ...USE,
    Recipient: field.RECIPIENT,
  },
  DescribeCustomKeyStores: {
    CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
    CustomKeyStoreName: field.CUSTOM_KEY_STORE_NAME,
    Limit: field.LIMIT,
    Marker: field.MARKER,
  },
  DescribeKey: { KeyId: required(field.KEY_ID), GrantTokens: field.GRANT_TOKENS },
  DisableKey: field.ONLY_KEY,
  DisableKeyRotation: field.ONLY_KEY,
  DisconnectCustomKeyStore: { CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) },
  EnableKey: field.ONLY_KEY,
  EnableKeyRotation: {
    KeyId: required(field.KEY_ID),
    RotationPeriodInDays: field.ROTATION_PERIOD,
  },
  Encapsulate: {
    KeyId: required(field.KEY_ID),
    EncapsulationAlgorithm: required(ENCAPSULATION_ALGORITHM),
    ...USE,
  },
  Encrypt: {
    KeyId: required(field.KEY_ID),
    Plaintext: required(field.PLAINTEXT),
    EncryptionContext: STRING_MAP,
    GrantTokens: field.GRANT_TOKENS,
    EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    DryRun: BOOLEAN,
  },
  GenerateDataKey: { ...field.DATA_KEY, Recipient: field.RECIPIENT },
  GenerateDataKeyPair: { ...field.DATA_KEY_PAIR, Recipient: field.RECIPIENT },
  GenerateDataKeyPairWithoutPlaintext: field.DATA_KEY_PAIR,
  GenerateDataKeyWithoutPlaintext: field.DATA_KEY,
  GenerateMac: MAC,
  GenerateRandom: {
    NumberOfBytes: field.NUMBER_OF_BYTES,
    CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
    Recipient: field.RECIPIENT,
  },
  GetKeyLastUsage: field.ONLY_KEY,
  GetKeyPolicy: { KeyId: required(field.KEY_ID), PolicyName: field.POLICY_NAME },
  GetKeyRotationStatus: field.ONLY_KEY,
  GetParametersForImport: {
    KeyId: required(field.KEY_ID),
    WrappingAlgorithm: required(oneOf(...field.WRAPPING_ALGORITHMS)),
    WrappingKeySpec: required(oneOf('RSA_2048', 'RSA_3072', 'RSA_4096', 'SM2')),
  },
  GetPublicKey: { KeyId: required(field.KEY_ID), GrantTokens: field.GRANT_TOKENS },
  ImportKeyMaterial: {
    KeyId: required(field.KEY_ID),
    ImportToken: required(field.CIPHERTEXT),
    EncryptedKeyMaterial: required(field.CIPHERTEXT),
    ValidTo: TIMESTAMP,
    ExpirationModel: oneOf('KEY_MATERIAL_EXPIRES', 'KEY_MATERIAL_DOES_NOT_EXPIRE'),
    ImportType: oneOf('NEW_KEY_MATERIAL', 'EXISTING_KEY_MATERIAL'),
    KeyMaterialDescription: field.MATERIAL_DESCRIPTION,
    KeyMaterialId: field.MATERIAL_ID,
  },
  ListAliases: { KeyId: field.KEY_ID, Limit: field.LIMIT_100, Marker: field.MARKER },
  ListGrants: {
    Limit: field.LIMIT_100,
    Marker: field.MARKER,
    KeyId: required(field.KEY_ID),
    GrantId: field.GRANT_ID,
    GranteePrincipal: field.PRINCIPAL_ID,
    GranteeServicePrincipal: field.SERVICE_PRINCIPAL,
  },
  ListKeyPolicies: field.KEY_PAGE,
  ListKeyRotations: {
    ...field.KEY_PAGE,
    IncludeKeyMaterial: oneOf('ALL_KEY_MATERIAL', 'ROTATIONS_ONLY'),
  },
  ListKeys: {
    Limit: field.LIMIT,
    Marker: field.MARKER,
    ResourceOwners: field.RESOURCE_OWNERS,
  },
  ListResourceTags: { ...field.KEY_PAGE, Limit: field.LIMIT_50 },
  ListRetirableGrants: {
    Limit: field.LIMIT_100,
    Marker: field.MARKER,
    RetiringPrincipal: field.PRINCIPAL_ID,
    RetiringServicePrincipal: field.SERVICE_PRINCIPAL,
  },
  PutKeyPolicy: {
    KeyId: required(field.KEY_ID),
    PolicyName: field.POLICY_NAME,
    Policy: required(field.POLICY),
    BypassPolicyLockoutSafetyCheck: BOOLEAN,
  },
  ReEncrypt: {
    CiphertextBlob: field.CIPHERTEXT,
    SourceEncryptionContext: STRING_MAP,
    SourceKeyId: field.KEY_ID,
    DestinationKeyId: required(field.KEY_ID),
    DestinationEncryptionContext: STRING_MAP,
    SourceEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    DestinationEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    GrantTokens: field.GRANT_TOKENS,
    DryRun: BOOLEAN,
    DryRunModifiers: field.DRY_RUN_MODIFIERS,
  },
  ReplicateKey: {
    KeyId: required(field.KEY_ID),
    ReplicaRegion: required(field.REGION),
    Policy: field.POLICY,
    BypassPolicyLockoutSafetyCheck: BOOLEAN,
    Description: field.DESCRIPTION,
    Tags: field.TAGS,
  },
  RetireGrant: {
    GrantToken: field.GRANT_TOKEN,
    KeyId: field.KEY_ID,
    GrantId: field.GRANT_ID,
    DryRun: BOOLEAN,
  },
  RevokeGrant: {
    KeyId: required(field.KEY_ID),
    GrantId: required(field.GRANT_ID),
    DryRun: BOOLEAN,
  },
  RotateKeyOnDemand: field.ONLY_KEY,
  ScheduleKeyDeletion: {
    KeyId: required(field.KEY_ID),
    PendingWindowInDays: field.PENDING_WINDOW,
  },
  Sign: SIGNATURE,
  TagResource: { KeyId: required(field.KEY_ID), Tags: required(field.TAGS) },
  UntagResource: { KeyId: required(field.KEY_ID), TagKeys: required(field.TAG_KEYS) },
  UpdateAlias: field.ALIAS_OF_KEY,
  UpdateCustomKeyStore: {
    CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID),
    NewCustomKeyStoreName: field.CUSTOM_KEY_STORE_NAME,
    ...field.CUSTOM_KEY_STORE,
  },
  UpdateKeyDescription: {
    KeyId: required(field.KEY_ID),
    Description: required(field.DESCRIPTION),
  },
  UpdatePrimaryRegion: {
    KeyId: required(field.KEY_ID),
    PrimaryRegion: required(field.REGION),
  },
  Verify: { ...SIGNATURE, Signature: required(field.CIPHERTEXT) },
  VerifyMac: { ...MAC, Mac: required(field.CIPHERTEXT) },
} as const satisfies Record<string, Fields>;

export type KmsAction = keyof typeof KMS_ACTIONS;
export type KmsParams<A extends KmsAction> = ParamsOf<(typeof KMS_ACTIONS)[A]>;

/** A validated request, whose params match its action. */
export type ParsedRequest = {
  [A in KmsAction]: { readonly action: A; readonly params: KmsParams<A> };
}[KmsAction];

const MUTATING: ReadonlySet<string> = new Set<KmsAction>([
  'CancelKeyDeletion',
  'ConnectCustomKeyStore',
  'CreateAlias',
  'CreateCustomKeyStore',
  'CreateGrant',
  'CreateKey',
  'DeleteAlias',
  'DeleteCustomKeyStore',
  'DeleteImportedKeyMaterial',
  'DisableKey',
  'DisableKeyRotation',
  'DisconnectCustomKeyStore',
  'EnableKey',
  'EnableKeyRotation',
  'ImportKeyMaterial',
  'PutKeyPolicy',
  'ReplicateKey',
  'RetireGrant',
  'RevokeGrant',
  'RotateKeyOnDemand',
  'ScheduleKeyDeletion',
  'TagResource',
  'UntagResource',
  'UpdateAlias',
  'UpdateCustomKeyStore',
  'UpdateKeyDescription',
  'UpdatePrimaryRegion',
]);

/**
 * Actions without a result: the HTTP response has no body, not even `{}` (AWS KMS API reference).
 */
const SILENT: ReadonlySet<string> = new Set<KmsAction>([
  'CreateAlias',
  'DeleteAlias',
  'DisableKey',
  'DisableKeyRotation',
  'EnableKey',
  'EnableKeyRotation',
  'PutKeyPolicy',
  'RetireGrant',
  'RevokeGrant',
  'TagResource',
  'UntagResource',
  'UpdateAlias',
  'UpdateKeyDescription',
  'UpdatePrimaryRegion',
]);

const PLANS = new Map<string, Plan>(
  Object.entries(KMS_ACTIONS).map(([action, fields]) => [action, getPlan(fields)]),
);

/** Whether `action` changes state. Such requests run once per idempotency token. */
export const isMutating = (action: string): boolean => MUTATING.has(action);

export const isSilent = (action: string): boolean => SILENT.has(action);

/** Whether AWS KMS has this action, supported or not. */
export const isKmsAction = (action: string): action is KmsAction => PLANS.has(action);

/**
 * Validates a request and converts its fields: blobs to bytes, and the encryption context to a Map.
 * Blobs in a CBOR request are not copied.
 * @throws UnknownOperationException, SerializationException, ValidationException
 */
export function parseKmsRequest(
  action: string,
  params: unknown,
  encoding: Encoding,
): ParsedRequest {
  const plan = PLANS.get(action);
  if (!plan) throw new KeyspanError('UnknownOperationException');
  const parsed = parseStructure(plan, params ?? {}, encoding);
  return { action, params: parsed } as ParsedRequest;
}

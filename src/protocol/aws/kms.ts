import { type Schema, reads, changes, computes, slow } from './action-schema.js';
import {
  BOOLEAN,
  list,
  oneOf,
  required,
  string,
  STRING_MAP,
  structure,
  TIMESTAMP,
  type Fields,
  type ParamsOf,
  type ResultFields,
} from './shapes.js';
import * as field from './kms-fields.js';
import * as result from './kms-responses.js';

const { BLOB, INTEGER, KEY_ID, TEXT } = result;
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
 * The request and response of each action in AWS's model (TrentService 2014-11-01). The rest of an
 * action is declared beside its handler, in src/aws/kms/actions. A validation message lists the
 * invalid fields in the order that they have here.
 */
export const KMS_SCHEMAS = {
  CancelKeyDeletion: changes(field.ONLY_KEY, result.ONLY_KEY),
  ConnectCustomKeyStore: changes({ CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) }, {}),
  CreateAlias: changes(field.ALIAS_OF_KEY),
  CreateCustomKeyStore: changes(
    {
      CustomKeyStoreName: required(field.CUSTOM_KEY_STORE_NAME),
      TrustAnchorCertificate: string({ min: 1, max: 5000 }),
      CustomKeyStoreType: oneOf('AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'),
      ...field.CUSTOM_KEY_STORE,
    },
    { CustomKeyStoreId: required(TEXT) },
  ),
  CreateGrant: changes(
    {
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
    { GrantToken: required(TEXT), GrantId: required(TEXT) },
  ),
  CreateKey: slow(
    changes(
      {
        Policy: field.POLICY,
        Description: field.DESCRIPTION,
        KeyUsage: field.KEY_USAGE,
        CustomerMasterKeySpec: oneOf(...field.CUSTOMER_MASTER_KEY_SPECS),
        KeySpec: oneOf(...field.KEY_SPECS),
        Origin: oneOf(...field.ORIGINS),
        CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
        BypassPolicyLockoutSafetyCheck: BOOLEAN,
        Tags: field.TAGS,
        MultiRegion: BOOLEAN,
        XksKeyId: field.XKS_KEY_ID,
      },
      { KeyMetadata: required(result.KEY_METADATA) },
    ),
  ),
  Decapsulate: computes(
    {
      KeyId: required(field.KEY_ID),
      SharedSecretCiphertextBlob: required(field.CIPHERTEXT),
      EncapsulationAlgorithm: required(result.ENCAPSULATION_ALGORITHM),
      ...USE,
    },
    {
      KeyId: KEY_ID,
      SharedSecret: required(BLOB),
      EncapsulationAlgorithm: result.ENCAPSULATION_ALGORITHM,
    },
  ),
  Decrypt: computes(
    {
      CiphertextBlob: field.CIPHERTEXT,
      EncryptionContext: STRING_MAP,
      GrantTokens: field.GRANT_TOKENS,
      KeyId: field.KEY_ID,
      EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
      Recipient: field.RECIPIENT,
      DryRun: BOOLEAN,
      DryRunModifiers: field.DRY_RUN_MODIFIERS,
    },
    {
      KeyId: KEY_ID,
      Plaintext: required(BLOB),
      EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
      KeyMaterialId: TEXT,
      ...result.FOR_RECIPIENT,
    },
  ),
  DeleteAlias: changes({ AliasName: required(field.ALIAS_NAME) }),
  DeleteCustomKeyStore: changes({ CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) }, {}),
  DeleteImportedKeyMaterial: changes(
    { KeyId: required(field.KEY_ID), KeyMaterialId: field.MATERIAL_ID },
    { KeyId: KEY_ID, KeyMaterialId: TEXT },
  ),
  DeriveSharedSecret: computes(
    {
      KeyId: required(field.KEY_ID),
      KeyAgreementAlgorithm: required(oneOf('ECDH')),
      PublicKey: required(field.PUBLIC_KEY),
      ...USE,
      Recipient: field.RECIPIENT,
    },
    {
      KeyId: KEY_ID,
      SharedSecret: required(BLOB),
      KeyAgreementAlgorithm: result.KEY_AGREEMENT_ALGORITHM,
      KeyOrigin: result.ORIGIN,
      ...result.FOR_RECIPIENT,
    },
  ),
  DescribeCustomKeyStores: reads(
    {
      CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
      CustomKeyStoreName: field.CUSTOM_KEY_STORE_NAME,
      Marker: field.MARKER,
      Limit: field.LIMIT,
    },
    { CustomKeyStores: required(list(result.CUSTOM_KEY_STORE)), ...result.PAGE },
  ),
  DescribeKey: reads(
    { KeyId: required(field.KEY_ID), GrantTokens: field.GRANT_TOKENS },
    { KeyMetadata: required(result.KEY_METADATA) },
  ),
  DisableKey: changes(field.ONLY_KEY),
  DisableKeyRotation: changes(field.ONLY_KEY),
  DisconnectCustomKeyStore: changes({ CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID) }, {}),
  EnableKey: changes(field.ONLY_KEY),
  EnableKeyRotation: changes({
    KeyId: required(field.KEY_ID),
    RotationPeriodInDays: field.ROTATION_PERIOD,
  }),
  Encapsulate: computes(
    {
      KeyId: required(field.KEY_ID),
      EncapsulationAlgorithm: required(result.ENCAPSULATION_ALGORITHM),
      ...USE,
    },
    {
      KeyId: KEY_ID,
      SharedSecret: required(BLOB),
      SharedSecretCiphertextBlob: required(BLOB),
      EncapsulationAlgorithm: required(result.ENCAPSULATION_ALGORITHM),
    },
  ),
  Encrypt: computes(
    {
      KeyId: required(field.KEY_ID),
      Plaintext: required(field.PLAINTEXT),
      EncryptionContext: STRING_MAP,
      GrantTokens: field.GRANT_TOKENS,
      EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
      DryRun: BOOLEAN,
    },
    {
      KeyId: KEY_ID,
      CiphertextBlob: required(BLOB),
      EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    },
  ),
  GenerateDataKey: computes(
    { ...field.DATA_KEY, Recipient: field.RECIPIENT },
    { ...result.DATA_KEY, Plaintext: required(BLOB), ...result.FOR_RECIPIENT },
  ),
  GenerateDataKeyPair: slow(
    computes(
      { ...field.DATA_KEY_PAIR, Recipient: field.RECIPIENT },
      { ...result.DATA_KEY_PAIR, PrivateKeyPlaintext: required(BLOB), ...result.FOR_RECIPIENT },
    ),
  ),
  GenerateDataKeyPairWithoutPlaintext: slow(computes(field.DATA_KEY_PAIR, result.DATA_KEY_PAIR)),
  GenerateDataKeyWithoutPlaintext: computes(field.DATA_KEY, result.DATA_KEY),
  GenerateMac: computes(MAC, {
    KeyId: KEY_ID,
    Mac: required(BLOB),
    MacAlgorithm: required(result.MAC_ALGORITHM),
  }),
  GenerateRandom: computes(
    {
      NumberOfBytes: field.NUMBER_OF_BYTES,
      CustomKeyStoreId: field.CUSTOM_KEY_STORE_ID,
      Recipient: field.RECIPIENT,
    },
    { Plaintext: required(BLOB), ...result.FOR_RECIPIENT },
  ),
  GetKeyLastUsage: reads(field.ONLY_KEY, {
    KeyId: KEY_ID,
    KeyLastUsage: result.LAST_USAGE,
    TrackingStartDate: TIMESTAMP,
    KeyCreationDate: TIMESTAMP,
  }),
  GetKeyPolicy: reads(
    { KeyId: required(field.KEY_ID), PolicyName: field.POLICY_NAME },
    { Policy: required(TEXT), PolicyName: TEXT },
  ),
  GetKeyRotationStatus: reads(field.ONLY_KEY, {
    KeyId: KEY_ID,
    KeyRotationEnabled: required(BOOLEAN),
    RotationPeriodInDays: INTEGER,
    NextRotationDate: TIMESTAMP,
    OnDemandRotationStartDate: TIMESTAMP,
  }),
  GetParametersForImport: slow(
    reads(
      {
        KeyId: required(field.KEY_ID),
        WrappingAlgorithm: required(field.WRAPPING_ALGORITHM),
        WrappingKeySpec: required(field.WRAPPING_KEY_SPEC),
      },
      {
        KeyId: KEY_ID,
        ImportToken: required(BLOB),
        PublicKey: required(BLOB),
        ParametersValidTo: required(TIMESTAMP),
      },
    ),
  ),
  GetPublicKey: reads(
    { KeyId: required(field.KEY_ID), GrantTokens: field.GRANT_TOKENS },
    {
      KeyId: KEY_ID,
      PublicKey: required(BLOB),
      CustomerMasterKeySpec: result.KEY_SPEC,
      KeySpec: required(result.KEY_SPEC),
      KeyUsage: required(result.KEY_USAGE),
      ...result.ALGORITHMS,
    },
  ),
  ImportKeyMaterial: changes(
    {
      KeyId: required(field.KEY_ID),
      ExpirationModel: oneOf('KEY_MATERIAL_DOES_NOT_EXPIRE', 'KEY_MATERIAL_EXPIRES'),
      ImportToken: required(field.CIPHERTEXT),
      EncryptedKeyMaterial: required(field.CIPHERTEXT),
      ValidTo: TIMESTAMP,
      ImportType: oneOf('NEW_KEY_MATERIAL', 'EXISTING_KEY_MATERIAL'),
      KeyMaterialDescription: field.MATERIAL_DESCRIPTION,
      KeyMaterialId: field.MATERIAL_ID,
    },
    { KeyId: KEY_ID, KeyMaterialId: TEXT },
  ),
  ListAliases: reads(
    { KeyId: field.KEY_ID, Limit: field.LIMIT, Marker: field.MARKER },
    { Aliases: required(list(result.ALIAS)), ...result.PAGE },
  ),
  ListGrants: reads(
    {
      KeyId: required(field.KEY_ID),
      GrantId: field.GRANT_ID,
      Limit: field.LIMIT,
      Marker: field.MARKER,
      GranteePrincipal: field.PRINCIPAL_ID,
      GranteeServicePrincipal: field.SERVICE_PRINCIPAL,
    },
    result.GRANTS,
  ),
  ListKeyPolicies: reads(field.KEY_PAGE, { PolicyNames: required(list(TEXT)), ...result.PAGE }),
  ListKeyRotations: reads(
    { ...field.KEY_PAGE, IncludeKeyMaterial: oneOf('ALL_KEY_MATERIAL', 'ROTATIONS_ONLY') },
    { Rotations: required(list(result.ROTATION)), ...result.PAGE },
  ),
  ListKeys: reads(
    { Limit: field.LIMIT, Marker: field.MARKER, ResourceOwners: field.RESOURCE_OWNERS },
    { Keys: required(list(structure({ KeyId: KEY_ID, KeyArn: required(TEXT) }))), ...result.PAGE },
  ),
  ListResourceTags: reads(field.KEY_PAGE, { Tags: required(field.TAGS), ...result.PAGE }),
  ListRetirableGrants: reads(
    {
      Limit: field.LIMIT,
      Marker: field.MARKER,
      RetiringPrincipal: field.PRINCIPAL_ID,
      RetiringServicePrincipal: field.SERVICE_PRINCIPAL,
    },
    result.GRANTS,
  ),
  PutKeyPolicy: changes({
    KeyId: required(field.KEY_ID),
    PolicyName: field.POLICY_NAME,
    Policy: required(field.POLICY),
    BypassPolicyLockoutSafetyCheck: BOOLEAN,
  }),
  ReEncrypt: computes(
    {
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
    {
      KeyId: KEY_ID,
      SourceKeyId: required(TEXT),
      CiphertextBlob: required(BLOB),
      SourceEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
      DestinationEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
      SourceKeyMaterialId: TEXT,
      DestinationKeyMaterialId: TEXT,
    },
  ),
  ReplicateKey: changes(
    {
      KeyId: required(field.KEY_ID),
      ReplicaRegion: required(field.REGION),
      Policy: field.POLICY,
      BypassPolicyLockoutSafetyCheck: BOOLEAN,
      Description: field.DESCRIPTION,
      Tags: field.TAGS,
    },
    {
      ReplicaKeyMetadata: required(result.KEY_METADATA),
      ReplicaPolicy: TEXT,
      ReplicaTags: field.TAGS,
    },
  ),
  RetireGrant: changes({
    GrantToken: field.GRANT_TOKEN,
    KeyId: field.KEY_ID,
    GrantId: field.GRANT_ID,
    DryRun: BOOLEAN,
  }),
  RevokeGrant: changes({
    KeyId: required(field.KEY_ID),
    GrantId: required(field.GRANT_ID),
    DryRun: BOOLEAN,
  }),
  RotateKeyOnDemand: changes(field.ONLY_KEY, result.ONLY_KEY),
  ScheduleKeyDeletion: changes(
    { KeyId: required(field.KEY_ID), PendingWindowInDays: field.PENDING_WINDOW },
    {
      KeyId: KEY_ID,
      DeletionDate: TIMESTAMP,
      KeyState: required(result.KEY_STATE),
      PendingWindowInDays: INTEGER,
    },
  ),
  Sign: computes(SIGNATURE, {
    KeyId: KEY_ID,
    Signature: required(BLOB),
    SigningAlgorithm: required(result.SIGNING_ALGORITHM),
  }),
  TagResource: changes({ KeyId: required(field.KEY_ID), Tags: required(field.TAGS) }),
  UntagResource: changes({ KeyId: required(field.KEY_ID), TagKeys: required(field.TAG_KEYS) }),
  UpdateAlias: changes(field.ALIAS_OF_KEY),
  UpdateCustomKeyStore: changes(
    {
      CustomKeyStoreId: required(field.CUSTOM_KEY_STORE_ID),
      ...field.CUSTOM_KEY_STORE,
      NewCustomKeyStoreName: field.NEW_CUSTOM_KEY_STORE_NAME,
    },
    {},
  ),
  UpdateKeyDescription: changes({
    KeyId: required(field.KEY_ID),
    Description: required(field.DESCRIPTION),
  }),
  UpdatePrimaryRegion: changes({
    KeyId: required(field.KEY_ID),
    PrimaryRegion: required(field.REGION),
  }),
  Verify: computes(
    { ...SIGNATURE, Signature: required(field.CIPHERTEXT) },
    {
      KeyId: KEY_ID,
      SignatureValid: required(BOOLEAN),
      SigningAlgorithm: result.SIGNING_ALGORITHM,
    },
  ),
  VerifyMac: computes(
    { ...MAC, Mac: required(field.CIPHERTEXT) },
    { KeyId: KEY_ID, MacValid: required(BOOLEAN), MacAlgorithm: result.MAC_ALGORITHM },
  ),
} as const;

/** The name of an action of KMS, as listed in docs/reference/kms.md. */
export type KmsAction = keyof typeof KMS_SCHEMAS;
export type KmsParams<A extends KmsAction> = ParamsOf<(typeof KMS_ACTIONS)[A]>;
export type KmsAnswer<A extends KmsAction> = ResultFields<(typeof KMS_SCHEMAS)[A]['response']>;

/** The request fields of each action. */
export const KMS_ACTIONS = Object.fromEntries(
  Object.entries(KMS_SCHEMAS).map(([action, { request }]) => [action, request]),
) as { readonly [A in KmsAction]: (typeof KMS_SCHEMAS)[A]['request'] };

const SCHEMAS: ReadonlyMap<string, Schema> = new Map(Object.entries(KMS_SCHEMAS));

export const isKmsAction = (action: string): action is KmsAction => SCHEMAS.has(action);
export const isMutating = (action: string): boolean => SCHEMAS.get(action)?.isMutating === true;
export const findResultFields = (action: string): Fields | undefined =>
  SCHEMAS.get(action)?.response;
export const isSilent = (action: string): boolean => SCHEMAS.get(action)?.isSilent === true;

/** Whether a KMS request may generate an RSA key, which can take seconds. */
export const isSlow = (action: string, params: unknown): boolean =>
  SCHEMAS.get(action)?.isSlow === true &&
  Object.values(params ?? {}).some((value) => typeof value === 'string' && /^RSA_\d/.test(value));
export const isCryptographic = (action: string): boolean =>
  SCHEMAS.get(action)?.isCryptographic === true;

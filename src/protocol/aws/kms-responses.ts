import { CONNECTION_ERRORS } from '../../core/key-stores/connection-failure.js';
import type { KmsAction } from './kms.js';
import * as field from './kms-fields.js';
import {
  blob,
  BOOLEAN,
  integer,
  list,
  oneOf,
  required,
  string,
  structure,
  TIMESTAMP,
  type Fields,
  type ResultFields,
} from './shapes.js';

/**
 * The fields of KMS responses in AWS's model. Those that clients rely on are marked as required,
 * although the model requires almost none.
 */

const TEXT = string();
const BLOB = blob();
const INTEGER = integer();
const KEY_ID = required(TEXT);
const ENCRYPTION_ALGORITHMS = list(field.ENCRYPTION_ALGORITHM);
const SIGNING_ALGORITHM = oneOf(...field.SIGNING_ALGORITHMS);
const MAC_ALGORITHM = oneOf(...field.MAC_ALGORITHMS);
const ENCAPSULATION_ALGORITHM = oneOf('ML_KEM');
const KEY_AGREEMENT_ALGORITHM = oneOf('ECDH');
const KEY_STATE = oneOf(...field.KEY_STATES);
const KEY_SPEC = oneOf(...field.KEY_SPECS);
const KEY_USAGE = oneOf(...field.KEY_USAGES);
const ORIGIN = oneOf(...field.ORIGINS);
const EXPIRATION_MODEL = oneOf('KEY_MATERIAL_EXPIRES', 'KEY_MATERIAL_DOES_NOT_EXPIRE');

const ALGORITHMS = {
  EncryptionAlgorithms: ENCRYPTION_ALGORITHMS,
  SigningAlgorithms: list(SIGNING_ALGORITHM),
  KeyAgreementAlgorithms: list(KEY_AGREEMENT_ALGORITHM),
  EncapsulationAlgorithms: list(ENCAPSULATION_ALGORITHM),
};
const REGIONAL_KEY = structure({ Arn: TEXT, Region: TEXT });

const KEY_METADATA = structure({
  AWSAccountId: TEXT,
  KeyId: KEY_ID,
  Arn: required(TEXT),
  CreationDate: required(TIMESTAMP),
  Enabled: required(BOOLEAN),
  Description: TEXT,
  KeyUsage: KEY_USAGE,
  KeyState: required(KEY_STATE),
  DeletionDate: TIMESTAMP,
  ValidTo: TIMESTAMP,
  Origin: ORIGIN,
  CustomKeyStoreId: TEXT,
  CloudHsmClusterId: TEXT,
  ExpirationModel: EXPIRATION_MODEL,
  KeyManager: oneOf('AWS', 'CUSTOMER'),
  CustomerMasterKeySpec: KEY_SPEC,
  KeySpec: KEY_SPEC,
  ...ALGORITHMS,
  MacAlgorithms: list(MAC_ALGORITHM),
  MultiRegion: BOOLEAN,
  MultiRegionConfiguration: structure({
    MultiRegionKeyType: oneOf('PRIMARY', 'REPLICA'),
    PrimaryKey: REGIONAL_KEY,
    ReplicaKeys: list(REGIONAL_KEY),
  }),
  PendingDeletionWindowInDays: INTEGER,
  XksKeyConfiguration: structure({ Id: TEXT }),
  CurrentKeyMaterialId: TEXT,
});

const CUSTOM_KEY_STORE = structure({
  CustomKeyStoreId: TEXT,
  CustomKeyStoreName: TEXT,
  CloudHsmClusterId: TEXT,
  TrustAnchorCertificate: TEXT,
  ConnectionState: oneOf('CONNECTED', 'CONNECTING', 'FAILED', 'DISCONNECTED', 'DISCONNECTING'),
  ConnectionErrorCode: oneOf(...CONNECTION_ERRORS),
  CreationDate: TIMESTAMP,
  CustomKeyStoreType: oneOf('AWS_CLOUDHSM', 'EXTERNAL_KEY_STORE'),
  XksProxyConfiguration: structure({
    Connectivity: oneOf('PUBLIC_ENDPOINT', 'VPC_ENDPOINT_SERVICE'),
    AccessKeyId: TEXT,
    UriEndpoint: TEXT,
    UriPath: TEXT,
    VpcEndpointServiceName: TEXT,
    VpcEndpointServiceOwner: TEXT,
  }),
});

const GRANT = structure({
  KeyId: KEY_ID,
  GrantId: required(TEXT),
  Name: TEXT,
  CreationDate: TIMESTAMP,
  GranteePrincipal: TEXT,
  RetiringPrincipal: TEXT,
  IssuingAccount: TEXT,
  Operations: list(oneOf(...field.GRANT_OPERATIONS)),
  Constraints: field.GRANT_CONSTRAINTS,
  GranteeServicePrincipal: TEXT,
  RetiringServicePrincipal: TEXT,
});

const ROTATION = structure({
  KeyId: KEY_ID,
  KeyMaterialId: TEXT,
  KeyMaterialDescription: TEXT,
  ImportState: oneOf('IMPORTED', 'PENDING_IMPORT'),
  KeyMaterialState: oneOf(
    'CURRENT',
    'NON_CURRENT',
    'PENDING_ROTATION',
    'PENDING_MULTI_REGION_IMPORT_AND_ROTATION',
  ),
  ExpirationModel: EXPIRATION_MODEL,
  ValidTo: TIMESTAMP,
  RotationDate: TIMESTAMP,
  RotationType: oneOf('AUTOMATIC', 'ON_DEMAND'),
});

const ALIAS = structure({
  AliasName: required(TEXT),
  AliasArn: required(TEXT),
  TargetKeyId: TEXT,
  CreationDate: TIMESTAMP,
  LastUpdatedDate: TIMESTAMP,
});

const LAST_USAGE = structure({
  Operation: oneOf(
    'Encrypt',
    'Decrypt',
    'GenerateDataKey',
    'GenerateDataKeyWithoutPlaintext',
    'GenerateDataKeyPair',
    'GenerateDataKeyPairWithoutPlaintext',
    'GenerateMac',
    'VerifyMac',
    'Sign',
    'Verify',
    'ReEncrypt',
    'DeriveSharedSecret',
    'Encapsulate',
    'Decapsulate',
  ),
  Timestamp: TIMESTAMP,
  CloudTrailEventId: TEXT,
  KmsRequestId: TEXT,
});

const NOTHING = {};
const ONLY_KEY = { KeyId: KEY_ID };
const PAGE = { Truncated: required(BOOLEAN), NextMarker: TEXT };
/** With a `Recipient`, this replaces the plaintext, which is then empty. */
const FOR_RECIPIENT = { CiphertextForRecipient: BLOB };
const DATA_KEY = { KeyId: KEY_ID, CiphertextBlob: required(BLOB), KeyMaterialId: TEXT };
const DATA_KEY_PAIR = {
  KeyId: KEY_ID,
  PrivateKeyCiphertextBlob: required(BLOB),
  PublicKey: required(BLOB),
  KeyPairSpec: oneOf(...field.DATA_KEY_PAIR_SPECS),
  KeyMaterialId: TEXT,
};
const GRANTS = { Grants: required(list(GRANT)), ...PAGE };

export const KMS_RESPONSES = {
  CancelKeyDeletion: ONLY_KEY,
  ConnectCustomKeyStore: NOTHING,
  CreateAlias: NOTHING,
  CreateCustomKeyStore: { CustomKeyStoreId: required(TEXT) },
  CreateGrant: { GrantToken: required(TEXT), GrantId: required(TEXT) },
  CreateKey: { KeyMetadata: required(KEY_METADATA) },
  Decapsulate: {
    KeyId: KEY_ID,
    SharedSecret: required(BLOB),
    EncapsulationAlgorithm: ENCAPSULATION_ALGORITHM,
  },
  Decrypt: {
    KeyId: KEY_ID,
    Plaintext: required(BLOB),
    EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    KeyMaterialId: TEXT,
    ...FOR_RECIPIENT,
  },
  DeleteAlias: NOTHING,
  DeleteCustomKeyStore: NOTHING,
  DeleteImportedKeyMaterial: { KeyId: KEY_ID, KeyMaterialId: TEXT },
  DeriveSharedSecret: {
    KeyId: KEY_ID,
    SharedSecret: required(BLOB),
    KeyAgreementAlgorithm: KEY_AGREEMENT_ALGORITHM,
    KeyOrigin: ORIGIN,
    ...FOR_RECIPIENT,
  },
  DescribeCustomKeyStores: { CustomKeyStores: required(list(CUSTOM_KEY_STORE)), ...PAGE },
  DescribeKey: { KeyMetadata: required(KEY_METADATA) },
  DisableKey: NOTHING,
  DisableKeyRotation: NOTHING,
  DisconnectCustomKeyStore: NOTHING,
  EnableKey: NOTHING,
  EnableKeyRotation: NOTHING,
  Encapsulate: {
    KeyId: KEY_ID,
    SharedSecret: required(BLOB),
    SharedSecretCiphertextBlob: required(BLOB),
    EncapsulationAlgorithm: ENCAPSULATION_ALGORITHM,
  },
  Encrypt: {
    KeyId: KEY_ID,
    CiphertextBlob: required(BLOB),
    EncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
  },
  GenerateDataKey: { ...DATA_KEY, Plaintext: required(BLOB), ...FOR_RECIPIENT },
  GenerateDataKeyPair: {
    ...DATA_KEY_PAIR,
    PrivateKeyPlaintext: required(BLOB),
    ...FOR_RECIPIENT,
  },
  GenerateDataKeyPairWithoutPlaintext: DATA_KEY_PAIR,
  GenerateDataKeyWithoutPlaintext: DATA_KEY,
  GenerateMac: { KeyId: KEY_ID, Mac: required(BLOB), MacAlgorithm: MAC_ALGORITHM },
  GenerateRandom: { Plaintext: required(BLOB), ...FOR_RECIPIENT },
  GetKeyLastUsage: {
    KeyId: KEY_ID,
    KeyLastUsage: LAST_USAGE,
    TrackingStartDate: TIMESTAMP,
    KeyCreationDate: TIMESTAMP,
  },
  GetKeyPolicy: { Policy: required(TEXT), PolicyName: TEXT },
  GetKeyRotationStatus: {
    KeyId: KEY_ID,
    KeyRotationEnabled: required(BOOLEAN),
    RotationPeriodInDays: INTEGER,
    NextRotationDate: TIMESTAMP,
    OnDemandRotationStartDate: TIMESTAMP,
  },
  GetParametersForImport: {
    KeyId: KEY_ID,
    ImportToken: required(BLOB),
    PublicKey: required(BLOB),
    ParametersValidTo: required(TIMESTAMP),
  },
  GetPublicKey: {
    KeyId: KEY_ID,
    PublicKey: required(BLOB),
    CustomerMasterKeySpec: KEY_SPEC,
    KeySpec: required(KEY_SPEC),
    KeyUsage: required(KEY_USAGE),
    ...ALGORITHMS,
  },
  ImportKeyMaterial: { KeyId: KEY_ID, KeyMaterialId: TEXT },
  ListAliases: { Aliases: required(list(ALIAS)), ...PAGE },
  ListGrants: GRANTS,
  ListKeyPolicies: { PolicyNames: required(list(TEXT)), ...PAGE },
  ListKeyRotations: { Rotations: required(list(ROTATION)), ...PAGE },
  ListKeys: { Keys: required(list(structure({ KeyId: KEY_ID, KeyArn: required(TEXT) }))), ...PAGE },
  ListResourceTags: { Tags: required(field.TAGS), ...PAGE },
  ListRetirableGrants: GRANTS,
  PutKeyPolicy: NOTHING,
  ReEncrypt: {
    KeyId: KEY_ID,
    SourceKeyId: required(TEXT),
    CiphertextBlob: required(BLOB),
    SourceEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    DestinationEncryptionAlgorithm: field.ENCRYPTION_ALGORITHM,
    SourceKeyMaterialId: TEXT,
    DestinationKeyMaterialId: TEXT,
  },
  ReplicateKey: {
    ReplicaKeyMetadata: required(KEY_METADATA),
    ReplicaPolicy: TEXT,
    ReplicaTags: field.TAGS,
  },
  RetireGrant: NOTHING,
  RevokeGrant: NOTHING,
  RotateKeyOnDemand: ONLY_KEY,
  ScheduleKeyDeletion: {
    KeyId: KEY_ID,
    DeletionDate: TIMESTAMP,
    KeyState: required(KEY_STATE),
    PendingWindowInDays: INTEGER,
  },
  Sign: { KeyId: KEY_ID, Signature: required(BLOB), SigningAlgorithm: SIGNING_ALGORITHM },
  TagResource: NOTHING,
  UntagResource: NOTHING,
  UpdateAlias: NOTHING,
  UpdateCustomKeyStore: NOTHING,
  UpdateKeyDescription: NOTHING,
  UpdatePrimaryRegion: NOTHING,
  Verify: {
    KeyId: KEY_ID,
    SignatureValid: required(BOOLEAN),
    SigningAlgorithm: SIGNING_ALGORITHM,
  },
  VerifyMac: { KeyId: KEY_ID, MacValid: required(BOOLEAN), MacAlgorithm: MAC_ALGORITHM },
} as const satisfies Record<KmsAction, Fields>;

export type KmsAnswer<A extends KmsAction> = ResultFields<(typeof KMS_RESPONSES)[A]>;

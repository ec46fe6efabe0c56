// The parts of KMS responses in AWS's model. Those that clients rely on are marked as required,
// although the model requires almost none.
import { CONNECTION_ERRORS } from '../../core/key-stores/connection-failure.js';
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
} from './shapes.js';

export const TEXT = string();
export const BLOB = blob();
export const INTEGER = integer();
export const KEY_ID = required(TEXT);
const ENCRYPTION_ALGORITHMS = list(field.ENCRYPTION_ALGORITHM);
export const SIGNING_ALGORITHM = oneOf(...field.SIGNING_ALGORITHMS);
export const MAC_ALGORITHM = oneOf(...field.MAC_ALGORITHMS);
export const ENCAPSULATION_ALGORITHM = oneOf('ML_KEM');
export const KEY_AGREEMENT_ALGORITHM = oneOf('ECDH');
export const KEY_STATE = oneOf(...field.KEY_STATES);
export const KEY_SPEC = oneOf(...field.KEY_SPECS);
export const KEY_USAGE = oneOf(...field.KEY_USAGES);
export const ORIGIN = oneOf(...field.ORIGINS);
const EXPIRATION_MODEL = oneOf('KEY_MATERIAL_EXPIRES', 'KEY_MATERIAL_DOES_NOT_EXPIRE');

export const ALGORITHMS = {
  EncryptionAlgorithms: ENCRYPTION_ALGORITHMS,
  SigningAlgorithms: list(SIGNING_ALGORITHM),
  KeyAgreementAlgorithms: list(KEY_AGREEMENT_ALGORITHM),
  EncapsulationAlgorithms: list(ENCAPSULATION_ALGORITHM),
};
const REGIONAL_KEY = structure({ Arn: TEXT, Region: TEXT });

export const KEY_METADATA = structure({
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

export const CUSTOM_KEY_STORE = structure({
  CustomKeyStoreId: required(TEXT),
  CustomKeyStoreName: required(TEXT),
  CloudHsmClusterId: TEXT,
  TrustAnchorCertificate: TEXT,
  ConnectionState: required(
    oneOf('CONNECTED', 'CONNECTING', 'FAILED', 'DISCONNECTED', 'DISCONNECTING'),
  ),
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

export const ROTATION = structure({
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

export const ALIAS = structure({
  AliasName: required(TEXT),
  AliasArn: required(TEXT),
  TargetKeyId: TEXT,
  CreationDate: TIMESTAMP,
  LastUpdatedDate: TIMESTAMP,
});

export const LAST_USAGE = structure({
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

export const ONLY_KEY = { KeyId: KEY_ID };
export const PAGE = { Truncated: required(BOOLEAN), NextMarker: TEXT };
/** With a `Recipient`, this replaces the plaintext, which is then empty. */
export const FOR_RECIPIENT = { CiphertextForRecipient: BLOB };
export const DATA_KEY = { KeyId: KEY_ID, CiphertextBlob: required(BLOB), KeyMaterialId: TEXT };
export const DATA_KEY_PAIR = {
  KeyId: KEY_ID,
  PrivateKeyCiphertextBlob: required(BLOB),
  PublicKey: required(BLOB),
  KeyPairSpec: oneOf(...field.DATA_KEY_PAIR_SPECS),
  KeyMaterialId: TEXT,
};
export const GRANTS = { Grants: required(list(GRANT)), ...PAGE };

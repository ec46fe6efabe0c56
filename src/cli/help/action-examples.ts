// The example of each `keyspan call ACTION --help`. A test runs them all.
import type { KmsAction } from '../../protocol/aws/kms.js';

/** The command that creates each kind of key, besides the usual symmetric one. */
export const KEY_SOURCES = {
  signing: 'keyspan key create --usage sign',
  mac: 'keyspan key create --usage mac',
  agreement: 'keyspan key create --usage agree',
  encapsulation: 'keyspan key create --usage encapsulate',
  multiRegion: 'keyspan key create --multi-region',
  external: `keyspan call CreateKey '{"Origin":"EXTERNAL"}'`,
} as const;

interface Example {
  /** KEY_ID, STORE_ID and similar words stand for the user's values */
  readonly params: object;
  /** the kind of key that KEY_ID must be; by default symmetric */
  readonly key?: keyof typeof KEY_SOURCES;
}

const KEY = { KeyId: 'KEY_ID' };
const STORE = { CustomKeyStoreId: 'STORE_ID' };
const ALIAS = { AliasName: 'alias/letters', TargetKeyId: 'KEY_ID' };
const CIPHERTEXT = { CiphertextBlob: 'fileb://ciphertext.bin' };
const DATA_KEY = { ...KEY, KeySpec: 'AES_256' };
const DATA_KEY_PAIR = { ...KEY, KeyPairSpec: 'ECC_NIST_P256' };
const MESSAGE = { ...KEY, Message: 'fileb://letter.txt' };
const SIGNATURE = { ...MESSAGE, SigningAlgorithm: 'ECDSA_SHA_256' };
const MAC = { ...MESSAGE, MacAlgorithm: 'HMAC_SHA_256' };
const ENCAPSULATION = { ...KEY, EncapsulationAlgorithm: 'ML_KEM' };

export const ACTION_EXAMPLES: Readonly<Record<KmsAction, Example>> = {
  CancelKeyDeletion: { params: KEY },
  ConnectCustomKeyStore: { params: STORE },
  CreateAlias: { params: ALIAS },
  CreateCustomKeyStore: {
    params: {
      CustomKeyStoreName: 'letters',
      CloudHsmClusterId: 'CLUSTER_ID',
      TrustAnchorCertificate: 'file://customerCA.crt',
      KeyStorePassword: 'KMSUSER_PASSWORD',
    },
  },
  CreateGrant: { params: { ...KEY, GranteePrincipal: 'PRINCIPAL_ARN', Operations: ['Decrypt'] } },
  CreateKey: { params: { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' } },
  Decapsulate: {
    params: { ...ENCAPSULATION, SharedSecretCiphertextBlob: 'fileb://ciphertext.bin' },
    key: 'encapsulation',
  },
  Decrypt: { params: CIPHERTEXT },
  DeleteAlias: { params: { AliasName: ALIAS.AliasName } },
  DeleteCustomKeyStore: { params: STORE },
  DeleteImportedKeyMaterial: { params: KEY, key: 'external' },
  DeriveSharedSecret: {
    params: { ...KEY, KeyAgreementAlgorithm: 'ECDH', PublicKey: 'fileb://peer.der' },
    key: 'agreement',
  },
  DescribeCustomKeyStores: { params: {} },
  DescribeKey: { params: KEY },
  DisableKey: { params: KEY },
  DisableKeyRotation: { params: KEY },
  DisconnectCustomKeyStore: { params: STORE },
  EnableKey: { params: KEY },
  EnableKeyRotation: { params: KEY },
  Encapsulate: { params: ENCAPSULATION, key: 'encapsulation' },
  Encrypt: { params: { ...KEY, Plaintext: 'fileb://letter.txt' } },
  GenerateDataKey: { params: DATA_KEY },
  GenerateDataKeyPair: { params: DATA_KEY_PAIR },
  GenerateDataKeyPairWithoutPlaintext: { params: DATA_KEY_PAIR },
  GenerateDataKeyWithoutPlaintext: { params: DATA_KEY },
  GenerateMac: { params: MAC, key: 'mac' },
  GenerateRandom: { params: { NumberOfBytes: 32 } },
  GetKeyLastUsage: { params: KEY },
  GetKeyPolicy: { params: KEY },
  GetKeyRotationStatus: { params: KEY },
  GetParametersForImport: {
    params: { ...KEY, WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' },
    key: 'external',
  },
  GetPublicKey: { params: KEY, key: 'signing' },
  ImportKeyMaterial: {
    params: {
      ...KEY,
      ImportToken: 'fileb://token.bin',
      EncryptedKeyMaterial: 'fileb://wrapped.bin',
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    },
    key: 'external',
  },
  ListAliases: { params: {} },
  ListGrants: { params: KEY },
  ListKeyPolicies: { params: KEY },
  ListKeyRotations: { params: KEY },
  ListKeys: { params: {} },
  ListResourceTags: { params: KEY },
  ListRetirableGrants: { params: { RetiringPrincipal: 'PRINCIPAL_ARN' } },
  PutKeyPolicy: { params: { ...KEY, Policy: 'file://policy.json' } },
  ReEncrypt: { params: { ...CIPHERTEXT, DestinationKeyId: 'KEY_ID' } },
  ReplicateKey: { params: { ...KEY, ReplicaRegion: 'eu-west-1' }, key: 'multiRegion' },
  RetireGrant: { params: { KeyId: 'KEY_ARN', GrantId: 'GRANT_ID' } },
  RevokeGrant: { params: { ...KEY, GrantId: 'GRANT_ID' } },
  RotateKeyOnDemand: { params: KEY },
  ScheduleKeyDeletion: { params: { ...KEY, PendingWindowInDays: 7 } },
  Sign: { params: SIGNATURE, key: 'signing' },
  TagResource: { params: { ...KEY, Tags: [{ TagKey: 'team', TagValue: 'mail' }] } },
  UntagResource: { params: { ...KEY, TagKeys: ['team'] } },
  UpdateAlias: { params: ALIAS },
  UpdateCustomKeyStore: { params: { ...STORE, NewCustomKeyStoreName: 'parcels' } },
  UpdateKeyDescription: { params: { ...KEY, Description: 'Letters' } },
  UpdatePrimaryRegion: { params: { ...KEY, PrimaryRegion: 'eu-west-1' }, key: 'multiRegion' },
  Verify: { params: { ...SIGNATURE, Signature: 'fileb://signature.bin' }, key: 'signing' },
  VerifyMac: { params: { ...MAC, Mac: 'fileb://mac.bin' }, key: 'mac' },
};

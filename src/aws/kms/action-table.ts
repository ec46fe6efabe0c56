import type { KmsAction } from '../../protocol/aws/kms.js';
import { createAlias, deleteAlias, listAliases, updateAlias } from './actions/aliases.js';
import {
  generateDataKey,
  generateDataKeyPair,
  generateDataKeyPairWithoutPlaintext,
  generateDataKeyWithoutPlaintext,
} from './actions/data-keys.js';
import { decapsulate, encapsulate } from './actions/encapsulation.js';
import { decrypt, encrypt, reEncrypt } from './actions/encrypt.js';
import { cancelKeyDeletion, scheduleKeyDeletion } from './actions/deletion.js';
import { listGrants, listRetirableGrants } from './actions/grant-lists.js';
import { createGrant, retireGrant, revokeGrant } from './actions/grants.js';
import {
  deleteImportedKeyMaterial,
  getParametersForImport,
  importKeyMaterial,
} from './actions/import.js';
import {
  createKey,
  describeKey,
  disableKey,
  enableKey,
  getKeyLastUsage,
  listKeys,
  updateKeyDescription,
} from './actions/keys.js';
import { generateMac, verifyMac } from './actions/macs.js';
import {
  connectCustomKeyStore,
  createCustomKeyStore,
  deleteCustomKeyStore,
  describeCustomKeyStores,
  disconnectCustomKeyStore,
  updateCustomKeyStore,
} from './actions/key-stores.js';
import { getKeyPolicy, listKeyPolicies, putKeyPolicy } from './actions/policies.js';
import { deriveSharedSecret, getPublicKey } from './actions/public-keys.js';
import { generateRandom } from './actions/random.js';
import type { Operation } from './requests/request.js';
import { replicateKey, updatePrimaryRegion } from './actions/replication.js';
import {
  disableKeyRotation,
  enableKeyRotation,
  getKeyRotationStatus,
  listKeyRotations,
  rotateKeyOnDemand,
} from './actions/rotation.js';
import { sign, verify } from './actions/signatures.js';
import { listResourceTags, tagResource, untagResource } from './actions/tags.js';

/** The supported actions. */
const OPERATIONS: { readonly [A in KmsAction]?: Operation<A> } = {
  CancelKeyDeletion: cancelKeyDeletion,
  ConnectCustomKeyStore: connectCustomKeyStore,
  CreateAlias: createAlias,
  CreateCustomKeyStore: createCustomKeyStore,
  CreateGrant: createGrant,
  CreateKey: createKey,
  Decapsulate: decapsulate,
  Decrypt: decrypt,
  DeleteAlias: deleteAlias,
  DeleteCustomKeyStore: deleteCustomKeyStore,
  DeleteImportedKeyMaterial: deleteImportedKeyMaterial,
  DeriveSharedSecret: deriveSharedSecret,
  DescribeCustomKeyStores: describeCustomKeyStores,
  DescribeKey: describeKey,
  DisableKey: disableKey,
  DisableKeyRotation: disableKeyRotation,
  DisconnectCustomKeyStore: disconnectCustomKeyStore,
  EnableKey: enableKey,
  EnableKeyRotation: enableKeyRotation,
  Encapsulate: encapsulate,
  Encrypt: encrypt,
  GenerateDataKey: generateDataKey,
  GenerateDataKeyPair: generateDataKeyPair,
  GenerateDataKeyPairWithoutPlaintext: generateDataKeyPairWithoutPlaintext,
  GenerateDataKeyWithoutPlaintext: generateDataKeyWithoutPlaintext,
  GenerateMac: generateMac,
  GenerateRandom: generateRandom,
  GetKeyLastUsage: getKeyLastUsage,
  GetKeyPolicy: getKeyPolicy,
  GetKeyRotationStatus: getKeyRotationStatus,
  GetParametersForImport: getParametersForImport,
  GetPublicKey: getPublicKey,
  ImportKeyMaterial: importKeyMaterial,
  ListAliases: listAliases,
  ListGrants: listGrants,
  ListKeyPolicies: listKeyPolicies,
  ListKeyRotations: listKeyRotations,
  ListKeys: listKeys,
  ListResourceTags: listResourceTags,
  ListRetirableGrants: listRetirableGrants,
  PutKeyPolicy: putKeyPolicy,
  ReEncrypt: reEncrypt,
  ReplicateKey: replicateKey,
  RetireGrant: retireGrant,
  RevokeGrant: revokeGrant,
  RotateKeyOnDemand: rotateKeyOnDemand,
  ScheduleKeyDeletion: scheduleKeyDeletion,
  Sign: sign,
  TagResource: tagResource,
  UntagResource: untagResource,
  UpdateAlias: updateAlias,
  UpdateCustomKeyStore: updateCustomKeyStore,
  UpdateKeyDescription: updateKeyDescription,
  UpdatePrimaryRegion: updatePrimaryRegion,
  Verify: verify,
  VerifyMac: verifyMac,
};

/** The cast is safe, because a request's action and params are parsed together. */
export const findOperation = (action: KmsAction): Operation<KmsAction> | undefined =>
  OPERATIONS[action] as unknown as Operation<KmsAction> | undefined;

import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { isPairSpec, type DataKey, type DataKeyPair } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { authorizeKey } from '../access/authorize.js';
import { formatCiphertext } from '../formats/ciphertext.js';
import { checkContexts } from './context-rule.js';
import { dryRun } from './dry-run.js';
import { requireOrigin, requireState, requireUsage } from '../keys/key.js';
import { findKey } from '../keys/key-lookup.js';
import {
  invalid,
  isInChina,
  isSymmetric,
  unsupported,
  toVaultKeyKind,
} from '../formats/key-spec.js';
import { requirePairVault } from '../keys/encryption.js';
import { additionalData, currentMaterial, getVault, type HeldMaterial } from '../keys/materials.js';
import type { StoredKey } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import {
  verifyRecipient,
  secretField,
  withRecipient,
  type Conditions,
  type Recipient,
} from '../recipients/recipient.js';

export const DATA_KEY_ACTIONS = {
  GenerateDataKey: { scope: 'any key', states: 'use', quota: 'symmetric', run: generateDataKey },
  GenerateDataKeyWithoutPlaintext: {
    scope: 'any key',
    states: 'use',
    quota: 'symmetric',
    run: generateDataKeyWithoutPlaintext,
  },
  GenerateDataKeyPair: {
    scope: 'any key',
    states: 'use',
    quota: 'key pairs',
    run: generateDataKeyPair,
  },
  GenerateDataKeyPairWithoutPlaintext: {
    scope: 'any key',
    states: 'use',
    quota: 'key pairs',
    run: async (kms, request) =>
      (await createDataKeyPair(kms, request, { withPlaintext: false })).members,
  },
} satisfies KmsActions;

const LENGTHS = { AES_128: 16, AES_256: 32 } as const;

async function generateDataKey(
  kms: KmsContext,
  request: KmsRequest<'GenerateDataKey'>,
): Promise<KmsResponse> {
  const generated = await createDataKey(kms, request, { withPlaintext: true });
  const { key, material, dataKey, recipient } = generated;
  return {
    CiphertextBlob: formatCiphertext(material.header, dataKey),
    ...secretField(recipient, 'Plaintext', dataKey.plaintext),
    KeyId: key.arn,
    ...(!recipient && { KeyMaterialId: material.id }),
  };
}

async function generateDataKeyWithoutPlaintext(
  kms: KmsContext,
  request: KmsRequest<'GenerateDataKeyWithoutPlaintext'>,
): Promise<KmsResponse> {
  const generated = await createDataKey(kms, request, { withPlaintext: false });
  const { key, material, dataKey } = generated;
  return {
    CiphertextBlob: formatCiphertext(material.header, dataKey),
    KeyId: key.arn,
    KeyMaterialId: material.id,
  };
}

async function generateDataKeyPair(
  kms: KmsContext,
  request: KmsRequest<'GenerateDataKeyPair'>,
): Promise<KmsResponse> {
  const generated = await createDataKeyPair(kms, request, { withPlaintext: true });
  const { pair, members: fields, recipient } = generated;
  return { ...fields, ...secretField(recipient, 'PrivateKeyPlaintext', pair.plaintext) };
}

async function createDataKeyPair(
  kms: KmsContext,
  request: KmsRequest<'GenerateDataKeyPair' | 'GenerateDataKeyPairWithoutPlaintext'>,
  { withPlaintext }: { readonly withPlaintext: boolean },
): Promise<{ pair: DataKeyPair; members: KmsResponse; recipient: Recipient | undefined }> {
  const { params, call } = request;
  const { KeyPairSpec } = params;
  const conditions: Conditions = [['kms:DataKeyPairSpec', [KeyPairSpec]]];
  const { key, material, aad, recipient } = dataKeySource(kms, request, conditions);
  requireOrigin(key, 'AWS_KMS', 'EXTERNAL');
  if (KeyPairSpec.startsWith('ML_') && isInChina(key)) {
    const message = `KeyPairSpec ${KeyPairSpec} is not available in the China Regions.`;
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  if (KeyPairSpec === 'SM2' && !isInChina(key)) {
    const { code, message } = unsupported('KeyPairSpec SM2', 'SoftHSM does not implement it');
    const awsMessage = 'DataKeyPairSpec SM2 is not supported in this Region';
    throw new KeyspanError(code, message, { awsMessage });
  }
  const { spec } = toVaultKeyKind({ spec: KeyPairSpec, usage: 'SIGN_VERIFY' });
  if (!isPairSpec(spec)) throw unsupported(`KeyPairSpec ${KeyPairSpec}`);
  const input = { spec, aad, withPlaintext };
  const pair = await requirePairVault(getVault(kms, material)).dataKeyPair(
    material.hsmKey,
    input,
    call,
  );
  if (params.DryRun) throw dryRun(pair.plaintext);
  request.used = key;
  const fields = {
    PrivateKeyCiphertextBlob: formatCiphertext(material.header, pair),
    PublicKey: pair.publicKey,
    KeyId: key.arn,
    KeyPairSpec,
    KeyMaterialId: material.id,
  };
  return { pair, members: fields, recipient };
}

type DataKeyAction = 'GenerateDataKey' | 'GenerateDataKeyWithoutPlaintext';

interface GeneratedDataKey {
  readonly key: StoredKey;
  readonly material: HeldMaterial;
  readonly dataKey: DataKey;
  readonly recipient: Recipient | undefined;
}

async function createDataKey(
  kms: KmsContext,
  request: KmsRequest<DataKeyAction>,
  { withPlaintext }: { readonly withPlaintext: boolean },
): Promise<GeneratedDataKey> {
  const { params, call } = request;
  const length = dataKeyLength(params);
  const { key, material, aad, recipient } = dataKeySource(kms, request, []);
  const input = { length, aad, withPlaintext };
  const dataKey = await getVault(kms, material).dataKey(material.hsmKey, input, call);
  if (params.DryRun) throw dryRun(dataKey.plaintext);
  request.used = key;
  return { key, material, dataKey, recipient };
}

/** Finds and authorizes the key that encrypts a data key. */
function dataKeySource(
  kms: KmsContext,
  request: KmsRequest<
    DataKeyAction | 'GenerateDataKeyPair' | 'GenerateDataKeyPairWithoutPlaintext'
  >,
  conditions: Conditions,
): Omit<GeneratedDataKey, 'dataKey'> & { readonly aad: Uint8Array } {
  const { params } = request;
  const { key, alias } = findKey(kms.records, request, params.KeyId);
  const encryptionContext = params.EncryptionContext;
  const encryptionAlgorithm = 'SYMMETRIC_DEFAULT';
  const recipient = verifyRecipient(kms, request);
  const keys = withRecipient(recipient, conditions);
  const details = { alias, encryptionContext, encryptionAlgorithm };
  authorizeKey(kms, request, key, keys.length > 0 ? { ...details, keys: () => keys } : details);
  requireUsage(key, 'ENCRYPT_DECRYPT', request.action);
  requireState(key, request.rules);
  if (!isSymmetric(key)) {
    throw new ExplainedError(
      'InvalidKeyUsageException',
      `the key's spec is ${key.spec}, but data keys need SYMMETRIC_DEFAULT`,
      'You cannot generate a data key with an asymmetric CMK',
    );
  }
  checkContexts(kms, request, { wanted: encryptionContext });
  const material = currentMaterial(kms, key);
  return { key, material, recipient, aad: additionalData(material, encryptionContext) };
}

/** @throws ValidationException unless exactly one of KeySpec and NumberOfBytes is given */
function dataKeyLength({ KeySpec, NumberOfBytes }: KmsParams<DataKeyAction>): number {
  if (KeySpec !== undefined && NumberOfBytes === undefined) return LENGTHS[KeySpec];
  if (KeySpec === undefined && NumberOfBytes !== undefined) return NumberOfBytes;
  throw invalid('Please specify either number of bytes or key spec.');
}

import type { KmsAction } from '../../../src/protocol/aws/kms.js';

/** Performs a request as a principal with all permissions in the account. */
type Perform = (action: KmsAction, params: object) => Promise<object>;

/** A key with everything that the implemented actions refer to. */
export interface KeyScene {
  readonly KeyId: string;
  readonly Arn: string;
  readonly alias: string;
  readonly GrantId: string;
  readonly CiphertextBlob: unknown;
}

let scenes = 0;

/** Creates a key with an alias, a grant and a ciphertext. */
export async function setScene(
  perform: Perform,
  options: { readonly Policy?: string; readonly grant: object; readonly plaintext?: unknown },
): Promise<KeyScene> {
  const { Policy, grant, plaintext = Buffer.of(7) } = options;
  const given = Policy === undefined ? {} : { Policy };
  const { KeyMetadata } = (await perform('CreateKey', given)) as { KeyMetadata: KeyScene };
  const { KeyId, Arn } = KeyMetadata;
  scenes += 1;
  const alias = `alias/scene-${scenes}`;
  await perform('CreateAlias', { AliasName: alias, TargetKeyId: KeyId });
  const { GrantId } = (await perform('CreateGrant', { KeyId, ...grant })) as KeyScene;
  const encrypt = { KeyId, Plaintext: plaintext };
  const { CiphertextBlob } = (await perform('Encrypt', encrypt)) as KeyScene;
  return { KeyId, Arn, alias, GrantId, CiphertextBlob };
}

interface Example {
  /** the resource that the action applies to: the key, one of its aliases, or no key */
  readonly on: 'key' | 'alias' | 'account';
  /** the action that must run first for this one to succeed */
  readonly before?: KmsAction;
  /** @param who the ARN of the caller */
  readonly params: (scene: KeyScene, who: string) => object;
}

const key = ({ Arn }: KeyScene): object => ({ KeyId: Arn });
const onKey = (more: object = {}): Example => ({
  on: 'key',
  params: (scene) => ({ ...key(scene), ...more }),
});
const onAccount = (params: object = {}): Example => ({ on: 'account', params: () => params });
const ofGrant: Example = {
  on: 'key',
  params: ({ Arn, GrantId }) => ({ KeyId: Arn, GrantId }),
};

/** An example with blob fields. */
const withBlobs = (more: object, ...names: string[]): Example => ({
  on: 'key',
  params: (scene) => {
    const blobs = names.map((name) => [name, plaintextLike(scene)] as const);
    return { ...key(scene), ...more, ...Object.fromEntries(blobs) };
  },
});
const FOREVER = { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' };
const ML_KEM = { EncapsulationAlgorithm: 'ML_KEM' };
const HMAC = { MacAlgorithm: 'HMAC_SHA_256' };
const ECDSA = { SigningAlgorithm: 'ECDSA_SHA_256' };

/**
 * For each implemented action, a request that succeeds if the caller is allowed to make it.
 * Requests that need another kind of key only get past authorization.
 */
export const EXAMPLES: Readonly<Partial<Record<KmsAction, Example>>> = {
  CancelKeyDeletion: { ...onKey(), before: 'ScheduleKeyDeletion' },
  CreateAlias: {
    on: 'alias',
    params: ({ Arn, alias }) => ({ AliasName: `${alias}-new`, TargetKeyId: Arn }),
  },
  CreateGrant: {
    on: 'key',
    params: (scene, who) => ({
      ...key(scene),
      GranteePrincipal: who,
      Operations: ['Encrypt'],
    }),
  },
  CreateKey: onAccount(),
  Decapsulate: withBlobs(ML_KEM, 'SharedSecretCiphertextBlob'),
  Decrypt: {
    on: 'key',
    params: ({ Arn, CiphertextBlob }) => ({ KeyId: Arn, CiphertextBlob }),
  },
  DeleteAlias: { on: 'alias', params: ({ alias }) => ({ AliasName: alias }) },
  DeleteImportedKeyMaterial: onKey(),
  DeriveSharedSecret: withBlobs({ KeyAgreementAlgorithm: 'ECDH' }, 'PublicKey'),
  DescribeKey: onKey(),
  DisableKey: onKey(),
  DisableKeyRotation: onKey(),
  EnableKey: onKey(),
  EnableKeyRotation: onKey(),
  Encapsulate: onKey(ML_KEM),
  Encrypt: {
    on: 'key',
    params: (scene) => ({ ...key(scene), Plaintext: plaintextLike(scene) }),
  },
  GenerateDataKey: onKey({ KeySpec: 'AES_256' }),
  GenerateDataKeyPair: onKey({ KeyPairSpec: 'ECC_NIST_P256' }),
  GenerateDataKeyPairWithoutPlaintext: onKey({ KeyPairSpec: 'ECC_NIST_P256' }),
  GenerateDataKeyWithoutPlaintext: onKey({ NumberOfBytes: 7 }),
  GenerateMac: withBlobs(HMAC, 'Message'),
  GenerateRandom: onAccount({ NumberOfBytes: 7 }),
  GetKeyLastUsage: onKey(),
  GetKeyPolicy: onKey(),
  GetKeyRotationStatus: onKey(),
  GetParametersForImport: onKey({
    WrappingAlgorithm: 'RSAES_OAEP_SHA_256',
    WrappingKeySpec: 'RSA_2048',
  }),
  GetPublicKey: onKey(),
  ImportKeyMaterial: withBlobs(FOREVER, 'ImportToken', 'EncryptedKeyMaterial'),
  ListAliases: onAccount(),
  ListGrants: onKey(),
  ListKeyPolicies: onKey(),
  ListKeyRotations: onKey(),
  ListKeys: onAccount(),
  ListResourceTags: onKey(),
  ListRetirableGrants: {
    on: 'account',
    params: (_, who) => ({ RetiringPrincipal: who }),
  },
  PutKeyPolicy: onKey(),
  ReEncrypt: {
    on: 'key',
    params: ({ Arn, CiphertextBlob }) => ({
      SourceKeyId: Arn,
      DestinationKeyId: Arn,
      CiphertextBlob,
    }),
  },
  ReplicateKey: onKey({ ReplicaRegion: 'eu-west-1' }),
  RetireGrant: ofGrant,
  RevokeGrant: ofGrant,
  RotateKeyOnDemand: onKey(),
  ScheduleKeyDeletion: onKey(),
  Sign: withBlobs(ECDSA, 'Message'),
  TagResource: onKey({ Tags: [{ TagKey: 'a', TagValue: 'b' }] }),
  UntagResource: onKey({ TagKeys: ['a'] }),
  UpdateAlias: {
    on: 'alias',
    params: ({ Arn, alias }) => ({ AliasName: alias, TargetKeyId: Arn }),
  },
  UpdateKeyDescription: onKey({ Description: 'new' }),
  UpdatePrimaryRegion: onKey({ PrimaryRegion: 'eu-west-1' }),
  Verify: withBlobs(ECDSA, 'Message', 'Signature'),
  VerifyMac: withBlobs(HMAC, 'Message', 'Mac'),
};

const plaintextLike = ({ CiphertextBlob }: KeyScene): unknown =>
  typeof CiphertextBlob === 'string' ? 'AAEC' : Buffer.of(0, 1, 2);

/** The complete example request of an action. PutKeyPolicy puts the key's existing policy. */
export function exampleRequest(
  action: KmsAction,
  scene: KeyScene,
  options: { readonly who: string; readonly Policy: string },
): object {
  const example = EXAMPLES[action];
  if (!example) throw new Error(`there is no example of ${action}`);
  const params = example.params(scene, options.who);
  return action === 'PutKeyPolicy' ? { ...params, Policy: options.Policy } : params;
}

/** Matches the error of an example that was authorized, but needs another kind of key or vault. */
export const WRONG_KEY_KIND =
  /Exception.* (?:is not valid for|is not a multi-region|do not support this)/;

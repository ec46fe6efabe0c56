import { describe, expect, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { ALICE, allow, KmsFixture, makePolicy, ROOT, text } from '../../support/kms/kms-fixture.js';
import { SoftwareKeyStores } from '../../support/kms/software-key-stores.js';

/** Tests how KMS treats keys in custom key stores, using in-memory vaults. */
interface Scene extends AsyncDisposable {
  readonly at: KmsFixture;
  readonly peers: SoftwareKeyStores;
  readonly store: string;
  readonly KeyId: string;
}

const CLUSTER = 'cluster-abcdefg2345';

async function open(): Promise<Scene> {
  const peers = new SoftwareKeyStores();
  const keyStores = { connectors: { AWS_CLOUDHSM: peers }, timeScale: 0 };
  const at = await KmsFixture.open(undefined, undefined, { keyStores });
  const { CustomKeyStoreId: store } = await at.call('CreateCustomKeyStore', {
    CustomKeyStoreName: 'ours',
    CloudHsmClusterId: CLUSTER,
    KeyStorePassword: 'kmsPswd1',
    TrustAnchorCertificate: 'x',
  });
  await connect(at, store);
  const { KeyId } = await at.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store });
  return { at, peers, store, KeyId, [Symbol.asyncDispose]: () => at[Symbol.asyncDispose]() };
}

async function connect(at: KmsFixture, CustomKeyStoreId: string): Promise<void> {
  await at.call('ConnectCustomKeyStore', { CustomKeyStoreId });
  await eventually(async () => {
    const { CustomKeyStores } = await at.call('DescribeCustomKeyStores', { CustomKeyStoreId });
    return CustomKeyStores?.[0]?.ConnectionState === 'CONNECTED' ? true : undefined;
  }, 'the store is connected');
}

const getKeyState = async ({ at, KeyId }: Scene): Promise<string | undefined> =>
  (await at.call('DescribeKey', { KeyId })).KeyMetadata?.KeyState;

const LETTER = 'dear bob';
/** Returns a new buffer each time, because Encrypt wipes its input. */
const letter = (): Buffer => Buffer.from(LETTER);

describe('a key in a custom key store', () => {
  test("has its material in that store, and reports the store's id", async () => {
    await using scene = await open();
    const { at, peers, store, KeyId } = scene;
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata).toMatchObject({
      Origin: 'AWS_CLOUDHSM',
      CustomKeyStoreId: store,
      CloudHsmClusterId: CLUSTER,
      MultiRegion: false,
    });
    expect(peers.vaults.get(store)?.states()).toEqual(['live']);
    expect(at.vault.states()).toEqual([]);
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: letter() });
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob });
    expect(text(Plaintext)).toBe(LETTER);
    const used = await at.call('GetKeyLastUsage', { KeyId });
    expect(used).toMatchObject({ KeyLastUsage: { Operation: 'Decrypt' } });
  });

  test('works on a follower that heard of the key store before it had opened the cluster', async () => {
    await using scene = await open();
    const { at, peers, store, KeyId } = scene;
    vi.spyOn(peers, 'resume').mockImplementationOnce(() => {
      throw new KeyspanError('VaultUnavailable');
    });
    await using follower = await at.another({ forward: () => undefined });
    const encrypt = () => at.call('Encrypt', { KeyId, Plaintext: letter() }, ROOT, follower);
    await encrypt();
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: store });
    await expect(encrypt()).rejects.toMatchObject({ code: 'KMSInvalidStateException' });
  });

  test('re-encrypts data from and to standard KMS keys', async () => {
    await using scene = await open();
    const { at, peers, store, KeyId } = scene;
    const own = await at.createKey();
    const first = await at.call('Encrypt', { KeyId: own.KeyId, Plaintext: letter() });
    const there = await at.call('ReEncrypt', {
      CiphertextBlob: first.CiphertextBlob,
      DestinationKeyId: KeyId,
    });
    const back = await at.call('ReEncrypt', {
      CiphertextBlob: there.CiphertextBlob,
      DestinationKeyId: own.KeyId,
    });
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob: back.CiphertextBlob });
    expect(text(Plaintext)).toBe(LETTER);
    expect(peers.vaults.get(store)?.asked).toEqual(['createKey', 'encrypt', 'decrypt']);
  });

  test('has aliases, tags, grants, and policies that can test its origin', async () => {
    await using scene = await open();
    const { at, KeyId, store } = scene;
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    await at.call('TagResource', { KeyId, Tags: [{ TagKey: 'a', TagValue: 'b' }] });
    const grant = { KeyId, GranteePrincipal: ALICE.principal.arn, Operations: ['Encrypt'] };
    await at.call('CreateGrant', grant);
    await at.call('Encrypt', { KeyId: 'alias/a', Plaintext: letter() });
    await at.call('Encrypt', { KeyId, Plaintext: letter() }, ALICE);
    const Condition = { StringEquals: { 'kms:KeyOrigin': 'AWS_CLOUDHSM' } };
    const statement = { ...allow(ALICE.principal.arn, 'kms:Decrypt'), Condition };
    const Policy = makePolicy(allow(ROOT.principal.arn), statement);
    const params = { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store, Policy };
    const made = await at.createKey(params);
    const sealed = await at.call('Encrypt', { KeyId: made.KeyId, Plaintext: letter() });
    await at.call('Decrypt', { CiphertextBlob: sealed.CiphertextBlob }, ALICE);
  });

  test.each([
    ['GenerateDataKeyPair', { KeyPairSpec: 'ECC_NIST_P256' }],
    ['EnableKeyRotation', {}],
    ['GetKeyRotationStatus', {}],
    ['RotateKeyOnDemand', {}],
    [
      'GetParametersForImport',
      { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' },
    ],
    ['ReplicateKey', { ReplicaRegion: 'eu-west-1' }],
  ])('does not support %s', async (action, params) => {
    await using scene = await open();
    const refusal = await scene.at.refused(action, { KeyId: scene.KeyId, ...params });
    expect(refusal).toMatch(/^UnsupportedOperationException: arn:aws:kms:/);
  });
});

describe('while its store is disconnected, a key', () => {
  test('is unavailable, and returns to its earlier state', async () => {
    await using scene = await open();
    const { at, store: CustomKeyStoreId, KeyId } = scene;
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: letter() });
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
    expect(await getKeyState(scene)).toBe('Unavailable');
    expect(await at.refused('Decrypt', { CiphertextBlob })).toMatch(
      /^KMSInvalidStateException: arn:.* is unavailable\.$/,
    );
    await at.call('UpdateKeyDescription', { KeyId, Description: 'x' });
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    // takes effect once the store is reconnected
    await at.call('DisableKey', { KeyId });
    expect(await getKeyState(scene)).toBe('Unavailable');
    await connect(at, CustomKeyStoreId);
    expect(await getKeyState(scene)).toBe('Disabled');
    await at.call('EnableKey', { KeyId });
    await at.call('Decrypt', { CiphertextBlob });
  });

  test('can be deleted, and leaves its material to the owner of the cluster', async () => {
    await using scene = await open();
    const { at, peers, store, KeyId } = scene;
    await at.createKey({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId: store });
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId: store });
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    expect(await getKeyState(scene)).toBe('PendingDeletion');
    at.time.simulated += 8 * 86_400_000;
    await at.kms.jobs.run();
    expect(await at.refused('DescribeKey', { KeyId })).toMatch(/^NotFoundException/);
    const [hsmKey] = peers.vaults.get(store)?.keys.keys() ?? [];
    const [event] = await at.serviceEvents('DeleteKey');
    expect(event?.['additionalEventData']).toEqual({
      customKeyStoreId: store,
      clusterId: CLUSTER,
      backingKeys: JSON.stringify([{ backingKeyId: hsmKey }]),
      backingKeysDeletionStatus: JSON.stringify([
        { backingKeyId: hsmKey, deletionStatus: 'FAILURE' },
      ]),
    });
  });
});

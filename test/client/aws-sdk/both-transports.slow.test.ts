// Sends every KMS action through AWS's SDK, over HTTP and the WebSocket, in JSON and in CBOR.
import { createPublicKey, publicEncrypt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import * as sdk from '@aws-sdk/client-kms';
import { AwsSmithyRpcV2CborProtocol } from '@aws-sdk/core/protocols';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { KMS_ACTIONS, type KmsAction } from '../../../src/protocol/aws/kms.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { minimalParams } from '../../support/aws/minimal-params.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { MANY_STEPS } from '../../support/step.js';

type Call = (action: KmsAction, params?: object) => ReturnType<typeof send>;

const ACTIONS = Object.keys(KMS_ACTIONS) as KmsAction[];
const Message = Buffer.from('hello');
const ROOT = 'arn:aws:iam::123456789012:root';
const CBOR = { protocol: AwsSmithyRpcV2CborProtocol };

let keyspan: Keyspan;
let cluster: string;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1 });
  cluster = await run('cluster create --initialize --hsms 2');
  await run(`user create kmsuser --cluster ${cluster}`);
});
afterAll(() => keyspan?.stop());

const send = (kms: sdk.KMSClient, action: KmsAction, params: object) =>
  kms.send(new (Reflect.get(sdk, `${action}Command`))(params));

/** Replaces what differs from one request to the next: ids, tokens, times and random bytes. */
function normalize(value: unknown): unknown {
  if (value instanceof Date || value instanceof Uint8Array) return value.constructor.name;
  if (typeof value === 'string') return value.replaceAll(/[\w+/=-]{32,}|cks-\w+/g, 'ID');
  if (typeof value !== 'object' || value === null) return value;
  return Object.entries(value).map(([name, field]) => [name, normalize(field)]);
}

const createKey = async (call: Call, params: object = {}): Promise<string> =>
  (await call('CreateKey', params)).KeyMetadata.KeyId;

async function manageKey(call: Call): Promise<void> {
  const KeyId = await createKey(call, { Description: 'Schlüssel 🔑', MultiRegion: true });
  const alias = { AliasName: 'alias/orders', TargetKeyId: KeyId };
  await call('CreateAlias', alias);
  await call('UpdateAlias', alias);
  await call('TagResource', { KeyId, Tags: [{ TagKey: 'team', TagValue: '' }] });
  await call('UpdateKeyDescription', { KeyId, Description: '' });
  await call('PutKeyPolicy', { KeyId, ...(await call('GetKeyPolicy', { KeyId })) });
  const grant = { KeyId, GranteePrincipal: ROOT, RetiringPrincipal: ROOT, Operations: ['Decrypt'] };
  await call('RetireGrant', { GrantToken: (await call('CreateGrant', grant)).GrantToken });
  const { GrantId } = await call('CreateGrant', grant);
  await call('ListRetirableGrants', { RetiringPrincipal: ROOT });
  const plain = `DescribeKey DisableKey EnableKey EnableKeyRotation GetKeyRotationStatus
    DisableKeyRotation GetKeyLastUsage ListAliases ListGrants ListKeyPolicies ListKeyRotations
    ListKeys ListResourceTags`;
  for (const action of plain.split(/\s+/)) await call(action as KmsAction, { KeyId });
  await call('RevokeGrant', { KeyId, GrantId });
  await call('UntagResource', { KeyId, TagKeys: ['team'] });
  await call('DeleteAlias', alias);
  await call('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  await call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: 'eu-west-1' });
}

async function useSymmetricKey(call: Call): Promise<void> {
  const KeyId = await createKey(call);
  const EncryptionContext = { tenant: 'ü' };
  const { CiphertextBlob } = await call('Encrypt', {
    KeyId,
    Plaintext: Message,
    EncryptionContext,
  });
  const { Plaintext } = await call('Decrypt', { CiphertextBlob, EncryptionContext });
  expect(Buffer.from(Plaintext)).toEqual(Message);
  await call('ReEncrypt', {
    CiphertextBlob,
    SourceEncryptionContext: EncryptionContext,
    DestinationKeyId: KeyId,
  });
  for (const action of ACTIONS.filter((name) => name.startsWith('GenerateDataKey'))) {
    await call(action, { KeyId, KeySpec: 'AES_256', KeyPairSpec: 'ECC_NIST_P256' });
  }
  await call('GenerateRandom', { NumberOfBytes: 8 });
  await call('RotateKeyOnDemand', { KeyId });
  await call('ScheduleKeyDeletion', { KeyId });
  await call('CancelKeyDeletion', { KeyId });
}

async function useOtherKeys(call: Call): Promise<void> {
  const create = (KeySpec: string, KeyUsage: string) => createKey(call, { KeySpec, KeyUsage });
  const signing = {
    KeyId: await create('ECC_NIST_P256', 'SIGN_VERIFY'),
    Message,
    SigningAlgorithm: 'ECDSA_SHA_256',
  };
  await call('Verify', { ...signing, ...(await call('Sign', signing)) });
  const mac = {
    KeyId: await create('HMAC_256', 'GENERATE_VERIFY_MAC'),
    Message,
    MacAlgorithm: 'HMAC_SHA_256',
  };
  await call('VerifyMac', { ...mac, ...(await call('GenerateMac', mac)) });
  await call('DeriveSharedSecret', {
    KeyId: await create('ECC_NIST_P256', 'KEY_AGREEMENT'),
    KeyAgreementAlgorithm: 'ECDH',
    PublicKey: (await call('GetPublicKey', signing)).PublicKey,
  });
  const KeyId = await create('ML_KEM_768', 'ENCAPSULATE_DECAPSULATE');
  await call('Decapsulate', await call('Encapsulate', { KeyId, EncapsulationAlgorithm: 'ML_KEM' }));
}

async function importMaterial(call: Call): Promise<void> {
  const KeyId = await createKey(call, { Origin: 'EXTERNAL' });
  const wrapping = { KeyId, WrappingAlgorithm: 'RSAES_OAEP_SHA_1', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await call('GetParametersForImport', wrapping);
  const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
  const EncryptedKeyMaterial = publicEncrypt(key, Buffer.alloc(32, 1));
  const ValidTo = new Date((Math.round(Date.now() / 1_000) + 86_400) * 1_000);
  await call('ImportKeyMaterial', { KeyId, ImportToken, EncryptedKeyMaterial, ValidTo });
  expect((await call('DescribeKey', { KeyId })).KeyMetadata.ValidTo).toEqual(ValidTo);
  await call('DeleteImportedKeyMaterial', { KeyId });
}

async function run(line: string): Promise<string> {
  const options = { home: keyspan.home, input: Buffer.from('a-password\n') };
  const { code, stdout, stderr } = await quickKeyspan(line.split(' '), options);
  expect(code, stderr).toBe(0);
  return stdout.toString().trim();
}

async function manageKeyStore(call: Call, CloudHsmClusterId: string): Promise<void> {
  const store = await call('CreateCustomKeyStore', {
    CustomKeyStoreName: 'orders',
    CloudHsmClusterId,
    KeyStorePassword: 'a-password',
    TrustAnchorCertificate: readFileSync(keyspan.env['KEYSPAN_CA'] ?? '', 'utf8'),
  });
  const readState = async () => await run('call DescribeCustomKeyStores {}');
  await call('UpdateCustomKeyStore', { ...store, NewCustomKeyStoreName: 'sales' });
  await call('DescribeCustomKeyStores');
  await call('ConnectCustomKeyStore', store);
  await expect.poll(readState).toMatch(/"CONNECTED"|"FAILED"/);
  await call('DisconnectCustomKeyStore', store);
  await expect.poll(readState).toContain('"DISCONNECTED"');
  await call('DeleteCustomKeyStore', store);
}

describe.each([
  ['JSON', 'keyspan.v1.cbor', {}],
  ['CBOR', 'keyspan.v1.cbor', CBOR],
  ['CBOR', 'keyspan.v1.json', CBOR],
] as const)('an SDK that speaks %s, on a connection with %s', (_, subprotocol, options) => {
  let transports: sdk.KMSClient[];
  beforeAll(async () => {
    const client = await KeyspanClient.connect({
      endpoints: keyspan.endpoints.websocket,
      ca: readFileSync(keyspan.env['KEYSPAN_CA'] ?? ''),
      credentials: keyspan.aws.credentials,
      subprotocol,
    });
    transports = [keyspan.aws, client.awsConfig].map(
      (config) => new sdk.KMSClient({ ...config, ...options }),
    );
    return () => client.close();
  });

  test('every action has the same result', MANY_STEPS, async () => {
    const empty = await keyspan.snapshot();
    const transcripts = [];
    for (const kms of transports) {
      const transcript: [KmsAction, unknown][] = [];
      const call: Call = async (action, params = {}) => {
        const result = await send(kms, action, params);
        transcript.push([action, normalize(result)]);
        return result;
      };
      for (const part of [manageKey, useSymmetricKey, useOtherKeys, importMaterial])
        await part(call);
      await manageKeyStore(call, cluster);
      await keyspan.restore(empty);
      expect(new Set(transcript.map(([action]) => action))).toEqual(new Set(ACTIONS));
      transcripts.push(transcript);
    }
    expect(transcripts[1]).toEqual(transcripts[0]);
  });

  test.each(ACTIONS)('%s has the same errors', async (action) => {
    const invalid = { KeyId: '', Limit: 0, NumberOfBytes: 0, KeySpec: 'none' };
    const readError = async (kms: sdk.KMSClient, params: object) => {
      const error = await send(kms, action, params).then(
        () => undefined,
        (caught) => caught,
      );
      return error && normalize({ ...error, message: error.message, type: error.constructor.name });
    };
    const requests = action === 'CreateKey' ? [invalid] : [invalid, minimalParams(action)];
    const [overHttp, overWebSocket] = await Promise.all(
      transports.map((kms) => Promise.all(requests.map((params) => readError(kms, params)))),
    );
    expect(overHttp?.[0]).toBeDefined();
    expect(overWebSocket).toEqual(overHttp);
  });

  test('dates and blobs have the same values', async () => {
    const call: Call = (action, params = {}) => send(transports[0], action, params);
    const KeyId = await createKey(call, { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
    await call('CreateAlias', { AliasName: `alias/for-${KeyId}`, TargetKeyId: KeyId });
    for (const action of ['DescribeKey', 'GetPublicKey', 'ListAliases'] as const) {
      const [overHttp, overWebSocket] = await Promise.all(
        transports.map((kms) => send(kms, action, { KeyId })),
      );
      expect(overWebSocket).toEqual({ ...overHttp, $metadata: expect.anything() });
    }
  });

  test('an oversized request has the same error', async () => {
    const params = { KeyId: 'alias/none', Plaintext: Buffer.alloc(300_000) };
    for (const kms of transports) {
      await expect(send(kms, 'Encrypt', params)).rejects.toMatchObject({
        name: 'RequestEntityTooLargeException',
      });
    }
  });
});

test('a lone surrogate is refused over HTTP, and replaced on the WebSocket', async () => {
  const [overHttp, overWebSocket] = [keyspan.aws, (await keyspan.client()).awsConfig].map(
    (config) => new sdk.KMS(config),
  );
  const params = { Description: '\uD800' };
  await expect(overHttp.createKey(params)).rejects.toMatchObject({
    name: 'SerializationException',
  });
  expect((await overWebSocket.createKey(params)).KeyMetadata?.Description).toBe('\uFFFD');
});

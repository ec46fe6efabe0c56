import { createHash } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { SYMMETRIC, type PreparedKey, type Sealed, type Vault } from '../../../src/core/vault.js';
import { MemoryStore } from '../../../src/store/memory.js';
import type { ExternalKeyStores } from '../../../src/aws/external-stores/external-key-stores.js';
import { connectorTo, keyStoreAt } from '../../support/xks/external-key-stores.js';
import { SoftwareVault, SoftwareVaults } from '../../support/kms/software-vault.js';
import { expectCode } from '../../support/machines/store-calls.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

const ARN = 'arn:aws:kms:eu-central-1:123456789012:key/1';
const ALICE = 'arn:aws:iam::123456789012:user/Alice';
const AAD = Buffer.from('context');
const PLAINTEXT = Buffer.from('a plaintext');

const call = (action = 'Encrypt'): Call => ({
  requestId: 'a-request',
  deadline: deadlineIn(20_000),
  purpose: { action, principalArn: () => ALICE, origin: { viaService: 's3' } },
});

let proxy: XksProxy;
let hsms: SoftwareVault;
let store: MemoryStore;
let connector: ExternalKeyStores;
let vault: Vault;
let key: HsmKeyId;
let sealed: Sealed;

const prepare = (xksKey: string): Promise<PreparedKey> =>
  vault.createKey({ ...SYMMETRIC, inKeyStore: { label: ARN, xksKey } }, call('CreateKey'));

async function create(xksKey: string): Promise<HsmKeyId> {
  const prepared = await prepare(xksKey);
  await store.commit(prepared.part);
  prepared.committed();
  return prepared.id;
}

const encrypt = (id = key): Promise<Sealed> =>
  vault.encrypt(id, { plaintext: PLAINTEXT, aad: AAD }, call());
const decrypt = (change: Partial<Sealed> = {}, aad = AAD, id = key): Promise<Uint8Array> =>
  vault.decrypt(id, { ...sealed, ...change, aad }, call('Decrypt'));

beforeAll(async () => {
  proxy = await XksProxy.start();
  hsms = new SoftwareVault();
  store = new MemoryStore();
  connector = connectorTo(proxy, { store, vaults: new SoftwareVaults(hsms) });
  vault = connector.resume(keyStoreAt(proxy), proxy.access.secretAccessKey);
  key = await create('external-1');
  sealed = await encrypt();
});
afterEach(() => {
  proxy.fault = undefined;
  proxy.metadata = Buffer.from('key_version=1');
});
afterAll(async () => {
  connector[Symbol.dispose]();
  await proxy[Symbol.asyncDispose]();
  await store[Symbol.asyncDispose]();
});

describe('encrypted data', () => {
  test('can be decrypted, with and without proxy metadata', async () => {
    expect(Buffer.from(await decrypt())).toEqual(PLAINTEXT);
    proxy.metadata = undefined;
    const bare = await encrypt();
    expect(Buffer.from(await decrypt(bare))).toEqual(PLAINTEXT);
    proxy.metadata = Buffer.alloc(0);
    expect(Buffer.from(await decrypt(await encrypt()))).toEqual(PLAINTEXT);
  });

  test('is encrypted twice, so neither side can read it alone', async () => {
    const seen = proxy.seen.find(({ path }) => path.endsWith('/encrypt'))?.body ?? {};
    const outer = Buffer.from(String(seen['plaintext']), 'base64');
    expect(outer).toHaveLength(PLAINTEXT.length);
    expect(outer.equals(PLAINTEXT)).toBe(false);
    const inner = { iv: sealed.iv, tag: sealed.tag, aad: AAD };
    const opened = await hsms.decrypt(key, { ...inner, ciphertext: outer }, call());
    expect(Buffer.from(opened)).toEqual(PLAINTEXT);
    const ciphertext = sealed.ciphertext.subarray(-PLAINTEXT.length);
    await expectCode(hsms.decrypt(key, { ...inner, ciphertext }, call()), 'VaultDataInvalid');
  });

  test('is sent to the proxy with the caller and operation, but without the encryption context', () => {
    const { path, body } = proxy.seen.find((one) => one.path.endsWith('/encrypt')) ?? {};
    expect(path).toBe('/tenant/kms/xks/v1/keys/external-1/encrypt');
    expect(body).toMatchObject({
      requestMetadata: {
        awsPrincipalArn: ALICE,
        kmsKeyArn: ARN,
        kmsOperation: 'Encrypt',
        kmsRequestId: 'a-request',
        kmsViaService: 's3',
      },
      additionalAuthenticatedData: createHash('sha256').update(AAD).digest('base64'),
    });
  });

  test.each([
    [ALICE, ['vpc-1', 'vpce-1']],
    ['arn:aws:iam::999999999999:root', [undefined, undefined]],
  ])("names the VPC endpoint only for the key's account: %s", async (caller, expected) => {
    const origin = { vpcEndpoint: { vpc: 'vpc-1', id: 'vpce-1' } };
    const purpose = { action: 'Encrypt', principalArn: () => caller, origin };
    await vault.encrypt(key, { plaintext: PLAINTEXT, aad: AAD }, { ...call(), purpose });
    const { awsSourceVpc, awsSourceVpce } = proxy.seen.at(-1).body['requestMetadata'];
    expect([awsSourceVpc, awsSourceVpce]).toEqual(expected);
  });

  test('may have 4096 bytes', async () => {
    const plaintext = Buffer.alloc(4_096, 7);
    const made = await vault.encrypt(key, { plaintext, aad: AAD }, call());
    expect(Buffer.from(await decrypt(made))).toEqual(plaintext);
  });

  test('can be a data key, and can be re-encrypted under another key', async () => {
    const made = await vault.dataKey(key, { length: 32, aad: AAD, withPlaintext: true }, call());
    expect(Buffer.from(await decrypt(made))).toEqual(Buffer.from(made.plaintext ?? []));
    proxy.addKey('external-2');
    const to = await create('external-2');
    const from = { key, input: { ...sealed, aad: AAD } };
    const moved = await vault.reencrypt(from, { key: to, aad: AAD }, call('ReEncrypt'));
    expect(Buffer.from(await decrypt(moved, AAD, to))).toEqual(PLAINTEXT);
  });
});

describe('a new key', () => {
  test('needs an external key that no other key has', async () => {
    await expectCode(prepare('external-1'), 'XksKeyAlreadyInUseException');
    proxy.addKey('wanted-twice');
    const [one, two] = [await prepare('wanted-twice'), await prepare('wanted-twice')];
    await store.commit(one.part);
    one.committed();
    await expectCode(store.commit(two.part), 'StoreConflict');
    two.abandon();
    await store.commit(await vault.destroyKey(one.id));
    await expectCode(vault.destroyKey(one.id), 'VaultKeyMissing');
    expect(await create('wanted-twice')).toBeDefined();
  });

  test('needs an external key that can be used', async () => {
    await expectCode(prepare('absent'), 'XksKeyNotFoundException');
    const external = proxy.addKey('unfit');
    external.status = 'DISABLED';
    await expectCode(prepare('unfit'), 'XksKeyInvalidConfigurationException');
    external.status = 'ENABLED';
    external.usage = ['ENCRYPT'];
    await expectCode(prepare('unfit'), 'XksKeyInvalidConfigurationException');
    external.usage = ['DECRYPT', 'ENCRYPT'];
    external.spec = 'AES_128';
    await expectCode(prepare('unfit'), 'XksKeyInvalidConfigurationException');
    proxy.fault = (response) => sendJson(response, 500, { errorName: 'InternalException' });
    await expectCode(prepare('unfit'), 'CustomKeyStoreInvalidStateException');
  });
});

describe('a failure', () => {
  const failureMessage = async (asked: Promise<unknown>): Promise<string> => {
    const error: unknown = await asked.then(
      () => expect.unreachable(),
      (reason: unknown) => reason,
    );
    expect(error).toMatchObject({ code: 'KMSInvalidStateException' });
    return (error as Error).message;
  };

  test.each([
    ['AccessDeniedException', 403, /denied access/],
    ['NoSuchException', 400, /cannot interpret/],
  ])(
    'that the proxy reports as %s is explained to the caller',
    async (errorName, status, pattern) => {
      proxy.fault = (response) => sendJson(response, status, { errorName });
      expect(await failureMessage(encrypt())).toMatch(pattern);
      expect(await failureMessage(decrypt())).toMatch(pattern);
    },
  );

  test('to return the integrity value, or a ciphertext of the right length, is detected', async () => {
    const change = (body: Record<string, unknown>): void => {
      proxy.fault = (response, honest) => sendJson(response, 200, { ...honest.body, ...body });
    };
    const wrong = Buffer.alloc(32).toString('base64');
    for (const value of [wrong, undefined]) {
      change({ ciphertextDataIntegrityValue: value });
      expect(await failureMessage(encrypt())).toMatch(/cannot interpret/);
    }
    change({ ciphertext: 'AA==' });
    expect(await failureMessage(encrypt())).toMatch(/cannot interpret/);
  });

  test("to decrypt with the right key never returns another key's data", async () => {
    const other = Buffer.alloc(PLAINTEXT.length).toString('base64');
    proxy.fault = (response) => sendJson(response, 200, { plaintext: other });
    expect(await failureMessage(decrypt())).toMatch(/submitted for decryption/);
    proxy.fault = undefined;
    expect(Buffer.from(await decrypt())).toEqual(PLAINTEXT);
  });

  test('to supply the right context or ciphertext is refused by the proxy', async () => {
    expect(await failureMessage(decrypt({}, Buffer.from('other')))).toMatch(/proxy rejected/);
    const altered = Buffer.from(sealed.ciphertext);
    altered.writeUInt8(altered.readUInt8(altered.length - 1) ^ 1, altered.length - 1);
    expect(await failureMessage(decrypt({ ciphertext: altered }))).toMatch(/proxy rejected/);
    expect(await failureMessage(decrypt({ tag: Buffer.alloc(16) }))).toMatch(/submitted/);
  });

  test('of the HSMs, or a ciphertext that was not encrypted here, keeps its vault error code', async () => {
    await expectCode(decrypt({ ciphertext: PLAINTEXT }), 'VaultDataInvalid');
    await expectCode(encrypt(newHsmKeyId()), 'VaultKeyMissing');
    hsms.failWith('VaultUnavailable');
    await expectCode(encrypt(), 'VaultUnavailable');
    hsms.failWith(undefined);
  });
});

import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type {
  KeyStoreCheck,
  KeyStoreSecrets,
  ProxyLocation,
} from '../../../src/core/key-stores/connector.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';
import type { ExternalKeyStores } from '../../../src/aws/external-stores/external-key-stores.js';
import { connectorTo, keyStoreAt } from '../../support/xks/external-key-stores.js';
import { SoftwareVault, SoftwareVaults } from '../../support/kms/software-vault.js';
import { expectCode } from '../../support/machines/store-calls.js';
import { sendJson, XksProxy, type Fault } from '../../support/xks/xks-proxy.js';

let proxy: XksProxy;
let store: MemoryStore;
let connector: ExternalKeyStores;

beforeAll(async () => {
  proxy = await XksProxy.start();
  store = new MemoryStore();
  connector = connectorTo(proxy, { store, vaults: new SoftwareVaults(new SoftwareVault()) });
});
afterEach(() => {
  proxy.fault = undefined;
  proxy.health = ['ACTIVE'];
});
afterAll(async () => {
  connector[Symbol.dispose]();
  await proxy[Symbol.asyncDispose]();
  await store[Symbol.asyncDispose]();
});

const secrets = (secret: Uint8Array = proxy.access.secretAccessKey): KeyStoreSecrets => ({
  known: [secret],
  replace: async () => expect.unreachable(),
});

describe('a store can be created', () => {
  const check = (
    changes: Partial<ProxyLocation> = {},
    more: Partial<KeyStoreCheck<ProxyLocation>> = {},
  ): Promise<void> => {
    const wanted = keyStoreAt(proxy);
    const place = { ...wanted.place, ...changes };
    const secret = proxy.access.secretAccessKey;
    return connector.check({ ...wanted, place, secret, others: [], step: 'create', ...more });
  };

  test('with a proxy that responds to the health check', async () => {
    await check();
    expect(proxy.seen.at(-1)).toMatchObject({
      path: '/tenant/kms/xks/v1/health',
      body: { requestMetadata: { kmsOperation: 'CreateCustomKeyStore' } },
    });
  });

  test('but not with another path or credential', async () => {
    const another = check({ path: '/other/kms/xks/v1' });
    await expectCode(another, 'XksProxyInvalidConfigurationException');
    const wrong = check({}, { secret: Buffer.from('wrong') });
    await expectCode(wrong, 'XksProxyIncorrectAuthenticationCredentialException');
  });

  test('but not at an address that the configuration does not allow', async () => {
    const vaults = new SoftwareVaults(new SoftwareVault());
    using strict = connectorTo(proxy, { store, vaults }, new AllowedAddresses(['127.0.0.2']));
    const before = proxy.seen.length;
    const wanted = keyStoreAt(proxy);
    const secret = proxy.access.secretAccessKey;
    const refused = strict.check({ ...wanted, secret, others: [], step: 'create' });
    await expectCode(refused, 'XksProxyUriUnreachableException');
    await expect(refused).rejects.toThrow('keyStoreAddresses');
    expect(proxy.seen).toHaveLength(before);
  });

  test('but not while no key manager is available, or twice for one proxy', async () => {
    proxy.health = ['UNAVAILABLE', 'UNAVAILABLE'];
    await expectCode(check(), 'XksProxyUriUnreachableException');
    await expect(check()).rejects.toThrow('is in an unhealthy state');
    proxy.health = ['UNAVAILABLE', 'DEGRADED'];
    await check();
    const others = [keyStoreAt(proxy, 'cks-00000000000000001')];
    await expectCode(check({}, { others }), 'XksProxyUriInUseException');
    await check({}, { others: others.map((other) => ({ ...other, region: 'eu-west-1' })) });
  });
});

const refuse =
  (status: number, errorName: string): Fault =>
  (response) =>
    sendJson(response, status, { errorName });

describe('a store', () => {
  test('behind an endpoint service is reached at its target, under its DNS name', async () => {
    const connectAs = async (name: string, target: string) => {
      const settings = { acceptanceRequired: false, principals: ['*'] };
      using linked = connectorTo(proxy, {
        store,
        vaults: new SoftwareVaults(new SoftwareVault()),
        findService: async () => ({ ...settings, privateDns: { name, isVerified: true } }),
        targets: { [name]: target },
      });
      const wanted = keyStoreAt(proxy);
      const link = { connectivity: 'VPC_ENDPOINT_SERVICE', endpoint: `https://${name}` } as const;
      await linked.connect({ ...wanted, place: { ...wanted.place, ...link } }, secrets());
    };
    const target = `127.0.0.1:${new URL(proxy.access.endpoint).port}`;
    await connectAs('localhost', target);
    await expect(connectAs('xks.example.com', target)).rejects.toMatchObject({
      code: 'XKS_PROXY_INVALID_TLS_CONFIGURATION',
    });
  });

  test('is connected when its proxy is healthy', async () => {
    const vault = await connector.connect(keyStoreAt(proxy), secrets());
    expect(vault.id).toBe('cks-0123456789abcdef0');
    connector.disconnect(vault);
  });

  test.each<[string, Fault]>([
    ['INVALID_CREDENTIALS', refuse(401, 'AuthenticationFailedException')],
    ['XKS_PROXY_ACCESS_DENIED', refuse(403, 'AccessDeniedException')],
    ['XKS_PROXY_INVALID_CONFIGURATION', refuse(404, 'InvalidUriPathException')],
    ['XKS_PROXY_INVALID_RESPONSE', (response) => response.end('hello')],
    ['XKS_PROXY_TIMED_OUT', () => undefined],
    ['XKS_PROXY_NOT_REACHABLE', (response) => response.destroy()],
  ])('is not connected: %s', async (code, fault) => {
    proxy.fault = fault;
    await expect(connector.connect(keyStoreAt(proxy), secrets())).rejects.toMatchObject({ code });
  });

  test('is not connected without a certificate that KMS trusts', async () => {
    const { place, ...others } = keyStoreAt(proxy);
    const code = 'XKS_PROXY_INVALID_TLS_CONFIGURATION';
    // the proxy's certificate does not name this address
    await using elsewhere = await XksProxy.start({ address: '127.0.0.2' });
    const endpoint = `https://127.0.0.2:${elsewhere.port}`;
    const wrong = { ...others, place: { ...place, endpoint } };
    await expect(connector.connect(wrong, secrets())).rejects.toMatchObject({ code });
  });
});

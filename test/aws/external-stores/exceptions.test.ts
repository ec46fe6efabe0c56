// The rows of the KMS guide's "Monitor external key stores" and "Troubleshooting external key
// stores".
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { toException } from '../../../src/aws/external-stores/exceptions.js';
import { XksFailure } from '../../../src/protocol/xks/failure.js';
import { XKS_ERRORS, type XksErrorName } from '../../../src/protocol/xks/errors.js';
import { ExternalKeyScene } from '../../support/xks/external-key-scene.js';
import { sendJson, XksProxy, type Fault } from '../../support/xks/xks-proxy.js';

let scene: ExternalKeyScene;
let KeyId: string;

const encryption = () => ({ KeyId, Plaintext: Buffer.from('a plaintext') });
const failEncrypt = () => scene.at.refused('Encrypt', encryption());
const failCreateKey = () => scene.at.refused('CreateKey', scene.keyParams('another'));
const failCreateStore = (params = scene.params()) =>
  scene.at.refused('CreateCustomKeyStore', {
    ...params,
    CustomKeyStoreName: 'another',
    XksProxyUriPath: '/another/kms/xks/v1',
  });
const refuse =
  (errorName: XksErrorName): Fault =>
  (response) =>
    sendJson(response, XKS_ERRORS[errorName], { errorName });

beforeEach(async () => {
  scene = await ExternalKeyScene.open();
  ({ KeyId } = await scene.at.createKey(scene.keyParams('external-1')));
  await scene.at.call('Encrypt', encryption());
});
afterEach(() => scene[Symbol.asyncDispose]());

const STORE_STATE = 'CustomKeyStoreInvalidState';

// the proxy's error, a part of the message, and the errors of CreateKey and CreateCustomKeyStore
test.each([
  ['AccessDenied', 'denied access', STORE_STATE, undefined],
  ['AuthenticationFailed', 'the credentials', STORE_STATE, 'XksProxyIncorrectAuthentication'],
  ['DependencyTimeout', 'time allotted', STORE_STATE, 'XksProxyUriUnreachable'],
  ['Internal', 'external key manager', STORE_STATE, 'XksProxyInvalidResponse'],
  ['InvalidCiphertext', 'additional authenticated data', undefined, undefined],
  ['InvalidKeyUsage', 'key does not support', 'XksKeyInvalidConfiguration', undefined],
  ['InvalidState', 'key is not enabled', 'XksKeyInvalidConfiguration', undefined],
  ['InvalidUriPath', 'invalid URI path', STORE_STATE, 'XksProxyInvalidConfiguration'],
  ['KeyNotFound', 'could not find the external key', 'XksKeyNotFound', undefined],
  ['Throttling', 'very high request rate', STORE_STATE, 'XksProxyUriUnreachable'],
  [
    'UnsupportedOperation',
    'cryptographic operation',
    'XksKeyInvalidConfiguration',
    'UnsupportedOperation',
  ],
  ['Validation', 'cannot interpret', STORE_STATE, 'XksProxyInvalidResponse'],
] as const)('a proxy that keeps answering %sException', async (name, message, key, store) => {
  const withCode = (code: string): RegExp => new RegExp(`^${code}\\w+: .*${message}`);
  scene.proxy.fault = refuse(`${name}Exception`);
  await failEncrypt();
  expect(await failEncrypt()).toMatch(withCode('KMSInvalidState'));
  if (key) expect(await failCreateKey()).toMatch(withCode(key));
  if (store) expect(await failCreateStore()).toMatch(withCode(store));
});

test('a failed TLS handshake is an error in the configuration', async () => {
  await using mutual = await XksProxy.start({ requireClient: true });
  expect(await failCreateStore(mutual.keyStoreParams)).toMatch(
    /^XksProxyInvalidConfigurationException: .*TLS connection/,
  );
});

test.each([
  [{ spec: 'AES_128' }, /must be AES_256\. .* is AES_128\.$/],
  [{ status: 'DISABLED' }, /must be ENABLED\. .* is DISABLED\.$/],
  [{ usage: ['ENCRYPT'] }, /must include ENCRYPT and DECRYPT\. .* is ENCRYPT\.$/],
])('CreateKey says what is wrong with an external key that has %j', async (change, message) => {
  Object.assign(scene.proxy.addKey('another'), change);
  expect(await failCreateKey()).toMatch(message);
});

describe('directly after a success', () => {
  test.each<[string, Fault]>([
    ['a 500', refuse('InternalException')],
    ['a 503', refuse('DependencyTimeoutException')],
    ["a load balancer's 503", (response) => response.writeHead(503).end('<h1>Sorry</h1>')],
  ])('%s can be retried, but only once', async (_name, fault) => {
    scene.proxy.fault = fault;
    expect(await failEncrypt()).toMatch(/^KMSInternalException/);
    expect(await failEncrypt()).toMatch(/^KMSInvalidStateException/);
  });

  test('CreateKey can be retried too', async () => {
    scene.proxy.fault = refuse('InternalException');
    expect(await failCreateKey()).toMatch(/^KMSInternalException/);
  });

  test.each<[string, Fault]>([
    ['a 429', refuse('ThrottlingException')],
    ['a 501', refuse('UnsupportedOperationException')],
    ['a closed connection', (response) => response.destroy()],
  ])('%s cannot be retried', async (_name, fault) => {
    scene.proxy.fault = fault;
    expect(await failEncrypt()).toMatch(/^KMSInvalidStateException/);
  });
});

test("only the audit log's reason for a timeout names the setting", () => {
  expect(
    toException(new XksFailure('TimedOut', 'the proxy was late'), 'cryptography'),
  ).toMatchObject({
    reason: expect.stringMatching(/^the proxy was late .*keyStoreTimeoutMs/),
    message: expect.not.stringContaining('keyStoreTimeoutMs'),
  });
});

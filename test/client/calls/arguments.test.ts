// What a public function cannot honour, it refuses before it sends anything.
import { expect, test } from 'vitest';
import { encryptStream, findCluster, KeyspanClient } from '../../../src/client/client.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';
import { Arguments, METHODS, WITH_OPTIONS, World } from '../../support/daemon/client-methods.js';

const files = makeTlsFiles();
const Plaintext = Buffer.from('text');
const refusal = (text: string) => ({
  code: 'KeyspanUsage',
  message: expect.stringContaining(text),
});

test('every method refuses an unknown option', async () => {
  const world = await World.start(files);
  const sentBefore = world.eni.requests.length;
  // the options of this row are the SDK's
  const { 'client.awsConfig': _sdk, ...methods } = METHODS;
  for (const [name, method] of Object.entries(methods)) {
    const args = new Arguments({});
    const options = name in WITH_OPTIONS ? [args.options] : args.otherOptions;
    for (const each of options) Object.assign(each, { colour: 'red' });
    const call = async () => await method(world, args);
    await expect(call(), name).rejects.toMatchObject(refusal('does not take colour'));
  }
  expect(world.eni.requests).toHaveLength(sentBefore);
});

const withContext =
  (EncryptionContext: unknown) =>
  ({ kms }: World) =>
    kms.encrypt({ KeyId: 'k', Plaintext, EncryptionContext });

test.each([
  ['Use credentials', () => KeyspanClient.connect({ accessKeyId: 'a', secretAccessKey: 'b' })],
  ['Use clusterId', () => findCluster({ clusterID: 'a' })],
  ['Use drain', ({ client }) => client.close({ drian: true })],
  ['Use timeoutMs', ({ kms }) => kms.listKeys({}, { timeout: 5 })],
  ['timeoutMs must be a number', ({ kms }) => kms.listKeys({}, { timeoutMs: '5' })],
  [
    'Use context',
    ({ kms }) => encryptStream(kms, Plaintext, { keyId: 'k', encryptionContext: {} }),
  ],
  ['needs the option keyId', ({ kms }) => encryptStream(kms, Plaintext, {})],
  ['Use EncryptionContext', ({ kms }) => kms.encrypt({ Plaintext, encryptionContext: {} })],
  ['Plaintext must be bytes, but is text', ({ kms }) => kms.encrypt({ Plaintext: 'password' })],
  [
    'AttestationDocument must',
    ({ kms }) => kms.decrypt({ Recipient: { AttestationDocument: '' } }),
  ],
  ['does not take NextMarker', ({ kms }) => kms.listKeys({ NextMarker: 'a' })],
  ['does not take KeyId', ({ kms }) => kms.reEncrypt({ KeyId: 'a' })],
  ['must be client.kms', ({ client }) => encryptStream(client, Plaintext, { keyId: 'k' })],
  ['data must be bytes', ({ session }) => session.sign({ data: 'order123' })],
  ['iv must be bytes', ({ session }) => session.wrapKey({ mechanism: { iv: 'abcd' } })],
  [
    'signature must',
    ({ session }) => session.share({ approval: { signatures: [{ signature: '' }] } }),
  ],
  ['EncryptionContext must be a string', withContext(Object.defineProperty({}, 'a', {}))],
  ['plain object or a Map', withContext(Promise.resolve({}))],
  ['plain object or a Map', withContext(new URLSearchParams('tenant=a'))],
  ['plain object or a Map', withContext(Object.create({ tenant: 'a' }))],
  ['plain object or a Map', withContext(null)],
  ['tenant in Encrypt.EncryptionContext must be a string', withContext({ tenant: undefined })],
  ['plain object', ({ client }) => client.call('Encrypt', { EncryptionContext: new Set() })],
  ['a list and a listener', ({ client }) => client.subscribe(['hsm'])],
])('a mistake is refused with "%s"', async (text, call) => {
  const world = await World.start(files);
  await expect((async () => await call(world))()).rejects.toMatchObject(refusal(text));
});

test.each(['cbor', 'json'])(
  'with %s, a Map is bound, and floats keep their bytes',
  async (form) => {
    const world = await World.start(files, { subprotocol: `keyspan.v1.${form}` });
    const EncryptionContext = new Map([['tenant', 'a']]);
    await world.kms.encrypt({ Plaintext: new Float32Array(3), EncryptionContext });
    await world.client.call('CreateGrant', {
      Constraints: { EncryptionContextEquals: EncryptionContext },
    });
    const [typed, raw] = world.eni.requests.slice(-2).map(({ params }) => params);
    expect(Buffer.from(typed.Plaintext, 'base64')).toHaveLength(12);
    expect(typed.EncryptionContext).toEqual({ tenant: 'a' });
    expect(raw.Constraints).toEqual({ EncryptionContextEquals: { tenant: 'a' } });
  },
);

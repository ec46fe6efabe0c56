import { createPublicKey, publicEncrypt, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { useBrokenKeys } from '../../../support/daemon/broken-keys.js';
import { useCommands } from '../../../support/daemon/everyday.js';

const commands = useCommands();
const { json } = commands;
const { fail, setHsms, watchFiles } = useBrokenKeys(commands);
const call = (action: string, params: object) => json(['call', action, JSON.stringify(params)]);

/** Gets new parameters, and returns the request that imports material with them. */
async function prepareImport(KeyId: string): Promise<object> {
  const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_1', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await call('GetParametersForImport', { KeyId, ...wrapping });
  const der = Buffer.from(PublicKey, 'base64');
  const key = createPublicKey({ key: der, format: 'der', type: 'spki' });
  const EncryptedKeyMaterial = publicEncrypt(key, randomBytes(32)).toString('base64');
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  return { KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel };
}

test('a lost wrapping key is replaced, and its tokens say to get new parameters', async () => {
  const [{ id: hsm }] = await json('hsm list');
  const { KeyId } = (await call('CreateKey', { Origin: 'EXTERNAL' })).KeyMetadata;
  let earlier = {};
  const removeFrom = await watchFiles(async () => {
    earlier = await prepareImport(KeyId);
  });
  await setHsms('stop', [hsm]);
  removeFrom(hsm);
  await setHsms('start', [hsm]);
  const importEarlier = () => fail(`call ImportKeyMaterial ${JSON.stringify(earlier)}`);
  const message = expect.stringContaining('Get new parameters');

  expect(await importEarlier()).toMatchObject({ code: 'KeyUnavailableException', message });
  const request = await prepareImport(KeyId);
  expect(await importEarlier()).toMatchObject({ code: 'ExpiredImportTokenException', message });
  await call('ImportKeyMaterial', request);
  expect(JSON.parse((await commands.run('cluster check --json')).stdout).lost).toBe(0);
});

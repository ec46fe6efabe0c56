import { createPrivateKey, type KeyObject } from 'node:crypto';
import { expect, test } from 'vitest';
import { newHsmKeyId } from '../../../src/core/ids.js';
import { newClusterKey } from '../../../src/hsm/state/cluster-key.js';
import { HsmHost, PASSWORDS } from '../../support/hsm/hsm-host.js';

test('cluster keys are 2048-bit RSA keys, and each is different', async () => {
  const [one, two] = await Promise.all([newClusterKey(), newClusterKey()]);
  const read = createPrivateKey({ key: one, format: 'der', type: 'pkcs8' });
  expect(read.asymmetricKeyDetails).toMatchObject({ modulusLength: 2048 });
  expect(one).not.toEqual(two);
});

test('a pregenerated key is used once, and not when a P-256 key is requested', async () => {
  await using host = await HsmHost.open();
  const hsm = host.newHsm();
  Object.assign(hsm.launch, { makesCsr: true });
  await hsm.start();
  const client = await hsm.connect();
  await host.found(hsm, client);
  const as = { session: await client.login('app_user', PASSWORDS.appUser), epoch: 1 };
  const keys: KeyObject[] = [];
  for (const elliptic of [false, false, true]) {
    const keyId = newHsmKeyId();
    const fields = { keyId, kind: 'cluster-key', elliptic, label: 'cluster' };
    const { masked } = await client.ask<'generate'>('generate', fields, as);
    await client.ask('insert', { masked }, as);
    const { privateKey } = await client.ask<'cluster-key'>('cluster-key', { keyId }, as);
    keys.push(createPrivateKey({ key: Buffer.from(privateKey), format: 'der', type: 'pkcs8' }));
  }
  const [first, second, third] = keys;
  expect(keys.map((key) => key.asymmetricKeyType)).toEqual(['rsa', 'rsa', 'ec']);
  expect(third?.asymmetricKeyDetails).toEqual({ namedCurve: 'prime256v1' });
  expect(second && first?.equals(second)).toBe(false);
});

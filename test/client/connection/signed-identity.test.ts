import { expect, test } from 'vitest';
import { parseRegion, signUpgrade } from '../../../src/client/connection/signed-identity.js';

const credentials = { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: 'secret' };

test.each([
  ['wss://127.0.0.1:2225/v1/eu-central-1', 'eu-central-1'],
  ['wss://127.0.0.1:2225/v1/eu-central-1/', 'eu-central-1'],
  ['wss://127.0.0.1:2225/', 'us-east-1'],
])('%s is signed for %s', async (endpoint, region) => {
  expect(parseRegion(new URL(endpoint))).toBe(region);
  const { authorization } = await signUpgrade(endpoint, () => credentials);
  expect(authorization).toMatch(new RegExp(`Credential=AKIDEXAMPLE/\\d{8}/${region}/kms/aws4`));
});

test('propagates the error of a credential provider', async () => {
  const none = new Error('the profile has none');
  const source = (): Promise<never> => Promise.reject(none);
  await expect(signUpgrade('wss://127.0.0.1:2225/v1/us-east-1', source)).rejects.toBe(none);
});

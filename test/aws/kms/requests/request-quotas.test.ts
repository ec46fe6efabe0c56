import { describe, expect, test } from 'vitest';
import {
  areValidQuotas,
  RequestQuotas,
  type QuotaSettings,
} from '../../../../src/aws/kms/requests/request-quotas.js';
import { getDeclaration } from '../../../../src/aws/kms/action-table.js';
import type { KmsAction } from '../../../../src/protocol/aws/kms.js';
import { KmsFixture, ROOT } from '../../../support/kms/kms-fixture.js';

const LOCATION = { account: '111122223333', region: 'eu-north-1' };
const MESSAGE =
  'You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.';

const take = (quotas: RequestQuotas, action: KmsAction, params: object, place = LOCATION): void =>
  quotas.take(place, action, getDeclaration(action).quota, params);

interface Scene {
  /** sends `count` requests at time `now`, and returns how many are admitted */
  readonly admit: (
    now: number,
    action: KmsAction,
    count: number,
    location?: typeof LOCATION,
  ) => number;
}

function scene(settings: Exclude<QuotaSettings, false> = true): Scene {
  let time = 0;
  const quotas = new RequestQuotas(settings, () => time);
  return {
    admit: (now, action, count, location = LOCATION) => {
      time = now;
      let passed = 0;
      for (let n = 0; n < count; n += 1) {
        try {
          take(quotas, action, {}, location);
          passed += 1;
        } catch (error) {
          expect(error).toMatchObject({ code: 'ThrottlingException', message: MESSAGE });
        }
      }
      return passed;
    },
  };
}

describe('a quota', () => {
  test.each<[KmsAction, object, number]>([
    ['Sign', { SigningAlgorithm: 'RSASSA_PSS_SHA_256' }, 1_000],
    ['Sign', { SigningAlgorithm: 'ECDSA_SHA_256' }, 1_000],
    ['Encrypt', { EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' }, 1_000],
    ['Encrypt', { EncryptionAlgorithm: 'SYMMETRIC_DEFAULT' }, 10_000],
    ['GenerateDataKeyPair', { KeyPairSpec: 'RSA_2048' }, 20],
    ['GenerateDataKeyPair', { KeyPairSpec: 'ECC_NIST_P256' }, 100],
  ])('for %s with %o is %d requests', (action, params, count) => {
    const quotas = new RequestQuotas(true, () => 0);
    for (let n = 0; n < count; n += 1) take(quotas, action, params);
    expect(() => take(quotas, action, params)).toThrow(MESSAGE);
  });

  test.each([
    ['RSA_2048', 1_000],
    ['RSA_3072', 2_000],
    ['RSA_4096', 10_000],
  ])('in China allows one %s pair in %d ms', (KeyPairSpec, intervalMs) => {
    for (const region of ['cn-north-1', 'cn-northwest-1']) {
      let now = 0;
      const quotas = new RequestQuotas(true, () => now);
      const generate = () =>
        take(quotas, 'GenerateDataKeyPair', { KeyPairSpec }, { ...LOCATION, region });
      generate();
      now = intervalMs - 1;
      expect(generate).toThrow(MESSAGE);
      now = intervalMs + 1;
      generate();
    }
  });

  test('for one family of keys is shared by their actions', () => {
    const quotas = new RequestQuotas(true, () => 0);
    for (let n = 0; n < 1_000; n += 1) {
      take(quotas, 'Verify', { SigningAlgorithm: 'RSASSA_PSS_SHA_512' });
    }
    const decrypt = { EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' };
    expect(() => take(quotas, 'Decrypt', decrypt)).toThrow(MESSAGE);
    take(quotas, 'Sign', { SigningAlgorithm: 'ED25519_SHA_512' });
  });

  test.each<[KmsAction, number]>([
    ['CreateKey', 5],
    ['CreateAlias', 5],
    ['CreateGrant', 50],
    ['DescribeKey', 2_000],
    ['ListAliases', 500],
    ['ListKeys', 500],
    ['ListGrants', 100],
    ['GetKeyPolicy', 1_000],
    ['PutKeyPolicy', 15],
    ['RevokeGrant', 50],
    ['ImportKeyMaterial', 15],
    ['GetParametersForImport', 1],
    ['Encrypt', 10_000],
  ])('for %s admits a burst of %d requests', (action, count) => {
    expect(scene().admit(0, action, count + 7)).toBe(count);
  });

  test('refills over time', () => {
    const at = scene();
    expect(at.admit(0, 'CreateKey', 9)).toBe(5);
    expect(at.admit(199, 'CreateKey', 9)).toBe(0);
    expect(at.admit(200, 'CreateKey', 9)).toBe(1);
    expect(at.admit(10_000, 'CreateKey', 9)).toBe(5);
    expect(at.admit(10_000, 'GetParametersForImport', 9)).toBe(1);
    expect(at.admit(10_999, 'GetParametersForImport', 9)).toBe(0);
    expect(at.admit(11_000, 'GetParametersForImport', 9)).toBe(1);
  });

  test('applies per account, region and action, but cryptographic operations share one', () => {
    const at = scene();
    expect(at.admit(0, 'CreateKey', 9)).toBe(5);
    expect(at.admit(0, 'CreateAlias', 9)).toBe(5);
    expect(at.admit(0, 'CreateKey', 9, { ...LOCATION, account: '444455556666' })).toBe(5);
    expect(at.admit(0, 'CreateKey', 9, { ...LOCATION, region: 'us-east-1' })).toBe(5);
    expect(at.admit(0, 'Encrypt', 9_000)).toBe(9_000);
    expect(at.admit(0, 'Decrypt', 9_000)).toBe(1_000);
    expect(at.admit(0, 'Encrypt', 20_009, { ...LOCATION, region: 'us-east-2' })).toBe(20_000);
  });

  test('of a custom key store is 1,800 requests', () => {
    const quotas = new RequestQuotas(true, () => 0);
    for (let n = 0; n < 1_800; n += 1) quotas.takeForKeyStore('cks-1', 'Encrypt');
    expect(() => quotas.takeForKeyStore('cks-1', 'Decrypt')).toThrow(MESSAGE);
    quotas.takeForKeyStore('cks-2', 'Decrypt');
  });

  test('can be customized', () => {
    const at = scene({ Decrypt: 2, CreateKey: 0.5 });
    expect(at.admit(0, 'Decrypt', 9)).toBe(2);
    expect(at.admit(0, 'Encrypt', 9)).toBe(9);
    expect(at.admit(0, 'CreateKey', 9)).toBe(1);
    expect(at.admit(0, 'CreateAlias', 9)).toBe(5);
    expect(areValidQuotas({ Decrypt: 2 })).toBe(true);
    expect(areValidQuotas({ Decrypt: 0 })).toBe(false);
    expect(areValidQuotas({ ListBuckets: 1 })).toBe(false);
  });
});

test('KMS enforces quotas only when configured, and counts refused requests', async () => {
  await using free = await KmsFixture.open();
  for (let n = 0; n < 20; n += 1) await free.call('ListKeys');
  const settings = { requestQuotas: { ListKeys: 2 } };
  await using at = await KmsFixture.open(undefined, undefined, settings);
  await at.call('ListKeys');
  expect(await at.refused('ListKeys', { Limit: 0 })).toMatch(/^ValidationException/);
  expect(await at.refused('ListKeys')).toBe(`ThrottlingException: ${MESSAGE}`);
  at.time.ahead += 500;
  await at.call('ListKeys');
});

test('a replica counts as two new keys in its region', async () => {
  await using at = await KmsFixture.open(undefined, undefined, {
    requestQuotas: { CreateKey: 0.001 },
  });
  const { KeyId } = await at.createKey({ MultiRegion: true });
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: 'sa-east-1' });
  const there = { ...ROOT, region: 'sa-east-1' };
  at.time.ahead += 1_000_000;
  expect(await at.refused('CreateKey', {}, there)).toMatch(/^ThrottlingException/);
  at.time.ahead += 1_000_000;
  await at.call('CreateKey', {}, there);
});

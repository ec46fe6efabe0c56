import { createHmac, generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { ACCOUNT, KmsFixture, newCall, REGION } from '../../support/kms/kms-fixture.js';

const id = (last: number): string => `1234abcd-12ab-34cd-56ef-12345678900${last}`;
const HEX = 'AB'.repeat(32);
/** YAML would take this for a number. */
const DIGITS = '01'.repeat(32);
const rsa = rsaPair();
const ecc = generateKeyPairSync('ec', { namedCurve: 'secp256k1' });
const RSA_PEM = JSON.stringify(rsa.privateKey.export({ format: 'pem', type: 'pkcs8' }));
const ECC_PEM = JSON.stringify(ecc.privateKey.export({ format: 'pem', type: 'sec1' }));

const SEED = `
Keys:
  Symmetric:
    Aes:
      - Metadata: &first
          KeyId: ${id(0)}
          Description: 2030
          Enabled: true
        NextKeyRotation: 2030-01-01T01:00:00+01:00
        BackingKeys: [${HEX}, ${DIGITS}]
      - Metadata: { <<: *first, KeyId: ${id(1)}, Origin: EXTERNAL }
        BackingKeys: [${HEX}]
      - Metadata: { KeyId: ${id(2)}, Origin: EXTERNAL }
        BackingKeys:
      - Metadata: { KeyId: ${id(3)} }
        NextKeyRotation: '2019-09-12T15:19:21+0000'
        BackingKeys: [${HEX}]
    Hmac:
      - Metadata: { KeyId: ${id(4)}, KeySpec: HMAC_256 }
        BackingKeys: [${DIGITS}]
  Asymmetric:
    Rsa:
      - Metadata: { KeyId: ${id(5)}, KeyUsage: ENCRYPT_DECRYPT }
        PrivateKeyPem: ${RSA_PEM}
    Ecc:
      - Metadata: { KeyId: ${id(6)}, KeyUsage: SIGN_VERIFY }
        PrivateKeyPem: ${ECC_PEM}
Aliases:
  - { AliasName: alias/first, TargetKeyId: ${id(0)} }
  - { AliasName: alias/empty, TargetKeyId: ${id(2)} }
`;

async function apply(at: Pick<KmsFixture, 'kms'>, text: string): Promise<string[]> {
  const { keys } = await parseSeed(text);
  const seeds = keys.map((key) => ({ ...key, account: ACCOUNT, region: REGION }));
  return await Promise.all(seeds.map((seed) => at.kms.seeder.seedKey(seed, newCall())));
}

test('creates every kind of key that local-kms seeds, once', async () => {
  await using hsms = await ClusterFixture.start(1);
  await using at = await KmsFixture.onHsms(hsms);
  expect(new Set(await apply(at, SEED))).toEqual(new Set(['made']));
  expect(new Set(await apply(at, SEED))).toEqual(new Set(['present']));
  const describe = async (KeyId: string): Promise<object> =>
    (await at.call('DescribeKey', { KeyId })).KeyMetadata;
  expect(await describe('alias/first')).toMatchObject({ KeyId: id(0), Description: '2030' });
  expect(await at.call('GetKeyRotationStatus', { KeyId: id(0) })).toMatchObject({
    KeyRotationEnabled: true,
    NextRotationDate: Date.UTC(2030, 0) / 1_000,
  });
  expect((await at.call('ListKeyRotations', { KeyId: id(0) })).Rotations).toHaveLength(1);
  expect(await describe('alias/empty')).toMatchObject({ KeyState: 'PendingImport' });

  const Message = Buffer.from('letter');
  const expected = createHmac('sha256', Buffer.from(DIGITS, 'hex')).update(Message).digest();
  const request = { KeyId: id(4), Message, MacAlgorithm: 'HMAC_SHA_256' };
  expect(Buffer.from((await at.call('GenerateMac', request)).Mac)).toEqual(expected);
  for (const [KeyId, { publicKey }] of [
    [id(5), rsa],
    [id(6), ecc],
  ] as const) {
    const { PublicKey } = await at.call('GetPublicKey', { KeyId });
    expect(Buffer.from(PublicKey)).toEqual(publicKey.export({ format: 'der', type: 'spki' }));
  }
});

test('the material of an EXTERNAL key counts as imported', async () => {
  await using at = await KmsFixture.open();
  await apply(at, SEED);
  const key = { KeyId: id(1) };
  expect((await at.call('DescribeKey', key)).KeyMetadata).toMatchObject({
    Description: '2030',
    Origin: 'EXTERNAL',
    ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
  });
  await at.call('Encrypt', { ...key, Plaintext: Buffer.from('letter') });
  await at.call('DeleteImportedKeyMaterial', key);
  expect((await at.call('DescribeKey', key)).KeyMetadata.KeyState).toBe('PendingImport');
});

test('a rotation date in the past is due at once', async () => {
  await using at = await KmsFixture.open();
  await apply(at, SEED);
  await at.kms.jobs.run();
  expect((await at.call('ListKeyRotations', { KeyId: id(3) })).Rotations).toMatchObject([
    { RotationType: 'AUTOMATIC' },
  ]);
});

test('reads the old format, in which Keys is a list, and JSON', async () => {
  const Keys = [{ Metadata: { KeyId: id(0) }, BackingKeys: [HEX] }];
  const { keys } = await parseSeed(JSON.stringify({ Keys, Aliases: null }));
  expect(keys).toMatchObject([{ id: id(0), materials: [Buffer.from(HEX, 'hex')] }]);
});

test('reads the format of version 4, and aliases whose targets are ARNs', async () => {
  const { keys } = await parseSeed(`
Version: 2
Keys:
  - { KeyId: ${id(0)}, Material: { BackingKeys: [${DIGITS}] } }
  - KeyId: ${id(1)}
    Metadata: { KeySpec: HMAC_256, KeyUsage: GENERATE_VERIFY_MAC }
    Material: { BackingKeys: [${HEX}] }
  - KeyId: ${id(2)}
    Metadata: { KeySpec: ECC_SECG_P256K1, KeyUsage: SIGN_VERIFY }
    Material: { PrivateKeyPem: ${ECC_PEM} }
Aliases: [{ AliasName: alias/a, TargetKeyId: 'arn:aws:kms:${REGION}:${ACCOUNT}:key/${id(0)}' }]`);
  expect(keys).toMatchObject([
    { id: id(0), aliases: ['alias/a'], materials: [Buffer.from(DIGITS, 'hex')] },
    { params: { KeySpec: 'HMAC_256' } },
    { params: { KeySpec: 'ECC_SECG_P256K1' } },
  ]);
});

test.each(
  [
    [`[${HEX}, ${DIGITS}]`, `[${HEX}, ${HEX}]`, 'Aes[0].BackingKeys: has a duplicate'],
    [`[${HEX}, ${DIGITS}]`, `[${HEX}AB]`, 'Aes[0].BackingKeys[0]: must be 32 bytes'],
    [`[${HEX}, ${DIGITS}]`, '', 'Aes[0].BackingKeys: must list at least one key'],
    [`BackingKeys: [${HEX}]`, `BackingKeys: [${HEX}, ${DIGITS}]`, 'Aes[1].BackingKeys: '],
    ['2030-01-01T01:00:00+01:00', '1/2/2030', 'Aes[0].NextKeyRotation: must be a date'],
    ['Description', 'Descripton', 'Aes[0].Metadata.Descripton: is unknown'],
    [`KeyId: ${id(0)}`, 'KeyId: my/key', 'Aes[0].Metadata.KeyId: must be at most 64'],
    [id(3), id(2), `Keys: has the key ${id(2)} twice`],
    ['HMAC_256', 'RSA_2048', 'Hmac[0].Metadata.KeySpec: does not fit its section'],
    [RSA_PEM, ECC_PEM, 'Rsa[0].PrivateKeyPem: must be an unencrypted private key that fits'],
    ['SIGN_VERIFY', 'ENCRYPT_DECRYPT', 'Keys.Asymmetric.Ecc[0]: KeyUsage ENCRYPT_DECRYPT'],
    [`TargetKeyId: ${id(2)}`, `TargetKeyId: ${id(9)}`, 'Aliases[1].TargetKeyId: must be the id'],
    ['alias/empty', 'alias/first', 'Aliases[1].AliasName: is a duplicate alias'],
  ].map(([good = '', bad = '', message = '']) => [message, good, bad]),
)('refuses: %s', async (message, good, bad) => {
  const refusal = await parseSeed(SEED.replace(good, bad)).catch(String);
  expect(refusal).toContain(message);
  expect(refusal).not.toContain('ABABABAB');
});

import { createHmac, generateKeyPairSync, randomBytes } from 'node:crypto';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { VaultDirectory } from '../../../../src/core/vault.js';
import { ID_TAG, MATERIAL_TAG } from '../../../../src/aws/kms/formats/custom-tags.js';
import { ClusterFixture } from '../../../support/cluster/cluster-fixture.js';
import { rsaPair } from '../../../support/cryptography/rsa-pair.js';
import {
  ALICE,
  inRegion,
  KmsFixture,
  OTHER_ROOT,
  ROOT,
  text,
} from '../../../support/kms/kms-fixture.js';

const ID = '00000000-0000-0000-0000-000000000001';
const MULTI_REGION_ID = `mrk-${'1'.repeat(32)}`;
const withId = (TagValue = ID): object => ({ TagKey: ID_TAG, TagValue });
const withMaterial = (bytes: Buffer): object => ({
  TagKey: MATERIAL_TAG,
  TagValue: bytes.toString('base64'),
});

let at: KmsFixture;
beforeEach(async () => {
  at = await KmsFixture.open();
});
afterEach(() => at[Symbol.asyncDispose]());

describe('the tag _custom_id_', () => {
  test.each([
    [ID, {}],
    [ID, { Origin: 'EXTERNAL' }],
    [MULTI_REGION_ID, { MultiRegion: true }],
  ])('fixes the id %s of a key with %j, in all accounts and regions', async (KeyId, params) => {
    const request = { ...params, Tags: [withId(` ${KeyId}\n`)] };
    expect(await at.createKey(request)).toMatchObject({ KeyId });
    expect((await at.call('ListResourceTags', { KeyId })).Tags).toEqual(request.Tags);
    for (const caller of [ROOT, inRegion(ROOT, 'us-west-2'), OTHER_ROOT]) {
      expect(await at.refused('CreateKey', request, caller)).toMatch(/^AlreadyExistsException/);
    }
    expect(await at.refused('CreateKey', request, ALICE)).toMatch(/^AccessDeniedException/);
  });

  test('goes to only one of several concurrent requests', async () => {
    const creations = [ROOT, ROOT, OTHER_ROOT].map((who) =>
      at.createKey({ Tags: [withId()] }, who),
    );
    const results = await Promise.allSettled(creations);
    expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
  });

  test.each([
    ['my-key', false, 'a UUID in lower case'],
    [MULTI_REGION_ID, false, 'a UUID in lower case'],
    [ID, true, 'mrk- and 32 hex digits'],
  ])('refuses %s with MultiRegion %s', async (id, MultiRegion, what) => {
    expect(await at.refused('CreateKey', { MultiRegion, Tags: [withId(id)] })).toContain(what);
  });
});

describe('the tag _custom_key_material_', () => {
  test.each([16, 24, 32])('with %i bytes lets another installation decrypt', async (length) => {
    const Tags = [withId(), withMaterial(randomBytes(length))];
    await using other = await KmsFixture.open();
    await Promise.all([at.createKey({ Tags }), other.createKey({ Tags })]);
    const Plaintext = Buffer.from('letter');
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId: ID, Plaintext });
    expect(text((await other.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('letter');
  });

  test('appears in no tag, error or audit record', async () => {
    const secret = Buffer.alloc(32, 'secret');
    const tag = withMaterial(secret);
    const Tags = [tag];
    const { KeyId } = await at.createKey({ Tags });
    expect((await at.call('ListResourceTags', { KeyId })).Tags).toEqual([]);
    const long = withMaterial(Buffer.concat([secret, Buffer.alloc(300)]));
    const refusals = [
      await at.refused('CreateKey', { Tags }, ALICE),
      await at.refused('CreateKey', { Tags: [long] }),
      await at.refused('CreateKey', { Tags: [tag, tag] }),
      await at.refused('CreateKey', { Tags: [tag, { TagKey: '' }] }),
      await at.refused('CreateKey', { Tags: [{ TagKey: MATERIAL_TAG, TagValue: '!' }] }),
      await at.refused('CreateKey', { Tags, KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' }),
      await at.refused('TagResource', { KeyId, Tags }),
      await at.refused('ReplicateKey', { KeyId, ReplicaRegion: 'us-west-2', Tags }),
    ];
    expect(
      refusals.map((one) => one.replace(`TagException: The tag ${MATERIAL_TAG} `, '')),
    ).toEqual([
      expect.stringMatching(/^AccessDeniedException/),
      'must have 16, 24 or 32 bytes, but has 332.',
      'TagException: Duplicate tag keys',
      expect.stringMatching(/^ValidationException/),
      'must be base64, and not empty.',
      expect.stringMatching(/^must be a private key of spec RSA_2048: /),
      'is only valid for CreateKey.',
      'is only valid for CreateKey.',
    ]);
    const shown = JSON.stringify([refusals, await at.auditLines()]);
    expect(shown).not.toContain(secret.toString('base64').slice(0, 16));
  });
});

describe('the tag _custom_key_material_, on an HSM,', () => {
  let hsms: ClusterFixture;
  let real: KmsFixture<VaultDirectory>;
  beforeAll(async () => {
    hsms = await ClusterFixture.start(1);
    real = await KmsFixture.onHsms(hsms);
  });
  afterAll(async () => {
    await real[Symbol.asyncDispose]();
    await hsms[Symbol.asyncDispose]();
  });

  test.each([224, 256, 384, 512])('gives the MACs of HMAC_%i for any length', async (bits) => {
    for (const length of [1, 24, 64, 65, 128, 129]) {
      const [secret, Message] = [randomBytes(length), Buffer.from('letter')];
      const kind = { KeySpec: `HMAC_${bits}`, KeyUsage: 'GENERATE_VERIFY_MAC' };
      const { KeyId } = await real.createKey({ ...kind, Tags: [withMaterial(secret)] });
      const expected = createHmac(`sha${bits}`, secret).update(Message).digest();
      const MacAlgorithm = `HMAC_SHA_${bits}`;
      const { Mac } = await real.call('GenerateMac', { KeyId, Message, MacAlgorithm });
      expect(Buffer.from(Mac)).toEqual(expected);
    }
  });

  test('counts as imported with the origin EXTERNAL', async () => {
    const created = await real.createKey({
      Origin: 'EXTERNAL',
      Tags: [withMaterial(randomBytes(32))],
    });
    const { KeyId } = created;
    expect(created).toMatchObject({
      KeyState: 'Enabled',
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    });
    const request = { KeyId, Plaintext: Buffer.from('letter') };
    expect(await real.call('Encrypt', request)).toHaveProperty('CiphertextBlob');
    await real.call('DeleteImportedKeyMaterial', { KeyId });
    expect(await real.refused('Encrypt', request)).toMatch(/^KMSInvalidStateException/);
  });

  const curve = (namedCurve: string) => () => generateKeyPairSync('ec', { namedCurve });
  test.each([
    ['RSA_2048', 'pkcs8', () => rsaPair()],
    ['ECC_NIST_P256', 'pkcs8', curve('P-256')],
    ['ECC_NIST_P384', 'sec1', curve('P-384')],
    ['ECC_NIST_P521', 'pkcs8', curve('P-521')],
    ['ECC_SECG_P256K1', 'sec1', curve('secp256k1')],
    ['ECC_NIST_EDWARDS25519', 'pkcs8', () => generateKeyPairSync('ed25519')],
  ] as const)('takes a private key of spec %s in %s', async (KeySpec, type, generate) => {
    const { privateKey, publicKey } = generate();
    const Tags = [withMaterial(privateKey.export({ format: 'der', type }))];
    const { KeyId } = await real.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY', Tags });
    const { PublicKey } = await real.call('GetPublicKey', { KeyId });
    expect(Buffer.from(PublicKey)).toEqual(publicKey.export({ format: 'der', type: 'spki' }));
  });
});

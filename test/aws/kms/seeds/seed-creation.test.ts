import { createHash, createHmac, generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { rewritePolicy } from '../../../../src/aws/kms/formats/policy-text.js';
import type { KmsKeyId } from '../../../../src/core/ids.js';
import {
  importedMaterialId,
  importedPairId,
} from '../../../../src/core/cryptography/material-ids.js';
import type { KeySeed } from '../../../../src/aws/kms/seeds/key-seed.js';
import {
  ACCOUNT,
  ALICE,
  makeCaller,
  allow,
  KmsFixture,
  newCall,
  OTHER_ACCOUNT,
  makePolicy,
  REGION,
  text,
} from '../../../support/kms/kms-fixture.js';

const ID = '1234abcd-12ab-34cd-56ef-1234567890ab' as KmsKeyId;
const ARN = `arn:aws:kms:${REGION}:${ACCOUNT}:key/${ID}`;
const BOB = makeCaller(`arn:aws:iam::${ACCOUNT}:user/bob`);
const OLD = Buffer.alloc(32, 'old');
const NEW = Buffer.alloc(32, 'new');
/** returns a new buffer each time, because Encrypt wipes its input */
const plaintext = (): Buffer => Buffer.from('a letter');

const makeSeed = (changes: Partial<KeySeed> = {}): KeySeed => ({
  id: ID,
  account: ACCOUNT,
  region: REGION,
  materials: [NEW],
  isEnabled: true,
  aliases: [],
  grants: [],
  params: {},
  ...changes,
});

/** @returns the error as `code: message` */
async function refusal(at: KmsFixture, seed: KeySeed): Promise<string> {
  const outcome = await at.kms.seeder.seedKey(seed, newCall()).catch((error: unknown) => error);
  const { code, message } = outcome as { code?: string; message: string };
  return `${code ?? 'no code'}: ${message}`;
}

describe('a seeded key', () => {
  test('has its id and everything in the seed from the start', async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(allow(ALICE.principal.arn));
    const params = { Description: 'letters', Policy, Tags: [{ TagKey: 'team', TagValue: 'post' }] };
    const aliases = ['alias/letters', 'alias/post'];
    const seed = makeSeed({ params, aliases, isEnabled: false });
    expect(await at.kms.seeder.seedKey(seed, newCall())).toBe('made');
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: ID }, ALICE);
    expect(KeyMetadata).toMatchObject({
      Arn: ARN,
      CreationDate: 1_800_000_000.123,
      Description: 'letters',
      KeyState: 'Disabled',
      Origin: 'AWS_KMS',
    });
    expect((await at.call('GetKeyPolicy', { KeyId: ID }, ALICE)).Policy).toBe(
      rewritePolicy(Policy),
    );
    const { Aliases } = await at.call('ListAliases', { KeyId: ID });
    expect(Aliases.map(({ AliasName, TargetKeyId }) => [AliasName, TargetKeyId])).toEqual([
      ['alias/letters', ID],
      ['alias/post', ID],
    ]);
    expect(at.vault.states()).toEqual(['live']);
  });

  test('gets material from the vault if the seed has none', async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey(makeSeed({ materials: [] }), newCall());
    expect(at.vault.asked).toEqual(['createKey']);
    await at.call('Encrypt', { KeyId: ID, Plaintext: plaintext() });
  });

  test('decrypts ciphertexts of another installation', async () => {
    await using one = await KmsFixture.open();
    await using other = await KmsFixture.open();
    const EncryptionContext = { to: 'carol' };
    for (const at of [one, other]) await at.kms.seeder.seedKey(makeSeed(), newCall());
    const given = { KeyId: ID, Plaintext: plaintext(), EncryptionContext };
    const { CiphertextBlob } = await one.call('Encrypt', given);
    const opened = await other.call('Decrypt', { CiphertextBlob, EncryptionContext });
    expect(text(opened.Plaintext)).toBe('a letter');
    expect(opened.KeyId).toBe(ARN);
    const [, foreign] = [await other.createKey(), { CiphertextBlob, EncryptionContext: {} }];
    expect(await other.refused('Decrypt', foreign)).toBe('InvalidCiphertextException: ');
  });

  test('has previous materials, which decrypt their ciphertexts', async () => {
    await using before = await KmsFixture.open();
    await using at = await KmsFixture.open();
    await before.kms.seeder.seedKey(makeSeed({ materials: [OLD] }), newCall());
    const { CiphertextBlob } = await before.call('Encrypt', { KeyId: ID, Plaintext: plaintext() });
    await at.kms.seeder.seedKey(makeSeed({ materials: [OLD, NEW] }), newCall());
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('a letter');
    const { Rotations } = await at.call('ListKeyRotations', {
      KeyId: ID,
      IncludeKeyMaterial: 'ALL_KEY_MATERIAL',
    });
    expect(Rotations).toMatchObject([
      { KeyMaterialId: importedMaterialId(ID, OLD), KeyMaterialState: 'NON_CURRENT' },
      {
        KeyMaterialId: importedMaterialId(ID, NEW),
        KeyMaterialState: 'CURRENT',
        RotationType: 'ON_DEMAND',
        RotationDate: 1_800_000_000.123,
      },
    ]);
    expect(Rotations[0]).not.toHaveProperty('RotationDate');
  });

  test('rotates like any other, and previous materials count', async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey(makeSeed({ materials: [OLD, NEW] }), newCall());
    await at.call('RotateKeyOnDemand', { KeyId: ID });
    expect((await at.call('ListKeyRotations', { KeyId: ID })).Rotations).toHaveLength(2);
    expect(await at.kms.seeder.seedKey(makeSeed({ materials: [OLD, NEW] }), newCall())).toBe(
      'present',
    );
  });

  test('rotates automatically if the seed enables it', async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey(makeSeed({ rotationDays: 180 }), newCall());
    const status = await at.call('GetKeyRotationStatus', { KeyId: ID });
    expect(status).toMatchObject({
      KeyRotationEnabled: true,
      RotationPeriodInDays: 180,
      NextRotationDate: 1_800_000_000.123 + 180 * 86_400,
    });
  });

  test('has its grants, with the same ids each time', async () => {
    const grants: KeySeed['grants'] = [
      { grantee: BOB.principal.arn, operations: ['Decrypt'], constraints: {}, name: 'reader' },
      {
        grantee: BOB.principal.arn,
        operations: ['Encrypt'],
        constraints: { equals: [['to', 'carol']] },
      },
    ];
    const ids = new Set<string>();
    for (let home = 0; home < 2; home += 1) {
      await using at = await KmsFixture.open();
      await at.kms.seeder.seedKey(makeSeed({ grants }), newCall());
      const { Grants } = await at.call('ListGrants', { KeyId: ID });
      expect(Grants).toHaveLength(2);
      for (const { GrantId, IssuingAccount } of Grants) {
        ids.add(GrantId);
        expect(IssuingAccount).toBe(`arn:aws:iam::${ACCOUNT}:root`);
      }
      const given = { KeyId: ARN, Plaintext: plaintext() };
      const EncryptionContext = { to: 'carol' };
      await at.call('Encrypt', { ...given, EncryptionContext }, BOB);
      expect(await at.refused('Encrypt', given, BOB)).toContain('AccessDeniedException');
      const { CiphertextBlob } = await at.call('Encrypt', { ...given, Plaintext: plaintext() });
      expect(text((await at.call('Decrypt', { CiphertextBlob }, BOB)).Plaintext)).toBe('a letter');
    }
    expect(ids.size).toBe(2);
  });

  test("is audited once, as created by its account's root", async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey(makeSeed(), newCall());
    await at.kms.seeder.seedKey(makeSeed(), newCall());
    const lines = await at.auditLines();
    expect(lines).toMatchObject([
      {
        eventName: 'CreateKey',
        userIdentity: { arn: `arn:aws:iam::${ACCOUNT}:root` },
        resources: [{ ARN }],
        responseElements: { keyMetadata: { arn: ARN } },
      },
    ]);
    expect(JSON.stringify(lines)).toContain('"seed"');
    const said = JSON.stringify(lines);
    for (const encoding of ['base64', 'hex', 'latin1'] as const) {
      expect(said).not.toContain(NEW.toString(encoding));
    }
  });
});

describe('a seeded multi-Region key', () => {
  const there = makeCaller(`arn:aws:iam::${ACCOUNT}:root`, 'eu-west-1');
  const primary = makeSeed({
    id: 'mrk-1234abcd12ab34cd56ef1234567890ab' as KmsKeyId,
    aliases: ['alias/letters'],
    // its policy does not let the root replicate it
    params: { MultiRegion: true, Policy: makePolicy(allow(ALICE.principal.arn)) },
  });
  const replica = { ...primary, region: 'eu-west-1', primaryRegion: REGION };
  const alice = { ...ALICE, region: 'eu-west-1' };

  test('has replicas that decrypt its ciphertexts', async () => {
    await using at = await KmsFixture.open();
    expect(await at.kms.seeder.seedKey(primary, newCall())).toBe('made');
    expect(await at.kms.seeder.seedKey(replica, newCall())).toBe('made');
    expect(await at.kms.seeder.seedKey(replica, newCall())).toBe('present');
    const KeyId = 'alias/letters';
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: plaintext() }, ALICE);
    const opened = await at.call('Decrypt', { CiphertextBlob, KeyId }, alice);
    expect(text(opened.Plaintext)).toBe('a letter');
    for (const caller of [ALICE, alice]) {
      const { KeyMetadata } = await at.call('DescribeKey', { KeyId }, caller);
      expect(KeyMetadata.MultiRegionConfiguration).toMatchObject({
        PrimaryKey: { Region: REGION },
        ReplicaKeys: [{ Region: 'eu-west-1' }],
      });
    }
  });

  test('gets a replica later, also after its primary key moved', async () => {
    await using at = await KmsFixture.open();
    const open = { ...primary, params: { MultiRegion: true } };
    await at.kms.seeder.seedKey(open, newCall());
    await at.kms.seeder.seedKey({ ...replica, params: open.params }, newCall());
    await at.call('UpdatePrimaryRegion', { KeyId: primary.id, PrimaryRegion: 'eu-west-1' });
    const third = { ...replica, params: open.params, region: 'us-east-1' };
    expect(await at.kms.seeder.seedKey(third, newCall())).toBe('made');
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: primary.id }, there);
    expect(KeyMetadata.MultiRegionConfiguration).toMatchObject({
      MultiRegionKeyType: 'PRIMARY',
      ReplicaKeys: [{ Region: REGION }, { Region: 'us-east-1' }],
    });
  });

  test('gets no replica while it is being deleted', async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey({ ...primary, params: { MultiRegion: true } }, newCall());
    await at.call('ScheduleKeyDeletion', { KeyId: primary.id });
    expect(await at.kms.seeder.seedKey(replica, newCall())).toBe('present');
    expect(await at.refused('DescribeKey', { KeyId: primary.id }, there)).toContain('NotFound');
  });
});

describe('an existing key', () => {
  test('is refused if the seed has different material', async () => {
    await using at = await KmsFixture.open();
    await at.kms.seeder.seedKey(makeSeed(), newCall());
    const reason = `KeyspanConfig: The key ${ID} exists with other key material (${ARN}).`;
    const blaming = (field: string): string =>
      `${reason} The field ${field} cannot follow the seed.`;
    expect(await refusal(at, makeSeed({ materials: [OLD] }))).toBe(blaming('material'));
    expect(await refusal(at, makeSeed({ materials: [NEW, OLD] }))).toBe(blaming('material'));
    expect(await refusal(at, makeSeed({ materials: [OLD, NEW] }))).toBe(blaming('materials'));
    expect(at.vault.keys.size).toBe(1);
  });

  test.each([{ account: OTHER_ACCOUNT }, { region: 'us-east-1' }])(
    'is refused in another account or region, because ids are unique per installation (%o)',
    async (place) => {
      await using at = await KmsFixture.open();
      await at.kms.seeder.seedKey(makeSeed(), newCall());
      const [field] = Object.keys(place);
      const expectedMessage = `KeyspanConfig: The key ${ID} exists in another ${field}.`;
      expect(await refusal(at, makeSeed(place))).toContain(expectedMessage);
    },
  );
});

describe('refusals of CreateKey and CreateAlias leave nothing behind', () => {
  test.each<[string, Partial<KeySeed>, string]>([
    ['a policy', { params: { Policy: '{' } }, 'MalformedPolicyDocumentException: '],
    [
      'tags',
      { params: { Tags: [{ TagKey: 'aws:a', TagValue: '' }] } },
      'TagException: Tags beginning with aws: are reserved',
    ],
    [
      'an alias reserved for AWS',
      { aliases: ['alias/aws/s3'] },
      'NotAuthorizedException: The alias name for a customer managed CMK cannot begin with ' +
        'alias/aws/.',
    ],
    [
      'an alias that is already in use',
      { aliases: ['alias/taken'] },
      `KeyspanConfig: The alias arn:aws:kms:${REGION}:${ACCOUNT}:alias/taken ` +
        'already refers to another key.',
    ],
  ])('%s', async (_what, changes, expectedMessage) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('CreateAlias', { AliasName: 'alias/taken', TargetKeyId: KeyId });
    expect(await refusal(at, makeSeed(changes))).toContain(expectedMessage);
    expect(await at.refused('DescribeKey', { KeyId: ID })).toContain('NotFoundException');
    expect(at.vault.states()).toEqual(['live']);
  });

  test('a vault that fails during the import abandons all materials', async () => {
    await using at = await KmsFixture.open();
    let asked = 0;
    at.vault.whileCreating = async () => {
      asked += 1;
      if (asked === 2) throw new Error('the second');
    };
    const outcome = await refusal(at, makeSeed({ materials: [OLD, NEW] }));
    expect(outcome).toContain('KMSInternalException');
    expect(at.vault.states()).toEqual(['abandoned']);
    expect(await at.refused('DescribeKey', { KeyId: ID })).toContain('NotFoundException');
  });
});

test('two daemons that seed one store concurrently create one key', async () => {
  await using at = await KmsFixture.open();
  await using other = await at.another();
  const seeds = [at.kms, other].map((kms) => kms.seeder.seedKey(makeSeed(), newCall()));
  expect((await Promise.all(seeds)).sort()).toEqual(['made', 'present']);
  expect([...at.vault.states()].sort()).toEqual(['abandoned', 'live']);
});

test('the material id of a key pair is derived from its public key, and differs between keys', () => {
  const { publicKey } = generateKeyPairSync('ed25519');
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const hash = createHash('sha256').update(`keyspan material v1\0${ID}`).update(spki);
  expect(importedPairId(ID, spki)).toBe(hash.digest('hex'));
  const other = '00000000-0000-4000-8000-000000000000' as KmsKeyId;
  expect(importedPairId(other, spki)).not.toBe(importedPairId(ID, spki));
});

test('the id of a material is an HMAC keyed with it, and differs between keys', () => {
  const expected = createHmac('sha256', NEW).update(`keyspan material v1\0${ID}`).digest('hex');
  expect(importedMaterialId(ID, NEW)).toBe(expected);
  const other = '00000000-0000-4000-8000-000000000000' as KmsKeyId;
  expect(importedMaterialId(other, NEW)).not.toBe(expected);
});

test('a seeded tag that AWS would refuse loads, allows other tags, and can be removed', async () => {
  await using at = await KmsFixture.open();
  const [seeded, added] = [
    { TagKey: 'R&D', TagValue: 'a,b' },
    { TagKey: 'team', TagValue: '' },
  ];
  await at.kms.seeder.seedKey(makeSeed({ params: { Tags: [seeded] } }), newCall());
  await at.call('TagResource', { KeyId: ID, Tags: [added] });
  expect((await at.call('ListResourceTags', { KeyId: ID })).Tags).toEqual([seeded, added]);
  await at.call('UntagResource', { KeyId: ID, TagKeys: ['R&D'] });
  expect((await at.call('ListResourceTags', { KeyId: ID })).Tags).toEqual([added]);
});

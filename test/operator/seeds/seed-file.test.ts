import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { LIMITS } from '../../../src/core/limits.js';
import { parseSeed, readSeed, type Seed } from '../../../src/operator/seeds/seed-file.js';
import { ed25519Pkcs8 } from '../../../src/hsm/token/keys/key-import.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const ID = '1234abcd-12ab-34cd-56ef-1234567890ab';
const MRK = `mrk-${'0'.repeat(32)}`;
const MATERIAL = Buffer.alloc(32, 'a secret');
const BASE64 = MATERIAL.toString('base64');
const HEX = MATERIAL.toString('hex');

const GRANT = { name: 'a', grantee: 'arn:aws:iam::111122223333:root', operations: ['Decrypt'] };
const NONE = { roots: [], policies: [], groups: [], users: [], roles: [], memberships: [] };
const seedWithKey = (fields: object): string => JSON.stringify({ keys: [{ id: ID, ...fields }] });
const first = async (text: string): Promise<Seed['keys'][number]> => {
  const [key] = (await parseSeed(text)).keys;
  return key ?? expect.unreachable();
};
const refusal = async (text: string): Promise<string> => {
  const outcome = await parseSeed(text).catch((error: unknown) => error);
  const { code, message } = outcome as { code?: string; message: string };
  expect(code).toBe('KeyspanConfig');
  return message;
};

describe('a seed can contain', () => {
  test('numbers in quotes, and aliases without their prefix', async () => {
    const { keys, buckets } = await parseSeed(`
keys: [{ account: 111122223333, rotation: '90', enabled: 'false', aliases: [letters] }]
buckets: [{ name: letters, kmsKey: letters }]`);
    expect(keys).toMatchObject([
      { account: '111122223333', rotationDays: 90, isEnabled: false, aliases: ['alias/letters'] },
    ]);
    expect(buckets).toMatchObject([{ kmsKey: 'alias/letters' }]);
  });

  test('keys without ids, which get the same ones in every release', async () => {
    const ids = async (keys: string): Promise<string[]> =>
      (await parseSeed(`keys: [${keys}]`)).keys.map(({ id }) => id);
    const [letters, one, another] = await ids('{ aliases: [letters] }, {}, {}');
    expect(letters).toBe('7a16f57d-1d95-4552-8c30-4dd3c339c28b');
    expect(another).not.toBe(one);
    const edited = '{}, { aliases: [alias/letters, post], description: new }';
    expect(await ids(edited)).toEqual([one, letters]);
    expect(await ids('{ replicas: [eu-west-1] }')).toEqual([expect.stringMatching(/^mrk-/)]);
  });

  test('a key with all fields, in YAML', async () => {
    const yaml = `
# for tests
keys:
  - id: ${ID}
    account: '111122223333'
    region: eu-west-1
    material: ${BASE64}
    materials: ['${'00'.repeat(32)}']
    description: letters
    enabled: false
    rotation: 90
    policy:
      Version: 2012-10-17
      Statement:
        - { Effect: Allow, Principal: '*', Action: 'kms:*', Resource: '*' }
    tags: { team: post, empty: '' }
    aliases: [alias/letters]
    grants:
      - name: reader
        grantee: arn:aws:iam::111122223333:user/bob
        operations: [Encrypt, Decrypt]
        encryptionContextSubset: { to: bob }
`;
    expect(await parseSeed(yaml)).toEqual({
      accounts: NONE,
      keys: [
        {
          id: ID,
          account: '111122223333',
          region: 'eu-west-1',
          materials: [Buffer.alloc(32), MATERIAL],
          isEnabled: false,
          lists: ['tags', 'aliases', 'grants'],
          rotationDays: 90,
          aliases: ['alias/letters'],
          grants: [
            {
              name: 'reader',
              grantee: 'arn:aws:iam::111122223333:user/bob',
              operations: ['Decrypt', 'Encrypt'],
              constraints: { subset: [['to', 'bob']] },
            },
          ],
          params: {
            Description: 'letters',
            Policy: JSON.stringify({
              Version: '2012-10-17',
              Statement: [{ Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' }],
            }),
            Tags: [
              { TagKey: 'team', TagValue: 'post' },
              { TagKey: 'empty', TagValue: '' },
            ],
          },
        },
      ],
    });
  });

  test('a key with only its id, in JSON', async () => {
    expect(await parseSeed(seedWithKey({}))).toEqual({
      accounts: NONE,
      keys: [{ id: ID, materials: [], aliases: [], grants: [], params: {} }],
    });
  });

  test.each([BASE64, HEX, HEX.toUpperCase()])('material as %s', async (material) => {
    const { materials } = await first(seedWithKey({ material }));
    expect(materials.map((one) => Buffer.from(one))).toEqual([MATERIAL]);
  });

  test('keys of other kinds, with or without their material', async () => {
    const secret = Buffer.alloc(64, 'a secret');
    const hmac = { keySpec: 'HMAC_512', keyUsage: 'GENERATE_VERIFY_MAC' };
    const { materials, params } = await first(
      seedWithKey({ ...hmac, material: secret.toString('base64') }),
    );
    expect(materials).toEqual([secret]);
    expect(params).toEqual({ KeySpec: 'HMAC_512', KeyUsage: 'GENERATE_VERIFY_MAC' });
    const rsa = { keySpec: 'RSA_2048', keyUsage: 'SIGN_VERIFY' };
    expect((await first(seedWithKey(rsa))).materials).toEqual([]);
  });

  test('a multi-Region key with its replicas', async () => {
    expect(await first(seedWithKey({ id: MRK, replicas: ['eu-west-1'] }))).toEqual({
      id: MRK,
      replicaRegions: ['eu-west-1'],
      lists: ['replicas'],
      materials: [],
      aliases: [],
      grants: [],
      params: { MultiRegion: true },
    });
  });

  test('a policy as a string, which is stored unchanged', async () => {
    const policy = '{ "Version":"2012-10-17", "Statement": [] , "Id": "x"}'.replace(
      '[]',
      '[{"Effect":"Allow","Principal":"*","Action":"kms:*","Resource":"*"}]',
    );
    expect((await first(seedWithKey({ policy }))).params.Policy).toBe(policy);
  });

  test.each(['', '{}', '# nothing\n', 'keys: []', '{ keys: [] }'])('nothing: %j', async (text) => {
    expect(await parseSeed(text)).toEqual({ accounts: NONE, keys: [] });
  });

  test('the example in the documentation', async () => {
    const page = readFileSync(packageFile('docs/reference/seeds.md'), 'utf8');
    const example = /```yaml\n([^]*?)```/.exec(page)?.[1] ?? '';
    const { accounts, keys } = await parseSeed(example);
    const { roots, policies, groups, users, roles } = accounts;
    for (const kind of [roots, policies, groups, users, roles]) expect(kind).toHaveLength(1);
    const bytes = Buffer.from([...Array(32).keys()]);
    expect(keys).toMatchObject([
      { id: ID, materials: [bytes] },
      { materials: [ed25519Pkcs8(bytes)], aliases: ['alias/release'] },
    ]);
  });

  test('YAML anchors and aliases', async () => {
    const keys = Array.from({ length: 300 }, (_, at) => {
      const id = `00000000-0000-4000-8000-${String(at).padStart(12, '0')}`;
      return `  - { id: ${id}, tags: *common }`;
    });
    const [one, ...others] = keys;
    const text = ['keys:', one?.replace('*common', '&common { team: post }'), ...others].join('\n');
    expect((await parseSeed(text)).keys).toHaveLength(300);
  });

  test('common fields that are merged into each key', async () => {
    const text = `
x-letters: &letters { rotation: 90, tags: { team: post } }
accounts:
keys:
  - <<: *letters
    id: ${ID}
    material: |
      ${BASE64}
  - { <<: *letters, id: ${ID.replace('ab', 'ac')}, rotation: 365 }
`;
    const { keys } = await parseSeed(text);
    expect(keys.map(({ rotationDays }) => rotationDays)).toEqual([90, 365]);
    expect(keys[0]?.materials).toHaveLength(1);
  });
});

describe('errors name the location and the problem', () => {
  const none = 'id, account, region, replicas, keySpec, keyUsage, material, materials, description';
  test.each<[object, string]>([
    [{ id: 'my-key' }, 'keys[0].id: must be a UUID in lower case'],
    [{ id: ID.toUpperCase() }, 'keys[0].id: must be a UUID in lower case'],
    [{ id: `mrk-${'0'.repeat(31)}` }, 'keys[0].id: must be a UUID in lower case, or mrk- and 32'],
    [{ replicas: ['eu-west-1'] }, 'keys[0].replicas: is only for multi-Region keys'],
    [{ id: MRK, replicas: ['nowhere'] }, 'keys[0].replicas[0]: must be a region'],
    [
      { id: MRK, region: 'eu-west-1', replicas: ['eu-west-1'] },
      'keys[0].replicas: has a duplicate',
    ],
    [{ account: 11122223333 }, 'keys[0].account: must be twelve digits, in quotes'],
    [{ region: 'nowhere' }, 'keys[0].region: must be a region'],
    [{ material: 'short' }, 'keys[0].material: must be 32 bytes in base64 or hex'],
    [{ material: HEX.slice(2) }, 'keys[0].material: must be 32 bytes in base64 or hex'],
    [{ material: 7 }, 'keys[0].material: must be 32 bytes in base64 or hex, in quotes'],
    [
      { material: HEX, materials: [BASE64.replace('=', '')] },
      'keys[0].materials[0]: must be 32 bytes in base64 or hex',
    ],
    [{ keySpec: 'RSA' }, 'keys[0].keySpec: must be one of SYMMETRIC_DEFAULT, RSA_2048'],
    [{ keySpec: 'RSA_2048' }, 'keys[0]: You must specify a KeyUsage value for all KMS keys'],
    [{ keySpec: 'SM2', keyUsage: 'SIGN_VERIFY' }, 'keys[0]: KeySpec SM2 is not supported'],
    [
      { keySpec: 'HMAC_256', keyUsage: 'SIGN_VERIFY' },
      'keys[0]: KeyUsage SIGN_VERIFY is not compatible with KeySpec HMAC_256',
    ],
    [
      { keySpec: 'ECC_NIST_P256', keyUsage: 'SIGN_VERIFY', material: HEX },
      'keys[0].material: must be an unencrypted private key of spec ECC_NIST_P256',
    ],
    [
      { keySpec: 'HMAC_512', keyUsage: 'GENERATE_VERIFY_MAC', material: HEX },
      'keys[0].material: must be 64 to 128 bytes in base64 or hex',
    ],
    [
      { keySpec: 'HMAC_256', keyUsage: 'GENERATE_VERIFY_MAC', material: HEX, rotation: 90 },
      'keys[0].rotation: is only for keys of spec SYMMETRIC_DEFAULT',
    ],
    [
      { materials: [HEX] },
      'keys[0].material: is missing: `materials` lists only the previous materials',
    ],
    [{ material: HEX, materials: [BASE64] }, 'keys[0].materials: has a duplicate'],
    [{ materail: HEX }, 'keys[0].materail: is unknown; did you mean material?'],
    [{ colour: HEX }, `keys[0].colour: is unknown; valid fields are ${none}`],
    [{ enabled: 'yes' }, 'keys[0].enabled: must be true or false'],
    [{ rotation: 89 }, 'keys[0].rotation: must be a whole number from 90 to 2560'],
    [{ policy: '{' }, 'keys[0].policy: the policy is not valid JSON: line 1'],
    [{ policy: 7 }, 'keys[0].policy: The policy '],
    [
      { tags: { team: 7 } },
      'keys[0].tags.team: must be a string: numbers, true and false need quotes',
    ],
    [{ tags: { 'aws:team': '' } }, 'keys[0].tags.aws:team: is not a valid tag key'],
    [{ tags: ['team'] }, 'keys[0].tags: must be an object'],
    [
      { aliases: ['Alias/letters'] },
      'keys[0].aliases[0]: must be alias/ followed by letters, digits',
    ],
    [
      { aliases: ['alias/a', 'alias/aws/s3'] },
      'keys[0].aliases[1]: must be alias/ followed by letters',
    ],
    [{ grants: [{ operations: ['Decrypt'] }] }, 'keys[0].grants[0].grantee: is missing'],
    [
      { grants: [{ grantee: 'bob', operations: ['Decrypt'] }] },
      'keys[0].grants[0]: ARN does not refer to a valid principal: bob',
    ],
    [
      { grants: [{ grantee: 'arn:aws:iam::111122223333:root', operations: ['Sing'] }] },
      'keys[0].grants[0].operations[0]: must be one of ',
    ],
    [
      {
        grants: Array.from({ length: 63 }, () => ({
          grantee: 'arn:aws:iam::111122223333:root',
          operations: ['Decrypt'],
        })),
      },
      'keys[0]: has too many materials, aliases and grants for one commit',
    ],
    [{ aliases: ['alias/a', 'alias/a'] }, 'keys[0].aliases: has a duplicate'],
    [{ grants: [GRANT, GRANT] }, 'keys[0].grants: has a duplicate'],
  ])('%j', async (fields, expected) => {
    expect(await refusal(seedWithKey(fields))).toContain(expected);
  });

  test.each<[string, string]>([
    ['[]', 'it must be an object'],
    ['text', 'it must be an object'],
    ['kyes: []', 'kyes: is unknown; did you mean keys?'],
    ['tokens: [{ label: a, pin: abcd, so_pin: x }]', 'so_pin: is unknown; did you mean soPin?'],
    [
      'keys: [{ aliases: [a] }, { aliases: [alias/a] }]',
      'keys[1].aliases[0]: is a duplicate alias',
    ],
    ['keys: {}', `keys: must be a list of 0 to ${LIMITS.seed_keys_max} items`],
    ['```yaml\nkeys: []\n```', 'this is Markdown'],
    ['keys: [7]', 'keys[0]: must be an object'],
    [`keys: [{ id: ${ID} }, { id: ${ID} }]`, 'keys[1].id: is a duplicate key id'],
    [
      `keys: [{ id: ${ID}, aliases: [alias/a] }, { id: 9${ID.slice(1)}, aliases: [alias/a] }]`,
      'keys[1].aliases[0]: is a duplicate alias',
    ],
    ['keys: []\nkeys: []', 'line 2, column 1: this name is already used in the object'],
    ['keys: []\n---\nkeys: []', 'line 2, column 1: only one document is allowed'],
    ['keys:\n\t- id: x', 'line 2, column 1: indented with a tab'],
    ['keys:\n  -\u00a0id: x\n    y: z', 'a no-break space, where'],
    ["accounts:\n  '111122223333':\n    organization:\u00a0o-a1", 'line 3, column 18: a no-break'],
    ['# a:\u00a0b\nkeys:\n  -\u00a0id: x', 'line 3, column 4: a no-break'],
    ['keys:\n\u00a0 - id: x', 'line 2, column 1: a no-break'],
    ['keys: [{ aliases: [a,\u00a0b] }]', 'line 1, column 22: a no-break'],
    ['keys:\n  - enabled: true\u00a0', 'line 2, column 18: a no-break'],
    ['{"keys": [],\n "keys": []}', 'line 2, column 2: this name is already used in the object'],
    ['{"keys": [{"id": 1]}', 'line 1, column 19: a comma is missing'],
  ])('%s', async (text, expected) => {
    expect(await refusal(text)).toContain(expected);
  });

  test.each<[string, string]>([
    [`keys:\n  - material: "${HEX}\n`, 'line 3, column 1: it is neither JSON nor YAML'],
    [`{"keys": [{"material": "${HEX}" "id": 1}]}`, 'line 1, column '],
    [`keys: [*${HEX}]`, 'line 1, column 8: no earlier anchor has the name of this alias'],
    [`keys:\n  - &${HEX} [*${HEX}]`, 'this alias is inside its own anchor'],
    [`keys: [{ id: ${ID}, material: "${HEX}x" }]`, 'keys[0].material: must be 32 bytes'],
    [`keys: [{ id: "${HEX}" }]`, 'keys[0].id: must be a UUID'],
    [`keys: [{ id: ${ID}, enabled: "${HEX}" }]`, 'keys[0].enabled: must be true or false'],
  ])('and never quote values: %s', async (text, expected) => {
    const actual = await refusal(text);
    expect(actual).toContain(expected);
    expect(actual).not.toContain(HEX);
  });

  test('too many levels', async () => {
    const deep = 100_000;
    expect(await refusal('{"keys": '.padEnd(deep, '['))).toContain('nested more than 64 deep');
    expect(await refusal('keys: '.padEnd(deep, '['))).toMatch(/: too many levels$/);
    expect(await refusal('- '.repeat(deep))).toBe('line 1, column 132: too many levels');
  });

  test('exponential YAML aliases', async () => {
    const levels = Array.from({ length: 9 }, (_, at) => {
      const names = Array.from({ length: 9 }, () => `*a${at}`).join(', ');
      return `a${at + 1}: &a${at + 1} [${names}]`;
    });
    const text = ['a0: &a0 [x]', ...levels].join('\n');
    expect(await refusal(text)).toMatch(/^line 8, .*aliases written out, it exceeds/);
  });
});

describe('a file', () => {
  const written = (content: string | Buffer): string => {
    const path = join(temporaryDirectory(), 'seed.yaml');
    writeFileSync(path, content);
    return path;
  };

  test('is read', async () => {
    expect((await readSeed(written(seedWithKey({})))).keys).toHaveLength(1);
  });

  test('that cannot be read is named', async () => {
    const path = join(temporaryDirectory(), 'absent.yaml');
    const code = 'KeyspanConfig';
    await expect(readSeed(path)).rejects.toMatchObject({
      code,
      message: expect.stringContaining(`The seed ${path} cannot be used: `) as string,
    });
    const wrong = written('keys: 7');
    await expect(readSeed(wrong)).rejects.toMatchObject({
      code,
      message: `The seed ${wrong} cannot be used: keys: must be a list of 0 to 10000 items`,
    });
  });

  test.each([
    ['UTF-8 with a byte order mark', Buffer.from(`\ufeff# für\n${seedWithKey({})}`)],
    ['text with CR line endings', Buffer.from(`# für\rkeys:\r  - id: ${ID}\r`)],
    ['UTF-16', Buffer.from(`\ufeff${seedWithKey({ description: 'Köln' })}`, 'utf16le')],
  ])('in %s is read', async (_, bytes) => {
    expect((await readSeed(written(bytes))).keys).toHaveLength(1);
  });

  test('in a legacy code page is refused, with the location', async () => {
    const path = written(Buffer.from('# a\nkeys:\n  - { description: Köln }\n', 'latin1'));
    await expect(readSeed(path)).rejects.toMatchObject({
      code: 'KeyspanConfig',
      message: expect.stringContaining(`${path} cannot be used: line 3 is not UTF-8`) as string,
    });
  });

  test('that is too large is refused', async () => {
    const path = written(Buffer.alloc(LIMITS.seed_file_max_bytes + 1, ' '));
    await expect(readSeed(path)).rejects.toMatchObject({
      message: expect.stringContaining('it has more than ') as string,
    });
  });
});

test('a JSON error in a policy names its line', async () => {
  expect(await refusal(seedWithKey({ policy: '{\n"Statement": [],\n}' }))).toContain(
    'line 3, column 1',
  );
});

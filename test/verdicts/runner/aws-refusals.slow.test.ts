// @module-tag long
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { encryptWith, LIST_KEYS, runScript, seedRole } from '../../support/aws/role-project.js';
import { curlKms } from '../../support/faults/curl-kms.js';

test('a failed run explains denials and unknown keys, each once', async () => {
  const keys = [
    { aliases: ['theirs'], account: '444455556666' },
    { aliases: ['far'], region: 'eu-west-1' },
  ];
  const id = '1234abcd-12ab-34cd-56ef-1234567890ab';
  const unknown = [
    'alias/none',
    'alias/theirs',
    'alias/far',
    `arn:aws:kms:us-east-1:444455556666:key/${id}`,
  ];
  const script = [LIST_KEYS, LIST_KEYS, ...unknown.map(encryptWith)].join(' || ');
  const { code, stderr } = await runScript('run --as role/app', { ...seedRole(), keys }, script);
  expect(code).toBe(22);
  expect(stderr.split('{"Effect":"Allow","Action":"kms:ListKeys","Resource":"*"}')).toHaveLength(2);
  expect(stderr).toContain('keys:\n        - { aliases: ["alias/none"] }');
  expect(stderr).toMatch(/alias\/theirs .*\n +It is in another account.*:444455556666:key\//);
  expect(stderr).toMatch(/alias\/far .*\n +It is in the region eu-west-1/);
  expect(stderr).toContain(`- { id: ${id}, account: '444455556666' }`);
});

test('the suggested seed has keys that can do what was asked', async () => {
  const requests = [
    ['Sign', { KeyId: 'alias/ec', Message: 'AA==', SigningAlgorithm: 'ECDSA_SHA_384' }],
    ['Sign', { KeyId: 'alias/rsa', Message: 'AA==', SigningAlgorithm: 'RSASSA_PSS_SHA_256' }],
    ['GenerateMac', { KeyId: 'alias/mac', Message: 'AA==', MacAlgorithm: 'HMAC_SHA_512' }],
    ['Encrypt', { KeyId: 'alias/e', Plaintext: 'AA==', EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' }],
    ['GetPublicKey', { KeyId: 'alias/public' }],
  ] as const;
  const calls = requests.map(([action, params]) => curlKms(action, JSON.stringify(params)));
  const { stderr } = await runScript('run', seedRole(), calls.join(' || '));
  const keys: unknown = parse(stderr.match(/- \{ aliases.*/g)?.join('\n') ?? '');
  expect(await runScript('run', { keys }, calls.join(' && '))).toMatchObject({ code: 0 });
});

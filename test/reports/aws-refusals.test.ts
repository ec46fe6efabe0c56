import { expect, test } from 'vitest';
import { encryptWith, LIST_KEYS, runScript, seedRole } from '../support/aws/role-project.js';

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

// Whatever a report suggests for a seed must load.
import { expect, test } from 'vitest';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { encryptWith, runScript } from '../../support/aws/role-project.js';
import { curlKms } from '../../support/faults/curl-kms.js';

test('no key is suggested for a name that KMS cannot have', async () => {
  const arn = 'arn:aws:kms:us-east-1:444455556666';
  const names = [
    'alias/my.key',
    `alias/${'a'.repeat(251)}`,
    `${arn}:key/1234ABCD-12AB-34CD-56EF-1234567890AB`,
    `${arn}:key/a,b`,
    'alias/valid',
  ];
  const { stderr } = await runScript('run', {}, names.map(encryptWith).join(' || '));
  expect(stderr.match(/- \{.*/g)).toEqual(['- { aliases: ["alias/valid"] }']);
  expect(stderr).toMatch(/alias\/my\.key .*\n +No alias can have this name/);
});

test('no role is suggested with a path that a seed cannot have', async () => {
  const script = ['a//b/one', `${'p'.repeat(511)}/two`, 'a"#}/three'].map((name) => {
    const Principal = { AWS: ['*', `arn:aws:iam::111122223333:role/${name}`] };
    const Statement = [{ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' }];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    return curlKms('CreateKey', JSON.stringify({ Policy }));
  });
  const { stderr } = await runScript('check --all --account 111122223333', {}, script.join('; '));
  const seeds = stderr.match(/(?<=--seed: ).*/g) ?? [];
  for (const seed of seeds) await parseSeed(seed);
  expect(seeds).toEqual([expect.stringContaining('three')]);
});

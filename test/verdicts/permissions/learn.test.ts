import { expect, test } from 'vitest';
import { encryptWith, runScript, seedRole } from '../../support/aws/role-project.js';

test('the policy has what an inner run used, and nothing of the set-up', async () => {
  const script = `keyspan key create --alias orders
keyspan run --as role/app -- bash <<'END'
${encryptWith('alias/orders')}
END`;
  const { code, stdout, stderr } = await runScript('permissions', seedRole(), script);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining('The command used:\n  1  kms:Encrypt\n'),
  ]);
  expect(stderr).toContain('runs this as role/keyspan-permissions, and not as role/app');
  expect(JSON.parse(stdout).Statement).toEqual([
    {
      Effect: 'Allow',
      Action: ['kms:Encrypt'],
      Resource: 'arn:aws:kms:us-east-1:123456789012:key/*',
      Condition: { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/orders' } },
    },
  ]);
});

import { KMS } from '@aws-sdk/client-kms';
import { existsSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';

async function meet(name, other, point) {
  writeFileSync(`${name}.${point}`, '');
  await expect.poll(() => existsSync(`${other}.${point}`), { timeout: 50_000 }).toBe(true);
}

/** While the other worker's test runs, it causes a finding of a check and then fails. */
export function declareParallelTest(name, other) {
  test(`${name} grants`, async () => {
    const kms = new KMS();
    await meet(name, other, 'began');
    const { KeyId } = (await kms.createKey({})).KeyMetadata;
    const GranteePrincipal = `arn:aws:iam::123456789012:role/${name}`;
    await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['Decrypt'] });
    try {
      await kms.describeKey({ KeyId: `alias/${name}` });
    } finally {
      await meet(name, other, 'failed');
    }
  });
}

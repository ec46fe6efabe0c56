// These tests know nothing of Keyspan.
import { KMS } from '@aws-sdk/client-kms';
import { beforeAll, describe, expect, test } from 'vitest';

const kms = new KMS();
const region = process.env.AWS_REGION;

test('has the variables on import', async () => {
  expect(region).toBe('us-east-1');
  expect((await kms.generateRandom({ NumberOfBytes: 8 })).Plaintext).toHaveLength(8);
});

test('fails for a missing key', () => kms.describeKey({ KeyId: 'alias/unchanged' }));

let attempt = 0;
test('fails twice', { retry: 1 }, () => kms.describeKey({ KeyId: `alias/attempt-${++attempt}` }));

describe('a suite', () => {
  beforeAll(() => kms.describeKey({ KeyId: 'alias/in-hook' }));
  test('is skipped', () => expect.unreachable());
});

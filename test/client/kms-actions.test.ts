import { expect, test } from 'vitest';
import { kmsActions, type KmsActions } from '../../src/client/kms-actions.js';
import { isKmsAction, KMS_ACTIONS } from '../../src/protocol/aws/kms.js';

/** Creates a client that records its requests and returns `result` for each of them. */
function client(result: Record<string, unknown> = {}): { kms: KmsActions; calls: unknown[][] } {
  const calls: unknown[][] = [];
  const call = (...args: unknown[]): Promise<{ result: Record<string, unknown> }> => {
    calls.push(args);
    return Promise.resolve({ result });
  };
  return { kms: kmsActions({ call }), calls };
}

const bytes = Uint8Array.of(1, 2, 255);

test('there is a method for each action of KMS', async () => {
  const { kms, calls } = client();
  const methods = Object.values<() => Promise<unknown>>(kms as never);
  await Promise.allSettled(methods.map((method) => method()));
  expect(calls.map(([action]) => action)).toEqual(Object.keys(KMS_ACTIONS));
  const names = Object.keys(kms).map((name) => name.charAt(0).toUpperCase() + name.slice(1));
  expect(names.every(isKmsAction)).toBe(true);
});

test('parameters and options are passed on', async () => {
  const { kms, calls } = client({ KeyId: 'arn', Signature: bytes });
  const request = { KeyId: 'k', Message: bytes, SigningAlgorithm: 'ECDSA_SHA_256' } as const;
  expect(await kms.sign(request, { timeoutMs: 5 })).toEqual({ KeyId: 'arn', Signature: bytes });
  expect(calls).toEqual([['Sign', request, { timeoutMs: 5 }]]);
});

test('blobs in base64 become bytes', async () => {
  const PublicKey = Buffer.from(bytes).toString('base64');
  const { kms } = client({ KeyId: 'arn', PublicKey, KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' });
  const answer = await kms.getPublicKey({ KeyId: 'k' });
  expect(Buffer.from(answer.PublicKey)).toEqual(Buffer.from(bytes));
});

test('a missing blob is an error', async () => {
  const { kms } = client({ KeyId: 'arn' });
  await expect(
    kms.generateMac({ KeyId: 'k', Message: bytes, MacAlgorithm: 'HMAC_SHA_256' }),
  ).rejects.toMatchObject({ code: 'SerializationException' });
});

test('the plaintext for a recipient is empty', async () => {
  const { kms } = client({ KeyId: 'arn', CiphertextForRecipient: bytes });
  const { Plaintext, CiphertextForRecipient } = await kms.decrypt({ CiphertextBlob: bytes });
  expect([Plaintext, CiphertextForRecipient]).toEqual([new Uint8Array(), bytes]);
});

test("shorthand calls return only the main value, and calls with AWS's parameters return the full result", async () => {
  const KeyMetadata = { KeyId: 'id', Arn: 'arn' };
  const { kms, calls } = client({ KeyMetadata });
  expect(await kms.describeKey('id')).toEqual(KeyMetadata);
  expect(await kms.describeKey({ KeyId: 'id' })).toEqual({ KeyMetadata });
  expect(await kms.createKey()).toEqual({ ...KeyMetadata, KeyMetadata });
  expect(await kms.enableKey('id')).toBeUndefined();
  await kms.deleteAlias('alias/a');
  await kms.updateAlias({ name: 'alias/a', targetKeyId: 'id' });
  await kms.updateAlias({ AliasName: 'alias/a', TargetKeyId: 'id' });
  const target = { AliasName: 'alias/a', TargetKeyId: 'id' };
  expect(calls.map(([action, params]) => [action, params])).toEqual([
    ['DescribeKey', { KeyId: 'id' }],
    ['DescribeKey', { KeyId: 'id' }],
    ['CreateKey', {}],
    ['EnableKey', { KeyId: 'id' }],
    ['DeleteAlias', { AliasName: 'alias/a' }],
    ['UpdateAlias', target],
    ['UpdateAlias', target],
  ]);
});

test('generateRandom accepts a plain number of bytes', async () => {
  const { kms, calls } = client({ Plaintext: bytes });
  expect(await kms.generateRandom(3)).toEqual(bytes);
  expect(await kms.generateRandom({ NumberOfBytes: 3 })).toEqual({ Plaintext: bytes });
  expect(calls.map(([, params]) => params)).toEqual([{ NumberOfBytes: 3 }, { NumberOfBytes: 3 }]);
});

import { describe, expect, test } from 'vitest';
import { KMS_ACTIONS, type KmsAction } from '../../../src/protocol/aws/kms.js';
import { ALICE, KmsFixture, ROOT } from '../../support/kms/kms-fixture.js';

const DRY_RUN =
  'DryRunOperationException: The request would have succeeded, but the DryRun option is set.';
const ABSENT = '00000000-0000-4000-8000-000000000000';

interface Given {
  readonly KeyId: string;
  readonly CiphertextBlob: Uint8Array;
}

/** For each action tested here, a request that would succeed with the given key. */
const REQUESTS: Readonly<Partial<Record<KmsAction, (given: Given) => object>>> = {
  Encrypt: ({ KeyId }) => ({ KeyId, Plaintext: Buffer.of(1) }),
  Decrypt: ({ KeyId, CiphertextBlob }) => ({ KeyId, CiphertextBlob }),
  ReEncrypt: ({ KeyId, CiphertextBlob }) => ({ DestinationKeyId: KeyId, CiphertextBlob }),
  GenerateDataKey: ({ KeyId }) => ({ KeyId, NumberOfBytes: 7 }),
  GenerateDataKeyWithoutPlaintext: ({ KeyId }) => ({ KeyId, KeySpec: 'AES_128' }),
};
/** Actions whose DryRun is covered by their own tests. */
const ELSEWHERE: readonly KmsAction[] = [
  'CreateGrant',
  'RetireGrant',
  'RevokeGrant',
  // on real HSMs
  'Decapsulate',
  'DeriveSharedSecret',
  'Encapsulate',
  'GenerateDataKeyPair',
  'GenerateDataKeyPairWithoutPlaintext',
  'GenerateMac',
  'Sign',
  'Verify',
  'VerifyMac',
];

const CASES = Object.entries(REQUESTS) as [KmsAction, (given: Given) => object][];

test('every action that has DryRun is tested', () => {
  const actions = Object.keys(KMS_ACTIONS) as KmsAction[];
  const untested = actions.filter((action) => !REQUESTS[action] && !ELSEWHERE.includes(action));
  expect(untested.filter((action) => 'DryRun' in KMS_ACTIONS[action])).toEqual([]);
});

describe.each(CASES)('%s', (action, buildRequest) => {
  test('reports that the request would have succeeded, and has no effect', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, CurrentKeyMaterialId } = await at.createKey();
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(7) });
    const request = buildRequest({ KeyId, CiphertextBlob });
    expect(await at.refused(action, { ...request, DryRun: true })).toBe(DRY_RUN);
    await at.call(action, { ...buildRequest({ KeyId, CiphertextBlob }), DryRun: false });
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata.CurrentKeyMaterialId).toBe(CurrentKeyMaterialId);
  });

  test('checks in order: validation, key, permission, state, and DryRun last', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(7) });
    await at.call('DisableKey', { KeyId });
    const ask = (given: Given, more: object = {}, caller = ROOT): Promise<string> =>
      at.refused(action, { ...buildRequest(given), ...more, DryRun: true }, caller);
    const good = { KeyId, CiphertextBlob };
    const tooMany = { GrantTokens: Array.from({ length: 11 }, () => 't') };
    expect(await ask({ ...good, KeyId: ABSENT }, tooMany, ALICE)).toMatch(/^ValidationException/);
    const missing = action === 'Decrypt' ? /^IncorrectKeyException/ : /^NotFoundException/;
    expect(await ask({ ...good, KeyId: ABSENT }, {}, ALICE)).toMatch(missing);
    expect(await ask(good, {}, ALICE)).toMatch(/^AccessDeniedException/);
    expect(await ask(good)).toMatch(/^DisabledException/);
    await at.call('EnableKey', { KeyId });
    expect(await ask(good)).toBe(DRY_RUN);
  });
});

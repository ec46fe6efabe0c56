import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { CompletionResult } from '../../../../src/core/completion.js';
import { deadlineIn } from '../../../../src/core/deadline.js';
import type { KmsKeyId } from '../../../../src/core/ids.js';
import { importedMaterialId } from '../../../../src/core/cryptography/material-ids.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  KmsFixture,
  newCall,
  makePolicy,
  REGION,
  ROOT,
  text,
} from '../../../support/kms/kms-fixture.js';
import {
  emptyKey,
  expiresIn,
  FOREVER,
  importInto,
  ledgerSize,
  fetchMetadata,
  wrapped,
  WRAPPING,
} from '../../../support/kms/imported-key.js';

const DAY_MS = 86_400_000;
const Plaintext = (): Buffer => Buffer.from('secret');

describe('a key for imported material', () => {
  test('is pending import until it has its material', async () => {
    await using at = await KmsFixture.open();
    const made = await emptyKey(at);
    expect(made).toMatchObject({ Origin: 'EXTERNAL', KeyState: 'PendingImport', Enabled: false });
    for (const field of ['CurrentKeyMaterialId', 'ExpirationModel', 'ValidTo']) {
      expect(made).not.toHaveProperty(field);
    }
    const { KeyId, Arn } = made;
    const pending = `KMSInvalidStateException: ${Arn} is pending import.`;
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() })).toBe(pending);
    expect(await at.refused('DisableKey', { KeyId })).toBe(pending);
    const material = randomBytes(32);
    const request = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
    const id = importedMaterialId(KeyId as KmsKeyId, material);
    expect(await at.call('ImportKeyMaterial', request)).toEqual({ KeyId: Arn, KeyMaterialId: id });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({
      KeyState: 'Enabled',
      CurrentKeyMaterialId: id,
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
  });

  test('is created only once when the request is repeated', async () => {
    await using at = await KmsFixture.open();
    let result: CompletionResult | undefined;
    const completion = {
      get result() {
        return result;
      },
      part: (kept: CompletionResult) => {
        result = kept;
        return { compares: [], writes: [] };
      },
    };
    const create = (): Promise<object> => {
      const call = { ...newCall(), completion };
      return at.kms.perform('CreateKey', { Origin: 'EXTERNAL' }, 'cbor', ROOT, call, 'test');
    };
    const first = await create();
    expect(await create()).toEqual(first);
    expect((await at.call('ListKeys')).Keys).toHaveLength(1);
  });

  test('is compatible with the ciphertexts of a seeded key that has the same id and material', async () => {
    await using one = await KmsFixture.open();
    await using other = await KmsFixture.open();
    const { KeyId } = await emptyKey(one);
    const material = randomBytes(32);
    await importInto(one, KeyId, material);
    const { CiphertextBlob } = await one.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const seed = {
      id: KeyId as KmsKeyId,
      account: ACCOUNT,
      region: REGION,
      isEnabled: true,
      materials: [material],
      aliases: [],
      grants: [],
      params: {},
    };
    await other.kms.seeder.seedKey(seed, newCall());
    expect(text((await other.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');
  });

  test('is the only kind of key that accepts imported material', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const refusal =
      `UnsupportedOperationException: ${Arn} origin is AWS_KMS which is not valid for this ` +
      'operation.';
    const parameters = { KeyId, ...WRAPPING };
    expect(await at.refused('GetParametersForImport', parameters)).toBe(refusal);
    expect(await at.refused('DeleteImportedKeyMaterial', { KeyId })).toBe(refusal);
    const [ImportToken, EncryptedKeyMaterial] = [randomBytes(9), randomBytes(256)];
    const request = { KeyId, ImportToken, EncryptedKeyMaterial, ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', request)).toBe(refusal);
  });
});

describe('GetParametersForImport', () => {
  test('returns a token valid for a day, and keeps its wrapping key until then', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await emptyKey(at);
    expect(await at.call('GetParametersForImport', { KeyId, ...WRAPPING })).toMatchObject({
      KeyId: Arn,
      ParametersValidTo: (at.time.simulated + DAY_MS) / 1_000,
    });
    at.time.simulated += DAY_MS + 1;
    await at.call('GetParametersForImport', { KeyId, ...WRAPPING });
    expect(await ledgerSize(at)).toBe(2);
    // the last token for the first wrapping key expires
    at.time.simulated += DAY_MS;
    await at.kms.jobs.run();
    expect(await ledgerSize(at)).toBe(1);
    at.time.simulated += DAY_MS;
    await at.kms.jobs.run();
    expect(await ledgerSize(at)).toBe(0);
    expect((await at.store.range(KEYSPACE.kmsDue)).entries).toEqual([]);
    await importInto(at, KeyId, randomBytes(32));
  });

  test('finds the wrapping key on a retry after the first attempt stopped waiting for it', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    let release = (): void => undefined;
    const gate = new Promise<void>((resolve) => (release = resolve));
    at.vault.whileCreating = () => gate;
    const params = { KeyId, ...WRAPPING };
    const hasty = { ...newCall(), deadline: deadlineIn(50) };
    await expect(
      at.kms.perform('GetParametersForImport', params, 'cbor', ROOT, hasty, 'test'),
    ).rejects.toMatchObject({ code: 'DependencyTimeoutException' });
    const second = at.call('GetParametersForImport', params);
    release();
    expect((await second).PublicKey).toHaveLength(294);
    expect(at.vault.asked).toEqual(['createKey']);
  });

  test.each([
    [{ WrappingAlgorithm: 'SM2PKE' }, 'WrappingAlgorithm SM2PKE'],
    [{ WrappingKeySpec: 'SM2' }, 'WrappingKeySpec SM2'],
  ])('refuses %j', async (params, what) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const request = { KeyId, ...WRAPPING, ...params };
    expect(await at.refused('GetParametersForImport', request)).toBe(
      `UnsupportedOperationException: ${what} is not supported by Keyspan.`,
    );
  });
});

describe('an import token', () => {
  test('is valid only for its key, and only for a day', async () => {
    await using at = await KmsFixture.open();
    const [{ KeyId }, other] = [await emptyKey(at), await emptyKey(at)];
    const request = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    const refused = (params: object): Promise<string> =>
      at.refused('ImportKeyMaterial', { ...request, ...params });
    const altered = Buffer.from(request.ImportToken);
    altered[40] = (altered[40] ?? 0) ^ 1;
    const grant = { GranteePrincipal: ALICE.principal.arn, Operations: ['DescribeKey'] };
    const { KeyId: usable } = await at.createKey();
    const { GrantToken } = await at.call('CreateGrant', { KeyId: usable, ...grant });
    for (const params of [
      { KeyId: other.KeyId },
      { ImportToken: altered },
      { ImportToken: request.ImportToken.subarray(1) },
      { ImportToken: Buffer.of(1) },
      { ImportToken: Buffer.from(GrantToken, 'base64') },
    ]) {
      expect(await refused(params)).toMatch(/^InvalidImportTokenException/);
    }
    at.time.simulated += DAY_MS;
    expect(await refused({})).toMatch(/^ExpiredImportTokenException/);
    at.time.simulated -= 1;
    await at.call('ImportKeyMaterial', request);
  });

  test('stays expired once its wrapping key is gone, even if the clock is moved back', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const request = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    at.time.simulated += 3 * DAY_MS;
    await at.kms.jobs.run();
    at.vault.keys.clear();
    at.time.simulated -= 3 * DAY_MS;
    expect(await at.refused('ImportKeyMaterial', request)).toMatch(/^ExpiredImportTokenException/);
    await importInto(at, KeyId, randomBytes(32));
  });
});

describe('ImportKeyMaterial', () => {
  test('refuses material that cannot be decrypted, without giving a reason', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const request = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    const refused = (EncryptedKeyMaterial: Uint8Array): Promise<string> =>
      at.refused('ImportKeyMaterial', { ...request, EncryptedKeyMaterial });
    const blob = Buffer.from(request.EncryptedKeyMaterial);
    const altered = Buffer.from(blob);
    altered[9] = (altered[9] ?? 0) ^ 1;
    for (const bad of [altered, blob.subarray(1)]) {
      expect(await refused(bad)).toBe('InvalidCiphertextException: ');
    }
    expect(await refused(Buffer.concat([blob, Buffer.of(0)]))).toBe(
      'ValidationException: Invalid encrypted key size.',
    );
    const short = { ...(await wrapped(at, KeyId, randomBytes(31))), ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', short)).toBe('InvalidCiphertextException: ');
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingImport' });
    expect(await ledgerSize(at)).toBe(2);
  });

  test('requires an expiry date within a year, unless the material never expires', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const request = await wrapped(at, KeyId, randomBytes(32));
    const refused = (params: object): Promise<string> =>
      at.refused('ImportKeyMaterial', { ...request, ...params });
    const missing =
      'ValidationException: A validTo date must be set if the ExpirationModel is ' +
      'KEY_MATERIAL_EXPIRES';
    expect(await refused({})).toBe(missing);
    expect(await refused({ ExpirationModel: 'KEY_MATERIAL_EXPIRES' })).toBe(missing);
    for (const params of [
      { ...FOREVER, ...expiresIn(at, 1) },
      expiresIn(at, 0),
      expiresIn(at, 365.001),
    ]) {
      expect(await refused(params)).toMatch(/^ValidationException/);
    }
    await at.call('ImportKeyMaterial', { ...request, ...expiresIn(at, 365) });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({
      ExpirationModel: 'KEY_MATERIAL_EXPIRES',
      ...expiresIn(at, 365),
    });
  });

  test('accepts only the same material on a reimport, and can change its expiry date', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const material = randomBytes(32);
    const id = await importInto(at, KeyId, material, expiresIn(at, 1));
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const before = await ledgerSize(at);
    expect(await importInto(at, KeyId, material)).toBe(id);
    // the HSM key stays, because requests may be using it, so only a wrapping key is new
    expect(await ledgerSize(at)).toBe(before + 1);
    expect(await fetchMetadata(at, KeyId)).not.toHaveProperty('ValidTo');
    const other = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', other)).toMatch(/^IncorrectKeyMaterialException/);
    const same = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
    for (const params of [{ ImportType: 'NEW_KEY_MATERIAL' }, { KeyMaterialId: 'a'.repeat(64) }]) {
      expect(await at.refused('ImportKeyMaterial', { ...same, ...params })).toMatch(
        /^IncorrectKeyMaterialException/,
      );
    }
    const both = { ImportType: 'NEW_KEY_MATERIAL', KeyMaterialId: id };
    expect(await at.refused('ImportKeyMaterial', { ...same, ...both })).toMatch(
      /^ValidationException/,
    );
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');
    // each of the three imports has added only its wrapping key
    expect(await ledgerSize(at)).toBe(before + 3);
  });

  test('provides policy condition keys, which are absent when their parameters are', async () => {
    await using at = await KmsFixture.open();
    const root = allow(`arn:aws:iam::${ACCOUNT}:root`);
    const conditional = (Action: string, Condition: object): object => ({
      ...allow(ALICE.principal.arn, Action),
      Condition,
    });
    const Policy = makePolicy(
      root,
      conditional('kms:GetParametersForImport', {
        StringEquals: {
          'kms:WrappingAlgorithm': WRAPPING.WrappingAlgorithm,
          'kms:WrappingKeySpec': 'RSA_4096',
        },
      }),
      conditional('kms:ImportKeyMaterial', {
        NumericLessThanEquals: { 'kms:ValidTo': String(expiresIn(at, 30).ValidTo) },
        Null: { 'kms:ExpirationModel': 'true' },
      }),
    );
    const { KeyId } = await emptyKey(at, { Policy });
    const parameters = { KeyId, ...WRAPPING };
    const denied = /^AccessDeniedException/;
    expect(await at.refused('GetParametersForImport', parameters, ALICE)).toMatch(denied);
    const long = { ...parameters, WrappingKeySpec: 'RSA_4096' };
    await at.call('GetParametersForImport', long, ALICE);
    const request = await wrapped(at, KeyId, randomBytes(32));
    const model = { ExpirationModel: 'KEY_MATERIAL_EXPIRES' };
    for (const params of [expiresIn(at, 31), { ...expiresIn(at, 30), ...model }, FOREVER]) {
      const attempt = at.refused('ImportKeyMaterial', { ...request, ...params }, ALICE);
      expect(await attempt).toMatch(denied);
    }
    await at.call('ImportKeyMaterial', { ...request, ...expiresIn(at, 30) }, ALICE);
  });

  test('supports import types and descriptions only for symmetric keys', async () => {
    await using at = await KmsFixture.open();
    const hmac = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' };
    const { KeyId, Arn } = await emptyKey(at, hmac);
    const material = randomBytes(32);
    const request = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
    for (const params of [{ ImportType: 'NEW_KEY_MATERIAL' }, { KeyMaterialDescription: 'a' }]) {
      expect(await at.refused('ImportKeyMaterial', { ...request, ...params })).toMatch(
        /^ValidationException/,
      );
    }
    expect(await at.call('ImportKeyMaterial', request)).toEqual({ KeyId: Arn });
    expect(await fetchMetadata(at, KeyId)).not.toHaveProperty('CurrentKeyMaterialId');
    expect(await at.call('DeleteImportedKeyMaterial', { KeyId })).toEqual({ KeyId: Arn });
    const other = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', other)).toMatch(/^IncorrectKeyMaterialException/);
    await at.call('ImportKeyMaterial', request);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
  });
});

describe('DeleteImportedKeyMaterial', () => {
  test('leaves the key pending import until the same material is reimported', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await emptyKey(at);
    expect(await at.call('DeleteImportedKeyMaterial', { KeyId })).toEqual({ KeyId: Arn });
    const material = randomBytes(32);
    const id = await importInto(at, KeyId, material, {
      ...expiresIn(at, 5),
      KeyMaterialDescription: 'safe 7',
    });
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const deleted = { KeyId: Arn, KeyMaterialId: id };
    expect(await at.call('DeleteImportedKeyMaterial', { KeyId })).toEqual(deleted);
    expect(await at.call('DeleteImportedKeyMaterial', { KeyId })).toEqual(deleted);
    expect(await ledgerSize(at)).toBe(1);
    const now = await fetchMetadata(at, KeyId);
    expect(now).toMatchObject({ KeyState: 'PendingImport', CurrentKeyMaterialId: id });
    expect(now).not.toHaveProperty('ExpirationModel');
    const other = { ...(await wrapped(at, KeyId, randomBytes(32))), ...FOREVER };
    expect(await at.refused('ImportKeyMaterial', other)).toMatch(/^IncorrectKeyMaterialException/);
    await importInto(at, KeyId, material);
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');
    const listing = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
    expect((await at.call('ListKeyRotations', listing)).Rotations).toMatchObject([
      { KeyMaterialDescription: 'safe 7', ImportState: 'IMPORTED' },
    ]);
  });
});

describe('several materials', () => {
  const listed = async (at: KmsFixture, KeyId: string): Promise<unknown[]> => {
    const request = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
    const { Rotations } = await at.call('ListKeyRotations', request);
    return Rotations.map((one) => [one.KeyMaterialId, one.KeyMaterialState, one.ImportState]);
  };

  test('of a symmetric key: the next one waits for RotateKeyOnDemand', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await emptyKey(at);
    const [old, next] = [randomBytes(32), randomBytes(32)];
    const first = await importInto(at, KeyId, old);
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toBe(
      `KMSInvalidStateException: No available key material pending rotation for the key: ${Arn}.`,
    );
    at.time.simulated += 1_000;
    const further = { ...FOREVER, ImportType: 'NEW_KEY_MATERIAL' };
    const second = await importInto(at, KeyId, next, further);
    expect(await listed(at, KeyId)).toEqual([
      [first, 'CURRENT', 'IMPORTED'],
      [second, 'PENDING_ROTATION', 'IMPORTED'],
    ]);
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toEqual([]);
    const third = randomBytes(32);
    const another = { ...(await wrapped(at, KeyId, third)), ...further };
    const thirdId = importedMaterialId(KeyId as KmsKeyId, third);
    expect(await at.refused('ImportKeyMaterial', another)).toBe(
      `KMSInvalidStateException: New key material (id: ${thirdId}) cannot be imported into KMS ` +
        `key ${Arn}, because another key material (id: ${second}) is pending rotation.`,
    );
    expect(await at.call('RotateKeyOnDemand', { KeyId })).toEqual({ KeyId: Arn });
    expect(await listed(at, KeyId)).toEqual([
      [first, 'NON_CURRENT', 'IMPORTED'],
      [second, 'CURRENT', 'IMPORTED'],
    ]);
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toMatchObject([
      { KeyMaterialId: second, RotationType: 'ON_DEMAND', RotationDate: at.time.simulated / 1_000 },
    ]);
    const { KeyMaterialId } = await at.call('Decrypt', { CiphertextBlob });
    expect(KeyMaterialId).toBe(first);
    const made = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    const opened = await at.call('Decrypt', { CiphertextBlob: made.CiphertextBlob });
    expect(opened.KeyMaterialId).toBe(second);
    // any missing material makes the key unusable
    await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId: first });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingImport' });
    await importInto(at, KeyId, old, { ...FOREVER, KeyMaterialId: first });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
    expect(await at.serviceEvents('RotateKey')).toMatchObject([
      {
        serviceEventDetails: {
          keyOrigin: 'EXTERNAL',
          previousKeyMaterialId: first,
          currentKeyMaterialId: second,
        },
      },
    ]);
  });

  test('one that is pending rotation can be removed without affecting the key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const first = await importInto(at, KeyId, randomBytes(32));
    const further = { ...expiresIn(at, 1), ImportType: 'NEW_KEY_MATERIAL' };
    const second = await importInto(at, KeyId, randomBytes(32), further);
    expect(await fetchMetadata(at, KeyId)).not.toHaveProperty('ValidTo');
    await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId: second });
    expect(await listed(at, KeyId)).toEqual([[first, 'CURRENT', 'IMPORTED']]);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
    const unknown = { KeyId, KeyMaterialId: second };
    expect(await at.refused('DeleteImportedKeyMaterial', unknown)).toMatch(/^ValidationException/);
  });

  test("the earliest expiry date becomes the key's expiry date", async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const soon = expiresIn(at, 2);
    await importInto(at, KeyId, randomBytes(32), soon);
    const further = { ...expiresIn(at, 9), ImportType: 'NEW_KEY_MATERIAL' };
    await importInto(at, KeyId, randomBytes(32), further);
    await at.call('RotateKeyOnDemand', { KeyId });
    expect(await fetchMetadata(at, KeyId)).toMatchObject(soon);
  });
});

import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  allow,
  inRegion,
  KmsFixture,
  OTHER_ROOT,
  makePolicy,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const INVALID = 'InvalidCiphertextException: ';
const bytes = (text: string): Uint8Array => new Uint8Array(Buffer.from(text, 'latin1'));

interface Refusal {
  readonly errorCode: string;
  readonly additionalEventData: { readonly reason?: string };
}

test('the audit record says why a decryption failed, without values', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const other = await at.createKey();
  const EncryptionContext = new Map([['team', 'secret-value']]);
  const Plaintext = bytes('letter');
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext, EncryptionContext });
  const blob = Buffer.from(CiphertextBlob);
  const converted = bytes(Buffer.from(blob.toString('utf8'), 'utf8').toString('latin1'));
  const context = 'wrong encryption context';
  const cases: [object, string, string][] = [
    [{ CiphertextBlob: bytes(blob.toString('base64')) }, INVALID, 'this is base64 text'],
    [{ CiphertextBlob: bytes(blob.toString('hex')) }, INVALID, 'this is hex text'],
    [
      { CiphertextBlob: bytes(blob.toString('base64').replaceAll(/.{76}/g, '$&\n')) },
      INVALID,
      'this is base64 text',
    ],
    [{ CiphertextBlob: bytes('abcd') }, INVALID, 'this is not a complete Keyspan ciphertext'],
    [{ CiphertextBlob: converted }, INVALID, 'the ciphertext is damaged: its bytes were converted'],
    [{ CiphertextBlob: converted, KeyId }, INVALID, 'the ciphertext is damaged: its bytes'],
    [{ CiphertextBlob: bytes('KEYSPANENV\x01') }, INVALID, 'this is a file from `keyspan encrypt`'],
    [
      { CiphertextBlob: bytes('\x01\x02\x02\x00') },
      INVALID,
      'this is not a complete Keyspan ciphertext',
    ],
    [{ CiphertextBlob }, INVALID, `${context} (given: none), or a damaged ciphertext`],
    [
      { CiphertextBlob, EncryptionContext: new Map([['Team', 'secret-value']]) },
      INVALID,
      `${context} (given: Team), or a damaged ciphertext`,
    ],
    [
      { CiphertextBlob, KeyId: other.KeyId },
      'IncorrectKeyException',
      `the ciphertext belongs to the key ${KeyId}`,
    ],
  ];
  const region = ROOT.region;
  const elsewhere = `arn:aws:kms:${region}:999999999999:key/${randomUUID()}`;
  cases.push([{ CiphertextBlob, KeyId: elsewhere }, 'AccessDeniedException', 'none']);
  for (const [params, refusal] of cases) {
    expect(await at.refused('Decrypt', params)).toContain(refusal);
  }
  const destination = { DestinationKeyId: KeyId, CiphertextBlob: converted };
  expect(await at.refused('ReEncrypt', destination)).toBe(INVALID);
  const records = (await at.auditLines()) as unknown as Refusal[];
  const reasons = records
    .filter(({ errorCode }) => errorCode !== undefined)
    .map((record) => record.additionalEventData.reason ?? 'none');
  expect(reasons).toHaveLength(cases.length + 1);
  for (const [index, [, , reason]] of cases.entries()) expect(reasons[index]).toContain(reason);
  expect(JSON.stringify(reasons)).not.toContain('secret-value');
});

test('only the denial says where the key of a ciphertext is', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: bytes('letter') });
  await at.refused('Decrypt', { CiphertextBlob }, inRegion(OTHER_ROOT, 'us-west-2'));
  await using another = await KmsFixture.open();
  await another.refused('Decrypt', { CiphertextBlob });
  await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  at.time.simulated += 8 * 86_400_000;
  await at.refused('Decrypt', { CiphertextBlob });
  const records = [...(await at.auditLines()), ...(await another.auditLines())];
  const failures = records.filter((record) => record['errorCode']);
  const places = [`It is in the region ${ROOT.region}.`, 'been deleted', 'another installation'];
  expect(failures.map((record) => record['additionalEventData'])).toMatchObject(
    places.map((place) => ({
      reason: `the ciphertext belongs to the key ${KeyId}`,
      denial: { reason: expect.stringContaining(place) as string },
    })),
  );
});

test('a bare key id refers to another account if the ciphertext names it', async () => {
  await using at = await KmsFixture.open();
  const Policy = makePolicy(allow(ROOT.principal.arn), allow(OTHER_ROOT.principal.arn));
  const { KeyId, Arn } = await at.createKey({ Policy });
  const Plaintext = bytes('letter');
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext });
  const opened = await at.call('Decrypt', { CiphertextBlob, KeyId }, OTHER_ROOT);
  expect(opened.KeyId).toBe(Arn);
  const own = await at.createKey({}, OTHER_ROOT);
  const moved = { CiphertextBlob, SourceKeyId: KeyId, DestinationKeyId: own.KeyId };
  expect((await at.call('ReEncrypt', moved, OTHER_ROOT)).SourceKeyId).toBe(Arn);
  // otherwise a bare id refers to the caller's own account
  expect(await at.refused('Encrypt', { KeyId, Plaintext: bytes('x') }, OTHER_ROOT)).toMatch(
    /^NotFoundException/,
  );
});

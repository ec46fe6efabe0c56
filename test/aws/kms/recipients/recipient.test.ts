// Tests responses that only an enclave can read. OpenSSL decrypts them.
import { diffieHellman, generateKeyPairSync, createPublicKey } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { VaultDirectory } from '../../../../src/core/vault.js';
import { Enclave } from '../../../support/kms/enclave.js';
import { ALICE, allow, KmsFixture, makePolicy, ROOT } from '../../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../../support/kms/kms-on-hsm.js';

let at: KmsFixture<VaultDirectory>;
let enclave: Enclave;
let Recipient: object;

const recipient = (AttestationDocument: Uint8Array): object => ({
  AttestationDocument,
  KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256',
});

beforeAll(async () => {
  enclave = await Enclave.start();
  Recipient = recipient(await enclave.document());
}, 60_000);
afterAll(() => enclave?.[Symbol.dispose]());
useKmsOnHsm((made) => ({ at } = made), { attestationRoots: () => [enclave.root] });

const read = (answer: object): Buffer => {
  expect(answer).toHaveProperty('CiphertextForRecipient');
  const members = answer as Readonly<Record<string, Uint8Array | undefined>>;
  for (const name of ['Plaintext', 'PrivateKeyPlaintext', 'SharedSecret']) {
    expect(members[name] ?? []).toHaveLength(0);
  }
  return enclave.open((answer as { CiphertextForRecipient: Uint8Array }).CiphertextForRecipient);
};
const opened = async (CiphertextBlob: Uint8Array): Promise<Buffer> =>
  Buffer.from((await at.call('Decrypt', { CiphertextBlob })).Plaintext);

test('Decrypt', async () => {
  const { KeyId } = await at.createKey();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.from('secret') });
  const answer = await at.call('Decrypt', { CiphertextBlob, Recipient });
  expect(read(answer).toString()).toBe('secret');
  expect(answer).not.toHaveProperty('KeyMaterialId');
});

test('the algorithm may be left out', async () => {
  const withoutAlgorithm = { AttestationDocument: await enclave.document() };
  const answer = await at.call('GenerateRandom', { NumberOfBytes: 8, Recipient: withoutAlgorithm });
  expect(read(answer)).toHaveLength(8);
});

test('GenerateDataKey and GenerateDataKeyPair', async () => {
  const { KeyId } = await at.createKey();
  const made = await at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256', Recipient });
  expect(read(made)).toEqual(await opened(made.CiphertextBlob));
  expect(made).not.toHaveProperty('KeyMaterialId');
  const KeyPairSpec = 'ECC_NIST_P256';
  const pair = await at.call('GenerateDataKeyPair', { KeyId, KeyPairSpec, Recipient });
  expect(read(pair)).toEqual(await opened(pair.PrivateKeyCiphertextBlob));
});

test('GenerateRandom', async () => {
  expect(read(await at.call('GenerateRandom', { NumberOfBytes: 100, Recipient }))).toHaveLength(
    100,
  );
});

test('DeriveSharedSecret', async () => {
  const kind = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'KEY_AGREEMENT' };
  const { KeyId } = await at.createKey(kind);
  const peer = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const answer = await at.call('DeriveSharedSecret', {
    KeyId,
    KeyAgreementAlgorithm: 'ECDH',
    PublicKey: peer.publicKey.export({ format: 'der', type: 'spki' }),
    Recipient,
  });
  const { PublicKey } = await at.call('GetPublicKey', { KeyId });
  const publicKey = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
  expect(read(answer)).toEqual(diffieHellman({ privateKey: peer.privateKey, publicKey }));
});

test("a policy can require the enclave's image and registers", async () => {
  const image = Buffer.alloc(48, 0xab);
  const Condition = {
    StringEqualsIgnoreCase: {
      'kms:RecipientAttestation:ImageSha384': image.toString('hex').toUpperCase(),
      'kms:RecipientAttestation:PCR3': '03'.repeat(48),
    },
  };
  const use = { ...allow(ALICE.principal.arn, ['kms:Decrypt', 'kms:GenerateDataKey']), Condition };
  const Policy = makePolicy(allow(ROOT.principal.arn), use);
  const { KeyId } = await at.createKey({ Policy });
  const request = { KeyId, KeySpec: 'AES_128' };
  const denied =
    /^AccessDeniedException: User: .* is not authorized to perform: kms:GenerateDataKey/;
  expect(await at.refused('GenerateDataKey', request, ALICE)).toMatch(denied);
  expect(await at.refused('GenerateDataKey', { ...request, Recipient }, ALICE)).toMatch(denied);
  const right = recipient(await enclave.document(image));
  const made = await at.call('GenerateDataKey', { ...request, Recipient: right }, ALICE);
  expect(read(made)).toHaveLength(16);
  const { CiphertextBlob } = made;
  expect(await at.refused('Decrypt', { CiphertextBlob, Recipient }, ALICE)).toMatch(
    /^AccessDenied/,
  );
  read(await at.call('Decrypt', { CiphertextBlob, Recipient: right }, ALICE));
});

test('an invalid document is refused, but an unknown key is reported first', async () => {
  const { KeyId } = await at.createKey();
  const request = { KeyId, KeySpec: 'AES_128' };
  using other = await Enclave.start();
  const foreign = { ...request, Recipient: recipient(await other.document()) };
  const refusal = 'ValidationException: The attestation document is not valid: ';
  expect(await at.refused('GenerateDataKey', foreign)).toBe(`${refusal}its root is not trusted.`);
  const bad = { ...request, Recipient: recipient(Buffer.from('x')) };
  expect(await at.refused('GenerateDataKey', bad)).toMatch(refusal);
  const unknown = { ...bad, KeyId: '00000000-0000-4000-8000-000000000000' };
  expect(await at.refused('GenerateDataKey', unknown)).toMatch(/^NotFoundException: /);
  expect(await at.refused('GenerateDataKey', { ...request, Recipient: {} })).toBe(
    'ValidationException: Recipient needs an AttestationDocument.',
  );
});

test('the audit log names the enclave', async () => {
  await using other = await KmsFixture.open(undefined, undefined, {
    attestationRoots: () => [enclave.root],
  });
  await other.call('GenerateRandom', { NumberOfBytes: 1, Recipient });
  const [{ additionalEventData = {} } = {}] = await other.auditLines();
  expect(additionalEventData).toMatchObject({
    recipient: {
      attestationDocumentModuleId: 'i-1-enc1',
      attestationDocumentEnclaveImageDigest: 'A'.repeat(64),
      attestationDocumentEnclavePCR3: 'AwMD'.repeat(16),
    },
  });
});

test('without a root no document is accepted', async () => {
  await using alone = await KmsFixture.open();
  const refused = await alone.refused('GenerateRandom', { NumberOfBytes: 1, Recipient });
  expect(refused).toMatch(/^ValidationException: No root certificate for attestation documents/);
});

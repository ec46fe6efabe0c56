// What each action that uses a key has authorized: its permission, its key and its condition keys.
import type { X509Certificate } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { lastPart } from '../../../../src/core/arn.js';
import { ecdsaToDer } from '../../../../src/core/cryptography/der.js';
import type { KmsAction } from '../../../../src/protocol/aws/kms.js';
import { CANNED_PUBLIC_KEY, cannedResult, CannedVault } from '../../../support/kms/canned-vault.js';
import { Enclave } from '../../../support/kms/enclave.js';
import {
  ALICE,
  allow,
  KmsFixture,
  makePolicy,
  OTHER_ROOT,
  ROOT,
} from '../../../support/kms/kms-fixture.js';
import { SoftwareVaults } from '../../../support/kms/software-vault.js';
import { refusedWith } from '../../../support/refusal.js';

const DENIED = 'AccessDeniedException';
let at: KmsFixture;
let roots: X509Certificate[] = [];

beforeEach(async () => {
  const vaults = new SoftwareVaults(new CannedVault());
  at = await KmsFixture.open(vaults, undefined, { attestationRoots: () => roots });
});
afterEach(() => at[Symbol.asyncDispose]());

async function createKey(AliasName: string, kind: object = {}): Promise<string> {
  const { Arn } = await at.createKey(kind);
  await at.call('CreateAlias', { AliasName, TargetKeyId: Arn });
  return Arn;
}

/** Lets alice and the other account do only this, and only if the conditions have these values. */
async function permit(KeyId: string, permission: string, StringEquals?: object): Promise<void> {
  const statements = [ALICE, OTHER_ROOT].map(({ principal }) => ({
    ...allow(principal.arn, `kms:${permission}`),
    Condition: StringEquals && { StringEquals },
  }));
  const Policy = makePolicy(allow(ROOT.principal.arn), ...statements);
  await at.call('PutKeyPolicy', { KeyId, Policy });
}

async function encrypt(KeyId: string, EncryptionContext: object): Promise<Uint8Array> {
  const params = { KeyId, Plaintext: Buffer.from('secret'), EncryptionContext };
  return (await at.call('Encrypt', params)).CiphertextBlob;
}

interface Use {
  /** the parameters of CreateKey */
  readonly kind?: object;
  readonly params: object;
  /** the condition keys that such a request has */
  readonly conditions: object;
}

const Message = Buffer.alloc(32);
const CONTEXT = { team: 'blue' };
const SYMMETRIC: Use = {
  params: { EncryptionContext: CONTEXT },
  conditions: {
    'kms:EncryptionContext:team': 'blue',
    'kms:EncryptionAlgorithm': 'SYMMETRIC_DEFAULT',
  },
};
const SIGNING: Use = {
  kind: { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' },
  params: { Message, SigningAlgorithm: 'ECDSA_SHA_256' },
  conditions: { 'kms:SigningAlgorithm': 'ECDSA_SHA_256', 'kms:MessageType': 'RAW' },
};
const MAC: Use = {
  kind: { KeySpec: 'HMAC_512', KeyUsage: 'GENERATE_VERIFY_MAC' },
  params: { Message, MacAlgorithm: 'HMAC_SHA_512' },
  conditions: { 'kms:MacAlgorithm': 'HMAC_SHA_512' },
};
const KEM: Use = {
  kind: { KeySpec: 'ML_KEM_768', KeyUsage: 'ENCAPSULATE_DECAPSULATE' },
  params: { EncapsulationAlgorithm: 'ML_KEM' },
  conditions: { 'kms:EncapsulationAlgorithm': 'ML_KEM' },
};

const extend = (use: Use, params: object, conditions: object = {}): Use => ({
  kind: use.kind,
  params: { ...use.params, ...params },
  conditions: { ...use.conditions, ...conditions },
});
const DATA_KEY = extend(SYMMETRIC, { KeySpec: 'AES_256' });
const PAIR = extend(SYMMETRIC, { KeyPairSpec: 'RSA_2048' }, { 'kms:DataKeyPairSpec': 'RSA_2048' });

const USES = {
  Encrypt: extend(SYMMETRIC, { Plaintext: Buffer.alloc(1) }),
  Decrypt: SYMMETRIC,
  GenerateDataKey: DATA_KEY,
  GenerateDataKeyWithoutPlaintext: DATA_KEY,
  GenerateDataKeyPair: PAIR,
  GenerateDataKeyPairWithoutPlaintext: PAIR,
  Sign: extend(SIGNING, { MessageType: 'DIGEST' }, { 'kms:MessageType': 'DIGEST' }),
  Verify: extend(SIGNING, { Signature: ecdsaToDer(cannedResult()) }),
  GenerateMac: MAC,
  VerifyMac: extend(MAC, { Mac: cannedResult() }),
  Encapsulate: KEM,
  Decapsulate: extend(KEM, { SharedSecretCiphertextBlob: Buffer.alloc(1_088) }),
  DeriveSharedSecret: {
    kind: { KeySpec: 'ECC_NIST_P256', KeyUsage: 'KEY_AGREEMENT' },
    params: { KeyAgreementAlgorithm: 'ECDH', PublicKey: CANNED_PUBLIC_KEY },
    conditions: { 'kms:KeyAgreementAlgorithm': 'ECDH' },
  },
  GetPublicKey: { kind: SIGNING.kind, params: {}, conditions: {} },
} satisfies Partial<Record<KmsAction, Use>>;
type Action = keyof typeof USES;
const ACTIONS = Object.keys(USES) as Action[];

/** Creates a key, and a valid request that names it by an alias. */
async function prepare(action: Action, kind = USES[action].kind) {
  const arn = await createKey('alias/used', kind);
  const ciphertext = action === 'Decrypt' && { CiphertextBlob: await encrypt(arn, CONTEXT) };
  return { arn, request: { KeyId: 'alias/used', ...USES[action].params, ...ciphertext } };
}

test.each(ACTIONS)('%s needs its own permission, with its condition keys', async (action) => {
  const { arn, request } = await prepare(action);
  await permit(arn, action, { ...USES[action].conditions, 'kms:RequestAlias': 'alias/used' });
  expect(await at.call(action, request, ALICE)).toMatchObject({ KeyId: arn });

  const byArn = { ...request, KeyId: arn };
  expect(await refusedWith(at.call(action, byArn, ALICE))).toBe(DENIED);
  expect(await refusedWith(at.call(action, byArn, OTHER_ROOT))).toBe(DENIED);
  await permit(arn, action);
  expect(await at.call(action, byArn, OTHER_ROOT)).toMatchObject({ KeyId: arn });
});

test.each(ACTIONS)("%s checks the caller, and then the key's state", async (action) => {
  const { arn, request } = await prepare(action);
  await at.call('DisableKey', { KeyId: arn });
  const whileDisabled = action === 'GetPublicKey' ? 'done' : 'DisabledException';
  expect(await refusedWith(at.call(action, request))).toBe(whileDisabled);
  await at.call('ScheduleKeyDeletion', { KeyId: arn });
  expect(await refusedWith(at.call(action, request))).toBe('KMSInvalidStateException');
  expect(await refusedWith(at.call(action, request, ALICE))).toBe(DENIED);
});

test.each(ACTIONS.filter((action) => action !== 'GetPublicKey'))(
  'a dry run of %s is authorized, and is no use of the key',
  async (action) => {
    const { arn, request } = await prepare(action);
    const readLastUse = async () => (await at.call('GetKeyLastUsage', { KeyId: arn })).KeyLastUsage;
    const dry = { ...request, DryRun: true };
    expect(await refusedWith(at.call(action, dry, ALICE))).toBe(DENIED);
    expect(await refusedWith(at.call(action, dry))).toBe('DryRunOperationException');
    expect((await readLastUse())?.Operation).not.toBe(action);
    await at.call(action, request);
    expect((await readLastUse())?.Operation).toBe(action);
  },
);

test.each([
  ['Decrypt', 'Plaintext'],
  ['GenerateDataKey', 'Plaintext'],
  ['GenerateDataKeyPair', 'PrivateKeyPlaintext'],
  ['DeriveSharedSecret', 'SharedSecret'],
] as const)("%s is authorized with an enclave's image, and withholds %s", async (action, field) => {
  using enclave = await Enclave.start();
  roots = [enclave.root];
  const image = Buffer.alloc(48, 9);
  const { arn, request } = await prepare(action);
  const attested = { 'kms:RecipientAttestation:ImageSha384': image.toString('hex') };
  await permit(arn, action, { ...USES[action].conditions, ...attested });
  expect(await refusedWith(at.call(action, request, ALICE))).toBe(DENIED);

  const Recipient = { AttestationDocument: await enclave.document(image) };
  const answer = await at.call(action, { ...request, Recipient }, ALICE);
  expect(answer).toHaveProperty('CiphertextForRecipient');
  expect(answer[field]).toHaveLength(0);
});

test.each(['GenerateDataKeyWithoutPlaintext', 'GenerateDataKeyPairWithoutPlaintext'] as const)(
  'with %s, the plaintext does not even leave the vault',
  async (action) => {
    const dataKey = vi.spyOn(at.vault, 'dataKey');
    await at.call(action, (await prepare(action)).request);
    expect(await dataKey.mock.results[0]?.value).not.toHaveProperty('plaintext');
  },
);

test('VerifyMac reports a valid MAC', async () => {
  const { request } = await prepare('VerifyMac');
  expect(await at.call('VerifyMac', request)).toMatchObject({ MacValid: true });
});

const RSA = { KeySpec: 'RSA_2048', KeyUsage: 'ENCRYPT_DECRYPT' };

test.each<[Action, object | undefined, string]>([
  ['Encrypt', MAC.kind, 'InvalidKeyUsageException'],
  ['GenerateDataKey', MAC.kind, 'InvalidKeyUsageException'],
  ['GenerateDataKey', RSA, 'InvalidKeyUsageException'],
  ['Sign', USES.DeriveSharedSecret.kind, 'InvalidKeyUsageException'],
  ['DeriveSharedSecret', SIGNING.kind, 'InvalidKeyUsageException'],
  ['GenerateMac', { ...MAC.kind, KeySpec: 'HMAC_256' }, 'InvalidKeyUsageException'],
  ['Decapsulate', RSA, 'InvalidKeyUsageException'],
  ['GetPublicKey', {}, 'UnsupportedOperationException'],
])('%s refuses a key with %j', async (action, kind, code) => {
  const { request } = await prepare(action, kind);
  expect(await refusedWith(at.call(action, request))).toBe(code);
});

test.each<[Action, string, object]>([
  ['Verify', 'KMSInvalidSignatureException', { Signature: ecdsaToDer(Buffer.alloc(64, 2)) }],
  ['Verify', 'KMSInvalidSignatureException', { Signature: cannedResult(), DryRun: true }],
  ['VerifyMac', 'KMSInvalidMacException', { Mac: Buffer.alloc(64, 2) }],
  ['DeriveSharedSecret', 'ValidationException', { PublicKey: cannedResult() }],
  ['GenerateDataKeyPair', 'UnsupportedOperationException', { KeyPairSpec: 'SM2' }],
])('%s refuses wrong input with %s (%#)', async (action, code, wrong) => {
  const { request } = await prepare(action);
  expect(await refusedWith(at.call(action, { ...request, ...wrong }))).toBe(code);
});

test.each([
  ['ECC_NIST_P256', 'ECDSA_SHA_256'],
  ['ECC_NIST_EDWARDS25519', 'ED25519_SHA_512'],
])('Verify reads the signatures of %s as Sign writes them', async (KeySpec, SigningAlgorithm) => {
  const { KeyId } = await at.createKey({ KeySpec, KeyUsage: 'SIGN_VERIFY' });
  const request = { KeyId, Message, SigningAlgorithm };
  const { Signature } = await at.call('Sign', request);
  expect((await at.call('Verify', { ...request, Signature })).SignatureValid).toBe(true);
});

test("a bare id names another account's key only together with that key's ciphertext", async () => {
  const { arn, request } = await prepare('Decrypt');
  const byId = { ...request, KeyId: lastPart(arn) };
  expect(await at.refused('Decrypt', byId, OTHER_ROOT)).toMatch(/^AccessDenied.*this ciphertext/);
  await permit(arn, '*');
  expect(await at.call('Decrypt', byId, OTHER_ROOT)).toMatchObject({ KeyId: arn });
  const ignoring = { ...byId, DryRun: true, DryRunModifiers: ['IGNORE_CIPHERTEXT'] };
  expect(await refusedWith(at.call('Decrypt', ignoring, OTHER_ROOT))).toBe('NotFoundException');
});

test('an RSA key decrypts only if the request names its algorithm', async () => {
  const request = { KeyId: await createKey('alias/rsa', RSA), CiphertextBlob: Buffer.alloc(256) };
  expect(await refusedWith(at.call('Decrypt', request))).toBe('InvalidCiphertextException');
  const answer = await at.call('Decrypt', { ...request, EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' });
  expect(answer.Plaintext).toEqual(cannedResult());
  expect(answer).not.toHaveProperty('KeyMaterialId');
});

describe('ReEncrypt', () => {
  const describeSide = (side: string) => ({
    'kms:EncryptionContext:side': side,
    'kms:RequestAlias': `alias/${side}`,
    'kms:ReEncryptOnSameKey': 'false',
  });

  async function prepareSides(destinationKind?: object) {
    const source = await createKey('alias/source');
    const destination = await createKey('alias/destination', destinationKind);
    await permit(source, 'ReEncryptFrom', describeSide('source'));
    await permit(destination, 'ReEncryptTo', describeSide('destination'));
    const request = {
      CiphertextBlob: await encrypt(source, { side: 'source' }),
      SourceKeyId: 'alias/source',
      SourceEncryptionContext: { side: 'source' },
      DestinationKeyId: 'alias/destination',
      DestinationEncryptionContext: { side: 'destination' },
    };
    const attempt = (changes: object = {}) =>
      refusedWith(at.call('ReEncrypt', { ...request, ...changes }, ALICE));
    return { source, destination, attempt };
  }

  test('authorizes each key with its own context and alias', async () => {
    const { source, destination, attempt } = await prepareSides();
    expect(await attempt()).toBe('done');
    expect(await attempt({ DestinationEncryptionContext: { side: 'source' } })).toBe(DENIED);
    expect(await attempt({ SourceEncryptionContext: { side: 'destination' } })).toBe(DENIED);
    expect(await attempt({ DestinationKeyId: destination })).toBe(DENIED);
    expect(await attempt({ SourceKeyId: source })).toBe(DENIED);
  });

  test("does not lend the source's context to a destination without one", async () => {
    const { destination, attempt } = await prepareSides();
    await permit(destination, 'ReEncryptTo', { 'kms:EncryptionContext:side': 'source' });
    expect(await attempt({ DestinationEncryptionContext: undefined })).toBe(DENIED);
  });

  test('authorizes each key with its own algorithm', async () => {
    const { source, destination, attempt } = await prepareSides(RSA);
    await permit(source, 'ReEncryptFrom', { 'kms:EncryptionAlgorithm': 'SYMMETRIC_DEFAULT' });
    await permit(destination, 'ReEncryptTo', { 'kms:EncryptionAlgorithm': 'RSAES_OAEP_SHA_256' });
    const dry = { DryRun: true, DryRunModifiers: ['IGNORE_CIPHERTEXT'] };
    const attemptWith = (DestinationEncryptionAlgorithm: string) =>
      attempt({ ...dry, DestinationEncryptionContext: {}, DestinationEncryptionAlgorithm });
    expect(await attemptWith('RSAES_OAEP_SHA_256')).toBe('DryRunOperationException');
    expect(await attemptWith('RSAES_OAEP_SHA_1')).toBe(DENIED);
  });

  test.each([
    ['ReEncryptFrom', DENIED],
    ['ReEncryptTo', DENIED],
    ['ReEncrypt*', 'done'],
  ])('on one key that allows %s: %s', async (permission, outcome) => {
    const { source, attempt } = await prepareSides();
    await permit(source, permission, { 'kms:ReEncryptOnSameKey': 'true' });
    expect(await attempt({ DestinationKeyId: source })).toBe(outcome);
  });

  test('refuses data that is too long for an RSA destination', async () => {
    const { source, destination } = await prepareSides(RSA);
    const { CiphertextBlob } = await at.call('Encrypt', {
      KeyId: source,
      Plaintext: Buffer.alloc(191),
    });
    const request = {
      CiphertextBlob,
      DestinationKeyId: destination,
      DestinationEncryptionAlgorithm: 'RSAES_OAEP_SHA_256',
    };
    expect(await at.refused('ReEncrypt', request)).toMatch(/^ValidationException.* 190 bytes/);
  });

  test.each(['source', 'destination'] as const)('needs an enabled %s', async (side) => {
    const sides = await prepareSides();
    await at.call('DisableKey', { KeyId: sides[side] });
    expect(await sides.attempt()).toBe('DisabledException');
  });
});

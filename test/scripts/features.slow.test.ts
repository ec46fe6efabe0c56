// Uses each key spec and profile once. This needs no program but Keyspan, so the release workflow
// can run it with the archive of every platform.
// @module-tag long
// @module-tag archive
// @module-tag archive-sample
import { KMS, type KeyMetadata, type KeySpec, type KeyUsageType } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { KEY_SPECS } from '../../src/protocol/aws/kms-fields.js';
import { keyspan } from '../support/daemon/command.js';
import { Installation } from '../support/daemon/installation.js';
import { isArchiveTested, testedCommand } from '../support/daemon/tested-copy.js';
import { sdkConfig } from '../support/kms/kms-client.js';

const Message = new Uint8Array(64).fill(7);
let kms: KMS;

async function encrypt({ KeyId, EncryptionAlgorithms }: KeyMetadata): Promise<void> {
  for (const EncryptionAlgorithm of EncryptionAlgorithms!) {
    const key = { KeyId, EncryptionAlgorithm };
    const { CiphertextBlob } = await kms.encrypt({ ...key, Plaintext: Message });
    expect((await kms.decrypt({ ...key, CiphertextBlob })).Plaintext).toEqual(Message);
  }
}

async function sign({ KeyId, SigningAlgorithms }: KeyMetadata): Promise<void> {
  for (const SigningAlgorithm of SigningAlgorithms!) {
    const MessageType = SigningAlgorithm === 'ED25519_PH_SHA_512' ? 'DIGEST' : 'RAW';
    const request = { KeyId, SigningAlgorithm, Message, MessageType } as const;
    const { Signature } = await kms.sign(request);
    expect((await kms.verify({ ...request, Signature })).SignatureValid).toBe(true);
  }
}

async function authenticate({ KeyId, MacAlgorithms }: KeyMetadata): Promise<void> {
  const request = { KeyId, MacAlgorithm: MacAlgorithms?.[0], Message };
  const { Mac } = await kms.generateMac(request);
  expect((await kms.verifyMac({ ...request, Mac })).MacValid).toBe(true);
}

async function agree({ KeyId }: KeyMetadata): Promise<void> {
  const { PublicKey } = await kms.getPublicKey({ KeyId });
  const derived = await kms.deriveSharedSecret({ KeyId, PublicKey, KeyAgreementAlgorithm: 'ECDH' });
  expect(derived.SharedSecret?.length).toBeGreaterThanOrEqual(32);
}

async function encapsulate({ KeyId }: KeyMetadata): Promise<void> {
  const key = { KeyId, EncapsulationAlgorithm: 'ML_KEM' } as const;
  const { SharedSecret, SharedSecretCiphertextBlob } = await kms.encapsulate(key);
  const opened = await kms.decapsulate({ ...key, SharedSecretCiphertextBlob });
  expect(SharedSecret).toHaveLength(32);
  expect(opened.SharedSecret).toEqual(SharedSecret);
}

const USAGES: [RegExp, KeyUsageType, (key: KeyMetadata) => Promise<void>][] = [
  [/^SYMMETRIC|^RSA_2048/, 'ENCRYPT_DECRYPT', encrypt],
  [/^RSA|^ECC|^ML_DSA/, 'SIGN_VERIFY', sign],
  [/^HMAC/, 'GENERATE_VERIFY_MAC', authenticate],
  [/^ECC_NIST_P/, 'KEY_AGREEMENT', agree],
  [/^ML_KEM/, 'ENCAPSULATE_DECAPSULATE', encapsulate],
];

test('doctor finds every part', async () => {
  const { code, stdout, stderr } = await keyspan(['doctor', '--fix']);
  expect(code, `${stdout.toString()}${stderr}`).toBe(0);
  expect(stdout.toString()).toContain(isArchiveTested() ? '(archive in' : '(clone in');
});

describe('KMS', () => {
  let installation: Installation;
  beforeAll(async () => {
    installation = await Installation.up('--hsms', '2', '--port', '0');
    const { stdout } = await installation.keyspan('env', '--json');
    kms = new KMS(sdkConfig(JSON.parse(stdout.toString()) as Record<string, string>));
  });
  afterAll(async () => {
    kms?.destroy();
    await installation?.[Symbol.asyncDispose]();
  });

  // Keyspan does not support SM2
  test.each<KeySpec>(KEY_SPECS.filter((spec) => spec !== 'SM2'))('uses %s', async (KeySpec) => {
    expect.hasAssertions();
    for (const [, KeyUsage, use] of USAGES.filter(([specs]) => specs.test(KeySpec))) {
      await use((await kms.createKey({ KeySpec, KeyUsage })).KeyMetadata!);
    }
  });
});

const SHOW = '"$0" pkcs11 show --module "$KEYSPAN_PKCS11_MODULE"';

test.each([
  ['--pkcs11-profile=pkcs11', SHOW, /cluster-/],
  ['--pkcs11-profile=cloudhsm', SHOW, /CLOUDHSM_AES_GCM/],
  ['--token=orders:1234', `${SHOW} --token orders --pin 1234`, /orders/],
  ['--cloudhsm', 'cloudhsm-cli user list', /"username": "admin"/],
])('run %s serves its clients', async (option, script, expected) => {
  const command = ['sh', '-ec', script, testedCommand('keyspan')];
  const { code, stdout, stderr } = await keyspan(['run', '--hsms=1', option, '--', ...command]);
  expect(code, stderr).toBe(0);
  expect(stdout.toString()).toMatch(expected);
});

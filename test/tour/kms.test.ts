import { verify } from 'node:crypto';
import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { allow, seedRole, toPolicy } from '../support/aws/role-project.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { awsEnvironment, sdkConfig } from '../support/kms/kms-client.js';

const Plaintext = Buffer.from('dear bob');
const ROLE = 'arn:aws:iam::123456789012:role/team/app';
const DENIED = { name: 'AccessDeniedException' };

const daemon = DaemonFixture.prepare();
let config: ReturnType<typeof sdkConfig>;
let root: KMS;
/** Its own policy allows only Encrypt. */
let role: KMS;

beforeAll(async () => {
  await daemon.up({ hsms: 1, port: 0, seed: daemon.writeSeed(seedRole(allow('kms:Encrypt'))) });
  config = sdkConfig(await awsEnvironment(daemon));
  root = new KMS(config);
  const credentials = await callOperator(daemon.home, 'RoleKey', { principal: ROLE });
  role = new KMS({ ...config, credentials });
});
afterAll(() => daemon[Symbol.asyncDispose]());

const createKey = async (params = {}) => (await root.createKey(params)).KeyMetadata.KeyId;

test('a ciphertext decrypts after a rotation, but not while its key is disabled', async () => {
  const KeyId = await createKey();
  const { CiphertextBlob } = await root.encrypt({ KeyId, Plaintext });
  await root.rotateKeyOnDemand({ KeyId });
  await expect.poll(async () => (await root.listKeyRotations({ KeyId })).Rotations).toHaveLength(1);
  expect(Buffer.from((await root.decrypt({ CiphertextBlob })).Plaintext)).toEqual(Plaintext);
  await root.disableKey({ KeyId });
  await expect(root.decrypt({ CiphertextBlob })).rejects.toMatchObject({
    name: 'DisabledException',
  });
});

test('OpenSSL verifies a signature with the public key', async () => {
  const KeyId = await createKey({ KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  const message = { KeyId, Message: Plaintext, SigningAlgorithm: 'ECDSA_SHA_256' } as const;
  const { Signature } = await root.sign(message);
  const key = Buffer.from((await root.getPublicKey({ KeyId })).PublicKey);
  expect(verify('sha256', Plaintext, { key, format: 'der', type: 'spki' }, Signature)).toBe(true);
  await expect(root.verify({ ...message, Message: key, Signature })).rejects.toMatchObject({
    name: 'KMSInvalidSignatureException',
  });
});

test('a role may do what its policy or a grant allows, unless the key policy denies it', async () => {
  const KeyId = await createKey();
  const { CiphertextBlob } = await role.encrypt({ KeyId, Plaintext });
  await expect(role.decrypt({ CiphertextBlob })).rejects.toMatchObject(DENIED);

  const grant = await root.createGrant({ KeyId, GranteePrincipal: ROLE, Operations: ['Decrypt'] });
  expect(Buffer.from((await role.decrypt({ CiphertextBlob })).Plaintext)).toEqual(Plaintext);
  await root.revokeGrant({ KeyId, GrantId: grant.GrantId });
  await expect(role.decrypt({ CiphertextBlob })).rejects.toMatchObject(DENIED);

  const { Statement } = JSON.parse((await root.getKeyPolicy({ KeyId })).Policy);
  const deny = allow('kms:Encrypt', { Effect: 'Deny', Principal: { AWS: ROLE } });
  await root.putKeyPolicy({ KeyId, Policy: JSON.stringify(toPolicy([...Statement, deny])) });
  await expect(role.encrypt({ KeyId, Plaintext })).rejects.toMatchObject(DENIED);
});

test('a request with the wrong secret is refused', async () => {
  const credentials = { ...config.credentials, secretAccessKey: 'a-guess' };
  await expect(new KMS({ ...config, credentials }).listKeys()).rejects.toMatchObject({
    name: 'InvalidSignatureException',
  });
});

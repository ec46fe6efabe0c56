import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { allow, seedRole } from '../support/aws/role-project.js';
import { OpensslAuthorities } from '../support/cryptography/openssl-authorities.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

const KeyId = 'alias/app';
const Plaintext = randomBytes(32);

const daemon = DaemonFixture.prepare();
beforeAll(() =>
  daemon.up({ hsms: 1, port: 0, seed: daemon.writeSeed(seedRole(allow('kms:Encrypt'))) }),
);
afterAll(() => daemon[Symbol.asyncDispose]());

test('the library decrypts what it has encrypted, but only with the same context', async () => {
  const { kms } = await daemon.client();
  const EncryptionContext = { to: 'bob' };
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext, EncryptionContext });
  const decrypted = await kms.decrypt({ CiphertextBlob, EncryptionContext });
  expect(Buffer.from(decrypted.Plaintext)).toEqual(Plaintext);
  const other = kms.decrypt({ CiphertextBlob, EncryptionContext: { to: 'eve' } });
  await expect(other).rejects.toMatchObject({ code: 'InvalidCiphertextException' });
});

test("a client has only the permissions of its certificate's principal", async () => {
  const principal = 'arn:aws:iam::123456789012:role/team/app';
  const { certificate, privateKey } = await callOperator(daemon.home, 'IssueCertificate', {
    principal,
  });
  const { kms } = await daemon.client({ certificate, privateKey });
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });
  await expect(kms.decrypt({ CiphertextBlob })).rejects.toMatchObject({
    code: 'AccessDeniedException',
  });
});

test('a certificate from another CA is refused, although it names the root', async () => {
  using authorities = new OpensslAuthorities();
  const subject = '/CN=arn:aws:iam::123456789012:root';
  const certificate = authorities.certify('stranger', { key: 'P-256', subject });
  const identity = { certificate, privateKey: authorities.privateKey('stranger') };
  await expect(daemon.socket(identity)).rejects.toThrow('401');
});

test('an HSM user needs the right password', async () => {
  const client = await daemon.client();
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const user = { ...cryptoUser, role: 'crypto-user' };
  expect((await client.call('UserLogin', user)).result.username).toBe(user.username);
  await expect(client.call('UserLogin', { ...user, password: 'a-guess' })).rejects.toMatchObject({
    code: 'HsmCredentialsRefused',
  });
});

import {
  X509Certificate,
  constants,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  privateDecrypt,
  randomBytes,
} from 'node:crypto';
import { expect, test } from 'vitest';
import { unwrapPadded } from '../../../src/core/cryptography/aes-key-wrap.js';
import { BackupKey } from '../../../src/cluster/backups/backup-key.js';
import { certifyBackupKey } from '../../../src/cluster/trust/certificates.js';
import { newBackupsFixture } from '../../support/cluster/backups-fixture.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const secret = { wrap: randomBytes(32), seal: randomBytes(32), auth: randomBytes(32) };
const copied = (keys: typeof secret): typeof secret => ({
  wrap: Buffer.from(keys.wrap),
  seal: Buffer.from(keys.seal),
  auth: Buffer.from(keys.auth),
});

test('the hardware certifies the backup key, which is generated once', async () => {
  const { store, secrets } = await newBackupsFixture();
  const [one, two] = [new BackupKey(store, secrets), new BackupKey(store, secrets)];
  const chains = await Promise.all([one, one, two].map((recovery) => recovery.certificates()));
  expect(new Set(chains.map(([leaf]) => leaf)).size).toBe(1);
  const [leaf = '', hardware = ''] = chains[0] ?? [];
  const certificate = new X509Certificate(leaf);
  expect(certificate.verify(new X509Certificate(hardware).publicKey)).toBe(true);
  expect(certificate.ca).toBe(false);
  expect(certificate.subject).toContain('CN=Keyspan backup recovery');
  expect(certificate.publicKey.asymmetricKeyDetails?.namedCurve).toBe('prime256v1');
  expect(await new BackupKey(store, secrets).certificates()).toEqual(chains[0]);
});

test('a joining HSM receives the masking keys as it would from a cluster member', async () => {
  const { store, secrets } = await newBackupsFixture();
  const recovery = new BackupKey(store, secrets);
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const again = await recovery.rewrap(await recovery.wrap(secret), spki);
  for (const role of ['wrap', 'seal', 'auth'] as const) {
    const sent = Buffer.from(again[role].subarray(0, spki.length));
    const sender = createPublicKey({ key: sent, format: 'der', type: 'spki' });
    const agreed = diffieHellman({ privateKey, publicKey: sender });
    expect(unwrapPadded(agreed, again[role].subarray(spki.length))).toEqual(secret[role]);
  }
});

test('masking keys can be rewrapped for another key', async () => {
  const { store, secrets } = await newBackupsFixture();
  const recovery = new BackupKey(store, secrets);
  const wrapped = await recovery.wrap(secret);
  const joiner = rsaPair();
  const spki = joiner.publicKey.export({ format: 'der', type: 'spki' });
  const again = await recovery.rewrap(wrapped, spki);
  for (const role of ['wrap', 'seal', 'auth'] as const) {
    const opened = privateDecrypt(
      {
        key: joiner.privateKey,
        padding: constants.RSA_PKCS1_OAEP_PADDING,
        oaepHash: 'sha1',
      },
      again[role],
    );
    expect(opened).toEqual(secret[role]);
  }
});

test('unwrapped masking keys are wiped', async () => {
  const { store, secrets } = await newBackupsFixture();
  const recovery = new BackupKey(store, secrets);
  const held: Uint8Array[] = [];
  const seen = await recovery.open(await recovery.wrap(secret), (keys) => {
    held.push(keys.wrap, keys.seal, keys.auth);
    return copied(keys as typeof secret);
  });
  expect(seen).toEqual(secret);
  for (const key of held) expect(key.every((byte) => byte === 0)).toBe(true);
});

test('the RSA backup key of an older home still decrypts its backups', async () => {
  const { store, secrets } = await newBackupsFixture();
  const { publicKey, privateKey } = rsaPair();
  const hardware = await secrets.authority('hardware');
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const certificate = certifyBackupKey({ hardware, publicKey: spki });
  const pkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  await store.commit(secrets.newAuthority('recovery', { certificate, privateKey: pkcs8 }));

  const recovery = new BackupKey(store, secrets);
  expect((await recovery.certificates())[0]).toBe(certificate);
  const wrapped = await recovery.wrap(secret);
  expect(wrapped.wrap).toHaveLength(256);
  expect(await recovery.open(wrapped, (keys) => copied(keys as typeof secret))).toEqual(secret);
});

test('masking keys that were wrapped for another installation are refused', async () => {
  const [here, there] = [await newBackupsFixture(), await newBackupsFixture()];
  const wrapped = await new BackupKey(there.store, there.secrets).wrap(secret);
  const recovery = new BackupKey(here.store, here.secrets);
  await expect(recovery.open(wrapped, () => undefined)).rejects.toMatchObject({
    code: 'KeyspanBackupRefused',
  });
});

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { makeAttestation } from '../../../src/cli/kms/attest.js';
import { verifyAttestation } from '../../../src/aws/kms/recipients/attestation.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { OpenSsl } from '../../support/programs/openssl.js';
import { encodePem } from '../../../src/core/cryptography/der.js';

const folder = mkdtempSync(join(tmpdir(), 'keyspan-attest-'));
afterAll(() => rmSync(folder, { recursive: true }));
beforeEach(() => {
  const notes = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  return () => notes.mockRestore();
});
const { publicKey } = rsaPair();
const key = join(folder, 'enclave.pub');
writeFileSync(key, publicKey.export({ format: 'pem', type: 'spki' }));
const [root, output] = [join(folder, 'root.pem'), join(folder, 'document')];
const common = { publicKey: key, root, output };
beforeAll(() => makeAttestation(common));

test('creates a root certificate once, and signs attestation documents under it', async () => {
  const created = join(folder, 'sub', 'root.pem');
  await makeAttestation({
    ...common,
    root: created,
    pcr: { 0: 'ab'.repeat(48), 8: `0x${'CD'.repeat(48)}` },
  });
  const made = readFileSync(created, 'utf8');
  expect(statSync(created).mode & 0o777).toBe(0o600);
  expect(createPrivateKey(made).asymmetricKeyDetails).toEqual({ namedCurve: 'secp384r1' });
  const verified = verifyAttestation(readFileSync(output), [new X509Certificate(made)], Date.now());
  const { pcrs, module_id: enclave } = verified.document;
  expect(Object.keys(pcrs)).toEqual(['0', '1', '2', '8']);
  expect(Buffer.from(pcrs[8] ?? [])).toEqual(Buffer.alloc(48, 0xcd));
  expect(enclave).toMatch(/^i-[0-9a-f]{16}-enc[0-9a-f]{16}$/);
  await makeAttestation({ ...common, root: created });
  expect(readFileSync(created, 'utf8')).toBe(made);
});

test.each([
  [{ pcr: { 32: 'ab'.repeat(48) } }, /--pcr must be N=HEX, with N from 0 to 31/],
  [{ pcr: { 0: 'ab' } }, /32 to 64 bytes in hexadecimal/],
  [{ publicKey: root }, /holds an EC key on the curve P-384, but an enclave needs an RSA key/],
  [{ publicKey: join(folder, 'none') }, /there is no such file/],
])('refuses %j', async (wrong, why) => {
  await expect(makeAttestation({ ...common, ...wrong })).rejects.toThrow(why);
});

test('takes a key in DER, and a root whose key comes first', async () => {
  const [der, reversed] = [join(folder, 'enclave.der'), join(folder, 'reversed.pem')];
  writeFileSync(der, publicKey.export({ format: 'der', type: 'pkcs1' }));
  const certificate = new X509Certificate(readFileSync(root));
  const sec1 = createPrivateKey(readFileSync(root)).export({ format: 'pem', type: 'sec1' });
  writeFileSync(reversed, sec1 + certificate.toString());
  await makeAttestation({ ...common, publicKey: der, root: reversed });
  const { document } = verifyAttestation(readFileSync(output), [certificate], Date.now());
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  expect(Buffer.from(document.public_key ?? [])).toEqual(spki);
});

test.each(['hash', 'none', '0102030405'])(
  'OpenSSL accepts the chain below a root with the key identifier %s',
  async (identifier) => {
    using openssl = new OpenSsl();
    const request = ['req', '-x509', '-config', devNull, '-key', root, '-subj', '/CN=own'];
    const extensions = [
      'basicConstraints=critical,CA:TRUE',
      `subjectKeyIdentifier=${identifier}`,
      'authorityKeyIdentifier=none',
    ];
    const pem = openssl.run(...request, ...extensions.flatMap((one) => ['-addext', one]));
    const ownKey = createPrivateKey(readFileSync(root)).export({ format: 'pem', type: 'pkcs8' });
    await makeAttestation({ ...common, root: openssl.file(pem.toString() + ownKey) });
    const roots = [new X509Certificate(pem)];
    const { document } = verifyAttestation(readFileSync(output), roots, Date.now());
    const signer = openssl.file(encodePem('CERTIFICATE', document.certificate));
    expect(openssl.succeeds('verify', '-CAfile', openssl.file(pem), signer)).toBe(true);
  },
);

test('refuses a root certificate without its private key', async () => {
  const bare = join(folder, 'bare.pem');
  writeFileSync(bare, new X509Certificate(readFileSync(root)).toString());
  await expect(makeAttestation({ ...common, root: bare })).rejects.toThrow(
    /bare.pem cannot be read: it holds no private key/,
  );
});

test('first commands that run at the same time share one root', async () => {
  const shared = join(folder, 'shared.pem');
  const outputs = [1, 2, 3].map((n) => join(folder, `document${n}`));
  await Promise.all(
    outputs.map((one) => makeAttestation({ ...common, root: shared, output: one })),
  );
  const roots = [new X509Certificate(readFileSync(shared))];
  for (const one of outputs) {
    expect(() => verifyAttestation(readFileSync(one), roots, Date.now())).not.toThrow();
  }
});

import { X509Certificate } from 'node:crypto';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { loadXksTls, warnOfMutualTls } from '../../../src/daemon/xks/tls.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { makeTlsFiles } from '../../support/cryptography/tls-files.js';

const operator = makeAuthority('Operator');
const secrets = {
  authority: async () => ({ ...operator, privateKey: operator.privateKey.slice() }),
};

test('a new certificate has the names of the proxy, and OpenSSL verifies it', async () => {
  const settings = { bind: '127.0.0.2', names: [], xksHostname: 'keys.example.com' };
  const { cert, clients } = await loadXksTls(settings, secrets);
  const certificate = new X509Certificate(cert);
  for (const name of ['keys.example.com', 'localhost']) {
    expect(certificate.checkHost(name)).toBe(name);
  }
  for (const ip of ['127.0.0.1', '127.0.0.2', '::1']) expect(certificate.checkIP(ip)).toBe(ip);
  expect(certificate.checkHost('example.com')).toBeUndefined();
  expect(clients).toBeUndefined();
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'root.crt'), operator.certificate);
  writeFileSync(join(folder, 'proxy.crt'), cert);
  const strict = ['verify', '-x509_strict', '-purpose', 'sslserver', '-CAfile', 'root.crt'];
  const { stdout } = spawnSync('openssl', [...strict, 'proxy.crt'], { cwd: folder });
  expect(stdout.toString()).toBe('proxy.crt: OK\n');
});

test("the operator's TLS files must match each other", async () => {
  const folder = temporaryDirectory();
  const { server, client, ca } = makeTlsFiles('keys.example.com');
  const file = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  const xksCertificate = file('proxy.crt', server.certificate);
  const xksPrivateKey = file('proxy.key', server.privateKey);
  const xksClientCa = file('clients.crt', ca);
  const good = { bind: '127.0.0.1', names: [], xksCertificate, xksPrivateKey };
  const clients = { xksClientCa, xksClientName: 'cks.kms.eu-west-1.amazonaws.com' };
  expect(await loadXksTls({ ...good, ...clients }, secrets)).toEqual({
    cert: server.certificate,
    key: server.privateKey,
    clients: { ca, commonName: 'cks.kms.eu-west-1.amazonaws.com' },
  });
  const inBase64 = (pem: string): string => pem.replaceAll(/-----.*/g, '');
  const converted = {
    xksCertificate: file('proxy.b64', inBase64(server.certificate)),
    xksPrivateKey: file('key.b64', inBase64(server.privateKey)),
  };
  expect(await loadXksTls({ ...good, ...converted }, secrets)).toEqual(
    await loadXksTls(good, secrets),
  );
  const refused = async (change: object): Promise<string> => {
    const asked = loadXksTls({ ...good, ...change }, secrets);
    return await asked.then(
      () => 'accepted',
      ({ code, message }: { code: string; message: string }) => `${code}: ${message}`,
    );
  };
  expect(await refused({ xksPrivateKey: file('other.key', client.privateKey) })).toBe(
    'KeyspanConfig: The private key in xksPrivateKey does not match xksCertificate.',
  );
  expect(await refused({ xksPrivateKey: xksCertificate })).toMatch(
    /^KeyspanConfig: The setting xksPrivateKey .* no private key, but a certificate.* swapped$/,
  );
  expect(await refused({ xksClientCa: xksPrivateKey })).toMatch(
    /^KeyspanConfig: The setting xksClientCa .* no certificate, but a private key.* swapped$/,
  );
  expect(await refused({ xksCertificate: join(folder, 'none') })).toMatch(
    /^KeyspanConfig: The setting xksCertificate cannot be used. .*no such file/,
  );
  expect(await refused({ xksClientName: 'a' })).toBe(
    'KeyspanConfig: The setting xksClientName needs xksClientCa.',
  );
});

test('each setting for mutual TLS gets a warning', () => {
  expect(warnOfMutualTls({})).toEqual([]);
  for (const setting of ['xksClientCa', 'keyStoreCertificate']) {
    expect(warnOfMutualTls({ [setting]: 'a.pem' })).toEqual([expect.stringContaining(setting)]);
  }
});

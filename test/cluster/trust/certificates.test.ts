import { execFileSync, spawnSync } from 'node:child_process';
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  X509Certificate,
} from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  certifyClient,
  certifyCluster,
  certifyHsm,
  certifyServer,
  makeAuthority,
  privateKeyPem,
  type KeyAndCertificate,
} from '../../../src/cluster/trust/certificates.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { deriveSpki } from '../../../src/core/cryptography/spki.js';

let folder: string;
let manufacturer: KeyAndCertificate;
let hardware: KeyAndCertificate;
let operator: KeyAndCertificate;
let clients: KeyAndCertificate;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'keyspan-certificates-'));
  manufacturer = makeAuthority('Emulated manufacturer root');
  hardware = makeAuthority('Emulated hardware', manufacturer);
  operator = makeAuthority('Operator');
  clients = makeAuthority('Clients');
});
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

/** Verifies a certificate with OpenSSL's strictest checks, and returns its output. */
function verify(
  certificate: string,
  trust: { root: string; chain?: string; more?: string[] },
): string {
  const { root, chain, more = [] } = trust;
  const args = ['verify', '-x509_strict', '-CAfile', file('root.crt', root)];
  if (chain !== undefined) args.push('-untrusted', file('chain.crt', chain));
  const path = file('leaf.crt', certificate);
  const { stdout, stderr } = spawnSync('openssl', [...args, ...more, path], { encoding: 'utf8' });
  return `${stdout}${stderr}`.replaceAll(path, 'leaf');
}

const text = (certificate: string): string =>
  execFileSync('openssl', ['x509', '-noout', '-text'], { input: certificate, encoding: 'utf8' });

const clusterKey = (): Uint8Array =>
  rsaPair().privateKey.export({
    format: 'der',
    type: 'pkcs8',
  });

describe("an HSM's certificate", () => {
  test('chains to the hardware and the manufacturer', async () => {
    const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const spki = publicKey.export({ format: 'der', type: 'spki' });
    const hsm = 'hsm-abcdefghij2';
    const certificate = certifyHsm({ hardware, hsm, publicKey: spki });
    const root = manufacturer.certificate;
    expect(verify(certificate, { root, chain: hardware.certificate })).toBe('leaf: OK\n');
    expect(verify(certificate, { root })).toContain('unable to get local issuer');
    expect(verify(certificate, { root: operator.certificate })).not.toContain('OK');
    const read = new X509Certificate(certificate);
    expect(read.subject).toContain(`CN=${hsm}`);
    expect(read.publicKey.export({ format: 'der', type: 'spki' })).toEqual(spki);
    expect(text(certificate)).toContain('emulated');
  });
});

describe("the cluster's certificate", () => {
  test.each([
    ['RSA', rsaPair(), 'Digital Signature, Key Encipherment'],
    ['P-256', generateKeyPairSync('ec', { namedCurve: 'P-256' }), 'Digital Signature'],
    ['P-384', generateKeyPairSync('ec', { namedCurve: 'P-384' }), 'Digital Signature'],
    ['Ed25519', generateKeyPairSync('ed25519'), 'Digital Signature'],
  ])('claims only the usages that a key of type %s has', (_, { publicKey }, usages) => {
    const spki = publicKey.export({ format: 'der', type: 'spki' });
    const certificate = certifyCluster({ operator, cluster: 'cluster-a', spki, names: [] });
    expect(/X509v3 Key Usage: critical\s+(.*)/.exec(text(certificate))?.[1]).toBe(usages);
  });

  test('can be verified by any client with customerCA.crt, including addresses', async () => {
    const privateKey = clusterKey();
    const cluster = 'cluster-abcdefghij2';
    const addresses = ['127.70.1.10', '127.70.1.11'];
    const certificate = certifyCluster({
      operator,
      cluster,
      spki: deriveSpki(privateKey),
      names: ['localhost', ...addresses],
    });
    const trust = { root: operator.certificate };
    for (const more of [
      ['-purpose', 'sslserver'],
      ['-verify_ip', '127.70.1.11'],
      ['-verify_hostname', 'localhost'],
    ]) {
      expect(verify(certificate, { ...trust, more })).toBe('leaf: OK\n');
    }
    const wrong = verify(certificate, { ...trust, more: ['-verify_ip', '127.70.1.12'] });
    expect(wrong).toContain('IP address mismatch');
    expect(verify(certificate, { ...trust, more: ['-purpose', 'sslclient'] })).not.toContain('OK');
    const read = new X509Certificate(certificate);
    expect(read.subject).toContain(`CN=HSM:${cluster}:PARTN:1`);
    const key = Buffer.from(privateKey);
    const pem = privateKeyPem(key);
    expect(read.publicKey.equals(createPublicKey(pem))).toBe(true);
  });
});

describe("a client's certificate", () => {
  test.each([
    'arn:aws:iam::123456789012:root',
    'arn:aws:iam::123456789012:user/a,b=c@d+e.f-g',
    'arn:aws:sts::123456789012:assumed-role/role/session',
  ])('names its principal: %s', async (principal) => {
    const made = certifyClient({ authority: clients, principal, days: 7 });
    const trust = { root: clients.certificate, more: ['-purpose', 'sslclient'] };
    expect(verify(made.certificate, trust)).toBe('leaf: OK\n');
    expect(verify(made.certificate, { ...trust, root: operator.certificate })).not.toContain('OK');
    const read = new X509Certificate(made.certificate);
    expect(read.subjectAltName).toContain('URI:');
    expect(text(made.certificate)).toContain(`URI:${principal}`);
    expect(read.checkPrivateKey(toKeyObject(made))).toBe(true);
    const days = (Date.parse(read.validTo) - Date.now()) / 86_400_000;
    expect(days).toBeGreaterThan(6.9);
    expect(days).toBeLessThan(7.1);
  });
});

test('a CA created by another program can be the issuer', () => {
  const key = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;
  const privateKey = key.export({ format: 'der', type: 'pkcs8' });
  const path = file('other.key', privateKeyPem(privateKey));
  // a name with several kinds of strings
  const subject = '/C=US/O=Example/CN=café & søn/emailAddress=ca@example.com';
  const words = ['req', '-new', '-x509', '-key', path, '-utf8', '-subj', subject, '-days', '9'];
  words.push('-addext', 'keyUsage=critical,keyCertSign');
  const certificate = execFileSync('openssl', words, { encoding: 'utf8' });
  const leaf = certifyServer({
    operator: { certificate, privateKey },
    names: ['::1', '10.0.0.1', 'host', 'fe80::1:0:2%eth0', '1:2:3:4:5:6:7:8'],
  });
  const addresses = ['::1', '10.0.0.1', 'fe80::1:0:2', '1:2:3:4:5:6:7:8'];
  for (const address of addresses) {
    const more = ['-verify_ip', address];
    expect(verify(leaf.certificate, { root: certificate, more })).toBe('leaf: OK\n');
  }
});

test('serial numbers are positive and well-formed', async () => {
  const serials = await Promise.all(
    Array.from({ length: 40 }, async () => {
      const { certificate } = makeAuthority('many');
      expect(verify(certificate, { root: certificate })).toBe('leaf: OK\n');
      return new X509Certificate(certificate).serialNumber;
    }),
  );
  expect(new Set(serials).size).toBe(40);
  for (const serial of serials) expect(serial).toMatch(/^[0-9A-F]{10,40}$/);
});

const toKeyObject = ({ privateKey }: KeyAndCertificate): ReturnType<typeof createPrivateKey> =>
  createPrivateKey(privateKeyPem(privateKey));

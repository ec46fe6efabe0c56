// Writes the ceremony's documents with `@peculiar/x509`. The library is loaded on first use,
// because a start takes its certificates from src/core/x509.ts.
import { createPublicKey, subtle, type KeyObject, type webcrypto } from 'node:crypto';
import type * as X509 from '@peculiar/x509';
import { BACKDATING_MS } from '../../core/client-certificate-format.js';
import { DAY_MS } from '../../core/clock.js';
import type { KeyUsage } from '../../core/x509.js';
import { parsePrivateKey, type KeyAndCertificate } from './certificates.js';

async function loadLibrary(): Promise<typeof X509> {
  await import('reflect-metadata');
  return await import('@peculiar/x509');
}

/** Keyspan's authorities and clusters have only these two kinds of keys. */
const chooseAlgorithm = (key: KeyObject) =>
  key.asymmetricKeyType === 'rsa'
    ? { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' }
    : { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };

async function importKeys(pkcs8: Uint8Array): Promise<webcrypto.CryptoKeyPair> {
  const key = parsePrivateKey(pkcs8);
  const algorithm = chooseAlgorithm(key);
  const spki = createPublicKey(key).export({ format: 'der', type: 'spki' });
  return {
    privateKey: await subtle.importKey(
      'pkcs8',
      pkcs8 as Uint8Array<ArrayBuffer>,
      algorithm,
      false,
      ['sign'],
    ),
    publicKey: await subtle.importKey('spki', spki, algorithm, true, ['verify']),
  };
}

/**
 * Writes a certificate request (PKCS #10, RFC 2986).
 * @param subject its attributes keep their order
 * @param privateKey PKCS #8
 * @returns PEM
 */
export async function writeRequest(
  subject: Readonly<Record<string, string>>,
  privateKey: Uint8Array,
): Promise<string> {
  const x509 = await loadLibrary();
  // by itself, the library would choose PrintableString wherever the text allows it
  const attributes = Object.entries(subject).map(([attribute, text]) => ({
    [attribute]: [attribute === 'C' ? { printableString: text } : { utf8String: text }],
  }));
  const keys = await importKeys(privateKey);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: new x509.Name(attributes),
    keys,
    signingAlgorithm: { ...keys.privateKey.algorithm, hash: 'SHA-256' },
  });
  return `${request.toString('pem')}\n`;
}

const unite = (one: X509.KeyUsageFlags, other: X509.KeyUsageFlags): X509.KeyUsageFlags =>
  one | other;

interface Terms {
  readonly issuer: KeyAndCertificate;
  readonly days: number;
  /** how long before its issue it becomes valid */
  readonly backdatingMs?: number;
  readonly isAuthority: boolean;
  /** if empty, the certificate has no Key Usage */
  readonly usages: readonly KeyUsage[];
}

/**
 * Certifies the subject and key of a request or of another certificate, from now on.
 * @returns PEM
 */
export async function certify(
  source: { readonly csr: string } | { readonly certificate: string },
  { issuer, days, isAuthority, usages, backdatingMs = BACKDATING_MS }: Terms,
): Promise<string> {
  const x509 = await loadLibrary();
  const { subjectName, publicKey } =
    'csr' in source
      ? new x509.Pkcs10CertificateRequest(source.csr)
      : new x509.X509Certificate(source.certificate);
  const authority = new x509.X509Certificate(issuer.certificate);
  const flags = usages.map((usage): X509.KeyUsageFlags => x509.KeyUsageFlags[usage]);
  const now = Date.now();
  const certificate = await x509.X509CertificateGenerator.create({
    subject: subjectName,
    publicKey,
    issuer: authority.subjectName,
    signingKey: (await importKeys(issuer.privateKey)).privateKey,
    notBefore: new Date(now - backdatingMs),
    notAfter: new Date(now + days * DAY_MS),
    extensions: [
      new x509.BasicConstraintsExtension(isAuthority, undefined, true),
      ...(flags.length === 0 ? [] : [new x509.KeyUsagesExtension(flags.reduce(unite), true)]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(authority.publicKey),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

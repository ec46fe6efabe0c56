import { generateKeyPairSync, X509Certificate, type KeyObject } from 'node:crypto';
import { DAY_MS } from '../../../src/core/clock.js';
import {
  basicConstraints,
  encodeName,
  writeCertificate,
  type Name,
} from '../../../src/core/x509.js';

export interface Certified {
  readonly pem: string;
  readonly x509: X509Certificate;
  /** the subject, in DER */
  readonly name: Buffer;
  readonly key: KeyObject;
}

export interface CertificateTerms {
  /** if absent, the certificate is self-signed */
  readonly issuer?: Pick<Certified, 'name' | 'key'>;
  /** a public key to certify instead of the new one */
  readonly spki?: Buffer;
  readonly extensions?: readonly Buffer[];
  readonly notBeforeMs?: number;
  readonly notAfterMs?: number;
}

/** Certifies a new key without starting openssl. By default, from yesterday until tomorrow. */
export function certify(subject: Name, terms: CertificateTerms = {}): Certified {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const name = encodeName(subject);
  const pem = writeCertificate({
    subject: name,
    spki: publicKey.export({ format: 'der', type: 'spki' }),
    issuer: { name, key },
    notBeforeMs: Date.now() - DAY_MS,
    notAfterMs: Date.now() + DAY_MS,
    extensions: [basicConstraints(false)],
    ...terms,
  });
  return { pem, x509: new X509Certificate(pem), name, key };
}

export const certifyCa = (CN: string, terms: CertificateTerms = {}): Certified =>
  certify({ CN }, { extensions: [basicConstraints(true)], ...terms });

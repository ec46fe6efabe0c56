// The certificates with which machines authenticate each other.
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import type { PeerCertificate } from 'node:tls';
import {
  authorityExtensions,
  authorityNames,
  parsePrivateKey,
  privateKeyPem,
  type KeyAndCertificate,
} from '../../cluster/trust/certificates.js';
import {
  basicConstraints,
  encodeName,
  keyUsages,
  writeCertificate,
  type Issuer,
} from '../../core/x509.js';

/** The holder of a certificate. One who is invited may do nothing but join. */
export interface Subject {
  readonly kind: 'machine' | 'invitation';
  readonly id: string;
}

/** One side's part of mutual TLS, in PEM. */
export interface Credentials {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** The store decides who is a member, so a machine with a wrong clock is not locked out. */
const ALWAYS_VALID = { notBeforeMs: 0, notAfterMs: Date.UTC(9999, 11, 31) };

function certify(
  name: string,
  extensions: readonly Buffer[],
  findIssuer: (self: Issuer & { key: KeyObject }) => Issuer,
): KeyAndCertificate {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  const subject = encodeName({ O: 'Keyspan', CN: name });
  const issuer = findIssuer({ name: subject, spki, key });
  const certificate = writeCertificate({ subject, spki, issuer, extensions, ...ALWAYS_VALID });
  return { certificate, privateKey: key.export({ format: 'der', type: 'pkcs8' }) };
}

export const createAuthority = (): KeyAndCertificate =>
  certify('Machines of this installation', authorityExtensions(), (self) => self);

export function issueCredentials(authority: KeyAndCertificate, { kind, id }: Subject): Credentials {
  const ca = authority.certificate;
  const issuer = { ...authorityNames.get(ca), key: parsePrivateKey(authority.privateKey) };
  const extensions = [basicConstraints(false), keyUsages('digitalSignature')];
  const { certificate, privateKey } = certify(`${kind}:${id}`, extensions, () => issuer);
  return { ca, cert: certificate, key: privateKeyPem(privateKey) };
}

/** @param certificate one whose chain has been verified */
export function readSubject({ subject }: PeerCertificate): Subject | undefined {
  if (typeof subject.CN !== 'string') return undefined;
  const [kind, id = ''] = subject.CN.split(':');
  return kind === 'machine' || kind === 'invitation' ? { kind, id } : undefined;
}

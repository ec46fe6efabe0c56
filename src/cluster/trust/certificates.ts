import {
  createPrivateKey,
  generateKeyPairSync,
  X509Certificate,
  type KeyObject,
} from 'node:crypto';
import { formatBase64 } from '../../core/bytes.js';
import {
  BACKDATING_MS,
  KMS_ONLY_URI,
  OWN_BACKDATING_MS,
} from '../../core/client-certificate-format.js';
import { DAY_MS } from '../../core/clock.js';
import { encodePem } from '../../core/cryptography/der.js';
import { importPublicKey } from '../../core/cryptography/spki.js';
import { Memo } from '../../core/memo.js';
import { BACKUP_KEY_NAME } from '../../protocol/hsm/frames.js';
import {
  alternativeNames,
  basicConstraints,
  encodeName,
  extendedKeyUsage,
  keyUsages,
  readSerialNumber,
  readSubject,
  writeCertificate,
  type Issuer,
  type KeyUsage,
  type Name,
} from '../../core/x509.js';

/**
 * Issues the certificates of an installation. All names contain "emulated", because neither AWS nor
 * a hardware manufacturer signed them.
 */
const AUTHORITY_DAYS = 3652 * 2;

/** An installation has five authorities. */
const ISSUERS_MAX = 16;

/** A certificate (PEM) with its private key (PKCS #8, DER). */
export interface KeyAndCertificate {
  readonly certificate: string;
  readonly privateKey: Uint8Array;
}

export const parsePrivateKey = (pkcs8: Uint8Array): KeyObject =>
  createPrivateKey({ key: Buffer.from(pkcs8), format: 'der', type: 'pkcs8' });

const SPKI = { format: 'der', type: 'spki' } as const;

/** The name and public key in an authority's certificate. */
export const authorityNames = new Memo((certificate) => {
  const read = new X509Certificate(certificate);
  return { name: readSubject(read), spki: read.publicKey.export(SPKI) };
}, ISSUERS_MAX);

/** Parsing a key takes longer than signing with it, and each test's account gets a certificate. */
const authorityKeys = new Memo(
  (pkcs8) => parsePrivateKey(Buffer.from(pkcs8, 'base64')),
  ISSUERS_MAX,
);

const toIssuer = ({ certificate, privateKey }: KeyAndCertificate): Issuer => ({
  ...authorityNames.get(certificate),
  key: authorityKeys.get(formatBase64(privateKey)),
});

/**
 * Issues an X.509 certificate.
 * @param options.issuer the issuing CA or, for a self-signed certificate, the subject's private key
 */
export function issue(options: {
  readonly subject: Name;
  readonly spki: Uint8Array;
  readonly issuer: KeyAndCertificate | KeyObject;
  readonly days: number;
  readonly extensions: readonly Buffer[];
  /** by default now */
  readonly issuedAtMs?: number | undefined;
  /** how long before its issue it becomes valid */
  readonly backdatingMs?: number;
  readonly serial?: Buffer | undefined;
}): string {
  const { spki, issuer, days, extensions, serial, backdatingMs = OWN_BACKDATING_MS } = options;
  const subject = encodeName(options.subject);
  const parent: Issuer =
    'certificate' in issuer ? toIssuer(issuer) : { name: subject, spki, key: issuer };
  const now = options.issuedAtMs ?? Date.now();
  return writeCertificate({
    serial,
    subject,
    spki,
    issuer: parent,
    notBeforeMs: now - backdatingMs,
    notAfterMs: now + days * DAY_MS,
    extensions,
  });
}

const emulated = (name: string): Name => ({ O: 'Keyspan (emulated)', CN: name });

function newPair(): { key: KeyObject; spki: Buffer; privateKey: Uint8Array } {
  const { publicKey, privateKey: key } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const privateKey = key.export({ format: 'der', type: 'pkcs8' });
  return { key, spki: publicKey.export(SPKI), privateKey };
}

export const AUTHORITY_USAGES: readonly KeyUsage[] = ['keyCertSign', 'cRLSign'];

export const authorityExtensions = (): Buffer[] => [
  basicConstraints(true),
  keyUsages(...AUTHORITY_USAGES),
];

/** The usages of a cluster's TLS key. Only an RSA key can encipher keys (RFC 8813, section 3). */
export const listClusterUsages = (spki: Uint8Array): KeyUsage[] =>
  importPublicKey(spki).asymmetricKeyType === 'rsa'
    ? ['digitalSignature', 'keyEncipherment']
    : ['digitalSignature'];

/** Creates a certificate authority, self-signed or issued by `issuer`. */
export function makeAuthority(commonName: string, issuer?: KeyAndCertificate): KeyAndCertificate {
  const { key, spki, privateKey } = newPair();
  const certificate = issue({
    subject: emulated(commonName),
    spki,
    issuer: issuer ?? key,
    days: AUTHORITY_DAYS,
    extensions: authorityExtensions(),
  });
  return { certificate, privateKey };
}

/**
 * Certifies an HSM's identity key.
 * @param publicKey SubjectPublicKeyInfo of an EC P-256 key
 */
export function certifyHsm(options: {
  hardware: KeyAndCertificate;
  hsm: string;
  publicKey: Uint8Array;
}): string {
  return issue({
    subject: emulated(options.hsm),
    spki: options.publicKey,
    issuer: options.hardware,
    days: AUTHORITY_DAYS,
    extensions: [keyUsages('digitalSignature')],
  });
}

/**
 * Certifies the backup key, so that HSMs wrap their masking keys for it.
 * @param publicKey SubjectPublicKeyInfo of an EC P-256 key
 */
export function certifyBackupKey(options: {
  hardware: KeyAndCertificate;
  publicKey: Uint8Array;
}): string {
  return issue({
    subject: emulated(BACKUP_KEY_NAME),
    spki: options.publicKey,
    issuer: options.hardware,
    days: AUTHORITY_DAYS,
    extensions: [basicConstraints(false), keyUsages('keyAgreement')],
  });
}

/**
 * Issues a cluster's certificate from the operator's CA. The CN begins with `HSM:` and the ENIs are
 * subject alternative names, so that any client can verify it. (Certificates from `openssl x509
 * -req` have neither extensions nor alternative names.)
 * @param spki the cluster's public key: P-256, or RSA if created by an older version
 * @param names besides the cluster's id, which is its name in the tunnel
 */
export function certifyCluster(options: {
  operator: KeyAndCertificate;
  cluster: string;
  spki: Uint8Array;
  names: readonly string[];
}): string {
  const { operator, cluster, spki, names } = options;
  return issue({
    subject: { O: 'Keyspan (emulated)', OU: cluster, CN: `HSM:${cluster}:PARTN:1` },
    spki,
    issuer: operator,
    days: 3652,
    extensions: [
      basicConstraints(false),
      keyUsages(...listClusterUsages(spki)),
      extendedKeyUsage('serverAuth'),
      alternativeNames('host', [...new Set([cluster, ...names])]),
    ],
  });
}

/**
 * Issues a server certificate from the operator's CA.
 * @param names DNS names and IP addresses; the first is also the common name
 */
export function certifyServer(options: {
  operator: KeyAndCertificate;
  names: readonly [string, ...string[]];
}): KeyAndCertificate {
  const { operator, names: hosts } = options;
  const { spki, privateKey } = newPair();
  const certificate = issue({
    subject: emulated(hosts[0]),
    spki,
    issuer: operator,
    days: 3652,
    extensions: [
      basicConstraints(false),
      keyUsages('digitalSignature'),
      extendedKeyUsage('serverAuth'),
      alternativeNames('host', hosts),
    ],
  });
  return { certificate, privateKey };
}

interface ClientTerms {
  readonly authority: KeyAndCertificate;
  readonly principal: string;
  readonly days: number;
  /** the access key that the certificate stands for, which becomes the subject's OU */
  readonly accessKeyId?: string | undefined;
  /** see src/auth/callers/certificate-owners.ts; it becomes the subject's UID */
  readonly ownerMark?: string | undefined;
  readonly kmsOnly?: boolean | undefined;
  readonly issuedAtMs?: number;
}

/** Issues a client certificate with the principal's ARN as a URI alternative name. */
export function certifyClient(terms: ClientTerms): KeyAndCertificate {
  const { spki, privateKey } = newPair();
  return { certificate: certifyClientKey(spki, terms), privateKey };
}

/**
 * Issues a client certificate again for the same key. It keeps its serial number, so that revoking
 * either certificate shuts out everyone who has that key.
 */
export const recertifyClient = (certificate: X509Certificate, terms: ClientTerms): string =>
  certifyClientKey(certificate.publicKey.export(SPKI), terms, readSerialNumber(certificate));

function certifyClientKey(spki: Uint8Array, terms: ClientTerms, serial?: Buffer): string {
  const { authority, principal, days, accessKeyId, ownerMark, kmsOnly, issuedAtMs } = terms;
  return issue({
    serial,
    subject: {
      ...emulated('client'),
      ...(accessKeyId !== undefined && { OU: accessKeyId }),
      ...(ownerMark !== undefined && { UID: ownerMark }),
    },
    spki,
    issuer: authority,
    days,
    issuedAtMs,
    backdatingMs: BACKDATING_MS,
    extensions: [
      basicConstraints(false),
      keyUsages('digitalSignature'),
      extendedKeyUsage('clientAuth'),
      alternativeNames('uri', kmsOnly ? [principal, KMS_ONLY_URI] : [principal]),
    ],
  });
}

/** Converts a PKCS #8 key from DER to PEM. */
export const privateKeyPem = (privateKey: Uint8Array): string =>
  encodePem('PRIVATE KEY', privateKey);

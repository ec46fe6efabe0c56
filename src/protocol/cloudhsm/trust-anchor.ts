import { createPublicKey, X509Certificate, type KeyObject } from 'node:crypto';
import type {
  BasicConstraintsExtension,
  KeyUsagesExtension,
  X509Certificate as ParsedCertificate,
} from '@peculiar/x509';
import { assert } from '../../core/assert.js';
import { checkPoint } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { isSameKey } from '../../core/text/input-keys.js';
import { parsePem } from '../../core/text/input-pem.js';
import { explainInput } from '../../core/text/input-text.js';

/**
 * Checks the certificates passed to InitializeCluster. A claim cannot be undone, so all of
 * CloudHSM's rules are checked, and each error names the certificate at fault. Node parses most
 * certificate fields. The ASN.1 library, which is loaded on the first claim, parses the extensions
 * and the signature algorithm.
 */
const KEY_BITS: readonly (number | undefined)[] = [2048, 3072, 4096];
const CURVES: readonly (string | undefined)[] = ['prime256v1', 'secp384r1', 'secp521r1'];
const DIGESTS: readonly string[] = ['SHA-224', 'SHA-256', 'SHA-384', 'SHA-512'];
const SIGNATURES: readonly string[] = ['RSASSA-PKCS1-v1_5', 'RSA-PSS', 'ECDSA'];
/** Names of the algorithms that the parser returns only as OIDs. */
const NAMED: Readonly<Record<string, string>> = {
  '1.2.840.113549.1.1.14': 'SHA-224',
  '1.2.840.10045.4.3.1': 'SHA-224',
  '2.16.840.1.101.3.4.2.4': 'SHA-224',
  '1.2.840.113549.1.1.4': 'MD5',
};
const BASIC_CONSTRAINTS = '2.5.29.19';
const KEY_USAGE = '2.5.29.15';
/** bit 5 in DER */
const KEY_CERT_SIGN = 32;
/** tolerance for a CA whose clock is ahead */
const SKEW_MS = 300_000;
const SPKI = { format: 'der', type: 'spki' } as const;
const SWAPPED =
  "SignedCert and TrustAnchor are swapped. SignedCert is the cluster's certificate, and " +
  'TrustAnchor is that of the CA that signed it.';

interface Certificate {
  /** how error messages refer to it */
  readonly name: string;
  readonly x509: X509Certificate;
  readonly key: KeyObject;
  /** undefined if the key has explicit curve parameters */
  readonly curve: string | undefined;
  readonly digest: string;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  /** object identifiers */
  readonly extensions: readonly string[];
  readonly constraints: BasicConstraintsExtension | null;
  /** the bits of Key Usage */
  readonly usages: number | undefined;
}

/**
 * Checks the SignedCert and TrustAnchor of CloudHSM's InitializeCluster (RFC 5280 certificates in
 * RFC 7468 PEM), and returns both as PEM without surrounding text.
 * @param options.publicKey SubjectPublicKeyInfo of the cluster's key
 * @throws KeyspanError CloudHsmInvalidRequestException; no input causes any other error
 */
export async function checkClaim(options: {
  readonly signedCert: string;
  readonly trustAnchor: string;
  readonly publicKey: Uint8Array;
  readonly nowMs: number;
}): Promise<{ certificate: string; trustAnchor: string }> {
  const { nowMs } = options;
  const anchorBlocks = pemBlocks('TrustAnchor', options.trustAnchor);
  const signedBlocks = pemBlocks('SignedCert', options.signedCert);
  const max = LIMITS.trust_anchor_certificates_max;
  if (anchorBlocks.length > max) {
    refuse(`TrustAnchor has ${anchorBlocks.length} certificates. It may have at most ${max}.`);
  }
  if (signedBlocks.length > 1) {
    refuse(
      `SignedCert has ${signedBlocks.length} certificates. It must contain only the ` +
        "cluster's certificate.",
    );
  }
  const parse = await loadParser();
  const chain = anchorBlocks.map((der, index) => {
    const single = anchorBlocks.length === 1;
    const name = single ? 'TrustAnchor' : `Certificate ${index + 1} of TrustAnchor`;
    return readCertificate(name, der, parse);
  });
  const [signed] = signedBlocks.map((der) => readCertificate('SignedCert', der, parse));
  const [issuer] = chain;
  assert(signed && issuer, 'input without certificates was rejected earlier');
  const clusterKey = createPublicKey({ key: Buffer.from(options.publicKey), ...SPKI });
  if (isSameKey(issuer.key, clusterKey) && !isSameKey(signed.key, clusterKey)) refuse(SWAPPED);
  for (const certificate of [...chain, signed]) checkCommonRules(certificate, nowMs);
  for (const certificate of chain) checkAuthority(certificate);
  checkOrder(chain);
  checkPathLengths(chain);
  checkSigned(signed, { issuer, clusterKey });
  return {
    certificate: signed.x509.toString(),
    trustAnchor: chain.map(({ x509 }) => x509.toString()).join(''),
  };
}

/**
 * Checks a trust anchor for mutual TLS: a root, or a CA with its issuers in either order.
 * @returns the certificates in PEM, from that CA to the root
 * @throws KeyspanError CloudHsmInvalidRequestException; no input causes any other error
 */
export async function checkMtlsAnchor(pem: string, nowMs: number): Promise<string> {
  const blocks = pemBlocks('The file', pem);
  const parse = await loadParser();
  const given = blocks.map((der, at) => readCertificate(`Certificate ${at + 1}`, der, parse));
  const isRootFirst = given.slice(0, 1).every((first) => isIssuedBy(first, first));
  const chain = isRootFirst ? given.toReversed() : given;
  for (const certificate of chain) checkCommonRules(certificate, nowMs);
  for (const certificate of chain) checkAuthority(certificate);
  checkOrder(chain);
  checkPathLengths(chain);
  return chain.map(({ x509 }) => x509.toString()).join('');
}

function refuse(message: string, cause?: unknown): never {
  throw new KeyspanError('CloudHsmInvalidRequestException', message, { cause });
}

/** The DER of each certificate in a string. Like AWS, this accepts only PEM. */
function pemBlocks(field: string, text: string): Buffer[] {
  const max = LIMITS.trust_anchor_max_bytes;
  if (Buffer.byteLength(text) > max) refuse(`${field} is larger than ${max} bytes.`);
  const blocks = explainInput(
    () => parsePem(text),
    () => refuse(`${field} has a damaged PEM block.`),
  );
  const unexpected = blocks.find(({ label }) => label !== 'CERTIFICATE');
  if (unexpected) refuse(`${field} holds a ${unexpected.label}. It may hold certificates only.`);
  if (blocks.length === 0) refuse(`${field} holds no certificate in PEM form.`);
  return blocks.map(({ der }) => der);
}

type Parse = (der: Buffer) => ParsedCertificate;

async function loadParser(): Promise<Parse> {
  await import('reflect-metadata');
  const parser = await import('@peculiar/x509');
  return (der) => new parser.X509Certificate(der);
}

function readCertificate(name: string, der: Buffer, parse: Parse): Certificate {
  const read = <T>(part: () => T): T => {
    try {
      return part();
    } catch (error) {
      return refuse(`${name} is not a valid X.509 certificate.`, error);
    }
  };
  const x509 = read(() => new X509Certificate(der));
  const key = read(() => checkPoint(x509.publicKey));
  // check before parsing, because the parser does not support all curves
  if (!isAllowedKey(key)) refuseKey(name);
  return read(() => {
    // parse OpenSSL's re-encoding, which has no trailing bytes
    const parsed = parse(x509.raw);
    return {
      name,
      x509,
      key,
      curve: (parsed.publicKey.algorithm as { namedCurve?: string }).namedCurve,
      digest: getSignatureDigest(parsed),
      notBeforeMs: parsed.notBefore.getTime(),
      notAfterMs: parsed.notAfter.getTime(),
      extensions: parsed.extensions.map(({ type }) => type),
      constraints: parsed.getExtension<BasicConstraintsExtension>(BASIC_CONSTRAINTS),
      usages: parsed.getExtension<KeyUsagesExtension>(KEY_USAGE)?.usages,
    };
  });
}

function refuseKey(name: string): never {
  const allowed = 'RSA 2048, 3072 or 4096, P-256, P-384 or P-521';
  return refuse(`The key of ${lowercaseName(name)} must be ${allowed}.`);
}

const lowercaseName = (name: string): string => name.replace(/^Certificate/, 'certificate');

function isAllowedKey(key: KeyObject): boolean {
  const { asymmetricKeyType: type, asymmetricKeyDetails: details } = key;
  if (type === 'ec') return CURVES.includes(details?.namedCurve);
  return (type === 'rsa' || type === 'rsa-pss') && KEY_BITS.includes(details?.modulusLength);
}

/** Returns the signature's digest, or the algorithm's name if the algorithm is not allowed. */
function getSignatureDigest({ signatureAlgorithm }: ParsedCertificate): string {
  const { name, hash } = signatureAlgorithm as { name: string; hash?: { name: string } };
  if (!SIGNATURES.includes(name)) return NAMED[name] ?? name;
  // RSASSA-PSS without parameters means SHA-1 (RFC 4055 §3.1)
  const digest = hash?.name ?? 'SHA-1';
  return NAMED[digest] ?? digest;
}

/** Checks the rules that apply to every certificate. */
function checkCommonRules(certificate: Certificate, nowMs: number): void {
  const { name, key, curve, digest, extensions, notBeforeMs, notAfterMs } = certificate;
  // RFC 5480 §2.1.1: a certificate must use a named curve
  if (key.asymmetricKeyType === 'ec' && curve === undefined) refuseKey(name);
  if (!DIGESTS.includes(digest)) {
    const allowed = 'SHA-224, SHA-256, SHA-384 or SHA-512 with RSA or ECDSA';
    refuse(`${name} is signed with ${digest}. It must be signed with ${allowed}.`);
  }
  if (new Set(extensions).size < extensions.length) {
    refuse(`${name} has a duplicate extension.`);
  }
  // negated so that invalid dates are rejected too
  if (!(notAfterMs >= nowMs)) refuse(`${name} has expired.`);
  if (!(notBeforeMs <= nowMs + SKEW_MS)) refuse(`${name} is not valid yet.`);
}

/** Checks that the chain is ordered from the issuing CA to the root. */
function checkOrder(chain: readonly Certificate[]): void {
  for (const [index, certificate] of chain.entries()) {
    const { name } = certificate;
    const next = chain[index + 1];
    const isSelfSigned = isIssuedBy(certificate, certificate);
    if (!next) {
      if (isSelfSigned) return;
      const message = chain.length === 1 ? name : `${name}, the last,`;
      refuse(`${message} is not self-signed. The root must come last.`);
    }
    if (isSelfSigned)
      refuse(`${name} is self-signed. Only the root may be, and it must come last.`);
    if (!isIssuedBy(certificate, next)) {
      const order = 'The certificates must be ordered from the issuing CA to the root';
      refuse(`${name} was not issued by the next one. ${order}.`);
    }
  }
}

/** Checks the issuer's name and signature. */
const isIssuedBy = (certificate: Certificate, issuer: Certificate): boolean =>
  namesIssuer(certificate, issuer) && isSignedBy(certificate, issuer);

const namesIssuer = ({ x509 }: Certificate, issuer: Certificate): boolean =>
  x509.checkIssued(issuer.x509);

function isSignedBy({ x509 }: Certificate, issuer: Certificate): boolean {
  return tryOr(() => x509.verify(issuer.key), false);
}

/** Checks that a certificate may sign others. */
function checkAuthority(certificate: Certificate): void {
  const { name, extensions, constraints, usages } = certificate;
  // a root may be X.509 v1, without extensions
  if (extensions.length === 0 && isIssuedBy(certificate, certificate)) return;
  if (!constraints) refuse(`${name} has no Basic Constraints, which a CA must have.`);
  if (!constraints.ca) refuse(`${name} is not a CA: its Basic Constraints do not say so.`);
  if (usages !== undefined && (usages & KEY_CERT_SIGN) === 0) {
    refuse(`${name} is a CA, but its Key Usage does not allow it to sign certificates.`);
  }
}

/** Checks path length constraints (RFC 5280 §4.2.1.9). */
function checkPathLengths(chain: readonly Certificate[]): void {
  for (const [below, { name, constraints }] of chain.entries()) {
    const pathLength = constraints?.pathLength;
    if (pathLength !== undefined && pathLength < below) {
      refuse(`${name} allows only ${pathLength} CAs below it, but TrustAnchor has ${below}.`);
    }
  }
}

function checkSigned(
  signed: Certificate,
  { issuer, clusterKey }: { readonly issuer: Certificate; readonly clusterKey: KeyObject },
): void {
  if (!isSameKey(signed.key, clusterKey)) {
    refuse("The public key of SignedCert does not match the cluster's CSR.");
  }
  const by = lowercaseName(issuer.name);
  // `namesIssuer` also compares key identifiers, so it fails for a namesake with another key
  const isNamed = namesIssuer(signed, issuer);
  if (!isNamed && signed.x509.issuer !== issuer.x509.subject) {
    refuse(`SignedCert was not issued by ${by}: it names another issuer.`);
  }
  if (!isSignedBy(signed, issuer)) {
    refuse(`SignedCert was not signed with the key of ${by}.`);
  }
  if (!isNamed) {
    refuse(
      `SignedCert was signed with the key of ${by}, but its extensions do not fit that ` +
        'certificate. Check its Authority Key Identifier.',
    );
  }
}

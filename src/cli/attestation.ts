// must be loaded before @peculiar/x509
import 'reflect-metadata';
import { KeyObject, randomBytes, sign, webcrypto } from 'node:crypto';
import {
  BasicConstraintsExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  X509Certificate,
  X509CertificateGenerator,
  cryptoProvider,
} from '@peculiar/x509';
import { KeyspanError } from '../core/errors.js';
import {
  describeKey,
  readCertificates,
  readPrivateKey,
  type KeyInput,
} from '../core/text/input-keys.js';
import { explainInput } from '../core/text/input-text.js';
import {
  encodeAttestation,
  type AttestationDocument,
} from '../protocol/aws/attestation-document.js';

/** Creates attestation documents like those of Nitro enclaves, signed under a test root. */
cryptoProvider.set(webcrypto as never);

const EC = { name: 'ECDSA', namedCurve: 'P-384', hash: 'SHA-384' } as const;
const HOUR_MS = 3_600_000;
const ROOT_HOURS = 30 * 365 * 24;
/** the same lifetime as on AWS */
const SIGNER_HOURS = 3;
/** tolerance for clocks that are behind */
const SKEW_MS = 300_000;

interface Issuer {
  readonly certificate: X509Certificate;
  readonly key: webcrypto.CryptoKey;
}

async function certify(
  name: string,
  publicKey: webcrypto.CryptoKey,
  by: { readonly hours: number; readonly key: webcrypto.CryptoKey; readonly issuer?: Issuer },
): Promise<X509Certificate> {
  const { hours, key, issuer } = by;
  const now = Date.now();
  const subject = `O=Keyspan (emulated), CN=${name}`;
  const usage = issuer ? KeyUsageFlags.digitalSignature : KeyUsageFlags.keyCertSign;
  return await X509CertificateGenerator.create({
    serialNumber: `00${randomBytes(15).toString('hex')}`,
    subject,
    issuer: issuer?.certificate.subject ?? subject,
    notBefore: new Date(now - SKEW_MS),
    notAfter: new Date(now + hours * HOUR_MS),
    publicKey: publicKey as never,
    signingKey: key as never,
    signingAlgorithm: EC,
    extensions: [
      new BasicConstraintsExtension(!issuer, undefined, true),
      new KeyUsagesExtension(usage, true),
    ],
  });
}

const newPair = (): Promise<webcrypto.CryptoKeyPair> =>
  webcrypto.subtle.generateKey(EC, true, ['sign', 'verify']);

/** Creates a root and returns its certificate and private key in PEM. */
export async function makeRoot(): Promise<string> {
  const { publicKey, privateKey } = await newPair();
  const by = { hours: ROOT_HOURS, key: privateKey };
  const certificate = await certify('keyspan.nitro-enclaves', publicKey, by);
  const key = KeyObject.from(privateKey).export({ format: 'pem', type: 'pkcs8' });
  return `${certificate.toString('pem')}\n${key.toString()}`;
}

/** @throws KeyspanError KeyspanUsage */
async function readRoot(root: KeyInput): Promise<Issuer> {
  const refuse = (reason: string): KeyspanError =>
    new KeyspanError(
      'KeyspanUsage',
      `the root must have a certificate and its P-384 key: ${reason}`,
    );
  const privateKey = explainInput(() => readPrivateKey(root), refuse);
  if (privateKey.asymmetricKeyDetails?.namedCurve !== 'secp384r1') {
    throw refuse(`it holds ${describeKey(privateKey)}`);
  }
  const certificates = explainInput(() => readCertificates(root), refuse);
  const own = certificates.find((certificate) => certificate.checkPrivateKey(privateKey));
  if (!own) throw refuse('its key does not belong to its certificate');
  const pkcs8 = privateKey.export({ format: 'der', type: 'pkcs8' });
  const key = await webcrypto.subtle.importKey('pkcs8', pkcs8, EC, false, ['sign']);
  return { certificate: new X509Certificate(own.raw), key };
}

/** The fields of an attestation document that the enclave supplies. */
export type Attested = Pick<AttestationDocument, 'module_id' | 'pcrs' | 'public_key'>;

/** Creates an enclave attestation document, signed under a root from `makeRoot`. */
export async function attest(root: KeyInput, attested: Attested): Promise<Buffer> {
  const issuer = await readRoot(root);
  const { publicKey, privateKey } = await newPair();
  const by = { hours: SIGNER_HOURS, key: issuer.key, issuer };
  const certificate = await certify(attested.module_id, publicKey, by);
  const document: AttestationDocument = {
    ...attested,
    digest: 'SHA384',
    timestamp: Date.now(),
    certificate: new Uint8Array(certificate.rawData),
    cabundle: [new Uint8Array(issuer.certificate.rawData)],
  };
  const key = { key: KeyObject.from(privateKey), dsaEncoding: 'ieee-p1363' } as const;
  return encodeAttestation(document, (signed) => sign('sha384', signed, key));
}

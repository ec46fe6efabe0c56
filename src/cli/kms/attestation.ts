import { generateKeyPair, sign, type KeyObject, type X509Certificate } from 'node:crypto';
import { promisify } from 'node:util';
import { OWN_BACKDATING_MS } from '../../core/client-certificate-format.js';
import { contentOfPem, octetString } from '../../core/cryptography/der.js';
import { computeKeyIdentifier } from '../../core/cryptography/spki.js';
import { KeyspanError } from '../../core/errors.js';
import {
  describeKey,
  readCertificates,
  readPrivateKey,
  type KeyInput,
} from '../../core/text/input-keys.js';
import { explainInput } from '../../core/text/input-text.js';
import {
  basicConstraints,
  encodeName,
  keyUsages,
  readExtensions,
  readSubject,
  writeCertificate,
  type Issuer,
} from '../../core/x509.js';
import {
  encodeAttestation,
  type AttestationDocument,
} from '../../protocol/aws/attestation-document.js';

/** Creates attestation documents like those of Nitro enclaves, signed under a test root. */
const HOUR_MS = 3_600_000;
const ROOT_HOURS = 30 * 365 * 24;
/** the same lifetime as on AWS */
const SIGNER_HOURS = 3;
/** tolerance for clocks that are behind */
const SKEW_MS = 300_000;
const SPKI = { format: 'der', type: 'spki' } as const;

/** Creates a P-384 key and its certificate. Without an issuer, it is a self-signed root. */
async function certify(name: string, issuer?: Issuer): Promise<{ pem: string; key: KeyObject }> {
  const pair = await promisify(generateKeyPair)('ec', { namedCurve: 'P-384' });
  const subject = encodeName({ O: 'Keyspan (emulated)', CN: name });
  const spki = pair.publicKey.export(SPKI);
  const pem = writeCertificate({
    subject,
    spki,
    issuer: issuer ?? { name: subject, spki, key: pair.privateKey },
    notBeforeMs: Date.now() - (issuer ? SKEW_MS : OWN_BACKDATING_MS),
    notAfterMs: Date.now() + (issuer ? SIGNER_HOURS : ROOT_HOURS) * HOUR_MS,
    extensions: [basicConstraints(!issuer), keyUsages(issuer ? 'digitalSignature' : 'keyCertSign')],
  });
  return { pem, key: pair.privateKey };
}

/** Creates a root and returns its certificate and private key in PEM. */
export async function makeRoot(): Promise<string> {
  const { pem, key } = await certify('keyspan.nitro-enclaves');
  return pem + key.export({ format: 'pem', type: 'pkcs8' });
}

/** Whether a root has the key identifier that we would name. A user's own root may not. */
function hasUsualIdentifier(root: X509Certificate): boolean {
  const usual = octetString(computeKeyIdentifier(root.publicKey.export(SPKI)));
  const extensions = readExtensions(root) ?? [];
  return extensions.some(({ name, value }) => name === 'subjectKeyId' && value.equals(usual));
}

/** @throws KeyspanError KeyspanUsage */
function readRoot(root: KeyInput): Issuer & { readonly certificate: Uint8Array } {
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
  const issuer = { name: readSubject(own), key: privateKey, certificate: own.raw };
  return hasUsualIdentifier(own) ? { ...issuer, spki: own.publicKey.export(SPKI) } : issuer;
}

/** The fields of an attestation document that the enclave supplies. */
export type Attested = Pick<AttestationDocument, 'module_id' | 'pcrs' | 'public_key'>;

/** Creates an enclave attestation document, signed under a root from `makeRoot`. */
export async function attest(root: KeyInput, attested: Attested): Promise<Buffer> {
  const issuer = readRoot(root);
  const signer = await certify(attested.module_id, issuer);
  const document: AttestationDocument = {
    ...attested,
    digest: 'SHA384',
    timestamp: Date.now(),
    certificate: contentOfPem(signer.pem),
    cabundle: [issuer.certificate],
  };
  const key = { key: signer.key, dsaEncoding: 'ieee-p1363' } as const;
  return encodeAttestation(document, (signed) => sign('sha384', signed, key));
}

// The ceremony's documents keep the bytes that 0.11.0 wrote, because a signed certificate must
// match the CSR's subject and its issuer's name exactly.
import { createHash, X509Certificate } from 'node:crypto';
import { afterEach, expect, test, vi } from 'vitest';
import { attest, signCsr } from '../../../src/cluster/trust/ceremony-certificates.js';
import { makeAuthority } from '../../../src/cluster/trust/certificates.js';
import { contentOfPem, encodePem, splitElements } from '../../../src/core/cryptography/der.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const hex = (text: string): string => Buffer.from(text).toString('hex');

/** The country is a PrintableString (13), and everything else a UTF8String (0c). */
const CLUSTER_NAME = [
  '308183',
  `310b300906035504061302${hex('US')}`,
  `310b300906035504080c02${hex('CA')}`,
  `310f300d060355040a0c06${hex('Cavium')}`,
  `310f300d060355040b0c06${hex('N3FIPS')}`,
  `3110300e06035504070c07${hex('SanJose')}`,
  `3133303106035504030c2a${hex('HSM:hsm-abcdefghij2:PARTN:1, for FIPS mode')}`,
].join('');
const EMULATED = `311b3019060355040a0c12${hex('Keyspan (emulated)')}`;
const AWS_NAME = `302b${EMULATED}310c300a06035504030c03${hex('AWS')}`;
const HARDWARE_NAME = `3030${EMULATED}3111300f06035504030c08${hex('Hardware')}`;
const OPERATOR_NAME = `3032${EMULATED}3113301106035504030c0a${hex('Opérateur')}`;

const ECDSA_SHA256 = '300a06082a8648ce3d040302';
const RSA_SHA256 = '300d06092a864886f70d01010b0500';
const NOT_A_CA = '300c0603551d130101ff04023000';
const CA = '300f0603551d130101ff040530030101ff';
const SIGNS_AND_ENCIPHERS = '300e0603551d0f0101ff0404030205a0';
const SIGNS_CERTIFICATES = '300e0603551d0f0101ff040403020106';
const SUBJECT_KEY_ID = '301d0603551d0e04160414';
const AUTHORITY_KEY_ID = '301f0603551d23041830168014';

const { privateKey: clusterKey, publicKey } = rsaPair();
const aws = makeAuthority('AWS');
const manufacturer = makeAuthority('Manufacturer');
const hardware = makeAuthority('Hardware', manufacturer);
const operator = makeAuthority('Opérateur');
const SPKI = { format: 'der', type: 'spki' } as const;

afterEach(() => void vi.useRealTimers());

async function writeDocuments() {
  const privateKey = clusterKey.export({ format: 'der', type: 'pkcs8' });
  const hsm = 'hsm-abcdefghij2';
  const ceremony = await attest({ privateKey, hsm, aws, manufacturer, hardware });
  return { ...ceremony, signedCert: await signCsr(ceremony, operator) };
}

const splitToHex = (element: Uint8Array): string[] =>
  splitElements(element).map((part) => part.toString('hex'));

function readFields(pem: string) {
  const [content] = splitElements(contentOfPem(pem));
  const [version, , algorithm, issuer, validity, subject] = splitToHex(content);
  const [list] = splitElements(splitElements(content)[7]);
  return { version, algorithm, issuer, validity, subject, extensions: splitToHex(list) };
}

function identifyKey(pem: string): string {
  const bits = extractPublicKeyBits(new X509Certificate(pem).publicKey.export(SPKI));
  return createHash('sha1').update(bits).digest('hex');
}

test('the CSR has the same content', async () => {
  const request = contentOfPem((await writeDocuments()).csr);
  const spki = publicKey.export(SPKI).toString('hex');
  expect(splitToHex(splitElements(request)[0])).toEqual(['020100', CLUSTER_NAME, spki, 'a000']);
  expect(splitToHex(request)[1]).toBe(RSA_SHA256);
});

test.each([
  {
    document: 'hsmCertificate',
    signer: hardware,
    names: { subject: CLUSTER_NAME, issuer: HARDWARE_NAME },
    extensions: [NOT_A_CA, SIGNS_AND_ENCIPHERS],
    notAfter: `180f${hex('20541231120000Z')}`,
  },
  {
    document: 'awsHardwareCertificate',
    signer: aws,
    names: { subject: HARDWARE_NAME, issuer: AWS_NAME },
    extensions: [CA, SIGNS_CERTIFICATES],
    notAfter: `180f${hex('20541231120000Z')}`,
  },
  {
    document: 'signedCert',
    signer: operator,
    names: { subject: CLUSTER_NAME, issuer: OPERATOR_NAME },
    extensions: [NOT_A_CA],
    notAfter: `170d${hex('441231120000Z')}`,
  },
] as const)('$document has the same names, dates and extensions', async (expected) => {
  vi.setSystemTime('2035-01-01T12:00:00.789Z');
  const pem = (await writeDocuments())[expected.document];
  const { certificate: signer } = expected.signer;
  // unlike 0.11.0, the home's CA backdates a cluster's certificate by two days
  const notBefore = expected.document === 'signedCert' ? '341230120000Z' : '350101115500Z';
  expect(readFields(pem)).toEqual({
    version: 'a003020102',
    algorithm: ECDSA_SHA256,
    validity: expect.stringMatching(`^30..170d${hex(notBefore)}${expected.notAfter}$`),
    ...expected.names,
    extensions: [
      ...expected.extensions,
      SUBJECT_KEY_ID + identifyKey(pem),
      AUTHORITY_KEY_ID + identifyKey(signer),
    ],
  });
  expect(new X509Certificate(pem).verify(new X509Certificate(signer).publicKey)).toBe(true);
});

test('each document is PEM that ends with a newline, so that files can be joined', async () => {
  for (const [name, pem] of Object.entries(await writeDocuments())) {
    const label = name === 'csr' ? 'CERTIFICATE REQUEST' : 'CERTIFICATE';
    expect(pem).toBe(encodePem(label, contentOfPem(pem)));
  }
});

import { randomBytes, sign, X509Certificate, type KeyObject } from 'node:crypto';
import { isIPv4 } from 'node:net';
import {
  bitString,
  der,
  splitElements,
  objectId,
  octetString,
  readOctetString,
  sequence,
  encodePem,
} from './cryptography/der.js';
import { computeKeyIdentifier } from './cryptography/spki.js';
import { parseIpAddress } from './text/addresses.js';

/**
 * Writes X.509 certificates (RFC 5280), signed with P-256 or P-384 keys. A new installation needs
 * ten of them before it is ready. With `@peculiar/x509`, `keyspan run -- true` takes 150 ms or a
 * fifth longer on two cores, even if the library works while the HSMs start.
 */
const BOOLEAN_TRUE = Buffer.of(0x01, 0x01, 0xff);
const ECDSA_SHA256 = sequence(objectId('2a8648ce3d040302'));
const ECDSA_SHA384 = sequence(objectId('2a8648ce3d040303'));

const ATTRIBUTES = {
  O: '55040a',
  OU: '55040b',
  CN: '550403',
  UID: '0992268993f22c640101',
} as const;

/** A distinguished name. Its attributes keep their order. */
export type Name = Partial<Readonly<Record<keyof typeof ATTRIBUTES, string>>>;

/** Encodes a name in DER, with each attribute in UTF-8. */
export function encodeName(name: Name): Buffer {
  const parts = Object.entries(name).map(([attribute, text]) => {
    const value = der(0x0c, Buffer.from(text));
    return der(0x31, sequence(objectId(ATTRIBUTES[attribute as keyof Name]), value));
  });
  return sequence(...parts);
}

const EXTENSION_IDS = {
  subjectKeyId: '551d0e',
  keyUsage: '551d0f',
  basicConstraints: '551d13',
  authorityKeyId: '551d23',
} as const;

const extension = (id: string, isCritical: boolean, value: Uint8Array): Buffer =>
  sequence(objectId(id), ...(isCritical ? [BOOLEAN_TRUE] : []), octetString(value));

/** @param isAuthority whether the subject may issue certificates */
export const basicConstraints = (isAuthority: boolean): Buffer =>
  extension(
    EXTENSION_IDS.basicConstraints,
    true,
    isAuthority ? sequence(BOOLEAN_TRUE) : sequence(),
  );

/** The KeyUsage bits. Bit 0 is the most significant bit. */
export const KEY_USAGES = {
  digitalSignature: 0x80,
  keyEncipherment: 0x20,
  keyAgreement: 0x08,
  keyCertSign: 0x04,
  cRLSign: 0x02,
} as const;

export type KeyUsage = keyof typeof KEY_USAGES;

export function keyUsages(...usages: readonly KeyUsage[]): Buffer {
  const bits = usages.reduce((sum, usage) => sum | KEY_USAGES[usage], 0);
  const unused = 31 - Math.clz32(bits & -bits);
  return extension(EXTENSION_IDS.keyUsage, true, der(0x03, Buffer.of(unused, bits)));
}

const PURPOSES = { serverAuth: '2b06010505070301', clientAuth: '2b06010505070302' } as const;

export const extendedKeyUsage = (purpose: keyof typeof PURPOSES): Buffer =>
  extension('551d25', false, sequence(objectId(PURPOSES[purpose])));

/** @param names DNS names and IP addresses, or URIs */
export const alternativeNames = (kind: 'host' | 'uri', names: readonly string[]): Buffer =>
  extension('551d11', false, sequence(...names.map((name) => alternativeName(kind, name))));

function alternativeName(kind: 'host' | 'uri', name: string): Buffer {
  if (kind === 'uri') return der(0x86, Buffer.from(name));
  // look for a colon, which DNS names never have, because Node's first IPv6 check takes
  // milliseconds
  const isAddress = name.includes(':') || isIPv4(name);
  return isAddress ? der(0x87, parseIpAddress(name)) : der(0x82, Buffer.from(name));
}

/** Encodes a time as RFC 5280 requires: UTCTime through 2049, GeneralizedTime after that. */
function encodeTime(ms: number): Buffer {
  const digits = new Date(ms).toISOString().replaceAll(/[-:T]|\.\d+/g, '');
  return digits < '2050' ? der(0x17, Buffer.from(digits.slice(2))) : der(0x18, Buffer.from(digits));
}

function chooseAlgorithm(key: KeyObject): { readonly hash: string; readonly id: Buffer } {
  if (key.asymmetricKeyDetails?.namedCurve === 'secp384r1')
    return { hash: 'sha384', id: ECDSA_SHA384 };
  return { hash: 'sha256', id: ECDSA_SHA256 };
}

/** The issuer of a certificate: its private key, and its name and public key in DER. */
export interface Issuer {
  readonly name: Uint8Array;
  /** omit it for a user's own CA, which may compute its key identifier differently */
  readonly spki?: Uint8Array;
  readonly key: KeyObject;
}

/** Extracts the subject of a certificate in DER. */
export function readSubject({ raw }: X509Certificate): Buffer {
  const [content = raw] = splitElements(raw);
  // version (absent in version 1), serial number, algorithm, issuer, validity, subject
  const fields = splitElements(content);
  return fields[fields[0]?.[0] === 0xa0 ? 5 : 4] ?? sequence();
}

export interface Extension {
  /** a key of `EXTENSION_IDS`, or else the object identifier's content in hex */
  readonly name: string;
  readonly isCritical: boolean;
  /** in DER */
  readonly value: Buffer;
}

/**
 * Lists a certificate's extensions, which Node does not.
 * @returns undefined for X.509 v1, which cannot have any
 */
export function readExtensions({ raw }: X509Certificate): Extension[] | undefined {
  const [content = raw] = splitElements(raw);
  const fields = splitElements(content);
  if (fields[0]?.[0] !== 0xa0) return undefined;
  const [list = sequence()] = splitElements(fields.find(([tag]) => tag === 0xa3) ?? sequence());
  return splitElements(list).map((element) => {
    const [id = raw, second = raw, value = second] = splitElements(element);
    const hex = id.subarray(2).toString('hex');
    const [name = hex] = Object.entries(EXTENSION_IDS).find(([, one]) => one === hex) ?? [];
    const isCritical = second.equals(BOOLEAN_TRUE);
    return { name, isCritical, value: readOctetString(value) ?? Buffer.alloc(0) };
  });
}

/** Puts a name from Node on one line. Node has no string for an empty name. */
export const formatName = (name: string | undefined): string =>
  (name ?? '').replaceAll('\\,', ',').replaceAll('\n', ', ');

function generateSerial(): Buffer {
  const serial = randomBytes(16);
  // make it positive, with no leading zero byte
  serial[0] = ((serial[0] ?? 0) & 0x3f) | 0x40;
  return serial;
}

/** Returns a certificate's serial number as the content of a positive DER integer. */
export const readSerialNumber = ({ serialNumber }: X509Certificate): Buffer =>
  Buffer.from(/^[0-7]/.test(serialNumber) ? serialNumber : `00${serialNumber}`, 'hex');

/** @returns PEM */
export function writeCertificate(options: {
  /** by default a random one */
  readonly serial?: Buffer | undefined;
  readonly subject: Uint8Array;
  readonly spki: Uint8Array;
  readonly issuer: Issuer;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly extensions: readonly Buffer[];
}): string {
  const { subject, spki, issuer, notBeforeMs, notAfterMs, extensions } = options;
  // strict clients such as Python need both identifiers (RFC 5280 §4.2.1)
  const identifiers = issuer.spki && [
    extension(EXTENSION_IDS.subjectKeyId, false, octetString(computeKeyIdentifier(spki))),
    extension(
      EXTENSION_IDS.authorityKeyId,
      false,
      sequence(der(0x80, computeKeyIdentifier(issuer.spki))),
    ),
  ];
  const algorithm = chooseAlgorithm(issuer.key);
  const content = sequence(
    der(0xa0, der(0x02, Buffer.of(2))),
    der(0x02, options.serial ?? generateSerial()),
    algorithm.id,
    issuer.name,
    sequence(encodeTime(notBeforeMs), encodeTime(notAfterMs)),
    subject,
    spki,
    der(0xa3, sequence(...extensions, ...(identifiers ?? []))),
  );
  const signature = bitString(sign(algorithm.hash, content, issuer.key));
  return encodePem('CERTIFICATE', sequence(content, algorithm.id, signature));
}

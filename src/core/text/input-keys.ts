import {
  createPrivateKey,
  createPublicKey,
  ECDH,
  X509Certificate,
  type KeyObject,
} from 'node:crypto';
import { asBuffer } from '../bytes.js';
import { CURVES, ecCurveNamed } from '../cryptography/curves.js';
import { bitString, der, splitElements, sequence, valueStart } from '../cryptography/der.js';
import { tryOr } from '../fallback.js';
import { listEncodedBytes } from './encoded-bytes.js';
import { decodeLeniently, parsePem, type PemBlock } from './input-pem.js';
import { InputError } from './input-text.js';

/**
 * The one reader of keys and certificates that users give. It takes PEM, DER, or either in base64,
 * and in them PKCS #8, PKCS #1, SEC1, SubjectPublicKeyInfo and X.509. Its errors say what the input
 * holds instead, and never quote it.
 */
export type KeyInput = string | Uint8Array;

type Item =
  | { readonly kind: 'private key' | 'public key'; readonly key: KeyObject }
  | { readonly kind: 'certificate'; readonly certificate: X509Certificate }
  | { readonly kind: 'other'; readonly description: string };

const ENCRYPTED = 'an encrypted private key (decrypt it with `openssl pkey`)';
const REQUEST = 'a certificate signing request';
const PKCS7 = 'a PKCS #7 bundle (convert it with `openssl pkcs7 -print_certs`)';
const PKCS12 = 'a PKCS #12 archive (convert it with `openssl pkcs12 -nodes`)';

/** PEM labels that are named in errors, but not parsed. */
const OTHER_LABELS: Readonly<Record<string, string>> = {
  'CERTIFICATE REQUEST': REQUEST,
  'NEW CERTIFICATE REQUEST': REQUEST,
  'EC PARAMETERS': 'curve parameters',
  'OPENSSH PRIVATE KEY':
    'an OpenSSH private key (if it is RSA or ECDSA, convert a copy with ' +
    '`ssh-keygen -p -m PKCS8 -f COPY`)',
  PKCS7,
};
const PARSED_LABELS = /^(?:(?:RSA |EC |DSA |ENCRYPTED )?P\w+ KEY|(?:TRUSTED |X509 )?CERTIFICATE)$/;

/** DER structures that are only named in errors, by their first bytes after the outer header. */
const OTHER_DER: readonly (readonly [RegExp, string])[] = [
  [/^02010330/, PKCS12],
  [/^06092a864886f70d0107/, PKCS7],
  [/^30(?:81..|82....|..)02010030/, REQUEST],
];

const SEQUENCE = 0x30;
const CURVE_NAMES: Readonly<Record<string, string>> = {
  secp224r1: 'P-224',
  prime256v1: 'P-256',
  secp384r1: 'P-384',
  secp521r1: 'P-521',
};

/**
 * Reads the input's private key. Certificates and parameters beside it are skipped.
 * @throws InputError
 */
export function readPrivateKey(input: KeyInput): KeyObject {
  const items = readItems(input);
  const [key, ...others] = findKeys(items, 'private key');
  if (!key) throw notFound('private key', items);
  if (others.some((other) => !isSameKey(other, key))) {
    throw new InputError('it holds several private keys');
  }
  return nameCurve(key);
}

/**
 * Reads the input's public key, or else that of its first certificate.
 * @param options.fromPrivateKey also accept a private key, and return its public half
 * @throws InputError
 */
export function readPublicKey(input: KeyInput, { fromPrivateKey = false } = {}): KeyObject {
  const items = readItems(input);
  const [privateKey] = fromPrivateKey ? findKeys(items, 'private key') : [];
  const key =
    findKeys(items, 'public key')[0] ??
    tryOr(() => findCertificates(items)[0]?.publicKey, undefined) ??
    (privateKey && extractPublicKey(privateKey));
  if (!key) throw notFound('public key', items);
  return nameCurve(key);
}

/**
 * `createPublicKey` alone keeps the private number, and Node.js aborts when it describes an EC key
 * whose number is too long, as in a reference file.
 */
function extractPublicKey(privateKey: KeyObject): KeyObject {
  const spki = { format: 'der', type: 'spki' } as const;
  const key = tryOr(() => createPublicKey(privateKey).export(spki), undefined);
  if (!key) throw new InputError('its private key is damaged');
  return createPublicKey({ key, ...spki });
}

/**
 * Reads all certificates of the input, in their order. Keys beside them are skipped.
 * @throws InputError
 */
export function readCertificates(input: KeyInput): [X509Certificate, ...X509Certificate[]] {
  const items = readItems(input, /CERTIFICATE$/);
  const [first, ...others] = findCertificates(items);
  if (!first) throw notFound('certificate', readItems(input));
  return [first, ...others];
}

/**
 * Reads whichever of a private key and certificates the input holds, as PEM.
 * @returns only its kind, if it must be decrypted first
 * @throws InputError
 */
export function readBundle(
  input: KeyInput,
): { privateKey?: string; certificates?: string } | 'encrypted' | 'pkcs12' {
  const items = readItems(input);
  const holds = (what: string): boolean =>
    items.some(
      (item) => item.kind === what || (item.kind === 'other' && item.description === what),
    );
  if (holds(PKCS12)) return 'pkcs12';
  if (holds(ENCRYPTED)) return 'encrypted';
  if (!holds('private key') && !holds('certificate')) {
    throw notFound('private key or certificate', items);
  }
  return {
    ...(holds('private key') && { privateKey: readPrivateKeyPem(input) }),
    ...(holds('certificate') && { certificates: readCertificatesPem(input) }),
  };
}

const formatCertificates = (certificates: readonly X509Certificate[]): string =>
  certificates.join('');

/** `readCertificates`, as PEM for TLS. */
export const readCertificatesPem = (input: KeyInput): string =>
  formatCertificates(readCertificates(input));

const formatPrivateKey = (key: KeyObject): string => key.export({ format: 'pem', type: 'pkcs8' });

/** `readPrivateKey`, as PKCS #8 in PEM. */
export const readPrivateKeyPem = (input: KeyInput): string =>
  formatPrivateKey(readPrivateKey(input));

/** `readPublicKey`, as SubjectPublicKeyInfo in PEM. */
export const readPublicKeyPem = (...args: Parameters<typeof readPublicKey>): string =>
  readPublicKey(...args).export({ format: 'pem', type: 'spki' });

/**
 * A certificate chain and its private key as TLS takes them: PEM, the key's certificate first.
 * @returns undefined if the key belongs to none of the certificates
 */
export function toTlsIdentity(
  chain: readonly X509Certificate[],
  privateKey: KeyObject,
): { readonly cert: string; readonly key: string } | undefined {
  const own = chain.find((certificate) => certificate.checkPrivateKey(privateKey));
  if (!own) return undefined;
  return {
    cert: formatCertificates([own, ...chain.filter((certificate) => certificate !== own)]),
    key: formatPrivateKey(privateKey),
  };
}

/** `equals` on keys of different types leaves an error in OpenSSL, which fails a later call. */
export const isSameKey = (one: KeyObject, another: KeyObject): boolean =>
  one.asymmetricKeyType === another.asymmetricKeyType && one.equals(another);

/** A key's type with its size or curve, for errors: "an RSA key of 1024 bits". */
export function describeKey({ asymmetricKeyType: type, asymmetricKeyDetails }: KeyObject): string {
  const { modulusLength, namedCurve } = asymmetricKeyDetails ?? {};
  if (type === 'rsa' || type === 'rsa-pss') {
    return `an ${type.toUpperCase()} key of ${modulusLength} bits`;
  }
  if (type === 'ed25519') return 'an Ed25519 key';
  if (type !== 'ec') return `a key of ${type ? `type ${type}` : 'an unsupported type'}`;
  if (namedCurve === undefined) return 'an EC key on an unknown curve';
  return `an EC key on the curve ${CURVE_NAMES[namedCurve] ?? namedCurve}`;
}

const findKeys = (items: readonly Item[], kind: 'private key' | 'public key'): KeyObject[] =>
  items.flatMap((item) => (item.kind === kind ? [item.key] : []));

const findCertificates = (items: readonly Item[]): X509Certificate[] =>
  items.flatMap((item) => (item.kind === 'certificate' ? [item.certificate] : []));

const COUNTERPARTS: Readonly<Record<string, string>> = {
  certificate: 'a private key',
  'private key': 'a certificate',
};
const SWAPPED = '. Check whether the certificate and its key are swapped';

function notFound(wanted: string, items: readonly Item[]): InputError {
  const found = items.map((item) => (item.kind === 'other' ? item.description : `a ${item.kind}`));
  if (found.length === 0) return new InputError(`it holds no ${wanted} in PEM, DER or base64`);
  const held = [...new Set(found)].join(' and ');
  const advice = held === COUNTERPARTS[wanted] ? SWAPPED : '';
  return new InputError(`it holds no ${wanted}, but ${held}${advice}`);
}

/** @param labels the PEM blocks to read; by default all */
function readItems(input: KeyInput, labels = /./): Item[] {
  const binary = typeof input === 'string' ? [] : readDer(asBuffer(input));
  if (binary.length > 0) return binary;
  const text = decodeLeniently(input).trim();
  if (text === '') throw new InputError('it is empty');
  // without its spaces, PEM may look like URL-safe base64
  const decoded = text.includes('-----BEGIN ') ? undefined : listEncodedBytes(text)[0]?.bytes;
  const blocks = parsePem(decoded ? decodeLeniently(decoded) : text);
  if (blocks.length > 0) return blocks.filter(({ label }) => labels.test(label)).map(readBlock);
  if (/^(?:ssh-|ecdsa-sha2-)\S+ AAAA/.test(text)) {
    return [other('an OpenSSH public key (convert it with `ssh-keygen -e -m PKCS8`)')];
  }
  if (text.startsWith('{') && text.includes('"kty"')) return [other('a JSON Web Key')];
  return decoded ? readDer(decoded) : [];
}

const other = (description: string): Item => ({ kind: 'other', description });

function readBlock({ label, der: content, isEncrypted }: PemBlock): Item {
  if (isEncrypted) return other(ENCRYPTED);
  if (!PARSED_LABELS.test(label)) return other(OTHER_LABELS[label] ?? `a ${label} block`);
  const item = parseDer(content);
  if (item) return item;
  throw new InputError(`its ${label} block is damaged, or uses an unsupported algorithm`);
}

/** Reads DER values that follow each other, as after `cat one.der two.der`. */
function readDer(bytes: Buffer): Item[] {
  const items: Item[] = [];
  for (let rest = bytes; rest[0] === SEQUENCE;) {
    const start = valueStart(rest, 0);
    const length = start === 2 ? rest[1] : tryOr(() => rest.readUIntBE(2, start - 2), undefined);
    const value = rest.subarray(0, start + (length ?? 0));
    const item = parseDer(value) ?? nameDer(rest.subarray(start));
    if (!item && items.length > 0) throw new InputError('it is damaged after its first DER value');
    if (!item) break;
    items.push(item);
    if (item.kind === 'other') break;
    rest = rest.subarray(value.length);
  }
  return items;
}

function nameDer(content: Buffer): Item | undefined {
  const start = content.subarray(0, 16).toString('hex');
  const [, description] = OTHER_DER.find(([pattern]) => pattern.test(start)) ?? [];
  return description === undefined ? undefined : other(description);
}

/** Detects the type from the content, because a key may have the wrong PEM label. */
function parseDer(key: Buffer): Item | undefined {
  const certificate = tryOr(() => new X509Certificate(key), undefined);
  if (certificate) return { kind: 'certificate', certificate };
  // private keys first: createPublicKey takes them too
  for (const type of ['pkcs8', 'sec1', 'pkcs1'] as const) {
    try {
      return { kind: 'private key', key: createPrivateKey({ key, format: 'der', type }) };
    } catch (error) {
      if ((error as { code?: unknown }).code === 'ERR_MISSING_PASSPHRASE') return other(ENCRYPTED);
    }
  }
  for (const type of ['spki', 'pkcs1'] as const) {
    const parsed = tryOr(() => createPublicKey({ key, format: 'der', type }), undefined);
    if (parsed) return { kind: 'public key', key: parsed };
  }
  return undefined;
}

/**
 * Re-encodes an EC key that spells out its curve (`-param_enc explicit`), and a compressed public
 * key, because tokens accept neither.
 * @throws InputError for a key that OpenSSL parses but cannot use
 */
function nameCurve(key: KeyObject): KeyObject {
  const isPrivate = key.type === 'private';
  const encoded = tryOr(
    () => key.export({ format: 'der', type: isPrivate ? 'pkcs8' : 'spki' }),
    undefined,
  );
  if (!encoded) throw new InputError(`its ${key.type} key is damaged`);
  const name = ecCurveNamed(key.asymmetricKeyDetails?.namedCurve);
  if (!name) return key;
  const { parameters, openssl } = CURVES[name];
  const elements = splitElements(encoded);
  if (isPrivate) {
    const [version, secret] = splitElements(key.export({ format: 'der', type: 'sec1' }));
    if (elements[1]?.includes(parameters) || !version || !secret) return key;
    const sec1 = sequence(version, secret, der(0xa0, parameters));
    return createPrivateKey({ key: sec1, format: 'der', type: 'sec1' });
  }
  const [algorithm = encoded, bits = encoded] = elements;
  const point = bits.subarray(valueStart(bits, 0) + 1);
  const whole = ECDH.convertKey(point, openssl, undefined, undefined, 'uncompressed') as Buffer;
  const named = sequence(...splitElements(algorithm).slice(0, 1), parameters);
  return createPublicKey({ key: sequence(named, bitString(whole)), format: 'der', type: 'spki' });
}

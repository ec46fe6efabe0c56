import { generateKeyPairSync } from 'node:crypto';
import { parseHex } from '../../../core/bytes.js';
import {
  bitString,
  contentOfPem,
  der,
  octetString,
  encodePem,
  sequence,
  splitElements,
  valueStart,
} from '../../../core/cryptography/der.js';
import { extractPublicKeyBits, extractRsaParts } from '../../../core/cryptography/spki.js';
import { CURVES, isCurve, type EcCurve } from '../../../core/cryptography/curves.js';

/**
 * A private key never leaves its HSM, but some programs need a key file. CloudHSM gives them one
 * that looks like a private key but contains only a reference (CloudHSM CLI, "key generate-file").
 * A web server loads the file, sees that it matches the certificate, and leaves signing to
 * CloudHSM's engine.
 *
 * The file has the real public key. In place of the private number it has seven marker bytes
 * (`KSREF1` and a zero byte) followed by the eight-byte big-endian key reference:
 *
 * - RSA (PKCS #1, RFC 8017): this number is the private exponent. The primes and the values derived
 *   from them are 0, so OpenSSL loads the file but cannot sign with it.
 * - EC (SEC 1, RFC 5915): OpenSSL would sign with any number that fits the curve. So the marker is
 *   `KSREF2`, and the number is extended to 100 bytes, with which OpenSSL refuses to sign. It would
 *   still derive a secret, so the number is a multiple of the curve's order, for which ECDH fails.
 *   `native-config/openssl/references.c` reads both forms.
 * - Ed25519 and ML-DSA key files hold only a seed, so they use a separate format: `CLOUDHSM KEY
 *   REFERENCE` is a SEQUENCE of the number (an OCTET STRING) and the SubjectPublicKeyInfo. Only
 *   CloudHSM's programs can read it.
 */
const MAGIC = Buffer.from('KSREF1\0', 'latin1');
const EC_MAGIC = Buffer.from('KSREF2\0', 'latin1');
const EC_NUMBER_BYTES = 100;

/** Encodes an unsigned big-endian number as a DER INTEGER. */
function integer(bytes: Buffer): Buffer {
  const isHigh = ((bytes[0] ?? 0) & 0x80) !== 0;
  return der(0x02, isHigh ? Buffer.concat([Buffer.of(0), bytes]) : bytes);
}

/** The formats of reference files. */
export type ReferenceEncoding = 'reference-pem' | 'cloudhsm-reference-pem';

/**
 * @param key the key's reference (`0x` and 16 hex digits), type or curve, and public key in PEM
 * @returns undefined if the encoding does not support the key type
 */
export function referencePem(
  key: { readonly reference: string; readonly kind: string; readonly publicPem: string },
  encoding: ReferenceEncoding,
): string | undefined {
  const reference = parseHex(key.reference.slice(2));
  const number = Buffer.concat([MAGIC, reference]);
  const spki = contentOfPem(key.publicPem);
  if (encoding === 'cloudhsm-reference-pem') {
    return encodePem('CLOUDHSM KEY REFERENCE', sequence(octetString(number), spki));
  }
  if (key.kind === 'rsa') return encodePem('RSA PRIVATE KEY', rsaPrivateKey(number, spki));
  if (!isCurve(key.kind) || key.kind === 'ed25519') return undefined;
  return encodePem('EC PRIVATE KEY', ecPrivateKey(reference, key.kind, spki));
}

function rsaPrivateKey(number: Buffer, spki: Buffer): Buffer {
  const { n, e } = extractRsaParts(spki);
  const nothing = integer(Buffer.of(0));
  const version = nothing;
  // the primes, their exponents, and the coefficient
  const ofPrimes = Array.from({ length: 5 }, () => nothing);
  return sequence(version, integer(n), integer(e), integer(number), ...ofPrimes);
}

function ecPrivateKey(reference: Uint8Array, curve: EcCurve, spki: Buffer): Buffer {
  const marked = toBigInt(Buffer.concat([EC_MAGIC, reference], EC_NUMBER_BYTES));
  const order = findOrder(curve);
  const multiple = marked + order - (marked % order);
  return sequence(
    integer(Buffer.of(1)),
    octetString(parseHex(multiple.toString(16))),
    der(0xa0, curveIn(spki)),
    der(0xa1, bitString(extractPublicKeyBits(spki))),
  );
}

const toBigInt = (bytes: Buffer): bigint => BigInt(`0x${bytes.toString('hex')}`);

/** Reads it from the curve's explicit parameters (SEC 1, C.2). */
function findOrder(curve: EcCurve): bigint {
  const namedCurve = CURVES[curve].openssl;
  const { publicKey } = generateKeyPairSync('ec', { namedCurve, paramEncoding: 'explicit' });
  const select = (parent: Buffer, index: number): Buffer =>
    splitElements(parent)[index] ?? Buffer.of();
  const algorithm = select(publicKey.export({ format: 'der', type: 'spki' }), 0);
  const order = select(select(algorithm, 1), 4);
  return toBigInt(order.subarray(valueStart(order, 0)));
}

/** Extracts the curve's OID, which follows the ecPublicKey OID in the AlgorithmIdentifier. */
function curveIn(spki: Buffer): Buffer {
  const isLong = ((spki[1] ?? 0) & 0x80) !== 0;
  const ecPublicKey = isLong ? 5 : 4;
  const at = ecPublicKey + 2 + (spki[ecPublicKey + 1] ?? 0);
  return spki.subarray(at, at + 2 + (spki[at + 1] ?? 0));
}

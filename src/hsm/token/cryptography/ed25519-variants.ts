import { createHash } from 'node:crypto';
import type { EdDSA } from '@noble/curves/abstract/edwards.js';
import { KeyspanError } from '../../../core/errors.js';
import { ed25519Curve, edwardsCurves } from './noble-curves.js';

/**
 * Ed25519ph and Ed25519ctx (RFC 8032, 5.1) in JavaScript, because neither the token nor Node.js
 * supports them. The code does not run in constant time, and numbers derived from the seed stay in
 * memory until they are garbage collected.
 */
export interface Ed25519Variant {
  /**
   * what is signed: the data itself (Ed25519ctx), its SHA-512 hash, or data that already is that
   * digest
   */
  readonly signs: 'data' | 'hash' | 'digest';
  /** up to 255 bytes */
  readonly context?: Uint8Array | undefined;
}

const DOMAIN = Buffer.from('SigEd25519 no Ed25519 collisions');
const SIGNATURE_BYTES = 64;
const DIGEST_BYTES = 64;

const sha512 = (data: Uint8Array): Buffer<ArrayBuffer> =>
  createHash('sha512').update(data).digest();

const curves = new Map<boolean, EdDSA>();

/** The curve without prehashing, because callers may pass a digest. */
function curveFor({ signs }: Ed25519Variant): EdDSA {
  const isPrehashed = signs !== 'data';
  const known = curves.get(isPrehashed);
  if (known) return known;
  const prefix = Buffer.concat([DOMAIN, Buffer.of(isPrehashed ? 1 : 0)]);
  const curve = edwardsCurves().eddsa(ed25519Curve().ed25519.Point, sha512, {
    adjustScalarBytes: clamp,
    // dom2 (RFC 8032, section 2)
    domain: (data, context) => Buffer.concat([prefix, Buffer.of(context.length), context, data]),
  });
  curves.set(isPrehashed, curve);
  return curve;
}

/** RFC 8032, section 5.1.5, step 2. */
function clamp(scalar: Uint8Array): Uint8Array<ArrayBuffer> {
  const bytes = Uint8Array.from(scalar);
  bytes[0] = (bytes[0] ?? 0) & 0b1111_1000;
  bytes[31] = ((bytes[31] ?? 0) & 0b0111_1111) | 0b0100_0000;
  return bytes;
}

function prepareMessage(data: Uint8Array, { signs }: Ed25519Variant): Uint8Array {
  if (signs === 'data') return data;
  if (signs === 'hash') return sha512(data);
  if (data.length === DIGEST_BYTES) return data;
  throw new KeyspanError('HsmDataInvalid', `the data is not a digest of ${DIGEST_BYTES} bytes`);
}

const contextOption = ({ context }: Ed25519Variant): { context?: Uint8Array } =>
  context ? { context } : {};

/**
 * @param seed 32 bytes; the caller wipes it
 * @throws KeyspanError HsmDataInvalid for a digest that is not 64 bytes long
 */
export function signEd25519Variant(
  seed: Uint8Array,
  data: Uint8Array,
  variant: Ed25519Variant,
): Buffer {
  const message = prepareMessage(data, variant);
  return Buffer.from(curveFor(variant).sign(message, seed, contextOption(variant)));
}

/** @param point the public key, 32 bytes */
export function verifyEd25519Variant(
  point: Uint8Array,
  { data, signature }: { readonly data: Uint8Array; readonly signature: Uint8Array },
  variant: Ed25519Variant,
): boolean {
  const message = prepareMessage(data, variant);
  if (signature.length !== SIGNATURE_BYTES) return false;
  // the strict rules of RFC 8032, as OpenSSL applies them to Ed25519
  const rules = { ...contextOption(variant), zip215: false };
  return curveFor(variant).verify(signature, message, point, rules);
}

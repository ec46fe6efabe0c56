// Key material that is the same in every run, so that results can be compared byte by byte.
import { checkPrimeSync, createECDH, createPrivateKey, createPublicKey } from 'node:crypto';
import { CKK, CKO } from '../../../../src/core/pkcs11.js';
import { named, type Template } from './arguments.js';
import { Random } from './random.js';

export interface KeyPair {
  readonly publicKey: Template;
  readonly privateKey: Template;
  /** the public value, for a key agreement */
  readonly point: Uint8Array;
  /** the attributes that generate such a key */
  readonly domain: Template;
}

const random = new Random('keys');
const fromHex = (hex: string): Buffer => Buffer.from(hex, 'hex');
const randomNumber = (bytes: number): bigint =>
  BigInt(`0xe${random.bytes(bytes).toString('hex').slice(1)}`);

function toBytes(value: bigint): Buffer {
  const hex = value.toString(16);
  return fromHex(hex.length % 2 === 0 ? hex : `0${hex}`);
}

/** A prime that is 1 more than a multiple of `step`. */
function findPrime(bytes: number, step = 2n): bigint {
  let candidate = (randomNumber(bytes) / step) * step + 1n;
  while (!checkPrimeSync(candidate)) candidate += step;
  return candidate;
}

function power(base: bigint, exponent: bigint, modulus: bigint): bigint {
  if (exponent === 0n) return 1n;
  const half = power(base, exponent / 2n, modulus);
  return (half * half * (exponent % 2n === 1n ? base : 1n)) % modulus;
}

const invert = (value: bigint, modulus: bigint): bigint =>
  value === 1n ? 1n : modulus - (invert(modulus % value, value) * modulus - 1n) / value;

function pair(type: number, parts: Omit<KeyPair, 'point'> & { point?: Uint8Array }): KeyPair {
  const head = (kind: number): Template => named({ CLASS: kind, KEY_TYPE: type });
  return {
    domain: parts.domain,
    point: parts.point ?? new Uint8Array(0),
    publicKey: [...head(CKO.PUBLIC_KEY), ...parts.publicKey],
    privateKey: [...head(CKO.PRIVATE_KEY), ...parts.privateKey],
  };
}

function rsa(bytes: number, e: bigint): KeyPair {
  const findFactor = (): bigint => {
    const prime = findPrime(bytes / 2);
    return prime % e === 1n ? findFactor() : prime;
  };
  const [p, q] = [findFactor(), findFactor()];
  const d = invert(e, (p - 1n) * (q - 1n));
  const publicKey = named({ MODULUS: toBytes(p * q), PUBLIC_EXPONENT: toBytes(e) });
  const secrets = named({
    PRIVATE_EXPONENT: toBytes(d),
    PRIME_1: toBytes(p),
    PRIME_2: toBytes(q),
    EXPONENT_1: toBytes(d % (p - 1n)),
    EXPONENT_2: toBytes(d % (q - 1n)),
    COEFFICIENT: toBytes(power(q, p - 2n, p)),
  });
  const domain = named({ MODULUS_BITS: 512, PUBLIC_EXPONENT: toBytes(e) });
  return pair(CKK.RSA, { publicKey, privateKey: [...publicKey, ...secrets], domain });
}

function discreteLog(type: number): KeyPair {
  const q = findPrime(20);
  const p = findPrime(type === CKK.DSA ? 128 : 64, 2n * q);
  const g = power(2n, (p - 1n) / q, p);
  const x = randomNumber(19);
  const point = toBytes(power(g, x, p));
  const subprime = type === CKK.DSA ? { SUBPRIME: toBytes(q) } : {};
  const domain = named({ PRIME: toBytes(p), BASE: toBytes(g), ...subprime });
  const publicKey = [...domain, ...named({ VALUE: point })];
  const privateKey = [...domain, ...named({ VALUE: toBytes(x) })];
  return pair(type, { publicKey, privateKey, point, domain });
}

function onCurve(type: number, oid: string, [secret, point]: [Buffer, Buffer]): KeyPair {
  const domain = named({ EC_PARAMS: fromHex(oid) });
  const head = point.length < 128 ? [4, point.length] : [4, 0x81, point.length];
  const publicKey = [...domain, ...named({ EC_POINT: Buffer.from([...head, ...point]) })];
  const privateKey = [...domain, ...named({ VALUE: secret })];
  return pair(type, { publicKey, privateKey, point, domain });
}

function weierstrass(curve: string, oid: string): KeyPair {
  const ecdh = createECDH(curve);
  ecdh.setPrivateKey(random.bytes(24));
  return onCurve(CKK.EC, oid, [ecdh.getPrivateKey(), ecdh.getPublicKey()]);
}

/** SoftHSM2 gives Montgomery keys the Edwards type too. */
function edwards(oid: string, bytes: number): KeyPair {
  const secret = random.bytes(bytes);
  const key = Buffer.concat([
    Buffer.of(0x30, bytes + 14),
    fromHex(`0201003005${oid}`),
    Buffer.of(4, bytes + 2, 4, bytes, ...secret),
  ]);
  const publicKey = createPublicKey(createPrivateKey({ key, format: 'der', type: 'pkcs8' }));
  const point = publicKey.export({ format: 'der', type: 'spki' }).subarray(-bytes);
  return onCurve(CKK.EC_EDWARDS, oid, [secret, point]);
}

const P256 = weierstrass('prime256v1', '06082a8648ce3d030107');

export const KEY_PAIRS = {
  rsa: [rsa(128, 65_537n), rsa(96, 3n), rsa(64, 17n)],
  dsa: [discreteLog(CKK.DSA)],
  dh: [discreteLog(CKK.DH)],
  ec: [
    ...Array.from({ length: 6 }, () => P256),
    weierstrass('secp224r1', '06052b81040021'),
    weierstrass('secp256k1', '06052b8104000a'),
    weierstrass('secp384r1', '06052b81040022'),
    weierstrass('secp521r1', '06052b81040023'),
  ],
  edwards: [edwards('06032b6570', 32), edwards('06032b6571', 57)],
  montgomery: [edwards('06032b656e', 32), edwards('06032b656f', 56)],
} as const;

const SECRETS = {
  aes: [
    [CKK.AES, 16],
    [CKK.AES, 24],
    [CKK.AES, 32],
  ],
  des: [[CKK.DES, 8]],
  des3: [
    [CKK.DES2, 16],
    [CKK.DES3, 24],
  ],
  generic: [
    [CKK.GENERIC_SECRET, 64],
    [CKK.GENERIC_SECRET, 100],
    [CKK.GENERIC_SECRET, 20],
  ],
} as const;

export type PairFamily = keyof typeof KEY_PAIRS;
export type Family = PairFamily | keyof typeof SECRETS;
export const FAMILIES = Object.keys({ ...KEY_PAIRS, ...SECRETS }) as Family[];

/** A key of a family. A secret key is both halves of its pair. */
export function chooseKey(choices: Random, family: Family): KeyPair {
  if (family in KEY_PAIRS) return choices.pick(KEY_PAIRS[family as PairFamily]);
  const sizes: readonly (readonly [number, number])[] = SECRETS[family as keyof typeof SECRETS];
  const [type, bytes] = choices.pick(sizes);
  const key = named({ CLASS: CKO.SECRET_KEY, KEY_TYPE: type, VALUE: choices.bytes(bytes) });
  const domain = family.startsWith('des') ? [] : named({ VALUE_LEN: bytes });
  return { publicKey: key, privateKey: key, point: new Uint8Array(0), domain };
}

import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { detectSpec, readMaterial } from '../../../src/cli/files/material-file.js';

const toFile = (content: string | Uint8Array) => ({ name: 'FILE', bytes: Buffer.from(content) });
const decodeMaterial = (...args: Parameters<typeof readMaterial>) => readMaterial(...args).bytes;
const SECRET = Buffer.from(Array.from({ length: 32 }, (_, at) => 7 * at + 20));
const HEX = SECRET.toString('hex');
const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const PKCS8 = privateKey.export({ format: 'der', type: 'pkcs8' });

describe.each(['SYMMETRIC_DEFAULT', 'HMAC_256'] as const)('a secret of spec %s', (spec) => {
  test.each([
    ['bytes', SECRET],
    ['hex', `${HEX}\n`],
    ['hex in capitals and lines', HEX.toUpperCase().replaceAll(/.{20}/g, '$&\r\n')],
    ['base64', `${SECRET.toString('base64')}\n`],
    ['UTF-8 with a mark', `\uFEFF${HEX}`],
    ['UTF-16', Buffer.from(`\uFEFF${HEX}\r\n`, 'utf16le')],
  ])('is read from %s', (_name, content) => {
    expect(detectSpec(toFile(content))).toBeUndefined();
    expect(decodeMaterial(toFile(content), spec)).toEqual(SECRET);
  });

  test.each([[[0xff, 0xfe]], [[0x41, 0]], [[0xef, 0xbb, 0xbf]], [[0x30, 0x1e]]])(
    'may begin with the bytes %j, like text or DER',
    (start) => {
      const bytes = Buffer.concat([Buffer.from(start), SECRET], 32);
      expect(decodeMaterial(toFile(bytes), spec)).toEqual(bytes);
    },
  );

  test.each([
    ['nothing', '', 'it has 0 bytes'],
    ['16 bytes in hex', HEX.slice(0, 32), 'its text encodes 16 bytes'],
    ['hex with a digit missing', HEX.slice(1), 'neither hex nor base64'],
    ['a passphrase', 'correct horse, battery & staple!', 'neither hex nor base64'],
    ['hex in UTF-16LE without a mark', Buffer.from(HEX, 'utf16le'), 'save it as UTF-8'],
    ['hex in UTF-16BE without a mark', Buffer.from(HEX, 'utf16le').swap16(), 'save it as UTF-8'],
    ['hex in UTF-32', HEX.slice(32).replaceAll(/./g, '$&\0\0\0'), 'save it as UTF-8'],
    ['URL-safe base64', `-_${SECRET.toString('base64url').slice(2)}`, 'neither hex nor base64'],
    ['a private key', PKCS8, 'it is an EC key on the curve P-256'],
  ])('is not read from %s', (_name, content, message) => {
    expect(() => decodeMaterial(toFile(content), spec)).toThrow(message);
  });
});

test('--format raw takes the bytes of text in any encoding', () => {
  const bytes = Buffer.from(HEX, 'utf16le');
  expect(decodeMaterial({ ...toFile(bytes), format: 'raw' }, 'HMAC_256')).toEqual(bytes);
});

test('32 bytes in hex are not taken for 48 bytes in base64', () => {
  expect(() => decodeMaterial(toFile(HEX), 'HMAC_384')).toThrow('its text encodes 32 bytes');
});

test.each([
  ['DER', PKCS8],
  ['base64', PKCS8.toString('base64')],
  ['SEC1 in PEM', privateKey.export({ format: 'pem', type: 'sec1' })],
])('a private key is read from %s', (_name, content) => {
  expect(detectSpec(toFile(content))).toBe('ECC_NIST_P256');
  expect(decodeMaterial(toFile(content), 'ECC_NIST_P256')).toEqual(PKCS8);
});

test.each([
  ['a public key', publicKey.export({ format: 'pem', type: 'spki' })],
  [
    'an encrypted private key',
    privateKey.export({ format: 'pem', type: 'pkcs8', cipher: 'aes-256-cbc', passphrase: 'x' }),
  ],
  [
    'an EC key on the curve P-224',
    generateKeyPairSync('ec', { namedCurve: 'P-224' }).privateKey.export({
      format: 'pem',
      type: 'pkcs8',
    }),
  ],
])('%s is refused by name', (name, content) => {
  expect(() => detectSpec(toFile(content))).toThrow(name);
});

test('a public key in DER is not taken for a secret', () => {
  const file = toFile(publicKey.export({ format: 'der', type: 'spki' }));
  expect(() => decodeMaterial(file, 'HMAC_512')).toThrow('it is a public key');
});

describe.each([
  ['ECC_NIST_P256', generateKeyPairSync('ec', { namedCurve: 'P-256' })],
  ['ECC_NIST_P384', generateKeyPairSync('ec', { namedCurve: 'P-384' })],
  ['ECC_NIST_P521', generateKeyPairSync('ec', { namedCurve: 'P-521' })],
  ['ECC_SECG_P256K1', generateKeyPairSync('ec', { namedCurve: 'secp256k1' })],
  ['ECC_NIST_EDWARDS25519', generateKeyPairSync('ed25519')],
] as const)('the bare number of a key of spec %s', (spec, pair) => {
  const jwk = pair.privateKey.export({ format: 'jwk' });
  const number = Buffer.from(jwk.d ?? '', 'base64url');
  const hex = number.toString('hex');

  test.each([
    ['hex', hex, undefined],
    ['hex after 0x', `0x${hex.toUpperCase()}\r\n`, undefined],
    ['base64', number.toString('base64'), 'base64'],
    ['bytes', number, 'raw'],
  ] as const)('is read from %s', (_name, content, format) => {
    const key = Buffer.from(decodeMaterial({ ...toFile(content), format }, spec));
    const read = createPrivateKey({ key, format: 'der', type: 'pkcs8' });
    expect(read.export({ format: 'jwk' })).toEqual(jwk);
  });

  test.each([
    ['a byte missing', hex.slice(2), `it has ${number.length - 1} bytes`],
    ['a letter O', `${hex.slice(0, 9)}O${hex.slice(10)}`, 'column 10 is not a hex digit'],
  ])('is refused with %s', (_name, content, message) => {
    expect(() => decodeMaterial(toFile(content), spec)).toThrow(message);
  });
});

test.each(['00', 'ff'])('a number of the bytes %s is no private key', (byte) => {
  const file = toFile(byte.repeat(32));
  expect(() => decodeMaterial(file, 'ECC_SECG_P256K1')).toThrow('zero, or too large');
});

test('--format applies to a private key too', () => {
  const file = toFile(PKCS8.toString('base64'));
  expect(decodeMaterial({ ...file, format: 'base64' }, 'ECC_NIST_P256')).toEqual(PKCS8);
  expect(() => decodeMaterial({ ...file, format: 'hex' }, 'ECC_NIST_P256')).toThrow(
    'not valid hex',
  );
});

const BASE64 = SECRET.toString('base64');
const UNPADDED = Buffer.concat([SECRET, SECRET], 48).toString('base64');

test.each([
  ['a path before it', `prod/jwt ${BASE64}`],
  ['a name before it', `HMACSecret01\t${BASE64}`],
  ['a word after it', `${UNPADDED} prod`],
])('base64 with %s is read only with --format', (_name, content) => {
  const file = toFile(content);
  expect(() => readMaterial(file, 'HMAC_256')).toThrow(/irregular spaces.* add --format base64/);
  const { bytes } = readMaterial({ ...file, format: 'base64' }, 'HMAC_256');
  expect(bytes).toEqual(Buffer.from(content, 'base64'));
});

test.each([
  ['groups of eight', BASE64.replaceAll(/.{8}/g, '$& ')],
  ['indented lines', BASE64.replaceAll(/.{30}/g, '  $&\r\n  ')],
])('base64 with %s is read whole', (_name, content) => {
  expect(readMaterial(toFile(content), 'HMAC_256').bytes).toEqual(Buffer.from(content, 'base64'));
});

import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { decodeMaterial, detectSpec } from '../../../src/cli/files/material-file.js';

const toFile = (content: string | Uint8Array) => ({ name: 'FILE', bytes: Buffer.from(content) });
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
    ['a private key', PKCS8, 'it is an EC key on the curve P-256'],
  ])('is not read from %s', (_name, content, message) => {
    expect(() => decodeMaterial(toFile(content), spec)).toThrow(message);
  });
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

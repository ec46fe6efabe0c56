import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { encodePem } from '../../../src/core/cryptography/der.js';
import { parsePem, readSignature } from '../../../src/core/text/input-pem.js';

const signature = createHash('sha512').update('a signature').digest();
const base64 = signature.toString('base64');

test.each([
  ['as raw bytes', signature],
  ['in base64 with a final newline', `${base64}\n`],
  ['in base64 with line breaks', base64.replace(/.{76}/, '$&\r\n')],
  ['in base64 with quotes', `"${base64}"\n`],
  ['in base64url', signature.toString('base64url')],
  ['in hex', signature.toString('hex').replaceAll(/.{60}/g, '$&\n')],
  ['in PEM', encodePem('SIGNATURE', signature)],
  ['as PowerShell saves it', Buffer.from(`\uFEFF${base64}\r\n`, 'utf16le')],
])('a signature is read %s', (_, given) => {
  expect(readSignature(Buffer.from(given))).toEqual(signature);
});

test('a whole response is not a signature', () => {
  expect(() => readSignature(`{\n  "Signature": "${base64}"}`)).toThrow(/a JSON document/);
});

test('a damaged block is never skipped', () => {
  const block = encodePem('CERTIFICATE', signature);
  expect(() => parsePem(block.slice(0, 60) + block)).toThrow('CERTIFICATE block has no END line');
  expect(() => parsePem(block + block.replace('\n', '\n?'))).toThrow('is not valid base64');
});

// @module-tag xxd
import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readMaterial } from '../../../src/cli/files/material-file.js';
import type { MaterialFormat } from '../../../src/cli/files/material-formats.js';
import { fuzzSeed } from '../../support/faults/mutation.js';

const HEX = '8f3a10c4e9d2075b6ca1f08e34d95b27c0e6a41f9b3d58027ec5f1a9604bd3e8';
const SECRET = Buffer.from(HEX, 'hex');
const BASE64 = SECRET.toString('base64');
const LONG = Buffer.concat([SECRET, Buffer.from(SECRET).reverse()], 48);
const LABEL = 'a label or a comment';

const read = (content: string | Uint8Array, format?: MaterialFormat) =>
  readMaterial({ name: 'FILE', bytes: Buffer.from(content), format }, 'HMAC_224');
const shell = (command: string, input: Uint8Array = SECRET): Buffer =>
  execFileSync('sh', ['-c', command], { input });

describe.each([32, 48, 64, 128])('a secret of %i bytes', (length) => {
  const secret = Buffer.alloc(length, LONG);

  test.each([
    ['cat', 'raw bytes'],
    ['xxd -p', 'hex'],
    ['xxd -p -u -c 8', 'hex'],
    ['xxd -p | fold -w 50', 'hex'],
    ['od -An -v -tx1', 'hex'],
    ['openssl base64', 'base64'],
    ['openssl base64 -A', 'base64'],
    ['base64 | fold -w 64', 'base64'],
    ["openssl base64 | tr '\\n' ' '", 'base64'],
    ["openssl base64 -A | sed 's/..../& /g'", 'base64'],
  ])('is read from the output of %s', (command, format) => {
    const summary = `${format}, which gave ${length} bytes`;
    expect(read(shell(command, secret))).toEqual({ bytes: secret, summary });
  });

  test.each(['xxd', 'od -v -tx1', 'od -v -x'])('is not read from the output of %s', (command) => {
    expect(() => read(shell(command, secret))).toThrow('a hex dump with offsets');
  });
});

test.each(['hex', 'base64'] as const)('the output of openssl rand -%s is read', (format) => {
  const output = shell(`openssl rand -${format} 51`, Buffer.of()).toString();
  expect(read(output).bytes).toEqual(Buffer.from(output.trim(), format));
});

test.each([
  ['hex with no-break spaces', HEX.replaceAll(/../g, '$&\u00A0')],
  ['the same in Latin-1', Buffer.from(HEX.replaceAll(/../g, '$&\u00A0'), 'latin1')],
  ['hex with a stray space', `${HEX.slice(0, 2)} ${HEX.slice(2)}`],
  ['base64 with a short first line', `${BASE64.slice(0, 4)}\n${BASE64.slice(4)}`],
  ['indented base64', `\n\n  ${BASE64}  \r\n`],
])('%s gives the secret', (_name, content) => {
  expect(read(content).bytes).toEqual(SECRET);
});

test.each([
  ['a letter O', HEX.replace('0', 'O'), 'line 1, column 6 is not a hex digit'],
  ['O for 0 and l for 1', HEX.replaceAll('0', 'O').replace('1', 'l'), 'not a hex digit'],
  ['a typo in wrapped hex', `${HEX.slice(0, 60)}\nd3eB`.replace('B', 'S'), 'line 2, column 4'],
  ['a Cyrillic letter', HEX.replace('a', '\u0430'), 'column 4 is not a hex digit'],
  ['0x', `0x${HEX}`, 'add --format hex'],
  ['0x before 33 bytes', `0x${HEX}00`, 'add --format hex'],
  ['a name above hex', `prod\n${HEX}\n`, LABEL],
  ['a name of hex digits', `2024\n${HEX}\n`, LABEL],
  ['a name above spaced hex', `my signing key of today\n${HEX.replaceAll(/../g, '$& ')}`, LABEL],
  ['a name above base64', `prod\n${BASE64}\n`, LABEL],
  ['a name before base64', `hmacKey1 ${BASE64}\n`, LABEL],
  ['a variable', `HMAC_KEY=${HEX}\n`, LABEL],
  ['a field', `secret: ${BASE64}\n`, LABEL],
  ['a comment after hex', `${HEX} // my key1\n`, LABEL],
  ['a comment after base64', `${LONG.toString('base64')} my own key\n`, LABEL],
  ['a comment in Russian', `# ключ для подписи\n${HEX}\n`, LABEL],
  ['a comment in Japanese', `${HEX} 本番環境の署名に使う秘密の鍵です\n`, LABEL],
  ['two secrets in base64', `${BASE64}\n${BASE64}\n`, 'one whole secret'],
  ['a passphrase', 'correct horse, battery & staple!', 'add --format raw'],
])('a file with %s is refused, and not quoted', (_name, content, cause) => {
  expect(() => read(content)).toThrow(cause);
  expect(() => read(content)).not.toThrow(/[A-Za-z\d+/]{10}/);
});

test.each([
  ['0x', HEX.replaceAll(/../g, '0x$& ')],
  ['0x and commas', shell('xxd -i').toString()],
  ['colons', HEX.match(/../g).join(':')],
  ['dashes', HEX.toUpperCase().match(/../g).join('-')],
])('hex with %s between its bytes needs the format that the refusal names', (_name, content) => {
  expect(() => read(content)).toThrow('add --format hex');
  expect(read(content, 'hex').bytes).toEqual(SECRET);
});

test('a PKCS #12 file is refused by name', () => {
  const key = 'openssl genpkey -algorithm ed25519';
  const archive = shell(`${key} | openssl pkcs12 -export -nocerts -passout pass:x`, Buffer.of());
  expect(() => read(archive)).toThrow('a PKCS #12 archive');
});

test.each([
  ['a newline', Buffer.concat([SECRET.subarray(4), Buffer.from('\n')]), 'raw', 29],
  ['2 secrets', `${HEX.slice(8)}\n${HEX.slice(0, 56)}\n`, 'hex', 56],
] as const)('a file with %s is read only with --format', (cause, content, format, length) => {
  expect(() => read(content)).toThrow(new RegExp(`${cause}.* add --format ${format}`));
  expect(read(content, format).bytes).toHaveLength(length);
});

test('a format turns off the detection', () => {
  const mistyped = HEX.replace('0', 'O');
  expect(read(mistyped, 'base64').bytes).toEqual(Buffer.from(mistyped, 'base64'));
  expect(read(mistyped, 'raw').bytes).toEqual(Buffer.from(mistyped));
  expect(read(`0x${HEX}\n`, 'hex').bytes).toEqual(SECRET);
  expect(() => read(mistyped, 'hex')).toThrow('not valid hex');
  expect(() => read(SECRET, 'base64')).toThrow('not valid base64');
});

test('random secrets of every length are read from bytes, hex and base64', async () => {
  const bytes = fc.noBias(fc.uint8Array({ minLength: 128, maxLength: 128 }));
  const layout = fc.tuple(fc.integer({ min: 1, max: 100 }), fc.constantFrom('\n', '\r\n', ' '));
  const property = fc.property(bytes, layout, (random, [width, separator]) => {
    for (let length = 28; length <= 128; length += 1) {
      const secret = Buffer.from(random.subarray(0, length));
      const texts = [secret.toString('hex'), secret.toString('base64')].map((text) =>
        text.replaceAll(new RegExp(`.{${width}}`, 'g'), `$&${separator}`),
      );
      // these look like a surplus newline, like two secrets, or like a label
      const isAmbiguous = (content: Buffer | string): boolean =>
        typeof content === 'string'
          ? (width === 56 && length % 28 === 0) ||
            (separator === ' ' && content.trim().split(' ').length === 2)
          : length <= 30 && content.at(-1) === 10;
      for (const content of [secret, ...texts].filter((form) => !isAmbiguous(form)))
        expect(secret.compare(read(content).bytes)).toBe(0);
    }
  });
  await fc.assert(property, { seed: fuzzSeed(), numRuns: 20 });
});

test.each([30, 32, 48])('base64 of %i bytes that are mostly zero is read', (length) => {
  for (const at of [0, 10, length - 1]) {
    const secret = Buffer.alloc(length).fill(0xff, at, at + 1);
    expect(read(secret.toString('base64')).bytes).toEqual(secret);
  }
});

test('a passphrase that is padded with zero bytes is raw', () => {
  const secret = Buffer.concat([Buffer.from(HEX.slice(0, 40))], 64);
  expect(read(secret).bytes).toEqual(secret);
});

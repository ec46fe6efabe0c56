import { expect, test } from 'vitest';
import { decodeText } from '../../../src/core/text/input-text.js';

const TEXT = 'ort: Köln\nto: Zoë 👩\n';
const little = (text: string): Buffer => Buffer.from(text, 'utf16le');
const big = (text: string): Buffer => little(text).swap16();
const mark = '\ufeff';

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a byte order mark', Buffer.from(mark + TEXT)],
  ['UTF-16LE with a byte order mark', little(mark + TEXT)],
  ['UTF-16BE with a byte order mark', big(mark + TEXT)],
])('decodes %s', (_, bytes) => expect(decodeText(bytes)).toBe(TEXT));

test.each([
  ['a legacy code page', Buffer.from(TEXT, 'latin1'), 1],
  ['a legacy code page on line 3', Buffer.from('a\nb\nKöln\n', 'latin1'), 3],
  ['a legacy code page on the last line', Buffer.from('a\nKö', 'latin1'), 2],
  ['UTF-16LE without its mark', little('keys: []\n'), 1],
  ['UTF-16BE without its mark', big('keys: []\n'), 1],
  ['UTF-8 to which PowerShell has appended', Buffer.from([97, 10, ...little('b\r\n')]), 2],
  ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 97, 0, 0, 0]), 1],
  ['UTF-32 without a byte order mark', Buffer.from([97, 0, 0, 0, 98, 0, 0, 0]), 1],
  ['a truncated character', little(`${mark}a\nb`).subarray(0, -1), 2],
  ['binary data', Buffer.from([0x30, 0x82, 1, 0, 0xff]), 1],
])('refuses %s', (_, bytes, line) => {
  expect(() => decodeText(bytes)).toThrow(`line ${line} is not UTF-8 text: save it as UTF-8`);
});

test.each(['', 'a', '\n', '+/v8 as base64 has it', '\ufffd was there'])(
  'returns %j unchanged',
  (text) => {
    expect(decodeText(Buffer.from(text))).toBe(text);
  },
);

import { expect, test } from 'vitest';
import {
  line,
  printable,
  printableLines,
  printableName,
} from '../../../src/core/text/printable-text.js';

test.each([
  ['a\nb\r\tc', String.raw`a\nb\r\tc`],
  ['\u001b[31mred\u007f', String.raw`\u001b[31mred\u007f`],
  ['\u009b2J\u0085', String.raw`\u009b2J\u0085`],
  ['\u202eabc\u2066\u200f\u061c', String.raw`\u202eabc\u2066\u200f\u061c`],
  ['a\u2028b\u2029c\ufeff\u200b', String.raw`a\u2028b\u2029c\ufeff\u200b`],
  ['\u{e0041}\ud800', String.raw`\udb40\udc41\ud800`],
  ['ad\u200dmin\u200c é\ufe0f', String.raw`ad\u200dmin\u200c é\ufe0f`],
  ['\u3164\u034f\u2800\u{e0100}', String.raw`\u3164\u034f\u2800\udb40\udd00`],
  ['👩\u200d\u200d', '👩\u200d\\u200d'],
])('escapes %j', (text, expected) => {
  expect(printable(text)).toBe(expected);
});

const READABLE = ['Köln', 'Größe \\ "x"', '日本語', 'שלום', '👩‍💻', '❤️‍🔥', 'می\u200cروم', ''];

test.each(READABLE)('keeps %s', (text) => {
  expect([printable(text), printableLines(text)]).toEqual([text, text]);
});

test('a value cannot end the line', () => {
  expect(line`${'a\nb'} is ${7}.\n`).toBe('a\\nb is 7.\n');
});

test('preserves line breaks, and the meaning of JSON', () => {
  expect(printableLines('a\n\tb\r\u009b')).toBe('a\n\tb\\u000d\\u009b');
  const value = { text: 'a\nb\u0085\u202e\u{e0041}\u007f', Köln: ['\u2028'] };
  const json = printableLines(JSON.stringify(value, null, 2));
  expect(JSON.parse(json)).toEqual(value);
  expect(json).toMatch(/^[\x20-\x7e\nö]*$/);
});

test.each([
  ['a b', 'a b'],
  [' a b ', String.raw`\u0020a b\u0020`],
  ['a  b', String.raw`a \u0020b`],
  ['a\u00a0b\u2003c\n', String.raw`a\u00a0b\u2003c\n`],
])('a name shows the white space that a browser would hide: %j', (name, shown) => {
  expect(printableName(name)).toBe(shown);
});

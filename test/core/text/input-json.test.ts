import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeJson, parseInputJson } from '../../../src/core/text/input-json.js';
import { InputError } from '../../../src/core/text/input-text.js';

const SECRET = 'c2VjcmV0';

describe('errors name the problem and its position', () => {
  test.each([
    ['', 'it is empty'],
    [' \n', 'it is empty'],
    ['{"a": 1', 'line 1, column 8: it ends too early'],
    ['{"a": 1,\n "b": 2,\n "a": 3}', 'line 3, column 2: this name is already used in the object'],
    [String.raw`{"a": 1, "\u0061": 3}`, 'line 1, column 10: this name is already used'],
    [`{"a": "${SECRET}" "b": 1}`, 'line 1, column 18: a comma is missing'],
    ['{"a": 1,}', 'line 1, column 9: nothing follows the comma'],
    ['[1,]', 'line 1, column 4: nothing follows the comma'],
    ['[1}', 'line 1, column 3: a comma is missing'],
    ['{"a" 1}', 'line 1, column 6: a colon is missing'],
    ["{'a': 1}", "line 1, column 2: strings need double quotes, not '"],
    ['{“a”: 1}', 'line 1, column 2: these are typographic quotes: JSON needs "'],
    ['{"a": 1} // one', 'line 1, column 10: JSON has no comments'],
    ['{\u00a0"a": 1}', 'line 1, column 2: this is a no-break space'],
    ['```json\n{}\n```', 'line 1, column 1: this is Markdown, not JSON'],
    ['{"a": 1} {}', 'line 1, column 10: there is text after the end'],
    ['{"a": "b\n"}', 'line 1, column 9: a line break or control character within a string'],
    [String.raw`{"a": "C:\temp\x"}`, String.raw`line 1, column 15: unknown escape`],
    ['{"a": "b', 'line 1, column 7: the string that begins here is never closed'],
    ['[01]', 'line 1, column 2: a value or ] is missing'],
    ['[nul]', 'line 1, column 2: a value or ] is missing'],
  ])('%j', (text, message) => {
    const parse = (): unknown => parseInputJson(text);
    expect(parse).toThrow(message);
    expect(parse).not.toThrow(SECRET);
  });

  test('deeply nested brackets', () => {
    for (const bracket of ['[', '{"a":']) {
      expect(() => parseInputJson(bracket.repeat(1_000_000))).toThrow('nested more than 64 deep');
    }
    expect(parseInputJson('['.repeat(64) + ']'.repeat(64))).toHaveLength(1);
  });
});

const PIECES = [
  ...'{}[],: \n"\\x'.split(''),
  ...'"a" "b\\n" 1 -0.5e+3 1. true null'.split(' '),
  '\u00a0',
];

test('accepts what JSON.parse accepts, except repeated names', async () => {
  const piece = fc.constantFrom(...PIECES);
  const texts = fc.oneof(
    fc.json({ maxDepth: 5 }),
    fc.array(piece).map((all) => all.join('')),
  );
  await fc.assert(
    fc.property(texts, (text) => {
      let value: unknown;
      try {
        value = JSON.parse(text);
      } catch {
        expect(() => parseInputJson(text)).toThrow(InputError);
        return;
      }
      try {
        expect(parseInputJson(text)).toEqual(value);
      } catch (error) {
        expect(String(error)).toContain('this name is already used in the object');
      }
    }),
    { numRuns: 3_000 },
  );
});

test('a file may begin with a byte-order mark', () => {
  expect(decodeJson(Buffer.from('\ufeff{"ort": "Köln"}'))).toEqual({ ort: 'Köln' });
});

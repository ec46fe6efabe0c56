import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { parseBase64 } from '../../../src/core/bytes.js';
import { listEncodedBytes } from '../../../src/core/text/encoded-bytes.js';
import { decodeSecret } from '../../../src/core/text/input-material.js';

const BYTES = Buffer.from(Array.from({ length: 32 }, (_, at) => 255 - at));

test.each([
  ['hex', BYTES.toString('hex'), 'hex', true],
  ['hex in lines', BYTES.toString('hex').replaceAll(/.{9}/g, '$&\r\n'), 'hex', true],
  ['hex after 0x', `0x${BYTES.toString('hex')}`, 'hex', false],
  ['base64', BYTES.toString('base64'), 'base64', true],
  ['base64 in quotes', `"${BYTES.toString('base64')}"\n`, 'base64', false],
  ['URL-safe base64', BYTES.toString('base64url'), 'base64', false],
])('%s gives its bytes, and a secret only if it is standard', (_, text, encoding, isStandard) => {
  expect(listEncodedBytes(text)[0]).toEqual({ encoding, bytes: BYTES, isStandard });
  expect(decodeSecret(text)?.bytes).toEqual(isStandard ? BYTES : undefined);
});

/** The rule by which existing seeds have made their keys. */
function readSeededSecret(text: string, usualLength: number) {
  const digits = text.replaceAll(/\s/g, '');
  const base64 = parseBase64(digits);
  const isHex = /^(?:[\da-f]{2})+$/i.test(digits) && base64?.length !== usualLength;
  return isHex ? Buffer.from(digits, 'hex') : base64;
}

test("a seed's secret never becomes another key", async () => {
  const unit = fc.constantFrom('A', 'f', '0', '0x', 'Z', '+', '-', '=', '"', '\\n', '\n', 'ab12');
  const texts = fc.string({ unit, minLength: 1, maxLength: 6 }).filter((text) => /\S/.test(text));
  const isUnchanged = (text: string, usualLength: number): void => {
    expect(decodeSecret(text, usualLength)?.bytes).toEqual(readSeededSecret(text, usualLength));
  };
  await fc.assert(fc.property(texts, fc.integer({ min: 1, max: 6 }), isUnchanged), {
    seed: 1,
    numRuns: 5_000,
  });
});

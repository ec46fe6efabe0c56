import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { TextInput } from '../../src/terminal/text-input.js';

const TEXT = 'login --username cu1\nKöln 👩\nquit';

/** Decodes `bytes` in chunks of `size` bytes. */
async function read(bytes: Buffer, size: number): Promise<{ got: string; fault?: string }> {
  const input = new TextInput();
  const got = text(input);
  for (let at = 0; at < bytes.length; at += size) input.write(bytes.subarray(at, at + size));
  input.end();
  return { got: await got, ...(input.fault && { fault: input.fault.message }) };
}

test.each([2, 3, 7, 100])('decodes a pipe like a file, in chunks of %i bytes', async (size) => {
  const utf16 = Buffer.from(`\ufeff${TEXT}`, 'utf16le');
  const all = [Buffer.from(TEXT), Buffer.from(`\ufeff${TEXT}`), utf16, Buffer.from(utf16).swap16()];
  for (const bytes of all) expect(await read(bytes, size)).toEqual({ got: TEXT });
  expect(await read(Buffer.from(TEXT, 'latin1'), size)).toEqual({
    got: size === 100 ? '' : 'login --username cu1\n',
    fault: 'it is not UTF-8 text: save it as UTF-8',
  });
  expect(await read(Buffer.from(TEXT, 'utf16le'), size)).toHaveProperty('fault');
});

test('yields each line as soon as it is complete', async () => {
  const input = new TextInput().setEncoding('utf8');
  input.write('a\nb');
  expect(input.read()).toBe('a\n');
});

import { createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { readFileSync, rmSync, truncateSync } from 'node:fs';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { SecretKey } from '../../../../src/aws/s3/encryption/secret-key.js';
import { MissingData, ObjectFiles } from '../../../../src/aws/s3/files/object-files.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

test('a file can be decrypted with nothing but src/aws/s3/DESIGN.md', async () => {
  const [name, dataKey, data] = ['0f'.repeat(16), randomBytes(32), randomBytes(65_536 + 5)];
  const directory = temporaryDirectory();
  const files = new ObjectFiles({ directory, isBusy: () => false, requestSweep: () => undefined });
  await files.write(name, new SecretKey(dataKey), Readable.from([data]));

  const file = readFileSync(files.locate(name));
  expect(file.toString('latin1', 0, 11)).toBe('KEYSPANOBJ\x01');
  const key = createHmac('sha256', dataKey).update(`keyspan s3 file 1\0${name}`).digest();
  const decrypt = (chunk: Buffer, nonce: string): Buffer => {
    const decipher = createDecipheriv(
      'aes-256-gcm',
      key,
      Buffer.from(nonce.padStart(24, '0'), 'hex'),
    );
    decipher.setAuthTag(chunk.subarray(-16));
    return Buffer.concat([decipher.update(chunk.subarray(0, -16)), decipher.final()]);
  };
  const [first, last] = [file.subarray(11, 11 + 65_552), file.subarray(11 + 65_552)];
  expect(Buffer.concat([decrypt(first, '0000'), decrypt(last, '0101')])).toEqual(data);
});

test.each([
  ['a small file', 1_000, 1, 999],
  ['a range over several batches', 27 * 65_536 + 5, 3 * 65_536 + 1, 27 * 65_536 + 2],
])('%s is read back, wherever its source was divided', async (_, size, start, end) => {
  const [file, dataKey, data] = ['0f'.repeat(16), new SecretKey(), randomBytes(size)];
  const options = { isLocal: true, isBusy: () => false, requestSweep: () => undefined };
  const files = new ObjectFiles({ directory: temporaryDirectory(), ...options });
  const cuts = [0, 7, 3 * 65_536, 5 * 65_536];
  const pieces = cuts.map((from, at) => data.subarray(from, cuts[at + 1]));
  await files.write(file, dataKey, Readable.from(pieces));
  const read = () => buffer(files.read({ file, size }, dataKey, { start, end }));
  expect((await read()).equals(data.subarray(start, end))).toBe(true);

  truncateSync(files.locate(file), size);
  await expect(read()).rejects.toThrow('the file has the wrong header or length');
  rmSync(files.locate(file));
  await expect(read()).rejects.toThrow(MissingData);
});

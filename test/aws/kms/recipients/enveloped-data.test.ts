import { createPublicKey, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { envelop } from '../../../../src/aws/kms/recipients/enveloped-data.js';
import { Enclave } from '../../../support/kms/enclave.js';

let enclave: Enclave;
beforeAll(async () => {
  enclave = await Enclave.start();
});
afterAll(() => enclave[Symbol.dispose]());

const key = () => createPublicKey({ key: enclave.publicKey, format: 'der', type: 'spki' });

test.each([1, 15, 16, 32, 4_096])('OpenSSL decrypts %i bytes', (length) => {
  const plaintext = randomBytes(length);
  expect(enclave.open(envelop(key(), plaintext))).toEqual(plaintext);
});

/** The Nitro Enclaves SDK for C expects these elements, and the lengths as KMS writes them. */
test('its outer elements have indefinite lengths, the recipient a definite one', () => {
  const [made, again] = [envelop(key(), Buffer.of(1)), envelop(key(), Buffer.of(1))];
  const start = '308006092a864886f70d010703a0803080020102318201';
  expect(made.toString('hex').startsWith(start)).toBe(true);
  expect(made.includes(Buffer.from('308006092a864886f70d010701301d', 'hex'))).toBe(true);
  expect(made.subarray(-10)).toEqual(Buffer.alloc(10));
  expect(made).not.toEqual(again);
});

import { generateKeyPairSync } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decodeCborItem } from '../../../../src/core/cbor/decode.js';
import { encodeCborItem } from '../../../../src/core/cbor/encode.js';
import { verifyAttestation } from '../../../../src/aws/kms/recipients/attestation.js';
import { Enclave } from '../../../support/kms/enclave.js';
import { rsaPair } from '../../../support/cryptography/rsa-pair.js';

const HOUR_MS = 3_600_000;
let enclave: Enclave;
let document: Buffer;
beforeAll(async () => {
  enclave = await Enclave.start();
  document = await enclave.document(Buffer.alloc(48, 7));
});
afterAll(() => enclave[Symbol.dispose]());

const verified = (data: Uint8Array, roots = [enclave.root], nowMs = Date.now()) =>
  verifyAttestation(data, roots, nowMs);

/** The document with a modified payload, which invalidates its signature. */
function changed(fields: object): Buffer {
  const [header, unprotected, payload, signature] = decodeCborItem(document) as Uint8Array[];
  const given = decodeCborItem(payload ?? Buffer.alloc(0)) as object;
  const other = encodeCborItem({ ...given, ...fields });
  return encodeCborItem([header, unprotected, other, signature]);
}

test('a document that chains to a root names its enclave, its registers and its key', () => {
  const { document: read, publicKey } = verified(document);
  expect(read.module_id).toBe('i-1-enc1');
  expect(Buffer.from(read.pcrs[0] ?? [])).toEqual(Buffer.alloc(48, 7));
  expect(publicKey.export({ format: 'der', type: 'spki' })).toEqual(enclave.publicKey);
  const tagged = Buffer.concat([Buffer.of(0xd2), document]);
  expect(verified(tagged).document).toEqual(read);
});

test('it must be signed under a trusted root', async () => {
  using other = await Enclave.start();
  expect(() => verified(document, [other.root])).toThrow('its root is not trusted');
  expect(() => verified(document, [])).toThrow('its root is not trusted');
  expect(verified(document, [other.root, enclave.root]).document.digest).toBe('SHA384');
  // a root that has the same name but signed nothing
  const cabundle = [other.root.raw];
  expect(() => verified(changed({ cabundle }), [other.root])).toThrow('do not form a chain');
});

test('its certificates must be valid now', () => {
  const expired = 'a certificate has expired, or is not valid yet';
  expect(() => verified(document, undefined, Date.now() + 4 * HOUR_MS)).toThrow(expired);
  expect(() => verified(document, undefined, Date.now() - HOUR_MS)).toThrow(expired);
});

test('its content cannot be changed', () => {
  for (const fields of [{ module_id: 'i-2' }, { nonce: null }, { pcrs: { 0: Buffer.alloc(48) } }]) {
    expect(() => verified(changed(fields))).toThrow('its signature is invalid');
  }
});

test('it needs an RSA key of at least 2,048 bits', async () => {
  const spki = (key: { publicKey: ReturnType<typeof generateKeyPairSync>['publicKey'] }): Buffer =>
    Buffer.from(key.publicKey.export({ format: 'der', type: 'spki' }));
  const short = spki(rsaPair(1_024));
  const curve = spki(generateKeyPairSync('ec', { namedCurve: 'P-256' }));
  for (const key of [short, curve, Buffer.from('x')]) {
    const made = await enclave.document(undefined, key);
    expect(() => verified(made)).toThrow('its public key is not an RSA key of 2048 to 4096 bits');
  }
});

test.each([
  ['nothing', Buffer.alloc(0), 'the item is truncated'],
  ['text', encodeCborItem('document'), 'must be a list of 4 items'],
  ['a list that is too short', encodeCborItem([1, 2]), 'must be a list of 4 items'],
  ['16,385 bytes', Buffer.alloc(16_385), 'it is longer than 16384 bytes'],
])('%s is refused as a document', (_, data, why) => expect(() => verified(data)).toThrow(why));

test.each([
  ['a PCR that is too short', { pcrs: { 0: Buffer.alloc(20) } }, 'pcrs.0 must be 32 to 64 bytes'],
  ['an unsupported digest', { digest: 'SHA256' }, 'digest must be one of SHA384'],
  ['no certificate', { certificate: Buffer.from('x') }, 'a certificate cannot be read'],
  [
    'a certificate that is too long',
    { certificate: Buffer.alloc(1_025) },
    'must be 1 to 1024 bytes',
  ],
  ['no root', { cabundle: [] }, 'cabundle must be a list of 1 to 8 items'],
  ['too many certificates', { cabundle: Array(9).fill(Buffer.of(1)) }, 'list of 1 to 8 items'],
  ['no enclave id', { module_id: null }, 'module_id is missing'],
  ['an unknown field', { other: 1 }, 'has an unknown field'],
])('a document with %s is refused', (_, fields, why) => {
  expect(() => verified(changed(fields))).toThrow(why);
});

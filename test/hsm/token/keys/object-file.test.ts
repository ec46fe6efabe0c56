import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../../src/core/ids.js';
import { CKA } from '../../../../src/core/pkcs11.js';
import { createMaskingKeys } from '../../../../src/hsm/token/keys/masking-keys.js';
import { AES_KEY_GEN, RSA_KEY_PAIR_GEN } from '../../../../src/hsm/token/mechanism.js';
import { tornReason } from '../../../../src/hsm/token/keys/object-file.js';
import { createData } from '../../../../src/hsm/token/objects.js';
import { createIdentity } from '../../../../src/hsm/token/cryptography/identity.js';
import { withAes256Length, storedAesKey } from '../../../../src/hsm/token/template.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';

let fixture: TokenFixture;
const files: Buffer[] = [];

/** Object files as SoftHSM writes them, one of each kind. */
beforeAll(() => {
  fixture = new TokenFixture();
  const { token } = fixture;
  token.initialize({ label: 'files', ...fixture.pins });
  createMaskingKeys(token, fixture, newMaskingKeyId());
  createIdentity(token);
  const key = storedAesKey({ place: 'token', recordBytes: Buffer.alloc(600, 1), label: 'key' });
  token.cryptoki.C_GenerateKey(token.anchor, AES_KEY_GEN, [
    ...withAes256Length(key),
    { type: CKA.START_DATE, value: '20260101' },
  ]);
  createData(token, { application: 'a', label: 'l', value: Buffer.alloc(300, 2) });
  token.cryptoki.C_GenerateKeyPair(
    token.anchor,
    RSA_KEY_PAIR_GEN,
    [
      { type: CKA.TOKEN, value: true },
      { type: CKA.MODULUS_BITS, value: 2048 },
      { type: CKA.PUBLIC_EXPONENT, value: Buffer.from([1, 0, 1]) },
    ],
    [
      { type: CKA.TOKEN, value: true },
      { type: CKA.PRIVATE, value: true },
      { type: CKA.ID, value: Buffer.from([1]) },
    ],
  );
  const tokens = join(fixture.directory, 'tokens');
  const folder = join(tokens, readdirSync(tokens)[0] ?? '');
  for (const name of readdirSync(folder)) {
    const isObject = name.endsWith('.object') && name !== 'token.object';
    if (isObject) files.push(readFileSync(join(folder, name)));
  }
});
afterAll(() => fixture[Symbol.dispose]());

test('a complete file of each object class is valid', () => {
  expect(files).toHaveLength(8);
  expect(files.map(tornReason)).toEqual(files.map(() => undefined));
});

test('a file truncated at any offset is torn', () => {
  for (const file of files) {
    // read the class: the generation is followed by CKA_CLASS as {0, number, class}
    // public keys were skipped above, because their files may end anywhere
    if (file.readUInt32BE(8 + 16 + 4) === 2) continue;
    for (let length = 0; length < file.length; length += 1) {
      expect(tornReason(file.subarray(0, length)), `${length} of ${file.length}`).toBeDefined();
    }
  }
});

test('a file with extra bytes is torn', () => {
  for (const file of files) {
    expect(tornReason(Buffer.concat([file, Buffer.alloc(1)]))).toBeDefined();
    expect(tornReason(Buffer.concat([file, Buffer.alloc(24)]))).toBeDefined();
  }
});

test('zeros and random bytes are torn', () => {
  for (const size of [0, 1, 8, 16, 32, 100, 4096]) {
    expect(tornReason(Buffer.alloc(size))).toBeDefined();
    expect(tornReason(Buffer.alloc(size, 0xff))).toBeDefined();
    expect(tornReason(Buffer.alloc(size, 0x01))).toBeDefined();
  }
});

test('extreme numbers in a file are handled', () => {
  for (const file of files) {
    for (let at = 8; at + 8 <= file.length; at += 8) {
      const changed = Buffer.from(file);
      changed.fill(0xff, at, at + 8);
      expect(() => tornReason(changed)).not.toThrow();
    }
  }
});

const word = (value: number): Buffer => {
  const bytes = Buffer.alloc(8);
  bytes.writeUInt32BE(value >>> 0, 4);
  return bytes;
};
const attribute = (type: number, kind: number, ...value: Buffer[]): Buffer =>
  Buffer.concat([word(type), word(kind), ...value]);
const numberAttribute = (type: number, value: number): Buffer => attribute(type, 2, word(value));
const bytesAttribute = (type: number, value: Buffer): Buffer =>
  attribute(type, 3, word(value.length), value);
const LAST = attribute(CKA.ALLOWED_MECHANISMS, 5, word(0));

const secretKey = (parts: { value: Buffer; id: Buffer; last?: boolean }): Buffer =>
  Buffer.concat([
    word(1),
    numberAttribute(CKA.CLASS, 4),
    bytesAttribute(CKA.VALUE, parts.value),
    numberAttribute(CKA.KEY_TYPE, 0x1f),
    bytesAttribute(CKA.ID, parts.id),
    ...(parts.last === false ? [] : [LAST]),
  ]);

test('a key needs a value, an id, and its last attribute', () => {
  const some = Buffer.alloc(32, 1);
  const none = Buffer.alloc(0);
  expect(tornReason(secretKey({ value: some, id: some }))).toBeUndefined();
  expect(tornReason(secretKey({ value: none, id: some }))).toBe('no key value');
  expect(tornReason(secretKey({ value: some, id: none }))).toBe('no CKA_ID');
  expect(tornReason(secretKey({ value: some, id: some, last: false }))).toContain('missing');
});

test('attributes in wrong order, twice, or of an unknown kind are torn', () => {
  const whole = secretKey({ value: Buffer.alloc(1), id: Buffer.alloc(1) });
  expect(tornReason(whole)).toBeUndefined();
  expect(tornReason(Buffer.concat([whole, LAST]))).toBeDefined();
  expect(tornReason(Buffer.concat([whole, numberAttribute(CKA.CLASS, 4)]))).toBeDefined();
  expect(tornReason(Buffer.concat([whole, attribute(0x7000_0000, 9, word(1))]))).toBeDefined();
  expect(
    tornReason(Buffer.concat([word(1), bytesAttribute(CKA.LABEL, Buffer.from('x'))])),
  ).toContain('CKA_CLASS');
});

test('templates may be nested to a limited depth', () => {
  const nest = (depth: number): Buffer => {
    const inner = depth === 0 ? numberAttribute(CKA.KEY_TYPE, 1) : nest(depth - 1);
    return attribute(CKA.UNWRAP_TEMPLATE, 4, word(inner.length), inner);
  };
  const withTemplate = (template: Buffer): Buffer => {
    const whole = secretKey({ value: Buffer.alloc(1), id: Buffer.alloc(1), last: false });
    return Buffer.concat([whole, template, LAST]);
  };
  expect(tornReason(withTemplate(nest(0)))).toBeUndefined();
  expect(tornReason(withTemplate(nest(500)))).toBeDefined();
});

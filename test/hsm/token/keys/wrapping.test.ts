import { afterAll, beforeAll, expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../../src/core/ids.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { CKA } from '../../../../src/core/pkcs11.js';
import { gcmDecrypt, gcmEncrypt } from '../../../../src/hsm/token/cryptography/cipher.js';
import { proveKey } from '../../../../src/hsm/token/cryptography/mac.js';
import { createMaskingKeys } from '../../../../src/hsm/token/keys/masking-keys.js';
import { AES_KEY_GEN } from '../../../../src/hsm/token/mechanism.js';
import { readAttributes } from '../../../../src/hsm/token/objects.js';
import { withAes256Length, storedAesKey } from '../../../../src/hsm/token/template.js';
import type { Handle } from '../../../../src/hsm/token/token.js';
import {
  generateSessionKey,
  unwrapToToken,
  wrapKey,
} from '../../../../src/hsm/token/keys/wrapping.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { listKeys } from '../../../support/hsm/token-state.js';

let fixture: TokenFixture;
let masking: Handle;
beforeAll(() => {
  fixture = new TokenFixture();
  fixture.token.initialize({ label: 'one', ...fixture.pins });
  masking = createMaskingKeys(fixture.token, fixture, newMaskingKeyId()).wrap;
});
afterAll(() => fixture[Symbol.dispose]());

test('a key with the largest record survives wrapping and unwrapping', () => {
  const key = generateSessionKey(fixture.token);
  const record = Buffer.alloc(LIMITS.hsm_record_max_bytes, 0x42);
  const blob = wrapKey(fixture.token, masking, key);
  const stored = unwrapToToken(fixture.token, masking, blob, {
    recordBytes: record,
    label: 'a label',
  });
  const proof = proveKey(fixture.token, key, 'id');
  expect(proveKey(fixture.token, stored, 'id').equals(proof)).toBe(true);
  const listed = listKeys(fixture.token).find(({ handle }) => handle.equals(stored));
  expect(listed?.label).toBe('a label');
  expect(listed?.recordBytes.equals(record)).toBe(true);
});

test('an unwrapped key can be wrapped again', () => {
  const key = generateSessionKey(fixture.token);
  const blob = wrapKey(fixture.token, masking, key);
  const stored = unwrapToToken(fixture.token, masking, blob, {
    recordBytes: Buffer.from([1]),
    label: 'again',
  });
  const second = wrapKey(fixture.token, masking, stored);
  const copy = unwrapToToken(fixture.token, masking, second, {
    recordBytes: Buffer.from([2]),
    label: 'copy',
  });
  const iv = fixture.token.iv();
  const aad = Buffer.from('aad');
  const sealed = gcmEncrypt(fixture.token, key, iv, aad, Buffer.from('text'));
  expect(gcmDecrypt(fixture.token, copy, iv, aad, sealed).toString()).toBe('text');
});

test('a stored key has its record and label, and only trusted keys wrap it', () => {
  const { token } = fixture;
  const blob = wrapKey(token, masking, generateSessionKey(token));
  const stored = unwrapToToken(token, masking, blob, {
    recordBytes: Buffer.from([1]),
    label: 'attributes',
  });
  const on = [CKA.TOKEN, CKA.PRIVATE, CKA.SENSITIVE, CKA.EXTRACTABLE, CKA.WRAP_WITH_TRUSTED];
  const off = [CKA.WRAP, CKA.UNWRAP, CKA.DERIVE];
  expect(readAttributes(token, stored, on).map((value) => value[0])).toEqual(on.map(() => 1));
  expect(readAttributes(token, stored, off).map((value) => value[0])).toEqual(off.map(() => 0));
  const untrusted = token.cryptoki.C_GenerateKey(token.anchor, AES_KEY_GEN, [
    ...withAes256Length(storedAesKey({ place: 'session' })).filter(({ type }) => type !== CKA.WRAP),
    { type: CKA.WRAP, value: true },
  ]);
  expect(() => wrapKey(token, untrusted, stored)).toThrow(
    expect.objectContaining({ code: 'HsmUsageRefused' }),
  );
});

test('a modified or truncated blob causes HsmDataInvalid and leaves no object', () => {
  const blob = wrapKey(fixture.token, masking, generateSessionKey(fixture.token));
  const before = listKeys(fixture.token).length;
  const changed = Buffer.from(blob);
  changed[20] = (changed[20] ?? 0) ^ 1;
  for (const bad of [changed, blob.subarray(0, -8), blob.subarray(1), Buffer.alloc(40)]) {
    expect(() =>
      unwrapToToken(fixture.token, masking, bad, { recordBytes: Buffer.from([1]), label: 'bad' }),
    ).toThrow(expect.objectContaining({ code: 'HsmDataInvalid' }));
  }
  expect(listKeys(fixture.token)).toHaveLength(before);
});

test('a record that is too short or too long is refused', () => {
  const blob = wrapKey(fixture.token, masking, generateSessionKey(fixture.token));
  for (const length of [0, LIMITS.hsm_record_max_bytes + 1]) {
    const record = Buffer.alloc(length);
    expect(() =>
      unwrapToToken(fixture.token, masking, blob, { recordBytes: record, label: 'x' }),
    ).toThrow(expect.objectContaining({ code: 'HsmBadFrame' }));
  }
});

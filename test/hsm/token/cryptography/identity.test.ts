import { createPublicKey, verify, type KeyObject } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CKA, CKR } from '../../../../src/core/pkcs11.js';
import { findObjects, readAttributes } from '../../../../src/hsm/token/objects.js';
import {
  findIdentity,
  createIdentity,
  signAsIdentity,
} from '../../../../src/hsm/token/cryptography/identity.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { listKeys } from '../../../support/hsm/token-state.js';
import { refusedByToken } from '../../../support/refusal.js';

let fixture: TokenFixture;
beforeEach(() => {
  fixture = TokenFixture.ready();
});
afterEach(() => fixture[Symbol.dispose]());

const parse = ({ publicKey }: { publicKey: Uint8Array }): KeyObject =>
  createPublicKey({ key: Buffer.from(publicKey), format: 'der', type: 'spki' });

test('a token without an identity cannot sign', () => {
  expect(findIdentity(fixture.token)).toBeUndefined();
  expect(() => signAsIdentity(fixture.token, Buffer.from('x'))).toThrow(
    expect.objectContaining({ code: 'HsmPhase' }),
  );
});

test('an identity survives a restart', () => {
  const made = createIdentity(fixture.token);
  fixture.restart();
  const found = findIdentity(fixture.token);
  expect(Buffer.from(made.publicKey).equals(Buffer.from(found?.publicKey ?? []))).toBe(true);
  expect(parse(made).asymmetricKeyDetails?.namedCurve).toBe('prime256v1');
});

test('its signatures verify for all lengths of r and s', () => {
  const publicKey = parse(createIdentity(fixture.token));
  fixture.restart();
  for (let at = 0; at < 600; at += 1) {
    const message = Buffer.from(`message ${at}`);
    expect(verify('sha256', message, publicKey, signAsIdentity(fixture.token, message))).toBe(true);
  }
  const signature = signAsIdentity(fixture.token, Buffer.from('a'));
  expect(verify('sha256', Buffer.from('b'), publicKey, signature)).toBe(false);
});

test('it is one private object, not listed and not extractable', () => {
  createIdentity(fixture.token);
  expect(findObjects(fixture.token, [])).toHaveLength(1);
  expect(listKeys(fixture.token)).toEqual([]);
  const handle = findIdentity(fixture.token)?.handle;
  expect(handle).toBeDefined();
  if (!handle) return;
  const attributes = [CKA.PRIVATE, CKA.SENSITIVE, CKA.EXTRACTABLE, CKA.TOKEN];
  const read = readAttributes(fixture.token, handle, attributes).map((value) => value[0]);
  expect(read).toEqual([1, 1, 0, 1]);
  expect(() => readAttributes(fixture.token, handle, [CKA.VALUE])).toThrow(
    refusedByToken(CKR.ATTRIBUTE_SENSITIVE),
  );
});

test('two identities cause an error', () => {
  createIdentity(fixture.token);
  createIdentity(fixture.token);
  fixture.restart();
  expect(() => findIdentity(fixture.token)).toThrow(
    expect.objectContaining({ code: 'HsmDeviceError' }),
  );
});

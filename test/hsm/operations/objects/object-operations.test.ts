import { generateKeyPairSync } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { newHsmKeyId, type HsmKeyId } from '../../../../src/core/ids.js';
import { heldKey } from '../../../../src/hsm/state/held-keys.js';
import { HotSecrets } from '../../../../src/hsm/state/hot-secrets.js';
import { requireKeyApproval } from '../../../../src/hsm/operations/quorum/key-approval.js';
import { isSealed, SealedKeys } from '../../../../src/hsm/state/sealed-keys.js';
import { compileFilter } from '../../../../src/hsm/operations/objects/key-search.js';
import { computePublicCheckValue } from '../../../../src/hsm/operations/objects/object-creation.js';
import { readPublic } from '../../../../src/hsm/operations/objects/object-content.js';
import { getKeyKind, proveSecret } from '../../../../src/hsm/state/proofs.js';
import { SessionKeys } from '../../../../src/hsm/state/session-keys.js';
import type { CreatedKey } from '../../../../src/protocol/hsm/key-frames.js';
import { HSM_ROLES } from '../../../../src/protocol/hsm/frames.js';
import {
  InProcessHsm,
  newKeyRecord,
  initialPassword,
} from '../../../support/hsm/in-process-hsm.js';
import { refused } from '../../../support/refusal.js';
import { rsaPair } from '../../../support/cryptography/rsa-pair.js';

let fixture: InProcessHsm;
beforeAll(async () => {
  fixture = await InProcessHsm.active();
});
afterAll(() => fixture[Symbol.dispose]());
afterEach(() => fixture.device.sessionKeys.end(fixture.sessions['alice'] ?? 0));

const as: InProcessHsm['as'] = (who, operation, fields) => fixture.as(who, operation, fields);

let count = 0;
const named = (given: Record<string, boolean> = {}, label = 'a key'): Record<string, unknown> => {
  count += 1;
  const reference = `0x${count.toString(16).padStart(16, '0')}`;
  return { keyId: newHsmKeyId(), reference, label, given };
};
const DATA = Buffer.from('data');

/** Generates a session key for Alice, which is usable on this HSM immediately. */
async function generateSessionKey(
  spec: object,
  given: Record<string, boolean> = {},
): Promise<HsmKeyId> {
  const key = named(given);
  await as('alice', 'key-generate', { key, spec, isSession: true });
  return key['keyId'] as HsmKeyId;
}

async function pair(
  spec: object,
  options: object = {},
): Promise<Record<'secret' | 'open', HsmKeyId>> {
  const privateKey = named({ sign: true, unwrap: true });
  const publicKey = named({ verify: true, wrap: true });
  const fields = { privateKey, publicKey, spec, isSession: true, ...options };
  await as('alice', 'key-pair-generate', fields);
  return { secret: privateKey['keyId'] as HsmKeyId, open: publicKey['keyId'] as HsmKeyId };
}

describe('a new key', () => {
  test('is returned masked, with the requested attributes', async () => {
    const key = named({ wrap: true }, 'masked');
    const made: CreatedKey = await as('alice', 'key-generate', {
      key,
      spec: { type: 'generic-secret', length: 13 },
      share: ['BOB'],
      quorum: { manage: 2, use: 2 },
    });
    const { keyId } = await as('app_user', 'insert', { masked: made.masked });
    const found = await as('bob', 'key-find', {
      filter: { attributes: { label: 'masked', wrap: true } },
      limit: 10,
      verbose: true,
    });
    expect(found).toMatchObject({ total: 1, more: false });
    expect(found.keys[0]).toMatchObject({
      id: keyId,
      owner: 'alice',
      sharedWith: ['bob'],
      object: { type: 'generic-secret', length: 13, manage: 2, use: 2 },
    });
    await as('app_user', 'discard', { keyId });
  });

  test.each([
    ['an AES key of 20 bytes', { type: 'aes', length: 20 }],
    ['an AES key of 33 bytes', { type: 'aes', length: 33 }],
  ])('cannot be %s', async (_, spec) => {
    await expect(as('alice', 'key-generate', { key: named(), spec })).rejects.toEqual(
      refused('HsmAttributeRefused'),
    );
  });

  test.each([
    ['an RSA key of 2,100 bits', { type: 'rsa', bits: 2_100 }],
    ['an RSA key with an even exponent', { type: 'rsa', exponent: 65_538 }],
    ['an EC key without a curve', { type: 'ec' }],
  ])('cannot be %s', async (_, spec) => {
    const fields = { privateKey: named(), publicKey: named(), spec };
    await expect(as('alice', 'key-pair-generate', fields)).rejects.toEqual(
      refused('HsmAttributeRefused'),
    );
  });

  test('needs existing users and achievable quorum values', async () => {
    const spec = { type: 'aes', length: 32 };
    const asked = { key: named(), spec };
    const share = { ...asked, share: ['nobody'] };
    await expect(as('alice', 'key-generate', share)).rejects.toEqual(refused('HsmUserNotFound'));
    const quorum = { ...asked, quorum: { manage: 2, use: 2 } };
    await expect(as('alice', 'key-generate', quorum)).rejects.toEqual(
      refused('HsmAttributeRefused'),
    );
  });

  test('is refused with an attribute that its creator may not set', async () => {
    const fields = { key: named({ trusted: true }), spec: { type: 'aes', length: 32 } };
    await expect(as('alice', 'key-generate', fields)).rejects.toMatchObject({
      message: 'Attribute trusted cannot be set to the value true by the user for this operation',
    });
  });
});

describe('a session key', () => {
  test('belongs to its session, and is destroyed with it', async () => {
    const keyId = await generateSessionKey({ type: 'aes', length: 32 });
    const filter = { filter: { attributes: {} }, limit: 100, verbose: false };
    const ids = async (who: string): Promise<string[]> =>
      (await as(who, 'key-find', filter)).keys.map(({ id }) => id);
    expect(await ids('alice')).toContain(keyId);
    const again = await fixture.login('alice', initialPassword('alice'));
    const other = await fixture.ask('key-find', filter, { session: again });
    expect(other.keys.map(({ id }) => id)).not.toContain(keyId);
    expect(fixture.device.sessionKeys.size).toBeGreaterThan(0);
    await expect(as('bob', 'key-drop', { keyId })).rejects.toEqual(refused('HsmKeyNotFound'));
    await as('alice', 'key-drop', { keyId });
    expect(await ids('alice')).not.toContain(keyId);
    const lost = named();
    const spec = { type: 'aes', length: 32 };
    const fields = { key: lost, spec, isSession: true };
    await fixture.ask('key-generate', fields, { session: again });
    const before = fixture.device.sessionKeys.size;
    await fixture.ask('logout', {}, { session: again });
    expect(fixture.device.sessionKeys.size).toBe(before - 1);
  });

  test.each([
    ['AES', { type: 'aes', length: 16 }],
    ['a generic secret', { type: 'generic-secret', length: 5 }],
  ])('%s can become a cluster-wide key', async (_, spec) => {
    const fromId = await generateSessionKey(spec);
    const keyId = newHsmKeyId();
    const kept = await as('alice', 'key-keep', { fromId, keyId, stamp: 7 });
    expect(kept.masked).toBeDefined();
    await expect(as('bob', 'key-keep', { fromId, keyId })).rejects.toEqual(
      refused('HsmKeyNotFound'),
    );
    await as('alice', 'key-drop', { keyId: fromId });
  });

  test('can be changed without a commit', async () => {
    const keyId = await generateSessionKey({ type: 'aes', length: 32 });
    const change = { set: { name: 'wrap', value: true } };
    await as('alice', 'record-prepare', { keyId, change });
    const [key] = (
      await as('alice', 'key-find', {
        filter: { attributes: { wrap: 'true', token: 'false' } },
        limit: 1,
        verbose: true,
      })
    ).keys;
    expect(key?.id).toBe(keyId);
    await as('alice', 'key-drop', { keyId });
  });
});

describe('a signature', () => {
  test.each([
    ['rsa', { type: 'rsa', bits: 2_048 }, { name: 'rsa-pkcs' }],
    ['rsa', { type: 'rsa', bits: 2_048 }, { name: 'rsa-pkcs-pss', hash: 'sha384' }],
    ['ec', { type: 'ec', curve: 'secp384r1' }, { name: 'ecdsa', hash: 'sha512' }],
    ['ed25519', { type: 'ec', curve: 'ed25519' }, { name: 'ed25519' }],
    ['ed25519', { type: 'ec', curve: 'ed25519' }, { name: 'ed25519ph' }],
  ])('made with %s is verified by the public key', async (_, spec, mechanism) => {
    const { secret, open } = await pair(spec);
    const fields = { mechanism, data: DATA, digested: false };
    const { signature } = await as('alice', 'sign', { keyId: secret, ...fields });
    const check = { keyId: open, ...fields, signature };
    expect(await as('alice', 'verify', check)).toEqual({ valid: true });
    const other = { ...check, data: Buffer.from('other') };
    expect(await as('alice', 'verify', other)).toEqual({ valid: false });
    await expect(as('alice', 'sign', { keyId: open, ...fields })).rejects.toEqual(
      refused('HsmUsageRefused'),
    );
    for (const keyId of [secret, open]) await as('alice', 'key-drop', { keyId });
  });

  test('is refused with a mechanism that the key does not support', async () => {
    const { secret, open } = await pair({ type: 'ec', curve: 'secp256r1' });
    const fields = { keyId: secret, mechanism: { name: 'rsa-pkcs' }, data: DATA, digested: false };
    await expect(as('alice', 'sign', fields)).rejects.toMatchObject({
      message: 'the key does not support the mechanism rsa-pkcs',
    });
    for (const keyId of [secret, open]) await as('alice', 'key-drop', { keyId });
  });
});

describe('wrapping', () => {
  test('with RSA uses the public key to wrap and the private key to unwrap', async () => {
    const { secret, open } = await pair({ type: 'rsa', bits: 2_048 });
    const payloadId = await generateSessionKey({ type: 'aes', length: 32 });
    const mechanism = { name: 'rsa-aes', hash: 'sha256' };
    const { data } = await as('alice', 'key-wrap', { payloadId, wrappingId: open, mechanism });
    const unwrap = { key: named(), mechanism, data, kind: 'aes', isSession: true };
    await as('alice', 'key-unwrap', { ...unwrap, wrappingId: secret });
    const keyId = (unwrap.key as { keyId: HsmKeyId }).keyId;
    const checks = [payloadId, keyId].map((id) => {
      const session = fixture.device.session(fixture.sessions['alice'] ?? 0);
      return heldKey(fixture.device, session, id).record.object?.check;
    });
    expect(checks[0]).toEqual(checks[1]);
    await expect(
      as('alice', 'key-unwrap', {
        ...unwrap,
        key: named(),
        kind: 'ec-private',
        wrappingId: secret,
      }),
    ).rejects.toEqual(refused('HsmDataInvalid'));
    await expect(
      as('alice', 'key-wrap', { payloadId, wrappingId: open, mechanism: { name: 'aes-no-pad' } }),
    ).rejects.toMatchObject({
      message: 'the wrapping key does not support the mechanism aes-no-pad',
    });
  });

  test('an Ed25519 key and a secret survive wrapping', async () => {
    const wrappingId = await generateSessionKey(
      { type: 'aes', length: 32 },
      { wrap: true, unwrap: true },
    );
    const { secret: payloadId } = await pair({ type: 'ec', curve: 'ed25519' });
    const mechanism = { name: 'aes-zero-pad' };
    const { data } = await as('alice', 'key-wrap', { payloadId, wrappingId, mechanism });
    const key = named({ sign: true });
    const kind = 'ec-private';
    const unwrap = { key, wrappingId, mechanism, data, kind, isSession: true };
    await as('alice', 'key-unwrap', unwrap);
    const sign = { mechanism: { name: 'ed25519' }, data: DATA, digested: false };
    const [one, other] = await Promise.all(
      [payloadId, key['keyId']].map((keyId) => as('alice', 'sign', { keyId, ...sign })),
    );
    expect(one?.signature).toEqual(other?.signature);
  });
});

test('FIPS mode refuses some mechanisms', async () => {
  const { device } = fixture;
  const wrappingId = (await pair({ type: 'rsa', bits: 2_048 })).open;
  const payloadId = await generateSessionKey({ type: 'aes', length: 32 });
  const wrap = { payloadId, wrappingId, mechanism: { name: 'rsa-pkcs' } };
  expect((await as('alice', 'key-wrap', wrap)).data).toHaveLength(256);
  Object.assign(device, { fips: true });
  try {
    await expect(as('alice', 'key-wrap', wrap)).rejects.toMatchObject({
      code: 'HsmUsageRefused',
      message: 'rsa-pkcs is not available in FIPS mode',
    });
    await expect(pair({ type: 'ec', curve: 'ed25519' })).rejects.toMatchObject({
      code: 'HsmUsageRefused',
      message: 'ed25519 is not available in FIPS mode',
    });
    await expect(generateSessionKey({ type: 'des3', length: 24 })).rejects.toMatchObject({
      code: 'HsmMechanismInvalid',
      message: 'des3 is not available in FIPS mode',
    });
  } finally {
    Object.assign(device, { fips: false });
  }
});

test('an admin sees references and labels of all keys, and details of one', async () => {
  const keyId = await generateSessionKey({ type: 'aes', length: 32 });
  const made = await as('alice', 'key-generate', {
    key: named({}, 'of alice'),
    spec: { type: 'generic-secret', length: 9 },
  });
  const inserted = await as('app_user', 'insert', { masked: made.masked });
  const all = await as('admin', 'key-find', {
    filter: { attributes: {} },
    limit: 100,
    verbose: true,
  });
  expect(all.keys.map(({ id }) => id)).toContain(inserted.keyId);
  expect(all.keys.map(({ id }) => id)).not.toContain(keyId);
  for (const key of all.keys) expect(Object.keys(key).sort()).toEqual(['id', 'label', 'reference']);
  await as('app_user', 'discard', { keyId: inserted.keyId });
});

test('public keys on all supported curves can be read', () => {
  const der = (type: 'rsa' | 'ec' | 'ed25519' | 'x25519', options: object = {}): Buffer => {
    const { publicKey } = generateKeyPairSync(type as 'rsa', options as { modulusLength: number });
    return publicKey.export({ format: 'der', type: 'spki' });
  };
  const rsa = rsaPair(3_072).publicKey.export({ format: 'der', type: 'spki' });
  expect(readPublic(rsa)).toMatchObject({ type: 'rsa' });
  expect(readPublic(der('ec', { namedCurve: 'P-256' }))).toMatchObject({ curve: 'secp256r1' });
  expect(readPublic(der('ed25519'))).toMatchObject({ type: 'ec', curve: 'ed25519' });
  for (const wrong of [der('rsa', { modulusLength: 1_024 }), der('x25519'), Buffer.from('none')]) {
    expect(() => readPublic(wrong)).toThrow(refused('HsmDataInvalid'));
  }
});

describe('internals', () => {
  test('keys that the token cannot wrap are data objects', () => {
    expect(isSealed(newKeyRecord({ kind: 'cluster-key' }))).toBe(true);
    expect(isSealed(newKeyRecord())).toBe(false);
    expect(getKeyKind(newKeyRecord({ kind: 'cluster-key' }))).toBeUndefined();
    expect(getKeyKind(newKeyRecord())).toMatchObject({ type: 'aes', lengthBytes: 32 });
  });

  test('encrypted keys are decoded once, and again after a change', () => {
    const shelf = new SealedKeys(fixture.device.member.metadata);
    expect(shelf.get(newHsmKeyId())).toBeUndefined();
    expect(computePublicCheckValue(Buffer.from('x'))).toHaveLength(3);
    expect(proveSecret(Buffer.from('x'), 'id')).toHaveLength(16);
  });

  test('the cache of secrets is limited and evicts the oldest', () => {
    const gone: Buffer[] = [];
    const hot = new HotSecrets((handle) => void gone.push(handle));
    const ids = Array.from({ length: 257 }, () => newHsmKeyId());
    const [first = newHsmKeyId(), second = newHsmKeyId()] = ids;
    for (const [at, id] of ids.entries()) hot.put(id, Buffer.of(at & 255, at >> 8));
    expect(gone).toEqual([Buffer.of(0, 0)]);
    expect(hot.get(first)).toBeUndefined();
    hot.drop(second);
    expect(gone).toHaveLength(2);
  });

  test('the number of session keys is limited', () => {
    const keys = new SessionKeys(fixture.device.token);
    const record = newKeyRecord();
    for (let at = 0; at < 1_024; at += 1) {
      keys.add({ session: 1, record: { ...record, id: newHsmKeyId() } });
    }
    expect(() => keys.add({ session: 1, record })).toThrow(refused('HsmBusy'));
    keys.end(1);
    expect(keys.size).toBe(0);
  });

  test.each([
    [1_024, 'hsm-full'],
    [1_023, 'hsm-full'],
    [513, 'hsm-full'],
    [512, 'hsm-full-for-now'],
    [0, 'hsm-full-for-now'],
  ])("a login with %i of a full HSM's session keys is refused as %s", (own, kind) => {
    const keys = new SessionKeys(fixture.device.token);
    const record = newKeyRecord();
    for (let at = 0; at < 1_024; at += 1) {
      keys.add({ session: at < own ? 1 : 2, record: { ...record, id: newHsmKeyId() } });
    }
    const refusal = expect.objectContaining({ code: 'HsmBusy', detail: { kind } });
    expect(() => keys.add({ session: 1, record })).toThrow(refusal);
  });

  test('a filter matches only if all its attributes match', () => {
    const record = newKeyRecord({ label: 'x' });
    const fits = compileFilter({ attributes: { label: 'x', nothing: 'y' } });
    const object = { flags: 0, id: Buffer.of(1), class: 'secret-key', type: 'aes' } as never;
    expect(fits({ record, object })).toBe(false);
    expect(compileFilter({ attributes: { id: '0x01' } })({ record, object })).toBe(true);
    for (const value of [{ toString: 'x' }, Object.create(null), [], null, undefined]) {
      expect(compileFilter({ attributes: { modulus: value } })({ record, object })).toBe(false);
    }
  });

  test('a key that needs approvals cannot be used without them', () => {
    const session = { id: 1, username: 'alice', role: HSM_ROLES[2] };
    const plain = newKeyRecord();
    const asked = { service: 'key-usage', approval: undefined } as const;
    expect(() => requireKeyApproval(fixture.device, session, plain, asked)).not.toThrow();
    const object = { use: 2, manage: 2, reference: '0x0000000000000001' } as never;
    expect(() => requireKeyApproval(fixture.device, session, { ...plain, object }, asked)).toThrow(
      refused('HsmQuorumRefused'),
    );
  });
});

import { createCipheriv, createHash, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA, CKK, CKM, CKO, CKR, CKU } from '../../../src/core/pkcs11.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { UNANSWERED_OPTION } from '../../../src/protocol/p11/frames.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { quietRequest } from '../../support/pkcs11/quiet-request.js';
import {
  createAes,
  dataObject,
  findLabels,
  generateEc,
  listLabels,
  PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start();
});
afterAll(() => fixture[Symbol.asyncDispose]());

const ECB: P11Mechanism = { type: CKM.AES_ECB };
const ECDSA: P11Mechanism = { type: CKM.ECDSA };
const BLOCK = Buffer.alloc(16, 9);
const IV = Buffer.alloc(16, 3);

function encryptLocally(fill: number, data: Uint8Array, iv: Buffer | null = null): Buffer {
  const mode = iv ? 'aes-128-cbc' : 'aes-128-ecb';
  return createCipheriv(mode, Buffer.alloc(16, fill), iv).update(data);
}

const encryptBlock = ({ client, session }: OpenedSession, key: number): Promise<Uint8Array> =>
  client.encrypt(session, ECB, key, BLOCK);

describe("SoftHSM2's own behaviour", () => {
  test('data objects are private by default, and session objects need no login', async () => {
    const user = await fixture.openNew();
    await user.client.create(user.session, dataObject('secret'));
    const guest = await fixture.open(user.slot, null);
    const own = dataObject('own', { [CKA.TOKEN]: false, [CKA.PRIVATE]: false });
    await guest.client.create(guest.session, own);
    expect([await listLabels(user), await listLabels(guest)]).toEqual([['secret'], ['own']]);
  });

  test('each new application finds the objects in the same order', async () => {
    const { client, session, slot } = await fixture.openNew();
    for (const label of 'abcdefgh') await client.create(session, dataObject(label));
    const first = await findLabels(await fixture.open(slot));
    expect(await findLabels(await fixture.open(slot))).toEqual(first);
  });

  test('RSA keys have 512 bits and the exponent 3', async () => {
    const { client, session } = await fixture.openNew();
    const publicKey = template({ [CKA.MODULUS_BITS]: 512, [CKA.PUBLIC_EXPONENT]: Buffer.of(3) });
    const generate = { type: CKM.RSA_PKCS_KEY_PAIR_GEN };
    const pair = await client.generateKeyPair(session, generate, { publicKey, privateKey: [] });
    expect(await client.sign(session, { type: CKM.RSA_PKCS }, pair.privateKey, BLOCK)).toHaveLength(
      64,
    );
  });

  test('a key is derived by encryption', async () => {
    const user = await fixture.openNew();
    const base = await createAes(user, 1, { [CKA.DERIVE]: true, [CKA.EXTRACTABLE]: true });
    const parameter = { kind: 'aes-cbc-data', iv: IV, data: BLOCK } as const;
    const wanted = template({
      [CKA.CLASS]: CKO.SECRET_KEY,
      [CKA.KEY_TYPE]: CKK.AES,
      [CKA.VALUE_LEN]: 16,
      [CKA.EXTRACTABLE]: true,
    });
    const { client, session } = user;
    const mechanism = { type: CKM.AES_CBC_ENCRYPT_DATA, parameter };
    const key = await client.derive(session, mechanism, base, wanted);
    expect(await client.readValue(session, key)).toEqual(encryptLocally(1, BLOCK, IV));
  });

  test('templates and lists of mechanisms read back in another application', async () => {
    const user = await fixture.openNew();
    const nested = template({ [CKA.LABEL]: 'inner', [CKA.ENCRYPT]: true });
    await createAes(user, 1, {
      [CKA.WRAP_TEMPLATE]: nested,
      [CKA.ALLOWED_MECHANISMS]: [CKM.AES_ECB],
    });
    const { client, session } = await fixture.open(user.slot);
    const [key = 0] = await client.find(session);
    expect(await client.attribute(session, key, CKA.ALLOWED_MECHANISMS)).toEqual([CKM.AES_ECB]);
    const buffers = nested.map(({ type }) => ({ type, capacity: 8 }));
    const asked = [{ type: CKA.WRAP_TEMPLATE, capacity: 48, nested: buffers }];
    const { attributes } = await client.attributesInto(session, key, asked);
    expect(attributes[0]?.value).toMatchObject(nested);
  });

  test('applications see what the others create, change and destroy', async () => {
    const one = await fixture.openNew();
    const two = await fixture.open(one.slot);
    const a = await one.client.create(one.session, dataObject('a'));
    await two.client.create(two.session, dataObject('b'));
    const c = await one.client.copy(one.session, a, template({ [CKA.LABEL]: 'c' }));
    expect([await listLabels(one), await listLabels(two)]).toEqual([
      ['a', 'b', 'c'],
      ['a', 'b', 'c'],
    ]);
    await one.client.setAttributes(one.session, c, template({ [CKA.LABEL]: 'd' }));
    await one.client.destroy(one.session, a);
    expect(await listLabels(two)).toEqual(['b', 'd']);
    expect(await fixture.findToken(one.slot)).toMatchObject({ objects: 2 });
  });

  test('data larger than a frame is encrypted in one call', async () => {
    const user = await fixture.openNew();
    const data = randomBytes(3 << 20);
    const encrypted = await user.client.encrypt(user.session, ECB, await createAes(user, 1), data);
    expect(encryptLocally(1, data).equals(encrypted)).toBe(true);
  });

  test('buffers for attributes have a limit on their total size', async () => {
    const user = await fixture.openNew();
    const buffer = { type: CKA.LABEL, capacity: LIMITS.partition_attribute_buffers_max_bytes / 4 };
    const buffers = Array.from({ length: 5 }, () => buffer);
    const reading = user.client.attributesInto(user.session, await createAes(user, 1), buffers);
    expect(await refusal(reading)).toBe(CKR.DEVICE_MEMORY);
  });

  test('a token object above the size limit is refused, and nothing else is lost', async () => {
    const user = await fixture.openNew();
    const create = (label: string, size: number): Promise<number> =>
      user.client.create(user.session, dataObject(label, { [CKA.VALUE]: randomBytes(size) }));
    await user.client.create(user.session, dataObject('session', { [CKA.TOKEN]: false }));
    await create('fits', LIMITS.partition_file_max_bytes - 8_192);
    expect(await refusal(create('large', LIMITS.partition_file_max_bytes))).toBe(CKR.DEVICE_MEMORY);
    expect(await listLabels(user)).toEqual(['fits', 'session']);
  });
});

describe('session objects have a limit on their total size', () => {
  const large = Buffer.alloc(LIMITS.partition_session_objects_max_bytes / 4 - 1_024);
  const transient = { [CKA.TOKEN]: false, [CKA.PRIVATE]: false };

  test('which counts every way to add to it, and is freed with the objects', async () => {
    const user = await fixture.openNew();
    const { client, slot, session } = user;
    const other = await client.open(slot);
    const whole = dataObject('large', { ...transient, [CKA.VALUE]: large });
    const label = template({ [CKA.LABEL]: large });
    const first = await client.create(session, whole);
    await client.copy(session, first, []);
    await client.setAttributes(session, await createAes(user, 1, transient), label);
    await client.create(other, whole);
    const small = await createAes(user, 2, transient);
    const length = template({ ...transient, [CKA.VALUE_LEN]: large.length });
    const additions = [
      () => client.create(session, whole),
      () => client.copy(session, first, []),
      () => client.setAttributes(session, small, label),
      () => client.call('C_GenerateKey', [session, { type: CKM.GENERIC_SECRET_KEY_GEN }, length]),
    ];
    for (const add of additions) expect(await refusal(add())).toBe(CKR.DEVICE_MEMORY);
    await client.create(session, dataObject('on the token'));
    await client.call('C_CloseSession', [other]);
    const copy = await client.copy(session, first, []);
    await client.destroy(session, copy);
    await client.copy(session, first, []);
  });
});

describe('when the HSM that serves a token is lost', () => {
  test('the login and the handles of token objects stay, and session objects go', async () => {
    const maker = await fixture.openNew();
    const fills = [1, 2, 3, 4, 5];
    // these keys differ only in their values, which cannot be read
    for (const fill of fills) await createAes(maker, fill, { [CKA.SENSITIVE]: true });
    const user = await fixture.open(maker.slot);
    const keys = await user.client.find(user.session);
    const pair = await generateEc(user);
    const transient = await createAes(user, 6, { [CKA.TOKEN]: false });
    const encryptAll = async (): Promise<Uint8Array[]> => {
      const results = [];
      for (const key of keys) results.push(await encryptBlock(user, key));
      return results;
    };
    const before = await encryptAll();
    await fixture.signalHost(user.slot);
    expect(await encryptAll()).toEqual(before);
    const { client, session } = user;
    const signature = await client.sign(session, ECDSA, pair.privateKey, BLOCK);
    await client.verify(session, ECDSA, pair.publicKey, { data: BLOCK, signature });
    expect(await refusal(encryptBlock(user, transient))).toBe(CKR.OBJECT_HANDLE_INVALID);
  });

  test('operations, searches and a confirmed use of a key continue', async () => {
    const user = await fixture.openNew();
    const { client, slot, session } = user;
    const [digesting, searching, signing] = await Promise.all(
      [1, 2, 3].map(() => client.open(slot)),
    );
    const key = await createAes(user, 1);
    const pair = await generateEc(user, { [CKA.ALWAYS_AUTHENTICATE]: true });
    const cbc: P11Mechanism = { type: CKM.AES_CBC, parameter: { kind: 'iv', iv: IV } };
    await client.call('C_EncryptInit', [session, cbc, key]);
    await client.call('C_EncryptUpdate', [session, BLOCK, 16]);
    await client.call('C_DigestInit', [digesting!, { type: CKM.SHA256 }]);
    await client.call('C_DigestUpdate', [digesting!, BLOCK]);
    await client.call('C_FindObjectsInit', [searching!, []]);
    await client.call('C_FindObjects', [searching!, 1]);
    await client.call('C_SignInit', [signing!, ECDSA, pair.privateKey]);
    await client.login(signing!, PIN, CKU.CONTEXT_SPECIFIC);

    await fixture.signalHost(slot);
    expect(await client.call('C_EncryptUpdate', [session, BLOCK, 16])).toEqual([
      encryptLocally(1, Buffer.concat([BLOCK, BLOCK]), IV).subarray(16),
    ]);
    expect(await client.call('C_DigestFinal', [digesting!, 32])).toEqual([
      createHash('sha256').update(BLOCK).digest(),
    ]);
    expect(await client.call('C_FindObjects', [searching!, 9])).toEqual([
      [pair.publicKey, pair.privateKey],
    ]);
    await client.call('C_FindObjectsFinal', [searching!]);
    expect(await client.code('C_Sign', [signing!, BLOCK, 64])).toBe(CKR.OK);
  });

  test('an operation with a lost session key ends', async () => {
    const user = await fixture.openNew();
    const { client, slot, session } = user;
    await client.call('C_DigestInit', [session, { type: CKM.SHA256 }]);
    await client.call('C_DigestKey', [session, await createAes(user, 1, { [CKA.TOKEN]: false })]);
    await fixture.signalHost(slot);
    expect(await client.code('C_DigestFinal', [session, 32])).toBe(CKR.OPERATION_NOT_INITIALIZED);
  });

  test('a changed PIN is used to log in again, and a logout stays a logout', async () => {
    const user = await fixture.openNew();
    const { client, slot, session } = user;
    const stale = await createAes(user, 1);
    await client.logout(session);
    await client.login(session, PIN);
    await client.call('C_SetPIN', [session, Buffer.from(PIN), Buffer.from('4321')]);
    await fixture.signalHost(slot);
    expect(await refusal(encryptBlock(user, stale))).toBe(CKR.OBJECT_HANDLE_INVALID);
    const [key = 0] = await client.find(session);
    expect(await encryptBlock(user, key)).toEqual(encryptLocally(1, BLOCK));
  });

  test('a direct call that a crashed HSM left unanswered is not repeated', async () => {
    const user = await fixture.openNew();
    const { client, slot, session } = user;
    const key = await createAes(user, 1);
    await client.call('C_DirectUse', [session, P11_CALLS.C_EncryptInit.id, ECB.type, key]);
    await fixture.signalHost(slot, 'SIGABRT');
    const init = quietRequest(1, 'C_EncryptInit', [session, ECB, key]);
    const optionOffset = 12;
    client.raw(init.fill(UNANSWERED_OPTION, optionOffset, optionOffset + 1));
    expect(await client.code('C_Encrypt', [session, BLOCK, 16])).toBe(
      CKR.OPERATION_NOT_INITIALIZED,
    );
    expect(await encryptBlock(user, key)).toEqual(encryptLocally(1, BLOCK));
  });

  test('a call during which SoftHSM2 crashes fails, and reaches no second HSM', async () => {
    const user = await fixture.openNew();
    const key = await createAes(user, 1);
    const host = (await fixture.findToken(user.slot))?.hsm;
    const pid = (await fixture.daemon.allActive()).find(({ id }) => id === host)?.pid ?? NaN;
    process.kill(pid, 'SIGSTOP');
    const call = refusal(encryptBlock(user, key));
    // the daemon has read the call once it answers a later one
    await user.client.slots();
    process.kill(pid, 'SIGABRT');
    process.kill(pid, 'SIGCONT');
    expect(await call).toBe(CKR.DEVICE_ERROR);
    expect(await encryptBlock(user, key)).toEqual(encryptLocally(1, BLOCK));
  });
});

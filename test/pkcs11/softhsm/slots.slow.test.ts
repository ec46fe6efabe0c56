import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKF, CKR, CKU } from '../../../src/core/pkcs11.js';
import type { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import {
  dataObject,
  listLabels,
  PIN,
  SO_PIN,
  SoftHsmFixture,
} from '../../support/pkcs11/softhsm-fixture.js';

let fixture: SoftHsmFixture;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start({ hsms: 1 });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const bytes = (text: string): Buffer => Buffer.from(text);
const initToken = (client: P11Client, slot: number, pin: string, label: string): Promise<number> =>
  client.code('C_InitToken2', [slot, bytes(pin), label]);

async function readToken(
  client: P11Client,
  slot: number,
): Promise<{ label: string; flags: number }> {
  const [label, , , , flags] = await client.call('C_GetTokenInfo', [slot]);
  return { label, flags };
}

test('slot 0 is free at first, and keeps its id in the application that initializes it', async () => {
  const client = await fixture.connect();
  expect(await client.slots()).toEqual([0]);
  expect(await refusal(client.open(0))).toBe(CKR.TOKEN_NOT_RECOGNIZED);
  expect(await initToken(client, 0, '123', 'first')).toBe(CKR.PIN_INCORRECT);
  expect(await initToken(client, 0, SO_PIN, 'first ü')).toBe(CKR.OK);
  expect(await client.slots()).toEqual([0, 1]);

  const session = await client.open(0);
  expect(await refusal(client.login(session, PIN))).toBe(CKR.USER_PIN_NOT_INITIALIZED);
  await client.login(session, SO_PIN, CKU.SO);
  await client.call('C_InitPIN', [session, bytes('p'.repeat(255))]);

  const other = await fixture.connect();
  const [slot = 0, free] = await other.slots();
  expect([await fixture.findToken(slot), free]).toMatchObject([{ hasPin: true }, 1]);
  expect((await readToken(other, slot)).label).toBe('first ü');
  expect((await readToken(other, 1)).flags & CKF.TOKEN_INITIALIZED).toBe(0);
  expect(await other.code('C_GetTokenInfo', [0])).toBe(CKR.SLOT_ID_INVALID);
  await fixture.open(slot, 'p'.repeat(255));
});

test('reinitializing erases a token and ends the sessions of other applications', async () => {
  const user = await fixture.openNew();
  const { slot } = user;
  await user.client.create(user.session, dataObject('old', { [CKA.PRIVATE]: false }));
  expect(await initToken(user.client, slot, SO_PIN, 'new')).toBe(CKR.SESSION_EXISTS);

  const officer = await fixture.connect();
  expect(await initToken(officer, slot, PIN, 'new')).toBe(CKR.PIN_INCORRECT);
  expect((await readToken(officer, slot)).flags & CKF.SO_PIN_COUNT_LOW).not.toBe(0);
  expect(await listLabels(user)).toEqual(['old']);

  expect(await initToken(officer, slot, SO_PIN, 'new')).toBe(CKR.OK);
  expect(await fixture.findToken(slot)).toMatchObject({ label: 'new', hasPin: false, objects: 0 });
  expect(await refusal(listLabels(user))).toBe(CKR.SESSION_HANDLE_INVALID);
  expect(await listLabels({ ...user, session: await user.client.open(slot) })).toEqual([]);
});

test('wrong PINs set a flag but never lock the token', async () => {
  const { client, slot, session } = await fixture.open((await fixture.createToken()).slot, null);
  for (let i = 0; i < 8; i += 1) {
    expect(await refusal(client.login(session, 'wrong'))).toBe(CKR.PIN_INCORRECT);
  }
  expect((await readToken(client, slot)).flags & CKF.USER_PIN_COUNT_LOW).not.toBe(0);
  await client.login(session, PIN);
  expect((await readToken(client, slot)).flags & CKF.USER_PIN_COUNT_LOW).toBe(0);
});

test('a changed PIN counts in an application that already has a session', async () => {
  const changer = await fixture.openNew();
  const { client, session } = await fixture.open(changer.slot, null);
  await changer.client.call('C_SetPIN', [changer.session, bytes(PIN), bytes('4321')]);
  expect(await refusal(client.login(session, PIN))).toBe(CKR.PIN_INCORRECT);
  await client.login(session, '4321');
});

test('the operator deletes a token, and gets clear errors for bad input', async () => {
  const user = await fixture.openNew();
  const serial = (await fixture.findToken(user.slot))?.serial;
  await fixture.operate('TokenDelete', { serial });
  expect(await user.client.slots()).not.toContain(user.slot);
  expect(await refusal(listLabels(user))).toBe(CKR.SESSION_HANDLE_INVALID);
  await expect(fixture.operate('TokenDelete', { serial })).rejects.toThrow('No token has');
  await expect(fixture.createToken('ü'.repeat(17))).rejects.toThrow('at most 32 bytes');
  await expect(fixture.createToken('short', '123')).rejects.toThrow('4 to 255 bytes');
});

test("p11-kit's own client gets the tokens and the mechanisms that it can carry", async () => {
  const { slot } = await fixture.createToken();
  const [stock, own] = await Promise.all([fixture.connect(0), fixture.connect()]);
  const session = await stock.open(slot);
  await stock.login(session, PIN);
  const object = await stock.create(session, dataObject('stock'));
  expect(await stock.label(session, object)).toBe('stock');
  expect((await stock.mechanisms(slot)).length).toBeLessThan((await own.mechanisms(slot)).length);
});

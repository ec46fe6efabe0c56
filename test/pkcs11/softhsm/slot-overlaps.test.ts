// The slots of one application, while its threads or other programs create and delete tokens.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKR } from '../../../src/core/pkcs11.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { InProcessServer } from '../../support/pkcs11/in-process-server.js';
import type { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';

const SO_PIN = '5678';
const CKF_TOKEN_PRESENT = 1;

let fixture: ClusterFixture;
beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const connect = (): Promise<P11Client> => new InProcessServer(fixture.cluster, 'softhsm').connect();
const createToken = () =>
  fixture.cluster.partitions.create({ label: 'other', soPin: Buffer.from(SO_PIN) });

/** @returns the number of slots if they do not fit */
const listInto = async (client: P11Client, capacity: number) =>
  (await client.call('C_GetSlotList', [1, capacity]))[0];

describe('two C_InitToken on the free slot', () => {
  test.each([
    { pins: [SO_PIN, SO_PIN], results: [CKR.OK, CKR.OK], label: 'call 1' },
    { pins: [SO_PIN, 'another'], results: [CKR.OK, CKR.PIN_INCORRECT], label: 'call 0' },
    { pins: ['123', SO_PIN], results: [CKR.PIN_INCORRECT, CKR.OK], label: 'call 1' },
  ])('create one token with the PINs $pins', async ({ pins, results, label }) => {
    const client = await connect();
    const before = await client.slots();
    const free = before[before.length - 1];
    const calls = pins.map((pin, at) =>
      client.code('C_InitToken2', [free, Buffer.from(pin), `call ${at}`]),
    );
    expect(await Promise.all(calls)).toEqual(results);
    expect(await client.slots()).toHaveLength(before.length + 1);
    expect((await client.call('C_GetTokenInfo', [free]))[0]).toBe(label);
  });
});

describe("another program's new token", () => {
  test('leaves a buffer of the counted size large enough, until the next count', async () => {
    const client = await connect();
    const counted = await client.slots();
    const { slot } = await createToken();
    expect(await listInto(client, counted.length)).toEqual(counted);
    for (const id of counted) expect(await client.code('C_GetSlotInfo', [id])).toBe(CKR.OK);
    expect(await client.slots()).toContain(slot);
    expect(await listInto(client, counted.length)).toBe(counted.length + 1);
  });

  test('is listed in a larger buffer, before the free slot', async () => {
    const client = await connect();
    const counted = await client.slots();
    const [tokens, free] = [counted.slice(0, -1), counted.at(-1)];
    const [first, second] = [(await createToken()).slot, (await createToken()).slot];
    expect(await listInto(client, counted.length + 1)).toEqual([...tokens, first, free]);
    expect(await listInto(client, 100)).toEqual([...tokens, first, second, free]);
  });

  test('makes the buffer too small for a program that never counts', async () => {
    const client = await connect();
    const size = fixture.cluster.partitions.list().length + 1;
    expect(await listInto(client, size)).toHaveLength(size);
    await createToken();
    expect(await listInto(client, size)).toBe(size + 1);
  });
});

test('the slot of a deleted token is empty until the next count, and then invalid', async () => {
  const token = await createToken();
  const client = await connect();
  const readFlags = async () => (await client.call('C_GetSlotInfo', [token.slot]))[2];
  await client.slots();
  expect(await readFlags()).toBe(CKF_TOKEN_PRESENT);
  await token.delete();
  expect((await readFlags()) & CKF_TOKEN_PRESENT).toBe(0);
  expect(await client.code('C_GetTokenInfo', [token.slot])).toBe(CKR.TOKEN_NOT_PRESENT);
  expect(await refusal(client.open(token.slot))).toBe(CKR.SLOT_ID_INVALID);
  expect(await client.slots()).not.toContain(token.slot);
  expect(await refusal(readFlags())).toBe(CKR.SLOT_ID_INVALID);
});

import { createHash, generateKeyPairSync, randomBytes, verify } from 'node:crypto';
import { statSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import type { HsmFields } from '../../../src/protocol/hsm/frames.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { CryptoFixture } from '../../support/hsm/crypto-fixture.js';
import { DirectApplication, HANDLE } from '../../support/pkcs11/direct-application.js';
import { initialPassword } from '../../support/hsm/in-process-hsm.js';
import { writeRequest } from '../../support/pkcs11/p11-client-codec.js';
import { quietRequest } from '../../support/pkcs11/quiet-request.js';

const AES = randomBytes(32);
const DATA = Buffer.from('an order of ten');

let crypto: CryptoFixture;
let aes: HsmKeyId;
beforeAll(async () => {
  crypto = await CryptoFixture.open();
});
beforeEach(async () => {
  aes = await crypto.createSecret(AES, 'aes');
});
afterAll(async () => {
  (await crypto.fixture.device.directService)?.close();
  crypto[Symbol.dispose]();
});

type Use = HsmFields<'direct-use'>;

const permit = (use: Partial<Use>): Promise<{ socket: string; ticket: string }> => {
  const mechanism = CKM.AES_ECB;
  const fields = { purpose: 'encrypt', mechanism, handle: HANDLE, keyId: aes, ...use };
  return crypto.alice('direct-use', fields);
};

async function connect(use: Partial<Use> = {}): Promise<DirectApplication> {
  const { socket, ticket } = await permit(use);
  return new DirectApplication(socket, ticket);
}

const ECB = { type: CKM.AES_ECB, parameter: undefined };
const BLOCK = Buffer.alloc(16, 3);

describe('an application with a ticket', () => {
  test('gets the same ciphertext as through the daemon, with a different parameter each time', async () => {
    using application = await connect({ mechanism: CKM.AES_GCM });
    for (const iv of [randomBytes(12), randomBytes(12)]) {
      const gcm = { kind: 'gcm', iv, ivBits: 96, aad: DATA, tagBits: 128 } as const;
      const made = await application.run('C_Encrypt', { type: CKM.AES_GCM, parameter: gcm }, DATA);
      const mechanism = { type: CKM.AES_GCM, iv, aad: DATA, tagBits: 128 };
      expect(made).toEqual(await crypto.cipher(aes, 'encrypt', mechanism, DATA));
    }
  });

  test('is not read from while it reads no replies, and eventually receives them all', async () => {
    using idle = await connect();
    using busy = await connect();
    idle.reads = false;
    const data = Buffer.alloc(65_536, 7);
    const first = await busy.run('C_Encrypt', ECB, data, { capacity: data.length });
    for (let i = 0; i < 100; i += 1) idle.send('C_Encrypt', ECB, data, { capacity: data.length });
    for (let i = 0; i < 200; i += 1) await busy.run('C_Encrypt', ECB, BLOCK);
    expect(idle.waitingBytes).toBeGreaterThan(0);
    idle.reads = true;
    for (let i = 0; i < 100; i += 1) expect(await idle.result()).toEqual(first);
  });

  test('takes turns with others when it pipelines its calls', async () => {
    using flood = await connect();
    using other = await connect();
    for (const application of [flood, other]) await application.run('C_Encrypt', ECB, BLOCK);
    const { directUses } = crypto.fixture.device;
    const before = directUses.count;
    const init = quietRequest(1, 'C_EncryptInit', [9, ECB, HANDLE]);
    const call = writeRequest(2, 'C_Encrypt', [9, BLOCK, 16], P11_DIALECT);
    flood.write(...Array.from({ length: 200 }, () => [init, call]).flat());
    const expected = await other.run('C_Encrypt', ECB, BLOCK);
    expect(directUses.count - before).toBeLessThan(100);
    for (let i = 0; i < 200; i += 1) expect(await flood.result()).toEqual(expected);
  });

  test('is cut off when it stops in the middle of a frame', async () => {
    using application = await connect();
    await application.run('C_Encrypt', ECB, BLOCK);
    const call = writeRequest(2, 'C_Encrypt', [9, BLOCK, 16], P11_DIALECT);
    application.write(call.subarray(0, -1));
    await application.closed();
  });

  test('can sign, and only valid signatures verify', async () => {
    const made = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const uses = { secret: ['sign'], open: ['verify'] };
    const { secret, open, publicKey } = await crypto.createPair(made, uses);
    const mechanism = CKM.ECDSA;
    using application = await connect({
      purpose: 'sign',
      mechanism,
      keyId: secret,
    });
    await permit({ purpose: 'verify', mechanism, keyId: open, handle: HANDLE + 1 });
    const digest = createHash('sha256').update(DATA).digest();
    const plain = { type: mechanism, parameter: undefined };
    const signature = (await application.run('C_Sign', plain, digest)) as Buffer;
    expect(verify('sha256', DATA, { key: publicKey, dsaEncoding: 'ieee-p1363' }, signature)).toBe(
      true,
    );
    const verified = async (given: Buffer): Promise<number> => {
      const init = quietRequest(3, 'C_VerifyInit', [9, plain, HANDLE + 1]);
      application.write(init, writeRequest(4, 'C_Verify', [9, digest, given], P11_DIALECT));
      return (await application.reply()).rv;
    };
    expect(await verified(signature)).toBe(CKR.OK);
    expect(await verified(Buffer.from(signature).fill(1, 0, 4))).not.toBe(CKR.OK);
  });

  test('is referred to the daemon for anything that was not permitted', async () => {
    using application = await connect({ dataMax: 16 });
    expect(await application.run('C_Encrypt', ECB, BLOCK)).toEqual(expect.any(Buffer));
    const refused = [
      application.run('C_Encrypt', ECB, BLOCK, { handle: HANDLE + 9 }),
      application.run('C_Decrypt', ECB, BLOCK),
      application.run('C_Encrypt', ECB, Buffer.alloc(32)),
      application.run('C_Encrypt', ECB, Buffer.alloc(3)),
      application.run('C_Encrypt', ECB, BLOCK, { capacity: 15 }),
      application.run('C_Encrypt', ECB, BLOCK, { capacity: 'none' }),
      application.run('C_Encrypt', { ...ECB, type: CKM.AES_CBC }, BLOCK),
    ];
    for (const one of refused) expect(await one).toBe(CKR.FUNCTION_REJECTED);
    // a call without its Init call, and a call that HSMs do not handle directly
    application.write(writeRequest(5, 'C_Encrypt', [9, BLOCK, 16], P11_DIALECT));
    expect((await application.reply()).rv).toBe(CKR.FUNCTION_REJECTED);
    application.write(writeRequest(6, 'C_Logout', [9], P11_DIALECT));
    expect((await application.reply()).rv).toBe(CKR.FUNCTION_REJECTED);
  });

  test('loses access to a key when the key changes, and to all keys when its login ends', async () => {
    const { fixture } = crypto;
    using application = await connect();
    const change = { usage: { decrypt: false } };
    await crypto.alice('record-prepare', { keyId: aes, change });
    expect(await application.run('C_Encrypt', ECB, BLOCK)).toBe(CKR.FUNCTION_REJECTED);
    await permit({});
    expect(await application.run('C_Encrypt', ECB, BLOCK)).toEqual(expect.any(Buffer));
    const { count } = fixture.device.directUses;
    expect((await fixture.ask<'info'>('info', {})).direct).toBe(count);
    await crypto.alice('logout', {});
    expect(await application.run('C_Encrypt', ECB, BLOCK)).toBe(CKR.FUNCTION_REJECTED);
    fixture.sessions['alice'] = await fixture.login('alice', initialPassword('alice'));
  });
});

describe('the socket', () => {
  test('is accessible only to its owner', async () => {
    expect(statSync((await permit({})).socket).mode & 0o777).toBe(0o600);
  });

  test('closes connections that have no valid ticket or send invalid frames', async () => {
    const { socket, ticket } = await permit({});
    using stranger = new DirectApplication(socket, 'x'.repeat(LIMITS.direct_ticket_chars));
    await stranger.closed();
    using noisy = new DirectApplication(socket, ticket);
    noisy.write(randomBytes(64).fill(0, 0, 4));
    await noisy.closed();
  });

  test('accepts a ticket that arrives in pieces', async () => {
    const { socket, ticket } = await permit({});
    using application = new DirectApplication(socket, ticket.slice(0, 5));
    await new Promise((resolve) => setTimeout(resolve, 20));
    application.write(Buffer.from(ticket.slice(5)));
    expect(await application.run('C_Encrypt', ECB, BLOCK)).toEqual(expect.any(Buffer));
  });

  test('is available only to users who may use the key', async () => {
    const fields = { purpose: 'encrypt', mechanism: CKM.AES_ECB, handle: 1, keyId: aes };
    expect(await crypto.outcomeCode('bob', 'direct-use', fields)).toBe('HsmKeyNotFound');
    expect(await crypto.outcomeCode('admin', 'direct-use', fields)).toBe('HsmRoleRefused');
    const keyId = await crypto.create({ kind: 'secret-key', type: 'aes', value: AES }, ['decrypt']);
    expect(await crypto.outcomeCode('alice', 'direct-use', { ...fields, keyId })).toBe(
      'HsmUsageRefused',
    );
  });
});

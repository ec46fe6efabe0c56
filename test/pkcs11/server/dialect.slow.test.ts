import { once } from 'node:events';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import { P11FrameReader, type P11Frame } from '../../../src/protocol/p11/frames.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { readReply, writeRequest } from '../../support/pkcs11/p11-client-codec.js';
import { aesKey, P11Fixture, template } from '../../support/pkcs11/p11-fixture.js';
import { quietRequest } from '../../support/pkcs11/quiet-request.js';

let fixture: P11Fixture;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 1 });
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

const own = (): { offer: typeof P11_DIALECT; pin: string } => ({
  offer: P11_DIALECT,
  pin: fixture.pin,
});

test('an Init call with options gets a response only if it fails', async () => {
  const { client, session } = await fixture.open(own());
  const frames = new P11FrameReader();
  const replies: P11Frame[] = [];
  client.stream.on('data', (chunk: Buffer) => replies.push(...frames.push(chunk)));
  const digest = writeRequest(901, 'C_Digest', [session, Buffer.from('abc'), 32], P11_DIALECT);
  client.raw(
    Buffer.concat([quietRequest(900, 'C_DigestInit', [session, { type: CKM.SHA256 }]), digest]),
  );
  while (replies.length < 1) await once(client.stream, 'data');
  expect(replies.map(({ code }) => code)).toEqual([901]);
  const [value] = readReply(replies[0]?.body ?? Buffer.alloc(0), P11_DIALECT).values;
  expect(Buffer.from(value as Uint8Array).toString('hex')).toMatch(/^ba7816bf8f01cfea/);

  client.raw(
    Buffer.concat([quietRequest(902, 'C_DigestInit', [session, { type: CKM.AES_ECB }]), digest]),
  );
  while (replies.length < 3) await once(client.stream, 'data');
  const failures = replies.slice(1).map(({ code, body }) => [code, readReply(body).rv]);
  expect(failures).toEqual([
    [902, CKR.MECHANISM_INVALID],
    [901, CKR.OPERATION_NOT_INITIALIZED],
  ]);
});

test('an object has the same handle in every connection, and no other object gets that handle', async () => {
  const first = await fixture.open(own());
  const label = template({ [0x1]: true, [0x3]: 'lasting' });
  const value = Buffer.alloc(32, 7);
  const made = await first.client.create(first.session, [...aesKey(value), ...label]);
  const other = await first.client.create(first.session, aesKey(value));
  expect(made).toBeGreaterThan(2 ** 20);
  await first.client.close();

  const second = await fixture.open(own());
  const [found] = await second.client.find(second.session, template({ [0x3]: 'lasting' }));
  expect(found).toBe(made);
  const third = await fixture.open(own());
  expect(await third.client.label(third.session, made)).toBe('lasting');
  // the session object was destroyed when its connection closed
  const lost = await third.client.code('C_GetObjectSize', [third.session, other]);
  expect(lost).toBe(CKR.OBJECT_HANDLE_INVALID);
  const { client, session } = await fixture.open({ pin: fixture.pin });
  expect((await client.find(session, template({ [0x3]: 'lasting' })))[0]).toBeLessThan(100);
});

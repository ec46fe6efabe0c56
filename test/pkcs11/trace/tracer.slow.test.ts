// @module-tag long
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CKA, CKK, CKM, CKO, CKU } from '../../../src/core/pkcs11.js';
import type { TracedCall } from '../../../src/protocol/keyspan/pkcs11-trace.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../support/pkcs11/p11-profile.js';

const SECRET = Buffer.from('0123456789abcdef0123456789ABCDEF');
const PLAINTEXT = Buffer.from('attack at dawn!!');
const USES = { [CKA.ENCRYPT]: true, [CKA.DECRYPT]: true };
const ECB = { type: CKM.AES_ECB };
const cbc = (iv: Uint8Array): P11Mechanism => ({
  type: CKM.AES_CBC,
  parameter: { kind: 'iv', iv },
});

type Scenario = (user: UserSession, key: number) => Promise<unknown>;

const generate =
  (attributes: Parameters<typeof template>[0]): Scenario =>
  ({ client, session }) =>
    client.generateKey(session, { type: CKM.AES_KEY_GEN }, template(attributes));

const REFUSALS: readonly (readonly [string, Scenario, RegExp])[] = [
  ['a wrong length', generate({ [CKA.VALUE_LEN]: 20 }), /^CKA_VALUE_LEN is 20; AES takes 16, 24/],
  ['a missing attribute', generate({}), /lacks CKA_VALUE_LEN$|^no CKA_VALUE_LEN .* requires/],
  ['a foreign attribute', generate({ [CKA.VALUE_LEN]: 16, [CKA.MODULUS_BITS]: 8 }), /^CKA_MODULUS/],
  [
    'a computed attribute',
    generate({ [CKA.VALUE_LEN]: 16, [CKA.LOCAL]: true }),
    /^CKA_LOCAL (is|.* sets this)/,
  ],
  [
    'a wrong key type',
    generate({ [CKA.VALUE_LEN]: 16, [CKA.KEY_TYPE]: CKK.DES3 }),
    /CKK_DES3; it must be CKK_AES/,
  ],
  [
    'a wrong class',
    generate({ [CKA.VALUE_LEN]: 16, [CKA.CLASS]: CKO.DATA }),
    /CKO_DATA; it must be CKO_SECRET_KEY/,
  ],
  [
    'an unknown mechanism',
    ({ client, session }, key) => client.call('C_EncryptInit', [session, { type: 0x4021 }, key]),
    /does not have CKM_CHACHA20_POLY1305$/,
  ],
  [
    'a mechanism for something else',
    ({ client, session }, key) => client.call('C_SignInit', [session, ECB, key]),
    /^CKM_AES_ECB does not have the flag CKF_SIGN$/,
  ],
  [
    'a forbidden use',
    async ({ client, session }) => {
      const attributes = { [CKA.ENCRYPT]: false, [CKA.LABEL]: 'locked' };
      const key = await client.create(session, aesKey(SECRET, attributes));
      await client.call('C_EncryptInit', [session, ECB, key]);
    },
    /^CKA_ENCRYPT is .* on the .*(aes|AES).* "locked"$/,
  ],
  [
    'a missing IV',
    ({ client, session }, key) =>
      client.call('C_EncryptInit', [session, { type: CKM.AES_CBC }, key]),
    /CKM_AES_CBC (needs a parameter|is missing)/,
  ],
  [
    'a partial block',
    ({ client, session }, key) => client.decrypt(session, ECB, key, Buffer.alloc(15)),
    /15 bytes.* blocks of 16/,
  ],
  [
    'a partial block of plaintext',
    ({ client, session }, key) => client.encrypt(session, ECB, key, Buffer.alloc(17)),
    /17 bytes.* blocks of 16/,
  ],
  [
    'an unknown key type',
    ({ client, session }) => client.create(session, aesKey(SECRET, { [CKA.KEY_TYPE]: 0x77 })),
    /CKK_0x77/,
  ],
  [
    'a sensitive value',
    async ({ client, session }) => {
      const key = await client.create(session, aesKey(SECRET, { [CKA.SENSITIVE]: true }));
      await client.call('C_GetAttributeValue', [session, key, [{ type: CKA.VALUE, capacity: 32 }]]);
    },
    /^CKA_VALUE cannot be read/,
  ],
];

describe.each(['pkcs11', 'cloudhsm', 'softhsm'] as const)('in the %s profile', (profile) => {
  const fixture = new ProfileFixture();
  const { home } = fixture.daemon;
  beforeAll(() => fixture.start(profile));
  afterAll(() => fixture[Symbol.asyncDispose]());

  async function trace(work: () => Promise<unknown>, errors = false): Promise<TracedCall[]> {
    const { next } = await callOperator(home, 'Pkcs11Trace', { errors });
    await work();
    return [...(await callOperator(home, 'Pkcs11Trace', { errors, from: next })).calls];
  }

  test.each(REFUSALS)('%s is explained, also while nobody traces', async (_, scenario, reason) => {
    await using user = await fixture.logIn();
    const key = await user.client.create(user.session, aesKey(SECRET, USES));
    await scenario(user, key).catch(() => undefined);
    const { calls } = await callOperator(home, 'Pkcs11Refusals');
    expect(calls.at(-1)?.reason).toMatch(reason);
  });

  test('calls are decoded, name their HSM and show no secret', async () => {
    const calls = await trace(async () => {
      await using user = await fixture.logIn();
      const { client, session } = user;
      const open = { ...USES, [CKA.LABEL]: '1234', [CKA.EXTRACTABLE]: true, [CKA.TOKEN]: true };
      const key = await client.create(session, aesKey(SECRET, open));
      await client.attribute(session, key, CKA.VALUE).catch(() => undefined);
      const mechanism = cbc(SECRET.subarray(0, 16));
      const ciphertext = await client.encrypt(session, mechanism, key, PLAINTEXT);
      await client.decrypt(session, mechanism, key, ciphertext);
      await client.logout(session);
      await client.code('C_Login', [session, CKU.USER, Buffer.from('wrongname:wrongsecret')]);
    });
    const find = (name: string): TracedCall | undefined =>
      calls.findLast((one) => one.function === name);
    const hsm = expect.stringMatching(/^hsm-/) as string;
    const shown = { CKA_KEY_TYPE: 'CKK_AES', CKA_LABEL: '1234', CKA_VALUE: { bytes: 32 } };
    expect(find('C_CreateObject')).toMatchObject({ arguments: { template: shown }, hsm });
    expect(find('C_DecryptInit')?.arguments).toMatchObject({ mechanism: 'CKM_AES_CBC' });
    expect(find('C_Decrypt')).toMatchObject({ rv: 'CKR_OK', results: { output: {} }, hsm });
    expect(find('C_Login')?.rv).toBe('CKR_PIN_INCORRECT');
    expect(Object.keys(find('C_Login')?.arguments ?? {})).toEqual(['session', 'user']);
    const text = JSON.stringify(calls);
    for (const secret of [SECRET, PLAINTEXT, fixture.pin, 'wrongname', 'wrongsecret']) {
      const start = Buffer.from(secret).subarray(0, 9);
      expect(text).not.toContain(start.toString());
      expect(text).not.toContain(start.toString('hex'));
      expect(text).not.toContain(start.toString('base64'));
    }
  });

  test('probes for attributes are no errors, but a value that the application needed is', async () => {
    await using user = await fixture.logIn();
    const { client, session } = user;
    const key = await client.create(session, aesKey(SECRET, { [CKA.SENSITIVE]: true }));
    const ask = (type: number): Promise<unknown> =>
      client.call('C_GetAttributeValue', [session, key, [{ type, capacity: 0 }]]);
    const before = await callOperator(home, 'Pkcs11Refusals');
    const listing = await trace(async () => {
      for (const type of [CKA.MODULUS, CKA.VALUE, CKA.LABEL]) await ask(type);
    }, true);
    expect(listing).toEqual([]);
    expect((await callOperator(home, 'Pkcs11Refusals')).calls).toEqual(before.calls);

    const reading = await trace(() => ask(CKA.VALUE).then(() => client.logout(session)), true);
    expect(reading).toMatchObject([{ rv: 'CKR_ATTRIBUTE_SENSITIVE' }]);
    expect((await callOperator(home, 'Pkcs11Refusals')).calls.at(-1)).toEqual(reading[0]);
  });

  test('a small buffer is an error in the trace, and a last refusal until it is repeated', async () => {
    await using user = await fixture.logIn();
    const { client, session } = user;
    const before = await callOperator(home, 'Pkcs11Refusals');
    const calls = await trace(async () => {
      await client.call('C_DigestInit', [session, { type: CKM.SHA256 }]);
      await client.call('C_Digest', [session, PLAINTEXT, 'none']);
      await client.call('C_Digest', [session, PLAINTEXT, 8]);
    }, true);
    expect(calls).toMatchObject([{ function: 'C_Digest', rv: 'CKR_BUFFER_TOO_SMALL' }]);
    expect((await callOperator(home, 'Pkcs11Refusals')).calls.at(-1)).toMatchObject({
      function: 'C_Digest',
      reason: 'the buffer holds 8, but the result needs 32',
    });
    await client.call('C_Digest', [session, PLAINTEXT, 32]);
    expect((await callOperator(home, 'Pkcs11Refusals')).calls).toEqual(before.calls);
  });
});

// @module-tag long
import { createECDH, generateKeyPairSync, randomBytes } from 'node:crypto';
import pkcs11 from 'pkcs11js';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { HsmSession } from '../../../src/client/hsm-session.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA, CKF, CKK, CKM, CKO, CKU } from '../../../src/core/pkcs11.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { aesKey, P11Fixture, template } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { refused } from '../../support/refusal.js';
import { MANY_STEPS, step } from '../../support/step.js';

let fixture: P11Fixture;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 3 });
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

const atOnce = <T>(count: number, create: () => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, create));

describe('over the WebSocket', () => {
  const key = { label: 'session' };
  const AES = { type: 'aes', length: 32 } as const;
  const mechanism = { name: 'aes-pkcs5-pad' } as const;

  async function logIn(): Promise<HsmSession> {
    // retries of a refused key would outlast the test
    const client = await fixture.daemon.client({ requestTimeoutMs: 3_600_000 });
    const { username = '', password = '' } =
      (await callOperator(fixture.daemon.home, 'Credentials')).cryptoUser ?? {};
    const session = await client.session({ username, password });
    onTestFinished(async () => {
      await session.logout();
      await client.close();
    });
    return session;
  }

  async function generate(session: HsmSession, { sessionKey = true } = {}): Promise<string> {
    const attributes = { wrap: true, unwrap: true, extractable: true };
    const request = { spec: AES, key: { ...key, attributes }, sessionKey };
    return (await session.generateKey(request))['key-reference'];
  }

  const generatePair = (session: HsmSession) =>
    session.generateKeyPair({
      spec: { type: 'ec', curve: 'secp256r1' },
      publicKey: key,
      privateKey: key,
      sessionKey: true,
    });

  /** Wraps the other keys with the first, which works only if one HSM has them all. */
  async function expectTogether(session: HsmSession, keys: readonly string[]): Promise<void> {
    const [wrapping = '', ...others] = keys;
    for (const payload of others) {
      expect(await session.wrapKey({ payload, wrapping, mechanism })).toHaveProperty('data');
    }
  }

  test("a login's first keys can be used together, however they were created", async () => {
    const session = await logIn();
    const [wrapping = '', payload = ''] = await atOnce(2, () =>
      generate(session, { sessionKey: false }),
    );
    const { data } = await session.wrapKey({ payload, wrapping, mechanism });
    const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const pem = publicKey.export({ type: 'spki', format: 'pem' });
    const before = await session.find();
    const common = { key, sessionKey: true };
    const [generated, pairs, unwrapped] = await Promise.all([
      atOnce(4, () => generate(session)),
      atOnce(4, () => generatePair(session)),
      atOnce(4, () => session.unwrapKey({ wrapping, mechanism, data, kind: 'aes', ...common })),
      atOnce(4, () => session.importKey({ pem, type: 'ec', ...common })),
    ]);
    expect((await session.find()).total).toBe(before.total + 20);
    const others = [...pairs.map((pair) => pair.privateKey), ...unwrapped];
    await expectTogether(session, [...generated, ...others.map((made) => made['key-reference'])]);
  });

  /** Reads all pages of a search, and checks that each has the same total. */
  async function findAll(session: HsmSession, { verbose = false } = {}): Promise<string[]> {
    const references: string[] = [];
    const totals = new Set<number>();
    for (let more = true; more;) {
      const page = await session.find({ after: references.at(-1), limit: 500, verbose });
      references.push(...page.keys.map((found) => found['key-reference']));
      totals.add(page.total);
      more = page.more;
    }
    expect([...totals]).toEqual([references.length]);
    return references;
  }

  test("further keys go to the next HSM when a login's HSM is full", MANY_STEPS, async () => {
    const session = await logIn();
    await generate(session, { sessionKey: false });
    const tokenKeys = await findAll(session);
    const first: string[] = [];
    const later: string[] = [];

    await step('the keys stay together until the limit', async () => {
      while (first.length < LIMITS.session_keys_max - 1) first.push(await generate(session));
      // there is room for only one half of this pair, and that half must not stay
      const pair = await generatePair(session);
      later.push(pair.publicKey['key-reference'], pair.privateKey['key-reference']);
      first.push(await generate(session));
      await expectTogether(session, [first[0], first.at(-1)]);
    });

    await step('the next keys stay together too, as do those of another login', async () => {
      const next = await atOnce(6, () => generate(session));
      await expectTogether(session, [...next, later[1]]);
      later.push(...next);
      const other = await logIn();
      await expectTogether(other, await atOnce(6, () => generate(other)));
      await other.logout();
    });

    await step(
      'keys on different HSMs cannot be used together, and the error says so',
      async () => {
        const wrapped = session.wrapKey({ wrapping: first[0], payload: later.at(-1), mechanism });
        await expect(wrapped).rejects.toEqual(refused('HsmKeyNotFound'));
        await expect(wrapped).rejects.toThrow('on different HSMs');
      },
    );

    await step('each key is found and counted once', async () => {
      const all = [...tokenKeys, ...first, ...later].sort();
      expect(await findAll(session)).toEqual(all);
      expect(await findAll(session, { verbose: true })).toEqual(all);
    });

    await step('a key is deleted on either HSM, which makes room on the first', async () => {
      for (const keys of [first, later]) await session.deleteKey(keys.pop());
      expect(await findAll(session)).toEqual([...tokenKeys, ...first, ...later].sort());
      await expectTogether(session, [first[0], await generate(session)]);
    });
  });

  test('new keys stay together after the loss of any HSM', async () => {
    const { daemon } = fixture;
    const session = await logIn();
    await generate(session);
    for (const { id } of await daemon.hsms()) {
      await callOperator(daemon.home, 'HsmKill', { id });
      try {
        await expectTogether(session, await atOnce(6, () => generate(session)));
      } finally {
        await callOperator(daemon.home, 'HsmStart', { id });
        await daemon.allActive();
      }
    }
  });
});

describe("in PKCS #11, a login's first keys can be used together", () => {
  const USABLE = { [CKA.WRAP]: true, [CKA.UNWRAP]: true, [CKA.EXTRACTABLE]: true };

  test('if they are created and copied at once', async () => {
    const { client, session } = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
    const [slot = 0] = await client.slots();
    const value = randomBytes(32);
    const original = await client.create(session, aesKey(value, { ...USABLE, [CKA.TOKEN]: true }));
    const temporary = template({ [CKA.TOKEN]: false });
    const sessions = await atOnce(8, () => client.open(slot));
    const [wrapping = 0, ...others] = await Promise.all(
      sessions.map((own, at) =>
        at % 2 ? client.create(own, aesKey(value, USABLE)) : client.copy(own, original, temporary),
      ),
    );
    for (const key of others) {
      expect(
        await client.wrap(session, { type: CKM.AES_KEY_WRAP }, { wrapping, key }),
      ).toHaveLength(40);
    }
  });

  test('if threads generate, unwrap or derive them', async () => {
    using programs = new ModulePrograms();
    vi.stubEnv('KEYSPAN_PKCS11_SOCKET', fixture.socket);
    const module = new pkcs11.PKCS11();
    module.load(await programs.module());
    module.C_Initialize({ flags: pkcs11.CKF_OS_LOCKING_OK });
    onTestFinished(() => {
      module.C_Finalize();
      vi.unstubAllEnvs();
    });
    const [slot = Buffer.alloc(0)] = module.C_GetSlotList(true);
    const open = () => module.C_OpenSession(slot, CKF.SERIAL_SESSION | CKF.RW_SESSION);
    const toTemplate = (values: Record<number, boolean | number | Buffer>) =>
      Object.entries(values).map(([type, value]) => ({ type: Number(type), value }));
    const secret = { ...USABLE, [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.AES };
    const sized = toTemplate({ ...secret, [CKA.VALUE_LEN]: 32 });
    const curve = toTemplate({ [CKA.EC_PARAMS]: Buffer.from('06082a8648ce3d030107', 'hex') });
    const onToken = toTemplate({ [CKA.TOKEN]: true, [CKA.DERIVE]: true });
    const extractable = toTemplate({ [CKA.EXTRACTABLE]: true });
    const [AES, EC] = [{ mechanism: CKM.AES_KEY_GEN }, { mechanism: CKM.EC_KEY_PAIR_GEN }];
    const WRAP = { mechanism: CKM.AES_KEY_WRAP_PAD };
    const publicData = createECDH('prime256v1').generateKeys();
    const parameter = { type: pkcs11.CK_PARAMS_EC_DH, kdf: pkcs11.CKD_NULL, publicData };
    const ECDH = { mechanism: CKM.ECDH1_DERIVE, parameter };

    for (const way of ['generate', 'pair', 'unwrap', 'derive'] as const) {
      const main = open();
      module.C_Login(main, CKU.USER, fixture.pin);
      const wrap = (wrapping: Buffer, key: Buffer) =>
        module.C_WrapKey(main, WRAP, wrapping, key, Buffer.alloc(512));
      const newTokenKey = () => module.C_GenerateKey(main, AES, [...sized, ...onToken]);
      const unwrapping = newTokenKey();
      const wrapped = wrap(unwrapping, newTokenKey());
      const base = module.C_GenerateKeyPair(main, EC, [...curve, ...onToken], onToken).privateKey;
      // each of these calls runs on a thread of Node's pool
      const create = {
        generate: (own: Buffer) => module.C_GenerateKeyAsync(own, AES, sized),
        pair: async (own: Buffer) =>
          (await module.C_GenerateKeyPairAsync(own, EC, curve, extractable)).privateKey,
        unwrap: (own: Buffer) =>
          module.C_UnwrapKeyAsync(own, WRAP, unwrapping, wrapped, toTemplate(secret)),
        derive: (own: Buffer) => module.C_DeriveKeyAsync(own, ECDH, base, sized),
      }[way];
      const keys = await Promise.all(Array.from({ length: 8 }, open).map(create));
      const wrapping = module.C_GenerateKey(main, AES, sized);
      for (const key of keys) expect(wrap(wrapping, key).length, way).toBeGreaterThan(32);
      module.C_CloseAllSessions(slot);
    }
  });
});

test('a PKCS #11 login finds and destroys its keys on two HSMs', async () => {
  const { client, session } = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
  onTestFinished(() => client.close());
  const labelled = { [CKA.LABEL]: 'one of many' };
  const keys: number[] = [];
  while (keys.length < LIMITS.session_keys_max + 10) {
    keys.push(await client.create(session, aesKey(randomBytes(32), labelled)));
  }
  const findAll = async () => new Set(await client.find(session, template(labelled)));
  expect(await findAll()).toEqual(new Set(keys));
  for (const key of [keys.shift(), keys.pop()]) await client.destroy(session, key);
  expect(await findAll()).toEqual(new Set(keys));
});

test('the client waits for room on the last HSM unless its login holds most of the keys', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1 });
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const client = await daemon.client();
  const [first, second] = await atOnce(2, () => client.session(cryptoUser));
  const request = { spec: { type: 'aes', length: 16 }, key: { label: 'many' }, sessionKey: true };
  await second.generateKey(request);
  for (let count = 1; count < LIMITS.session_keys_max; count += 1) await first.generateKey(request);
  const countRefusals = async () => (await daemon.auditLog()).split('HsmBusy').length - 1;

  await expect(first.generateKey(request)).rejects.toEqual(refused('HsmBusy'));
  const once = await countRefusals();
  await expect(first.generateKey(request, { retries: false })).rejects.toEqual(refused('HsmBusy'));
  expect(await countRefusals()).toBe(2 * once);

  const waiting = second.generateKey(request);
  await expect.poll(countRefusals).toBeGreaterThan(2 * once);
  await first.logout();
  expect(await waiting).toHaveProperty('key-reference');
});

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { HsmSession } from '../../src/client/client.js';
import { CKA, CKM, CKO, CKR } from '../../src/core/pkcs11.js';
import { P11Fixture, template, type OpenedSession } from '../support/pkcs11/p11-fixture.js';

const HMAC = { type: CKM.SHA256_HMAC, parameter: undefined };
const spec = { type: 'generic-secret', length: 32 } as const;

let fixture: P11Fixture;
let user: HsmSession;

beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 3, faults: true });
  await fixture.daemon.allActive();
  const { cryptoUser } = await callOperator(fixture.daemon.home, 'Credentials');
  const client = await fixture.daemon.client();
  user = await client.session({ username: '', password: '', ...cryptoUser });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const newLabel = (): string => randomBytes(8).toString('hex');
const generate = async (label: string, sign = true): Promise<string> =>
  (await user.generateKey({ spec, key: { label, attributes: { sign } } }))['key-reference'];
const find = ({ client, session }: OpenedSession, label: string): Promise<readonly number[]> =>
  client.find(session, template({ [CKA.LABEL]: label }));

describe('a change over WebSocket', () => {
  test('is seen by all PKCS #11 applications that search at the same time', async () => {
    const applications = await Promise.all([1, 2, 3, 4].map(() => fixture.open()));
    for (let round = 0; round < 10; round += 1) {
      const label = newLabel();
      const count = (): Promise<number[]> =>
        Promise.all(applications.map(async (one) => (await find(one, label)).length));
      const key = await generate(label);
      expect(await count()).toEqual([1, 1, 1, 1]);
      await user.deleteKey(key);
      expect(await count()).toEqual([0, 0, 0, 0]);
    }
  });

  test('counts for a handle that an application already has', async () => {
    const application = await fixture.open();
    const { client, session } = application;
    const label = newLabel();
    const key = await generate(label, false);
    const [handle = 0] = await find(application, label);
    const init = (): Promise<number> => client.code('C_SignInit', [session, HMAC, handle]);
    expect(await init()).toBe(CKR.KEY_FUNCTION_NOT_PERMITTED);
    await user.setAttribute({ key, name: 'sign', value: true });
    expect(await client.sign(session, HMAC, handle, Buffer.from('data'))).toHaveLength(32);
    await user.deleteKey(key);
    expect(await init()).toBe(CKR.KEY_HANDLE_INVALID);
  });
});

describe('while one HSM lacks a new object', () => {
  /** Runs `check` with each HSM in turn failing to store new objects. */
  async function withEachHsmFailing(check: () => Promise<void>): Promise<void> {
    const { home } = fixture.daemon;
    const action = { do: 'error', ckr: 'CKR_DEVICE_ERROR' } as const;
    const rule = { operation: 'insert', when: 'before', nth: 1, times: 1_000, action } as const;
    for (const { id: hsm } of await fixture.daemon.hsms()) {
      await callOperator(home, 'FaultAdd', { hsm, rule });
      try {
        await check();
      } finally {
        await callOperator(home, 'FaultClear');
        await callOperator(home, 'ClusterCheck', { repair: true });
      }
    }
  }

  test('its owner finds it', () =>
    withEachHsmFailing(async () => {
      const label = newLabel();
      const key = await generate(label);
      expect((await user.find({ filter: { attributes: { label } } })).total).toBe(1);
      await user.deleteKey(key);
    }));

  test('its owner finds it beside a session key, which only one HSM has', async () => {
    const key = { label: 'of the session', attributes: {} };
    const own = await user.generateKey({ spec, key, sessionKey: true });
    await withEachHsmFailing(async () => {
      const label = newLabel();
      await generate(label);
      for (const attributes of [{ label }, { label: key.label }]) {
        expect((await user.find({ filter: { attributes } })).keys).toMatchObject([{ attributes }]);
      }
    });
    await user.deleteKey(own['key-reference']);
  });

  test('an application without a login finds it, if it is public', async () => {
    const [owner, visitor] = [await fixture.open(), await fixture.open({})];
    await withEachHsmFailing(async () => {
      // public requests go to the HSMs in turn
      for (const label of [newLabel(), newLabel(), newLabel()]) {
        const attributes = { [CKA.CLASS]: CKO.DATA, [CKA.TOKEN]: true, [CKA.PRIVATE]: false };
        await owner.client.create(owner.session, template({ ...attributes, [CKA.LABEL]: label }));
        expect(await find(visitor, label)).toHaveLength(1);
      }
    });
  });
});

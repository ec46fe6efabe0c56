import { afterEach, beforeEach, expect, test } from 'vitest';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import { extractCkr } from '../../../src/hsm/token/ckr.js';
import type { Handle } from '../../../src/hsm/token/cryptoki.js';
import { AES_CMAC } from '../../../src/hsm/token/mechanism.js';
import { SessionPool } from '../../../src/hsm/token/session-pool.js';
import { generateSessionKey } from '../../../src/hsm/token/keys/wrapping.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';

const MAX = 3;
let fixture: TokenFixture;
let pool: SessionPool;
let key: Handle;

beforeEach(() => {
  fixture = TokenFixture.ready();
  key = generateSessionKey(fixture.token);
  const { cryptoki } = fixture.token;
  const { slotID } = cryptoki.C_GetSessionInfo(fixture.token.anchor);
  pool = new SessionPool(cryptoki, () => slotID, MAX);
});
afterEach(() => {
  pool.close();
  fixture[Symbol.dispose]();
});

const mac = (): Buffer =>
  pool.operate(
    'C_Sign',
    (session) => fixture.token.cryptoki.C_SignInit(session, AES_CMAC, key),
    (session) => fixture.token.cryptoki.C_Sign(session, Buffer.from('data'), Buffer.alloc(16)),
  );

/** Runs an operation that fails with the given return value, as if the module had returned it. */
const fail = (ckr: number, harmless?: ReadonlySet<number>): number | undefined => {
  try {
    pool.operate(
      'C_Sign',
      () => undefined,
      () => {
        throw Object.assign(new Error('CKR'), { code: ckr });
      },
      harmless,
    );
  } catch (error) {
    return extractCkr(error);
  }
  return undefined;
};

test('sessions are reused', () => {
  const first = mac();
  for (let at = 0; at < 100; at += 1) expect(mac().equals(first)).toBe(true);
  expect(pool.open).toBe(1);
});

test('no more sessions are open than are in use or the limit allows', () => {
  const taken = [pool.acquire(), pool.acquire(), pool.acquire()];
  expect(() => pool.acquire()).toThrow(expect.objectContaining({ code: 'HsmBusy' }));
  for (const session of taken) pool.release(session);
  expect(mac()).toHaveLength(16);
  expect(pool.open).toBe(MAX);
});

test('a session that failed during an operation is not reused', () => {
  expect(fail(CKR.GENERAL_ERROR)).toBe(CKR.GENERAL_ERROR);
  expect(pool.retired).toBe(1);
  expect(mac()).toHaveLength(16);
  expect(pool.open).toBe(2);
});

test('a failure that ends the operation cleanly retires nothing', () => {
  expect(fail(CKR.GENERAL_ERROR, new Set([CKR.GENERAL_ERROR]))).toBe(CKR.GENERAL_ERROR);
  expect(pool.retired).toBe(0);
});

test('a blocked session is retired, and the next call works', () => {
  // start an operation without the pool's knowledge, to get a real CKR_OPERATION_ACTIVE
  const session = pool.acquire();
  fixture.token.cryptoki.C_SignInit(session, { mechanism: CKM.AES_CMAC }, key);
  pool.release(session);
  let ckr: number | undefined;
  try {
    mac();
  } catch (error) {
    ckr = extractCkr(error);
  }
  expect(ckr).toBe(CKR.OPERATION_ACTIVE);
  expect(pool.retired).toBe(1);
  expect(mac()).toHaveLength(16);
});

test('a key that C_…Init refuses retires no session', () => {
  const run = (): Buffer =>
    pool.operate(
      'C_Sign',
      (session) => fixture.token.cryptoki.C_SignInit(session, AES_CMAC, Buffer.alloc(8, 0xfe)),
      () => Buffer.alloc(0),
    );
  expect(run).toThrow(expect.objectContaining({ code: 'HsmKeyNotFound' }));
  expect(pool.retired).toBe(0);
  expect(pool.open).toBe(1);
});

test('retired sessions are closed at the limit, so failures never exhaust the pool', () => {
  for (let at = 0; at < 5 * MAX; at += 1) expect(fail(CKR.DEVICE_ERROR)).toBe(CKR.DEVICE_ERROR);
  expect(pool.open).toBeLessThanOrEqual(MAX);
  expect(mac()).toHaveLength(16);
});

test('an error that is not from PKCS#11 passes unchanged and retires the session', () => {
  const run = (): unknown =>
    pool.operate(
      'C_Sign',
      () => undefined,
      () => {
        throw new TypeError('a mistake');
      },
    );
  expect(run).toThrow(TypeError);
  expect(pool.retired).toBe(1);
});

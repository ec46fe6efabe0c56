import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKA } from '../../../src/core/pkcs11.js';
import { selfTest } from '../../../src/hsm/state/self-test.js';
import type { Cryptoki } from '../../../src/hsm/token/cryptoki.js';
import { findObjects } from '../../../src/hsm/token/objects.js';
import type { Token } from '../../../src/hsm/token/token.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';

const failed = (what: string): unknown =>
  expect.objectContaining({ code: 'HsmDeviceError', message: expect.stringContaining(what) });

let fixture: TokenFixture;
beforeAll(() => {
  fixture = TokenFixture.ready();
});
afterAll(() => fixture[Symbol.dispose]());

/** Wraps the real token and replaces some of its methods, to simulate a faulty module. */
function faulty<T extends object>(real: T, faults: Partial<T>): T {
  return new Proxy(real, {
    get(target, name) {
      if (Object.hasOwn(faults, name)) return faults[name as keyof T];
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
}

const withFaults = (faults: Partial<Cryptoki>): Token => {
  const { token } = fixture;
  return faulty(token, { cryptoki: faulty(token.cryptoki, faults) });
};

const flip = (bytes: Buffer, at: number): Buffer => {
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  return bytes;
};

describe('the self-test', () => {
  test('passes on a working token, and leaves no objects', () => {
    // a self-test that fails leaves its key until the process ends
    fixture.restart();
    selfTest(fixture.token);
    selfTest(withFaults({}));
    expect(findObjects(fixture.token, [{ type: CKA.CLASS, value: 4 }])).toEqual([]);
  });

  test.each([0, 59, 60, 75])('detects an error in byte %i of the ciphertext or tag', (at) => {
    const { cryptoki } = fixture.token;
    const lying = withFaults({
      C_Encrypt: (session, data, out) => flip(cryptoki.C_Encrypt(session, data, out), at),
    });
    expect(() => selfTest(lying)).toThrow(failed('encryption'));
  });

  test('detects a wrong plaintext', () => {
    const { cryptoki } = fixture.token;
    const lying = withFaults({
      C_Decrypt: (session, data, out) => flip(cryptoki.C_Decrypt(session, data, out), 5),
    });
    expect(() => selfTest(lying)).toThrow(failed('decryption'));
  });

  test('detects a token that accepts a forged tag', () => {
    const { cryptoki } = fixture.token;
    let opened: Buffer | undefined;
    const lying = withFaults({
      C_Decrypt: (session, data, out) => {
        try {
          opened = cryptoki.C_Decrypt(session, data, out);
        } catch {
          // ignore the error, like a module that does not check the tag
        }
        return opened ?? out;
      },
    });
    expect(() => selfTest(lying)).toThrow(failed('forged'));
  });

  test('detects a wrong CMAC', () => {
    const { cryptoki } = fixture.token;
    const lying = withFaults({
      C_Sign: (session, data, out) => flip(cryptoki.C_Sign(session, data, out), 15),
    });
    expect(() => selfTest(lying)).toThrow(failed('CMAC'));
  });

  test('detects repeated random numbers', () => {
    const lying = faulty(fixture.token, { random: (length: number) => Buffer.alloc(length, 4) });
    expect(() => selfTest(lying)).toThrow(failed('random'));
  });
});

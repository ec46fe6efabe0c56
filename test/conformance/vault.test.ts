import { createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Call } from '../../src/core/call.js';
import { deadlineIn } from '../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../src/core/ids.js';
import {
  SYMMETRIC,
  canImport,
  canUnwrap,
  type PreparedKey,
  type Sealed,
  type UnwrappedKey,
  type Vault,
} from '../../src/core/vault.js';
import { MemoryStore } from '../../src/store/memory.js';
import type { Store } from '../../src/store/store.js';
import { ClusterFixture } from '../support/cluster/cluster-fixture.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { SoftwareVault } from '../support/kms/software-vault.js';
import { expectCode } from '../support/machines/store-calls.js';
import { wrapMaterial } from '../support/kms/wrapped-material.js';

interface Subject extends AsyncDisposable {
  readonly vault: Vault;
  readonly store: Store;
}

async function cluster(): Promise<Subject> {
  const fixture = await ClusterFixture.start(3);
  const { vault } = fixture.cluster;
  return {
    vault,
    store: fixture.store,
    [Symbol.asyncDispose]: () => fixture[Symbol.asyncDispose](),
  };
}

/** The software vault that KMS's tests use must behave like a real cluster. */
async function software(): Promise<Subject> {
  const store = new MemoryStore();
  return {
    vault: new SoftwareVault(),
    store,
    [Symbol.asyncDispose]: () => store[Symbol.asyncDispose](),
  };
}

const call = (timeoutMs = 20_000): Call => ({
  requestId: 'a-test',
  deadline: deadlineIn(timeoutMs),
});
const AAD = Buffer.from('context');
const PLAINTEXT = Buffer.from('plaintext');

describe.each([
  ['a cluster', cluster],
  ['the software vault used by tests', software],
] as const)('%s is a vault:', (_name, start) => {
  let subject: Subject;
  let vault: Vault;
  let key: HsmKeyId;
  let encrypted: Sealed;

  beforeAll(async () => {
    subject = await start();
    ({ vault } = subject);
    key = await newKey();
    encrypted = await vault.encrypt(key, { plaintext: PLAINTEXT, aad: AAD }, call());
  });
  afterAll(async () => {
    await subject?.[Symbol.asyncDispose]();
  });

  async function newKey(): Promise<HsmKeyId> {
    const prepared = await vault.createKey(SYMMETRIC, call());
    await subject.store.commit(prepared.part);
    prepared.committed();
    return prepared.id;
  }

  const open = (
    change: Partial<Sealed> = {},
    aad: Uint8Array = AAD,
    id = key,
  ): Promise<Uint8Array> => vault.decrypt(id, { ...encrypted, ...change, aad }, call());
  const flip = (bytes: Uint8Array, at = 0): Uint8Array => {
    const flipped = Buffer.from(bytes);
    flipped[at] = (flipped[at] ?? 0) ^ 1;
    return flipped;
  };

  async function isGone(id: HsmKeyId): Promise<void> {
    const input = { plaintext: PLAINTEXT, aad: AAD };
    await eventually(async () => {
      const outcome = await vault.encrypt(id, input, call()).catch((error: unknown) => error);
      return (outcome as { code?: string }).code === 'VaultKeyMissing' ? true : undefined;
    }, "the key's copies are gone");
  }

  test('decrypts what it encrypted, and reports which HSM did the work', async () => {
    const asked = call();
    const input = { ...encrypted, aad: AAD };
    expect(Buffer.from(await vault.decrypt(key, input, asked))).toEqual(PLAINTEXT);
    expect(asked.servedBy).toMatch(/^hsm-/);
    expect(encrypted.iv).toHaveLength(12);
    expect(encrypted.tag).toHaveLength(16);
    expect(encrypted.ciphertext).toHaveLength(PLAINTEXT.length);
  });

  test.each([1, 15, 16, 17, 4096])('encrypts and decrypts %i bytes', async (length) => {
    const plaintext = Buffer.alloc(length, length);
    const made = await vault.encrypt(key, { plaintext, aad: AAD }, call());
    expect(Buffer.from(await vault.decrypt(key, { ...made, aad: AAD }, call()))).toEqual(plaintext);
  });

  test('works without additional data', async () => {
    const aad = new Uint8Array();
    const made = await vault.encrypt(key, { plaintext: PLAINTEXT, aad }, call());
    const opened = await vault.decrypt(key, { ...made, aad }, call());
    expect(Buffer.from(opened)).toEqual(PLAINTEXT);
    await expectCode(vault.decrypt(key, { ...made, aad: AAD }, call()), 'VaultDataInvalid');
  });

  test('never reuses an IV', async () => {
    const all = await Promise.all(
      Array.from({ length: 200 }, () =>
        vault.encrypt(key, { plaintext: PLAINTEXT, aad: AAD }, call()),
      ),
    );
    const ivs = new Set(all.map(({ iv }) => Buffer.from(iv).toString('hex')));
    expect(ivs.size).toBe(200);
  });

  test('refuses to decrypt modified data', async () => {
    await expectCode(open({ iv: flip(encrypted.iv) }), 'VaultDataInvalid');
    await expectCode(open({ tag: flip(encrypted.tag, 15) }), 'VaultDataInvalid');
    await expectCode(open({ ciphertext: flip(encrypted.ciphertext) }), 'VaultDataInvalid');
    await expectCode(open({ ciphertext: encrypted.ciphertext.subarray(1) }), 'VaultDataInvalid');
    await expectCode(open({}, Buffer.from('Context')), 'VaultDataInvalid');
    await expectCode(open({}, new Uint8Array()), 'VaultDataInvalid');
    expect(Buffer.from(await open())).toEqual(PLAINTEXT);
  });

  test('refuses to decrypt with another key', async () => {
    await expectCode(open({}, AAD, await newKey()), 'VaultDataInvalid');
  });

  test('reports a key that does not exist', async () => {
    const absent = newHsmKeyId();
    await expectCode(open({}, AAD, absent), 'VaultKeyMissing');
    const input = { plaintext: PLAINTEXT, aad: AAD };
    await expectCode(vault.encrypt(absent, input, call()), 'VaultKeyMissing');
    const wanted = { length: 32, aad: AAD, withPlaintext: true };
    await expectCode(vault.dataKey(absent, wanted, call()), 'VaultKeyMissing');
    const from = { key, input: { ...encrypted, aad: AAD } };
    await expectCode(vault.reencrypt(from, { key: absent, aad: AAD }, call()), 'VaultKeyMissing');
    await expectCode(
      vault.reencrypt({ ...from, key: absent }, { key, aad: AAD }, call()),
      'VaultKeyMissing',
    );
  });

  test('reencrypt moves data from one key and context to another', async () => {
    const to = await newKey();
    const aad = Buffer.from('other');
    const from = { key, input: { ...encrypted, aad: AAD } };
    const moved = await vault.reencrypt(from, { key: to, aad }, call());
    expect(Buffer.from(await vault.decrypt(to, { ...moved, aad }, call()))).toEqual(PLAINTEXT);
    await expectCode(vault.decrypt(key, { ...moved, aad }, call()), 'VaultDataInvalid');
    const wrong = { key, input: { ...encrypted, aad } };
    await expectCode(vault.reencrypt(wrong, { key: to, aad }, call()), 'VaultDataInvalid');
  });

  test.each([1, 32, 1024])('generates a data key of %i bytes', async (length) => {
    const made = await vault.dataKey(key, { length, aad: AAD, withPlaintext: true }, call());
    expect(made.plaintext).toHaveLength(length);
    const opened = await vault.decrypt(key, { ...made, aad: AAD }, call());
    expect(Buffer.from(opened)).toEqual(Buffer.from(made.plaintext ?? []));
  });

  test('generates a data key without returning its plaintext', async () => {
    const made = await vault.dataKey(key, { length: 32, aad: AAD, withPlaintext: false }, call());
    expect(made.plaintext).toBeUndefined();
    expect(await vault.decrypt(key, { ...made, aad: AAD }, call())).toHaveLength(32);
  });

  test.each([1, 1024])('generates %i random bytes', async (length) => {
    expect(await vault.random(length, call())).toHaveLength(length);
  });

  test('random bytes do not repeat', async () => {
    const all = await Promise.all(Array.from({ length: 50 }, () => vault.random(16, call())));
    expect(new Set(all.map((bytes) => Buffer.from(bytes).toString('hex'))).size).toBe(50);
  });

  test('an abandoned key can neither be used nor become live', async () => {
    const prepared = await vault.createKey(SYMMETRIC, call());
    prepared.abandon();
    await isGone(prepared.id);
  });

  describe('imported key material', () => {
    const material = randomBytes(32);
    const imported = async (): Promise<HsmKeyId> => {
      if (!canImport(vault)) return expect.unreachable();
      const prepared = await vault.importKey(SYMMETRIC, material, call());
      await subject.store.commit(prepared.part);
      prepared.committed();
      return prepared.id;
    };

    test('works like AES-256-GCM with the same bytes', async () => {
      const id = await imported();
      const made = await vault.encrypt(id, { plaintext: PLAINTEXT, aad: AAD }, call());
      const decipher = createDecipheriv('aes-256-gcm', material, made.iv).setAAD(AAD);
      decipher.setAuthTag(made.tag);
      const opened = Buffer.concat([decipher.update(made.ciphertext), decipher.final()]);
      expect(opened).toEqual(PLAINTEXT);
    });

    test("is interchangeable between the keys imported from it, and the caller's copy is unchanged", async () => {
      const before = Buffer.from(material);
      const [one, two] = [await imported(), await imported()];
      expect(one).not.toBe(two);
      const made = await vault.encrypt(one, { plaintext: PLAINTEXT, aad: AAD }, call());
      const opened = await vault.decrypt(two, { ...made, aad: AAD }, call());
      expect(Buffer.from(opened)).toEqual(PLAINTEXT);
      expect(material.equals(before)).toBe(true);
    });

    test('that was abandoned cannot be used', async () => {
      if (!canImport(vault)) return expect.unreachable();
      const prepared = await vault.importKey(SYMMETRIC, material, call());
      prepared.abandon();
      await isGone(prepared.id);
    });
  });

  describe('wrapped key material that only the vault can unwrap', () => {
    const material = randomBytes(32);
    const label = Buffer.from('a label');
    const mechanism = { name: 'rsa-oaep', hash: 'sha256' } as const;
    let wrapping: PreparedKey;
    beforeAll(async () => {
      wrapping = await vault.createKey({ spec: 'RSA_2048', purpose: 'unwrap' }, call());
      await subject.store.commit(wrapping.part);
      wrapping.committed();
    });

    const unwrapped = async (data: Uint8Array): Promise<UnwrappedKey> => {
      if (!canUnwrap(vault)) return expect.unreachable();
      const wrapped = { wrappingKey: wrapping.id, mechanism, data, label };
      return await vault.unwrapKey(SYMMETRIC, wrapped, call());
    };
    const wrap = (data: Uint8Array, algorithm = 'RSAES_OAEP_SHA_256'): Buffer =>
      wrapMaterial(wrapping.publicKey ?? expect.unreachable(), algorithm, data);

    test('becomes a key with these bytes, identified by its MAC', async () => {
      const prepared = await unwrapped(wrap(material));
      const mac = createHmac('sha256', material).update(label).digest();
      expect(Buffer.from(prepared.mac ?? [])).toEqual(mac);
      await subject.store.commit(prepared.part);
      prepared.committed();
      const made = await vault.encrypt(prepared.id, { plaintext: PLAINTEXT, aad: AAD }, call());
      const decipher = createDecipheriv('aes-256-gcm', material, made.iv).setAAD(AAD);
      decipher.setAuthTag(made.tag);
      const opened = Buffer.concat([decipher.update(made.ciphertext), decipher.final()]);
      expect(opened).toEqual(PLAINTEXT);
    });

    test('is refused with the same error, whatever is wrong with it', async () => {
      const altered = wrap(material);
      altered[100] = (altered[100] ?? 0) ^ 1;
      const wrong = [
        altered,
        wrap(material, 'RSAES_OAEP_SHA_1'),
        wrap(material.subarray(1)),
        wrap(Buffer.alloc(16)),
        wrap(Buffer.alloc(0)),
        Buffer.alloc(256),
        Buffer.alloc(256, 0xff),
      ];
      for (const data of wrong) await expectCode(unwrapped(data), 'VaultDataInvalid');
    });
  });

  test('every new key has a different id', async () => {
    const ids = await Promise.all([newKey(), newKey(), newKey()]);
    expect(new Set([...ids, key]).size).toBe(4);
  });
});

describe("a cluster's vault in particular", () => {
  let fixture: ClusterFixture;
  let vault: Vault;
  beforeAll(async () => {
    fixture = await ClusterFixture.start(2);
    ({ vault } = fixture.cluster);
  });
  afterAll(async () => {
    await fixture?.[Symbol.asyncDispose]();
  });

  const create = async (): Promise<HsmKeyId> => {
    const prepared = await vault.createKey(SYMMETRIC, call());
    await fixture.store.commit(prepared.part);
    prepared.committed();
    return prepared.id;
  };
  const keysOn = async (): Promise<(number | null)[]> =>
    (await fixture.cluster.status()).map(({ keys }) => keys);
  const settledOn = (count: number): Promise<true> =>
    eventually(
      async () => ((await keysOn()).every((keys) => keys === count) ? true : undefined),
      `${count} keys on each HSM`,
    );

  test('destroys a key as part of a commit, and only once', async () => {
    const [before] = await keysOn();
    const key = await create();
    await settledOn((before ?? 0) + 1);
    await fixture.store.commit(await vault.destroyKey(key));
    await expectCode(vault.destroyKey(key), 'VaultKeyMissing');
    await settledOn(before ?? 0);
  });

  test('leaves no copy and no ledger entry of an abandoned key', async () => {
    const [before] = await keysOn();
    const prepared = await vault.createKey(SYMMETRIC, call());
    prepared.abandon();
    await settledOn(before ?? 0);
    await eventually(
      async () => ((await fixture.store.get(ledgerKey(prepared.id))) ? undefined : true),
      'the ledger entry is removed',
    );
    await expectCode(fixture.store.commit(prepared.part), 'StoreConflict');
  });

  test('handles many concurrent creates', async () => {
    const [before] = await keysOn();
    const ids = await Promise.all(Array.from({ length: 40 }, create));
    expect(new Set(ids).size).toBe(40);
    await settledOn((before ?? 0) + 40);
  });

  test('fails if the deadline has passed', async () => {
    await expectCode(vault.random(8, call(-1)), 'VaultTimeout');
  });

  const ledgerKey = (id: HsmKeyId): string => `ledger/${fixture.cluster.id}/${id}`;
});

import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA } from '../../../src/core/pkcs11.js';
import { Keyring, type KeyEntry } from '../../../src/hsm/state/keyring.js';
import { encodeKeyRecord } from '../../../src/hsm/authority/records.js';
import { gcmDecrypt, gcmEncrypt } from '../../../src/hsm/token/cryptography/cipher.js';
import { proveKey } from '../../../src/hsm/token/cryptography/mac.js';
import { createMaskingKeys, type MaskingKeys } from '../../../src/hsm/token/keys/masking-keys.js';
import { findObjects } from '../../../src/hsm/token/objects.js';
import type { Handle } from '../../../src/hsm/token/token.js';
import {
  generateSessionKey,
  unwrapToToken,
  wrapKey,
} from '../../../src/hsm/token/keys/wrapping.js';
import { newMaskingKeyId } from '../../../src/core/ids.js';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';
import { refused } from '../../support/refusal.js';
import { listData, listKeys } from '../../support/hsm/token-state.js';

const NO_AAD = Buffer.alloc(0);
/** a limit low enough to reach, set only in this process */
const HOT = 4;

let fixture: TokenFixture;
let masking: MaskingKeys;
beforeAll(() => {
  Object.assign(LIMITS, { hsm_hot_keys_max: HOT });
  fixture = TokenFixture.ready();
  masking = createMaskingKeys(fixture.token, fixture, newMaskingKeyId());
});
afterAll(() => fixture[Symbol.dispose]());
beforeEach(() => {
  const { token } = fixture;
  for (const handle of findSessionObjects()) token.destroy(handle);
  for (const { handle } of listKeys(token)) token.destroy(handle);
  for (const { handle } of listData(token, 'keyspan-record')) token.destroy(handle);
});

interface Stored {
  readonly id: HsmKeyId;
  readonly handle: Handle;
}

/** Stores a key on the token with its correct proof, or with the given one. */
function store(changes: { id?: HsmKeyId; proof?: Uint8Array; revision?: number } = {}): Stored {
  const { token } = fixture;
  const { id = newHsmKeyId() } = changes;
  const key = generateSessionKey(token);
  const proof = changes.proof ?? proveKey(token, key, id);
  return { id, handle: put(key, { id, proof, revision: changes.revision ?? 1 }) };
}

function put(key: Handle, fields: { id: HsmKeyId; proof: Uint8Array; revision: number }): Handle {
  const { token } = fixture;
  const record = encodeKeyRecord(newKeyRecord(fields));
  const handle = unwrapToToken(token, masking.wrap, wrapKey(token, masking.wrap, key), {
    recordBytes: record,
    label: '',
  });
  token.destroy(key);
  return handle;
}

const findSessionObjects = () => findObjects(fixture.token, [{ type: CKA.TOKEN, value: false }]);
const sessionObjects = (): number => findSessionObjects().length;

const getEntry = (keyring: Keyring, id: HsmKeyId | undefined): KeyEntry => {
  const entry = id && keyring.get(id);
  if (!entry) throw new Error(`${id} is not in the keyring`);
  return entry;
};

describe('a changed record', () => {
  const changed = (of: KeyEntry, changes: Partial<KeyEntry['record']>): KeyEntry['record'] => ({
    ...of.record,
    ...changes,
  });
  const records = (): number => listData(fixture.token, 'keyspan-record').length;

  test('takes effect, survives a restart, and is deleted with its key', () => {
    const { id } = store();
    const keyring = Keyring.load(fixture.token);
    const entry = getEntry(keyring, id);
    keyring.updateRecord(entry, changed(entry, { revision: 2, sharedWith: ['bob'] }));
    keyring.updateRecord(entry, changed(entry, { revision: 3, sharedWith: [] }));
    expect(entry.record).toMatchObject({ revision: 3, sharedWith: [] });
    expect(records()).toBe(1);
    const again = Keyring.load(fixture.token);
    expect(getEntry(again, id).record).toEqual(entry.record);
    expect(again.prove(getEntry(again, id))).toBe(true);
    again.delete(id);
    expect(records()).toBe(0);
  });

  test('left behind by a crash is deleted when the key is deleted again', () => {
    const { id, handle } = store();
    const keyring = Keyring.load(fixture.token);
    const entry = getEntry(keyring, id);
    keyring.updateRecord(entry, changed(entry, { revision: 2 }));
    fixture.token.destroy(handle);
    const again = Keyring.load(fixture.token);
    expect(again.get(id)).toBeUndefined();
    again.delete(id);
    expect(records()).toBe(0);
  });

  test('is ignored if the copy on the token has a newer record or is a different key', () => {
    const { id, handle } = store();
    const keyring = Keyring.load(fixture.token);
    const entry = getEntry(keyring, id);
    keyring.updateRecord(entry, changed(entry, { revision: 2, label: 'two' }));
    fixture.token.destroy(handle);
    store({ id, revision: 3, proof: entry.record.proof });
    const newer = Keyring.load(fixture.token);
    expect(getEntry(newer, id).record.revision).toBe(3);
    fixture.token.destroy(getEntry(newer, id).handle);
    store({ id });
    expect(getEntry(Keyring.load(fixture.token), id).record.revision).toBe(1);
  });
});

describe('a keyring', () => {
  test("lists the token's keys in sorted pages", () => {
    const ids = [store(), store(), store(), store(), store()].map(({ id }) => id).sort();
    const keyring = Keyring.load(fixture.token);
    expect(keyring.size).toBe(5);
    expect(keyring.idsAfter('', 2)).toEqual(ids.slice(0, 2));
    expect(keyring.idsAfter(ids[1] ?? '', 2)).toEqual(ids.slice(2, 4));
    expect(keyring.idsAfter(ids[3] ?? '', 2)).toEqual(ids.slice(4));
    expect(keyring.idsAfter(ids[4] ?? '', 2)).toEqual([]);
    expect(keyring.idsAfter('', 5)).toEqual(ids);
    keyring.delete(getEntry(keyring, ids[2]).record.id);
    expect(keyring.idsAfter('', 9)).toEqual(ids.filter((id) => id !== ids[2]));
    expect(listKeys(fixture.token)).toHaveLength(4);
  });

  test('uses working copies that give the same results', () => {
    const { id, handle } = store();
    const keyring = Keyring.load(fixture.token);
    const hot = keyring.working(getEntry(keyring, id));
    expect(keyring.working(getEntry(keyring, id))).toEqual(hot);
    expect(hot).not.toEqual(handle);
    const iv = fixture.token.iv();
    const sealed = gcmEncrypt(fixture.token, hot, iv, NO_AAD, Buffer.from('x'));
    expect(gcmDecrypt(fixture.token, handle, iv, NO_AAD, sealed).toString()).toBe('x');
    keyring.delete(id);
    expect(sessionObjects()).toBe(0);
  });

  test('limits the number of working copies and keeps those in use', () => {
    const ids = Array.from({ length: HOT + 2 }, () => store().id);
    const keyring = Keyring.load(fixture.token, { random: () => 0 });
    const work = (at: number): Handle => keyring.working(getEntry(keyring, ids[at]));
    const isHot = (at: number): boolean => getEntry(keyring, ids[at]).hot !== undefined;
    for (let at = 0; at < HOT; at += 1) work(at);
    // all were used equally often, so any one of them may be evicted
    work(HOT);
    const kept = [1, 2, 3].filter(isHot);
    expect([kept.length, isHot(HOT)]).toEqual([3, true]);
    for (const at of kept.slice(1)) work(at);
    work(HOT + 1);
    expect([...kept, HOT + 1].map(isHot)).toEqual([false, true, true, true]);
    expect(keyring.hotSize).toBe(HOT);
    expect(sessionObjects()).toBe(HOT);
    for (const id of ids) keyring.delete(id);
    expect([keyring.hotSize, sessionObjects()]).toEqual([0, 0]);
  });

  test('mostly uses the token object when the cache is full', () => {
    const ids = Array.from({ length: HOT + 1 }, () => store().id);
    let draw = 0.5;
    const keyring = Keyring.load(fixture.token, { random: () => draw });
    for (const id of ids) keyring.working(getEntry(keyring, id));
    const last = getEntry(keyring, ids[HOT]);
    expect([last.hot, keyring.working(last)]).toEqual([undefined, last.handle]);
    expect([keyring.hotSize, sessionObjects()]).toEqual([HOT, HOT]);
    draw = 0.01;
    expect(keyring.working(last)).toEqual(last.hot);
    expect(getEntry(keyring, ids[0]).hot).toBeUndefined();
    expect([keyring.hotSize, sessionObjects()]).toEqual([HOT, HOT]);
    for (const id of ids) keyring.delete(id);
  });

  test('never uses a copy with a wrong proof, but keeps it', () => {
    const { id } = store({ proof: Buffer.alloc(16) });
    const keyring = Keyring.load(fixture.token);
    const entry = getEntry(keyring, id);
    for (let time = 0; time < 2; time += 1) {
      expect(() => keyring.working(entry)).toThrow(refused('HsmKeyUnproven'));
    }
    expect(entry.proof).toBe('failed');
    expect(keyring.prove(entry)).toBe(false);
    expect([keyring.hotSize, sessionObjects()]).toEqual([0, 0]);
    expect(listKeys(fixture.token)).toHaveLength(1);
  });

  test('treats an error during the proof as a failed proof', () => {
    const { id, handle } = store();
    const keyring = Keyring.load(fixture.token);
    fixture.token.destroy(handle);
    expect(keyring.prove(getEntry(keyring, id))).toBe(false);
  });

  test('proves copies in the background, a few at a time', () => {
    const good = [store().id, store().id, store().id];
    const bad = store({ proof: Buffer.alloc(16) }).id;
    const keyring = Keyring.load(fixture.token);
    expect(keyring.proveSome(2)).toBe(true);
    const due = (): number =>
      [...good, bad].filter((id) => getEntry(keyring, id).proof === 'due').length;
    expect(due()).toBe(2);
    expect(keyring.proveSome(9)).toBe(false);
    expect(due()).toBe(0);
    expect(getEntry(keyring, bad).proof).toBe('failed');
    expect(good.every((id) => getEntry(keyring, id).proof === 'good')).toBe(true);
  });

  test('lists keys from a manifest, and reads an object on first use', () => {
    const ids = [store().id, store().id, store().id].sort();
    const whole = Keyring.load(fixture.token);
    const notes = whole.notes();
    if (!notes) expect.unreachable('all is in order');
    const manifest = { ...notes, fingerprint: '', dataObjects: {} };
    const keyring = Keyring.load(fixture.token, { manifest });
    expect([keyring.size, keyring.newestWatermark()]).toEqual([3, whole.newestWatermark()]);
    expect(keyring.idsAfter('', 9)).toEqual(ids);
    const [id] = ids as [HsmKeyId];
    expect(keyring.noted(id)).toEqual(notes.keys.get(id));
    expect(keyring.get(newHsmKeyId())).toBeUndefined();
    expect([keyring.listSome(0), keyring.notes()]).toEqual([true, undefined]);
    const added = store().id;
    for (const one of ids) expect(keyring.prove(getEntry(keyring, one))).toBe(true);
    expect(keyring.noted(id)).toBeUndefined();
    while (keyring.listSome(1));
    // after a full scan, keys that are not in the manifest are listed too
    expect(keyring.idsAfter('', 9)).toEqual([...ids, added].sort());
    expect(keyring.notes()?.keys.size).toBe(4);
  });

  test('has no manifest if a copy is unproven or unreadable', () => {
    const { id } = store({ proof: Buffer.alloc(16) });
    const keyring = Keyring.load(fixture.token);
    expect(keyring.notes()?.keys.size).toBe(1);
    keyring.prove(getEntry(keyring, id));
    expect(keyring.notes()).toBeUndefined();
  });

  test('does not mistake a new key for a duplicate', () => {
    const manifest = { fingerprint: '', stamp: 0, keys: new Map(), dataObjects: {} };
    const keyring = Keyring.load(fixture.token, { manifest });
    const { id, handle } = store();
    keyring.add(newKeyRecord({ id }), handle, 'good');
    while (keyring.listSome(1));
    expect([keyring.size, getEntry(keyring, id).proof]).toEqual([1, 'good']);
    expect(listKeys(fixture.token)).toHaveLength(1);
  });

  test('hides a withheld key, and shows it again when released with the same record', () => {
    const { id, handle } = store();
    const keyring = Keyring.load(fixture.token);
    const { record } = getEntry(keyring, id);
    const isShown = (): boolean[] => [keyring.get(id) !== undefined, keyring.size === 1];
    keyring.withhold(id);
    expect([isShown(), keyring.idsAfter('', 10)]).toEqual([[false, false], []]);
    // the next start must find the key, so that the ledger can decide whether to keep it
    expect(keyring.notes()).toBeUndefined();
    expect(getEntry(Keyring.load(fixture.token), id).record).toEqual(record);
    expect(keyring.release(record)?.handle).toEqual(handle);
    expect([isShown(), keyring.notes()?.keys.size]).toEqual([[true, true], 1]);
    expect(keyring.release(record)).toBeUndefined();
  });

  test('destroys a withheld key if a different record for it arrives, or if it is deleted', () => {
    const ids = [store().id, store().id] as const;
    const keyring = Keyring.load(fixture.token);
    const { record } = getEntry(keyring, ids[0]);
    for (const id of ids) keyring.withhold(id);
    expect(keyring.release({ ...record, revision: 2 })).toBeUndefined();
    expect(listKeys(fixture.token)).toHaveLength(1);
    keyring.delete(ids[1]);
    expect(listKeys(fixture.token)).toHaveLength(0);
  });

  test('ignores unreadable objects', () => {
    const { token } = fixture;
    const blob = wrapKey(token, masking.wrap, generateSessionKey(token));
    unwrapToToken(token, masking.wrap, blob, { recordBytes: Buffer.from('no record'), label: '' });
    const keyring = Keyring.load(token);
    expect([keyring.size, keyring.unreadable]).toEqual([0, 1]);
    expect(listKeys(token)).toHaveLength(1);
  });
});

describe('two copies of one key', () => {
  const newTwins = (first: 'good' | 'bad', second: 'good' | 'bad', other = false): HsmKeyId => {
    const { token } = fixture;
    const id = newHsmKeyId();
    const key = generateSessionKey(token);
    const proof = proveKey(token, key, id);
    const good = wrapKey(token, masking.wrap, key);
    const bad = wrapKey(token, masking.wrap, generateSessionKey(token));
    for (const [at, which] of [first, second].entries()) {
      const says = at === 1 && other ? Buffer.alloc(16, 7) : proof;
      const record = encodeKeyRecord(newKeyRecord({ id, proof: says }));
      unwrapToToken(token, masking.wrap, which === 'good' ? good : bad, {
        recordBytes: record,
        label: '',
      });
    }
    return id;
  };

  test.each([
    ['good', 'good'],
    ['good', 'bad'],
    ['bad', 'good'],
  ] as const)('%s and %s: the copy that passes its proof is kept', (first, second) => {
    const id = newTwins(first, second);
    const keyring = Keyring.load(fixture.token);
    expect(keyring.size).toBe(1);
    expect(keyring.prove(getEntry(keyring, id))).toBe(true);
    keyring.working(getEntry(keyring, id));
    expect(listKeys(fixture.token)).toHaveLength(1);
  });

  test('are kept and not used if both fail their proofs', () => {
    const id = newTwins('bad', 'bad');
    const keyring = Keyring.load(fixture.token);
    expect(() => keyring.working(getEntry(keyring, id))).toThrow(refused('HsmKeyUnproven'));
    expect(listKeys(fixture.token)).toHaveLength(2);
  });

  test('are kept if their records differ', () => {
    newTwins('good', 'bad', true);
    Keyring.load(fixture.token);
    expect(listKeys(fixture.token)).toHaveLength(2);
  });
});

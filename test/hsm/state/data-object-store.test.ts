import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { DataObjectStore } from '../../../src/hsm/state/data-object-store.js';
import { packDataObject } from '../../../src/hsm/authority/records.js';
import { encodeCbor } from '../../../src/protocol/hsm/frame-codec.js';
import { DataListing } from '../../../src/hsm/token/data-listing.js';
import { createData } from '../../../src/hsm/token/objects.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';
import { listData } from '../../support/hsm/token-state.js';

const APPLICATION = 'keyspan-test';

let fixture: TokenFixture;
beforeAll(() => {
  fixture = TokenFixture.ready();
});
afterAll(() => fixture[Symbol.dispose]());
beforeEach(() => {
  for (const { handle } of listData(fixture.token, APPLICATION)) fixture.token.destroy(handle);
});

const load = (): DataObjectStore => DataObjectStore.load(fixture.token, APPLICATION);
const readText = (store: DataObjectStore, id: string): string | undefined => {
  const body = store.get(id);
  return body && Buffer.from(body).toString();
};
const place = (id: string, revision: number, body: string): void => {
  const value = packDataObject({ id, revision, body: Buffer.from(body) });
  createData(fixture.token, { application: APPLICATION, label: id, value });
};

describe('a store of data objects', () => {
  test('returns stored values, also after a restart', () => {
    const store = load();
    store.put('a', Buffer.from('one'));
    store.put('b', Buffer.from('two'));
    store.put('a', Buffer.from('three'));
    expect(readText(store, 'a')).toBe('three');
    fixture.restart();
    expect(readText(load(), 'a')).toBe('three');
    expect(readText(load(), 'b')).toBe('two');
    expect(load().get('c')).toBeUndefined();
    expect(listData(fixture.token, APPLICATION)).toHaveLength(2);
    const revisions = load()
      .entries()
      .map(({ id, revision }) => `${id} ${revision}`);
    expect(revisions.sort()).toEqual(['a 2', 'b 1']);
  });

  test('loaded from a manifest reads the token before its first change', () => {
    const before = load();
    before.put('a', Buffer.from('one'));
    before.put('b', Buffer.from('two'));
    const store = DataObjectStore.load(fixture.token, APPLICATION, {
      fromManifest: before.entries(),
    });
    expect([readText(store, 'a'), readText(store, 'c'), store.entries().length]).toEqual([
      'one',
      undefined,
      2,
    ]);
    store.delete('c');
    store.put('a', Buffer.from('three'));
    expect([readText(store, 'a'), readText(store, 'b')]).toEqual(['three', 'two']);
    expect(listData(fixture.token, APPLICATION)).toHaveLength(2);
    const other = DataObjectStore.load(fixture.token, APPLICATION, {
      fromManifest: store.entries(),
    });
    other.delete('b');
    expect([...load().entries()].map(({ id, revision }) => [id, revision])).toEqual([['a', 2]]);
  });

  test('loaded from a manifest shares one search with the other stores', () => {
    const { token } = fixture;
    const applications = [`${APPLICATION}-first`, `${APPLICATION}-second`];
    const fromToken = new DataListing(token);
    const stores = applications.map((application) => {
      const before = DataObjectStore.load(token, application);
      for (const id of ['a', 'b']) before.put(id, Buffer.from('old'));
      return DataObjectStore.load(token, application, {
        fromManifest: before.entries(),
        fromToken,
      });
    });
    using search = vi.spyOn(token.cryptoki, 'C_FindObjectsInit');
    expect(fromToken.readSome(1)).toBe(true);
    for (const store of stores) store.put('a', Buffer.from('new'));
    expect(search).toHaveBeenCalledTimes(1);
    expect(stores.map((store) => readText(store, 'b'))).toEqual(['old', 'old']);
    expect(applications.map((name) => listData(token, name).length)).toEqual([2, 2]);
  });

  test('removes deleted values', () => {
    const store = load();
    store.put('a', Buffer.from('one'));
    store.delete('a');
    store.delete('never there');
    expect(store.get('a')).toBeUndefined();
    expect(load().entries()).toEqual([]);
    expect(listData(fixture.token, APPLICATION)).toEqual([]);
  });

  test.each([
    ['older first', [1, 2]],
    ['newer first', [2, 1]],
    ['three', [2, 3, 1]],
  ])('keeps the newer object after a kill between write and destroy: %s', (_, revisions) => {
    for (const revision of revisions) place('a', revision, `revision ${revision}`);
    const newest = Math.max(...revisions);
    const store = load();
    expect(readText(store, 'a')).toBe(`revision ${newest}`);
    expect(listData(fixture.token, APPLICATION)).toHaveLength(1);
    store.put('a', Buffer.from('next'));
    expect(load().entries()[0]?.revision).toBe(newest + 1);
  });

  test('destroys a partially written object if an older one exists', () => {
    place('a', 1, 'before');
    const value = packDataObject({ id: 'a', revision: 2, body: Buffer.from('after') });
    createData(fixture.token, {
      application: APPLICATION,
      label: 'a',
      value: value.subarray(0, -3),
    });
    expect(readText(load(), 'a')).toBe('before');
    expect(listData(fixture.token, APPLICATION)).toHaveLength(1);
  });

  test('keeps unreadable objects, which another version may have written', () => {
    const value = encodeCbor([2, 'a', 1, Buffer.from('of the future'), Buffer.alloc(32)]);
    createData(fixture.token, { application: APPLICATION, label: 'a', value });
    expect(load().get('a')).toBeUndefined();
    expect(listData(fixture.token, APPLICATION)).toHaveLength(1);
  });

  test('does not contain values of other stores', () => {
    const other = DataObjectStore.load(fixture.token, `${APPLICATION}-other`);
    other.put('a', Buffer.from('theirs'));
    expect(load().get('a')).toBeUndefined();
    other.delete('a');
  });

  test('keeps the old value if the token refuses the new one', () => {
    const store = load();
    store.put('a', Buffer.from('one'));
    expect(() => store.put('a', Buffer.alloc(2 << 20))).toThrow(
      'the length of the data is out of range',
    );
    expect(readText(store, 'a')).toBe('one');
    expect(readText(load(), 'a')).toBe('one');
  });
});

import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { sortRows, type Sortable } from '../../../src/core/text/list-order.js';

const itself = (value: Sortable): Sortable => value;

test('sorts texts naturally, and puts missing values last in both directions', () => {
  const rows = ['key-10', undefined, 'Key-9', 'a'];
  expect(sortRows(rows, itself, false)).toEqual(['a', 'Key-9', 'key-10', undefined]);
  expect(sortRows(rows, itself, true)).toEqual(['key-10', 'Key-9', 'a', undefined]);
});

test('the first rows are those of the whole order, so pages neither skip nor repeat a row', async () => {
  const values = fc.array(fc.option(fc.nat(5), { nil: undefined }), { maxLength: 60, size: 'max' });
  await fc.assert(
    fc.property(values, fc.integer({ min: 1, max: 20 }), fc.boolean(), (all, count, isDown) => {
      const sort = (first?: number) => sortRows([...all.keys()], (at) => all[at], isDown, first);
      expect(sort(count)).toEqual(sort().slice(0, count));
    }),
  );
});

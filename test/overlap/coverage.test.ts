import { expect, test } from 'vitest';
import { readTags } from '../../scripts/testing/test-files.mjs';
import {
  OUT_OF_REACH,
  REPRESENTED,
  UNTESTED,
  WITHOUT_CONFLICT,
} from '../support/overlap/exemptions.js';
import type { Table } from '../support/overlap/operations.js';
import { listProductOperations } from '../support/overlap/product-operations.js';
import { SUITES } from '../support/overlap/suites.js';

const operations = listProductOperations();
const changes = operations.filter(({ isReadOnly }) => !isReadOnly).map(({ name }) => name);
const paired = Object.values(SUITES)
  .flatMap(({ tables }): readonly Table<never>[] => tables)
  .flatMap((table) => [...table.operations, ...(table.against ?? [])])
  .flatMap(({ actions = [] }) => actions);
const exempt = [...WITHOUT_CONFLICT, ...REPRESENTED, ...OUT_OF_REACH, ...UNTESTED].flatMap(
  ({ names }) => names,
);

const without = (names: readonly string[], others: readonly string[]): string[] =>
  names.filter((name) => !others.includes(name));

test('each operation that changes something is in a table, or is exempt', () => {
  expect(without(changes, [...paired, ...exempt])).toEqual([]);
});

test('the tables name only operations that exist', () => {
  expect(
    without(
      paired,
      operations.map(({ name }) => name),
    ),
  ).toEqual([]);
});

test('each exemption is needed, and is given once', () => {
  expect(exempt.toSorted()).toEqual(
    without(changes, paired)
      .filter((name) => exempt.includes(name))
      .sort(),
  );
});

test('an operation that stands for others is in a table', () => {
  expect(
    without(
      REPRESENTED.flatMap(({ by }) => by),
      paired,
    ),
  ).toEqual([]);
});

test('CI runs the regressions', () => {
  expect(readTags('test/overlap/regressions.slow.test.ts')).not.toContain('long');
});

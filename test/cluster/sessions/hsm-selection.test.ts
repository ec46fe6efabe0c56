import { describe, expect, test } from 'vitest';
import type { HsmId } from '../../../src/core/ids.js';
import {
  selectFreeHsm,
  selectHsm,
  usesLeastBusyHsm,
  type Candidate,
} from '../../../src/cluster/sessions/hsm-selection.js';

const hsm = (name: string, inflight = 0, isActive = true): Candidate => ({
  id: name as HsmId,
  isActive,
  inflight,
});
const [a, b, c] = [hsm('a', 5), hsm('b', 2), hsm('c', 9)];
const set = (...hsms: { id: HsmId }[]): Set<HsmId> => new Set(hsms.map(({ id }) => id));

describe('selectHsm', () => {
  test('prefers the HSM of the ENI, even if it is busy', () => {
    expect(selectHsm([a, b, c], c.id)).toBe(c);
  });

  test('selects the least busy one otherwise', () => {
    expect(selectHsm([a, b, c], undefined)).toBe(b);
    expect(selectHsm([a, b], c.id)).toBe(b);
  });

  test('never selects an excluded HSM, even if preferred', () => {
    expect(selectHsm([a, b, c], b.id, set(b))).toBe(a);
    expect(selectHsm([a, b, c], undefined, set(a, b))).toBe(c);
    expect(selectHsm([a, b, c], a.id, set(a, b, c))).toBeUndefined();
    expect(selectHsm([], a.id)).toBeUndefined();
  });

  test('fills one before it selects another, with `fillTo`', () => {
    expect(selectHsm([a, b, c], undefined, undefined, 6)).toBe(a);
    expect(selectHsm([a, b, c], undefined, undefined, 5)).toBe(b);
    expect(selectHsm([a, b, c], c.id, undefined, 6)).toBe(c);
    expect(selectHsm([a, b, c], undefined, set(a), 6)).toBe(b);
  });

  test('selects unresponsive HSMs last, even if preferred', () => {
    const [late, later] = [
      { ...hsm('d'), isLate: true },
      { ...hsm('e', 1), isLate: true },
    ];
    expect(selectHsm([late, a, b], late.id)).toBe(b);
    expect(selectHsm([late, a, b], undefined, undefined, 6)).toBe(a);
    expect(selectHsm([late, later], later.id)).toBe(late);
  });

  test('selects an HSM on another machine after a busy one, but before an unresponsive one', () => {
    const far = { ...hsm('d'), isFar: true };
    const late = { ...hsm('e'), isLate: true };
    expect([selectHsm([far, a], undefined), selectHsm([a, far], undefined)]).toEqual([a, a]);
    expect(selectHsm([far, late], undefined)).toBe(far);
    expect(selectHsm([late, far], undefined)).toBe(far);
  });

  test('selects the first of two equally busy ones', () => {
    expect(selectHsm([b, hsm('d', 2)], undefined)).toBe(b);
  });

  test('never selects an inactive one, even if preferred', () => {
    const resting = hsm('d', 0, false);
    expect(selectHsm([a, resting, b], resting.id)).toBe(b);
    expect(selectHsm([resting], undefined)).toBeUndefined();
  });
});

test('selectFreeHsm prefers the HSM of the ENI among the least busy ones', () => {
  expect(selectFreeHsm([a, b, c], c.id)).toBe(b);
  const idle = hsm('d', 2);
  expect(selectFreeHsm([a, b, idle], idle.id)).toBe(idle);
  expect(selectFreeHsm([a, b, idle], b.id)).toBe(b);
  expect(selectFreeHsm([a, b, idle], b.id, set(b))).toBe(idle);
  expect(selectFreeHsm([], a.id)).toBeUndefined();
});

test.each([
  ['encrypt', false],
  ['reencrypt', false],
  ['sign', true],
  ['key-generate', true],
] as const)('%s goes to the least busy HSM: %s', (operation, uses) => {
  expect(usesLeastBusyHsm(operation, {})).toBe(uses);
});

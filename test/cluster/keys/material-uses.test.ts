import { expect, test } from 'vitest';
import { MaterialUses } from '../../../src/cluster/keys/material-uses.js';
import { newHsmKeyId } from '../../../src/core/ids.js';

const KEY = newHsmKeyId();

test.each([
  { states: ['PendingDeletion'], isGivenUp: true },
  { states: ['PendingReplicaDeletion', 'PendingDeletion'], isGivenUp: true },
  { states: ['PendingReplicaDeletion', 'Enabled'], isGivenUp: false },
  { states: ['Disabled'], isGivenUp: false },
  { states: [], isGivenUp: false },
])('material of keys in $states is given up: $isGivenUp', ({ states, isGivenUp }) => {
  const uses = new MaterialUses();
  uses.follow(() => states.map((state) => ({ state, hsmKeys: [KEY] })));
  expect(uses.selectGivenUp([KEY]).has(KEY)).toBe(isGivenUp);
  expect(uses.selectUsed([KEY])).toEqual(states.length > 0 ? [KEY] : []);
});

test('until KMS is open, every key may be in use and none is given up', () => {
  const uses = new MaterialUses();
  expect([uses.selectUsed([KEY]), uses.selectGivenUp([KEY]).size]).toEqual([[KEY], 0]);
});

import { describe, expect, test } from 'vitest';
import {
  commonDifferences,
  summarize,
  type MemberInspection,
  type ClusterInspection,
} from '../../../src/cluster/repair/check.js';
import { OBJECT_PURPOSE, type LedgerEntry } from '../../../src/cluster/keys/key-ledger.js';
import type { Differences } from '../../../src/cluster/repair/reconcile.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';

type State = LedgerEntry['state'];
const NONE: Differences = {
  missing: [],
  damaged: [],
  superseded: [],
  ahead: [],
  discard: [],
  unknown: [],
  conflicting: [],
};
const [k1, k2, k3] = [newHsmKeyId(), newHsmKeyId(), newHsmKeyId()];

const buildLedger = (states: Readonly<Record<string, State>>): ClusterInspection['ledger'] =>
  new Map(
    Object.entries(states).map(([id, state]) => [
      id as HsmKeyId,
      { state, epoch: 1, purpose: 'kms', proof: null, revision: 1, record: null },
    ]),
  );

const hsm = (
  id: string,
  held: readonly HsmKeyId[],
  differences: Partial<Differences> = {},
): MemberInspection => ({
  id,
  state: 'ACTIVE',
  held: new Set(held),
  differences: { ...NONE, ...differences },
});
const away = (id: string): MemberInspection => ({
  id,
  state: 'KILLED',
  held: undefined,
  differences: undefined,
});

describe('a check', () => {
  test.each(['FAILED', 'CATCHING_UP'])(
    'fails for an HSM that is %s after a failed start',
    (state) => {
      const members = [hsm('a', [k1]), hsm('b', [k1]), { ...away('c'), state, hasFailed: true }];
      expect(summarize({ ledger: buildLedger({ [k1]: 'live' }), members }, 2).clean).toBe(false);
    },
  );

  test('is clean without differences', () => {
    const ledger = buildLedger({ [k1]: 'live', [k2]: 'live' });
    const examined = [hsm('a', [k1, k2]), hsm('b', [k1, k2])];
    expect(summarize({ ledger, members: examined }, 2)).toMatchObject({
      clean: true,
      live: 2,
      intents: 0,
      destroyed: 0,
      underReplicated: 0,
      lost: 0,
      hsms: [
        { id: 'a', answered: true, held: 2, missing: 0 },
        { id: 'b', answered: true, held: 2 },
      ],
    });
  });

  test('counts keys on too few HSMs and on none', () => {
    const ledger = buildLedger({ [k1]: 'live', [k2]: 'live', [k3]: 'live' });
    const examined = [hsm('a', [k1, k2]), hsm('b', [k1]), away('c')];
    const check = summarize({ ledger, members: examined }, 2);
    expect(check).toMatchObject({ clean: false, live: 3, underReplicated: 1, lost: 1 });
    expect(check.hsms[2]).toMatchObject({ id: 'c', state: 'KILLED', answered: false, held: 0 });
  });

  test('ignores absent HSMs', () => {
    const ledger = buildLedger({ [k1]: 'live' });
    const examined = [hsm('a', [k1]), hsm('b', [k1]), away('c')];
    expect(summarize({ ledger, members: examined }, 2).clean).toBe(true);
    expect(summarize({ ledger, members: [hsm('a', [k1]), away('b')] }, 2).clean).toBe(false);
  });

  test('allows intents, but not deleted keys', () => {
    const attempt = summarize({ ledger: buildLedger({ [k1]: 'intent' }), members: [] }, 2);
    expect(attempt).toMatchObject({ clean: true, live: 0, intents: 1, destroyed: 0 });
    for (const state of ['abandoned', 'tombstone'] as const) {
      const destroyed = summarize({ ledger: buildLedger({ [k1]: state }), members: [] }, 2);
      expect(destroyed).toMatchObject({ clean: false, destroyed: 1 });
    }
  });

  test.each(Object.keys(NONE) as (keyof Differences)[])(
    'is not clean with a copy in %s',
    (kind) => {
      const ledger = buildLedger({ [k1]: 'live' });
      const examined = [hsm('a', [k1]), hsm('b', [k1]), hsm('c', [k1], { [kind]: [k2] })];
      const { clean, hsms } = summarize({ ledger, members: examined }, 2);
      expect(clean).toBe(false);
      expect(hsms[2]).toMatchObject({
        [kind === 'discard' ? 'toDiscard' : kind]: 1,
        unknownKeys: kind === 'unknown' ? [k2] : [],
      });
    },
  );
});

describe('two inspections', () => {
  const both = (before: ClusterInspection, now: ClusterInspection): ReturnType<typeof summarize> =>
    summarize(commonDifferences(before, now), 2);

  test('keep the common differences', () => {
    const ledger = buildLedger({ [k1]: 'live', [k2]: 'tombstone' });
    const examined = [hsm('a', [k1]), hsm('b', [], { missing: [k1], unknown: [k3] })];
    const inspection = { ledger, members: examined };
    const check = both(inspection, inspection);
    expect(check).toMatchObject({ clean: false, live: 1, destroyed: 1, underReplicated: 1 });
    expect(check.hsms[1]).toMatchObject({ held: 0, missing: 1, unknown: 1 });
  });

  test('ignore copies that were in transit in one of them', () => {
    const before = {
      ledger: buildLedger({ [k1]: 'live', [k3]: 'abandoned' }),
      members: [hsm('a', [k1]), hsm('b', [], { missing: [k1] })],
    };
    const now = {
      ledger: buildLedger({ [k1]: 'live', [k2]: 'live', [k3]: 'abandoned' }),
      members: [hsm('a', [k1], { missing: [k2] }), hsm('b', [k1], { missing: [k2] })],
    };
    expect(
      both(before, { ...now, ledger: buildLedger({ [k1]: 'live', [k2]: 'live' }) }),
    ).toMatchObject({
      clean: true,
      live: 2,
      underReplicated: 0,
      lost: 0,
    });
    // an abandoned key that is still in the ledger is reported
    expect(both(before, now)).toMatchObject({ clean: false, destroyed: 1 });
  });

  test('use the second result for an HSM that did not respond the first time', () => {
    const ledger = buildLedger({ [k1]: 'live' });
    const before = { ledger, members: [away('a')] };
    const now = { ledger, members: [hsm('a', [], { missing: [k1] })] };
    expect(both(before, now)).toMatchObject({ clean: false, lost: 1 });
  });
});

test('certificates and data are checked, but not counted as keys', () => {
  const ledger = new Map(buildLedger({ [k1]: 'live', [k2]: 'live' }));
  const entry = ledger.get(k2);
  if (entry) ledger.set(k2, { ...entry, purpose: OBJECT_PURPOSE });
  const inspection = { ledger, members: [hsm('a', [k1])] };
  expect(summarize(inspection, 1)).toMatchObject({ live: 1, lost: 1, clean: false });
});

test('copies on one machine count as one if the cluster spans several', () => {
  const ledger = buildLedger({ [k1]: 'live', [k2]: 'live' });
  const countUnderReplicated = (...machines: string[]): number => {
    const all = [hsm('a', [k1, k2]), hsm('b', [k1, k2]), hsm('c', [k2])];
    const members = all.map((one, at) => ({ ...one, machine: machines[at] }));
    return summarize({ ledger, members }, 2).underReplicated;
  };
  expect(countUnderReplicated('x', 'x', 'y')).toBe(1);
  expect(countUnderReplicated('x', 'y', 'y')).toBe(0);
  expect(countUnderReplicated('x', 'x', 'x')).toBe(0);
});

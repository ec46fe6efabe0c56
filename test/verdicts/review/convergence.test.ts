// Whoever follows the printed steps, reviews again, and repeats that, comes to an end.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { SimulatedCluster, type History } from '../../support/review/simulated-cluster.js';
import { sampleSize } from '../../support/sample.js';

const ROUNDS_MAX = 30;

const outage = fc.constantFrom(undefined, undefined, 'degrades' as const, 'is refused' as const);
const fate = fc.constantFrom('active', 'can start', 'never returns');

/** The first HSM is in zone a, and survives. */
const histories: fc.Arbitrary<History> = fc
  .record({
    layout: fc.constantFrom(
      'ab/ab',
      'ab/abc',
      'aa/ab',
      'aab/abc',
      'abc/abc',
      'aabb/ab',
      'aabb/abc',
    ),
    fates: fc.array(fate, { minLength: 4, maxLength: 4 }),
    outages: fc.record({ b: outage, c: outage }),
    hasSurvivorKey: fc.boolean(),
    backups: fc.array(fc.boolean(), { minLength: 1, maxLength: 3 }),
    place: fc.constantFrom('Keyspan', 'AWS'),
    locked: fc.subarray(['app', 'kmsuser']),
    quorum: fc.constantFrom(1, 2),
    isBackupDoomed: fc.boolean(),
    otherHsms: fc.integer({ min: 0, max: 2 }),
  })
  .map(({ layout, fates, hasSurvivorKey, ...rest }) => {
    const [zones, subnets] = layout.split('/').map((letters) => letters.split(''));
    const hsms = zones.map((zone, at) => {
      if (at === 0) return { zone, fate: 'active' as const, hasKey: hasSurvivorKey };
      const own = rest.outages[zone] ? ('never returns' as const) : fates[at];
      return { zone, fate: own, hasKey: hasSurvivorKey || own !== 'active' };
    });
    return { ...rest, subnets, hsms, isBackupDoomed: rest.isBackupDoomed && !hasSurvivorKey };
  });

interface Reader {
  readonly followsAdvice: boolean;
  /** for each of the first rounds, the number of changes after which the reader is called away */
  readonly interruptions: readonly number[];
}

const readers: fc.Arbitrary<Reader> = fc.record({
  followsAdvice: fc.boolean(),
  interruptions: fc.array(fc.integer({ min: 1, max: 3 }), { maxLength: 6 }),
});

const listSteps = ({ findings }: Review, { followsAdvice }: Reader) =>
  findings
    .filter(({ accepted, fails }) => !accepted && (fails || followsAdvice))
    .flatMap(({ steps, runbookSteps }) => runbookSteps ?? steps);

/** @returns whether a step has said what to wait for */
function followRound(cluster: SimulatedCluster, steps: ReturnType<typeof listSteps>, most: number) {
  const before = cluster.deeds.length;
  let isWaiting = false;
  for (const [at, step] of steps.entries()) {
    const outcome = cluster.follow(step, steps[at - 1]?.text ?? '');
    isWaiting ||= outcome === 'wait';
    // the steps after a command that has failed or was skipped would build on it
    if (outcome === 'review' || (outcome === 'wait' && step.commands.length > 0)) break;
    // the new password is of no use until the store has it
    const isHalfway = cluster.deeds.at(-1) === 'unlock kmsuser';
    if (cluster.deeds.length - before >= most && !isHalfway) break;
  }
  return isWaiting;
}

async function followToTheEnd(history: History, reader: Reader) {
  const cluster = new SimulatedCluster(history);
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const steps = listSteps(await cluster.review(), reader);
    if (steps.length === 0) return { cluster, end: 'repaired' };
    const before = cluster.deeds.length;
    const isWaiting = followRound(cluster, steps, reader.interruptions[round] ?? Infinity);
    if (cluster.deeds.length === before) return { cluster, end: isWaiting ? 'waits' : 'is stuck' };
  }
  return { cluster, end: 'goes in a circle' };
}

/** Whether anything but time or AWS's support could repair the cluster. */
function isRepairable({ subnets, outages, hsms, backups, place }: History): boolean {
  const hasSecondZone = subnets.filter((zone) => !outages[zone]).length > 1;
  const canServe = ({ fate }) => fate === 'active' || (fate === 'can start' && place === 'Keyspan');
  return (
    hasSecondZone && (backups.includes(true) || hsms.some((hsm) => hsm.hasKey && canServe(hsm)))
  );
}

test('each round makes progress or says what it waits for, and repeats nothing', async () => {
  const ends = new Set<string>();
  await fc.assert(
    fc.asyncProperty(histories, readers, async (history, reader) => {
      const { cluster, end } = await followToTheEnd(history, reader);
      const { deeds, mistakes } = cluster;
      const story = deeds.join(', ');
      expect(mistakes, story).toEqual([]);
      expect(deeds, story).toEqual([...new Set(deeds)]);
      expect(
        deeds.filter((deed) => deed.startsWith('add HSM 3')),
        story,
      ).toEqual([]);
      expect(isRepairable(history) ? ['repaired'] : ['repaired', 'waits'], story).toContain(end);
      ends.add(end);
    }),
    { seed: fuzzSeed(11), numRuns: sampleSize(100, 1_000) },
  );
  expect(ends).toEqual(new Set(['repaired', 'waits']));
});

test.each([
  ['returns', {}, ['add HSM 1 in c', 'delete hsm-2']],
  [
    'never returns',
    { c: 'degrades' },
    ['add HSM 1 in c', 'add HSM 1 in a', 'add HSM 1 in b', 'delete hsm-2', 'delete hsm-new-0'],
  ],
] as const)('a dead HSM whose zone %s takes no needless HSM', async (_, outages, deeds) => {
  const subnets = ['a', 'b', 'c'];
  const hsms = subnets.map((zone) => ({
    zone,
    fate: zone === 'c' ? ('never returns' as const) : ('active' as const),
    hasKey: true,
  }));
  const { cluster, end } = await followToTheEnd(
    { subnets, hsms, outages, backups: [true], place: 'AWS', locked: [], quorum: 1 },
    { followsAdvice: true, interruptions: [1, 1, 1, 1] },
  );
  expect({ end, deeds: cluster.deeds }).toEqual({ end: 'repaired', deeds });
});

test.each([
  ['a backup that is pending deletion', { isBackupDoomed: true }, ['restore-backup']],
  ['the default quota', { otherHsms: 1 }, []],
])('the key of two dead HSMs comes back despite %s', async (_, changes, first) => {
  const subnets = ['a', 'b', 'c'];
  const hsms = subnets.map((zone) => ({
    zone,
    fate: zone === 'a' ? ('active' as const) : ('never returns' as const),
    hasKey: zone !== 'a',
  }));
  const history = { subnets, hsms, outages: {}, backups: [true], locked: [], quorum: 1 };
  const { cluster, end } = await followToTheEnd(
    { ...history, ...changes, place: 'Keyspan' },
    { followsAdvice: false, interruptions: [] },
  );
  expect({ end, mistakes: cluster.mistakes }).toEqual({ end: 'repaired', mistakes: [] });
  expect(cluster.deeds.slice(0, first.length + 1)).toEqual([...first, 'recover from backup-0']);
  expect(cluster.active.map(({ zone }) => zone)).toEqual(subnets);
});

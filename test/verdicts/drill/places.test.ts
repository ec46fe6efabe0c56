// Simulated programs make their calls to the daemon's part of a drill, and the schedule is judged
// by what really happened to them.
import { randomUUID } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { ApplicationCall, KmsKeyName } from '../../../src/core/faults/application-faults.js';
import type { PlannedFailure } from '../../../src/protocol/keyspan/drill/drill.js';
import { formatUntried } from '../../../src/verdicts/drill/places/coverage-text.js';
import { Coverage } from '../../../src/verdicts/drill/places/coverage.js';
import { describePlace, locateHits } from '../../../src/verdicts/drill/places/hits.js';
import { Places } from '../../../src/verdicts/drill/places/places.js';
import { RunQueue } from '../../../src/verdicts/drill/places/run-queue.js';
import type { DrillPlan } from '../../../src/verdicts/drill/plan.js';
import { scheduleRuns } from '../../../src/verdicts/drill/schedule.js';
import { DrillRun } from '../../../src/verdicts/recorder/drills/drill-run.js';
import { sampleSize } from '../../support/sample.js';
import { generatePrograms, isSameSite } from '../../support/verdicts/placed-programs.js';
import type { PlacedProgram, ProgramStep } from '../../support/verdicts/placed-programs.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 1);

type Program = Pick<PlacedProgram, 'steps' | 'naming'>;

const PARTS = {
  hsms: undefined!,
  clusters: { all: [] },
  events: { faultEvent: () => undefined },
  programs: undefined,
  tests: {
    findName: () => undefined,
    findRepeatable: () => undefined,
    findHookPhase: () => undefined,
    listAttempts: () => [],
    plain: { list: () => [] },
    hasSeenAny: false,
  },
  claim: () => true,
  folder: undefined,
  findKms: () => ({
    revision: 0,
    findResources: () => ({ keys: [] }),
    nameKey: ({ params }) => params as KmsKeyName,
  }),
} satisfies ConstructorParameters<typeof DrillRun>[1];

/** Runs a program that repeats each failed call, and lists the steps that got the failure. */
function simulate({ steps, naming }: Program, failure?: PlannedFailure) {
  using run = new DrillRun(failure, PARTS);
  const random = randomUUID();
  const hit: ProgramStep[] = [];
  for (const step of steps) {
    const alias = { alias: step.key, 'random alias': `${step.key}-${random}`, id: undefined }[
      naming
    ];
    const call: ApplicationCall = {
      name: `kms:${step.action}`,
      kms: { params: { identity: alias ?? step.key + random, name: alias }, region: '' },
      program: `${step.process} ${random}`,
      programName: 'job',
    };
    for (let done = 0; done < step.times;) {
      if (run.begin({ ...call }).injection) hit.push(step);
      else done += 1;
    }
  }
  return { ...run.observation, hit };
}

function drill(program: Program, plan: DrillPlan) {
  const normal = simulate(program);
  const { failures } = scheduleRuns(plan, normal);
  const coverage = new Coverage(
    failures.map(({ failure }) => failure),
    normal,
    plan,
  );
  const queue = new RunQueue(failures);
  const rows = [];
  for (let batch = queue.take(); batch; batch = queue.take()) {
    const { failure: places, places: planned } = batch;
    const run = simulate(program, places.planRun(planned, plan));
    const hits = locateHits(places, run.hitSites ?? []);
    const hit = hits.map(({ site }) => site);
    queue.noteRow(batch, hit);
    coverage.noteRow(places, { planned, hit }, 'passed');
    const place = hits[0] && describePlace(places, hits[0]).name;
    rows.push({ failure: places.failure, place, hit: run.hit });
  }
  return { rows, ...coverage.report };
}

async function check(assertion: (program: PlacedProgram) => void): Promise<void> {
  const options = { seed: SEED, numRuns: sampleSize(60, 2_000) };
  await fc.assert(fc.property(generatePrograms(10), assertion), options);
}

describe('a program that lacks the handling of one failure at one place', () => {
  const findFailedRows = (program: PlacedProgram, rows: ReturnType<typeof drill>['rows']) =>
    rows.filter(
      ({ failure, hit }) =>
        failure === program.failure && hit.some((step) => isSameSite(step, program.broken)),
    );

  test('gets that failure there in a plain drill, which needs at most two runs for each failure', async () => {
    await check((program) => {
      const { rows, untried } = drill(program, { only: [program.failure] });
      expect(untried).toEqual([]);
      expect(rows.length).toBeLessThanOrEqual(2);
      expect(findFailedRows(program, rows)).not.toEqual([]);
    });
  });

  test('fails exactly one row of --exhaustive, which --place repeats', async () => {
    await check((program) => {
      const { rows, untried, places } = drill(program, { exhaustive: true });
      expect([untried, places.tried]).toEqual([[], rows.length]);
      const failed = findFailedRows(program, rows);
      expect(failed).toHaveLength(1);
      const repetition = drill(program, { only: [program.failure], places: [failed[0]!.place!] });
      expect(repetition.rows).toEqual(failed);
    });
  });
});

describe("a test's own faults at a place with three calls", () => {
  const steps = [{ process: 0, action: 'Encrypt', key: 'orders', times: 3 }] as ProgramStep[];

  test.each([
    [undefined, undefined, 1],
    [1, undefined, 1],
    [2, undefined, 1],
    [3, 'own-fault', 0],
  ])('at %s of them, the obstacle is %s, and %d place is tried', (count, obstacle, tried) => {
    const observed = simulate({ steps, naming: 'alias' });
    const sites = observed.sites!.map((site) => ({ ...site, withOwnFault: count }));
    const normal = { ...observed, sites };
    const places = new Places('kms-throttles', normal);
    expect(places.sites.map((site) => places.findObstacle(site))).toEqual([obstacle]);
    const [scheduled] = scheduleRuns({ only: ['kms-throttles'] }, normal).failures;
    expect(scheduled!.places).toHaveLength(tried);
  });
});

describe('many of one kind', () => {
  const step = (key: string, process = 0) =>
    ({ process, action: 'Encrypt', key, times: 1 }) as ProgramStep;
  const range = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
  const drillAll = (steps: ProgramStep[]) =>
    drill({ steps, naming: 'alias' }, { exhaustive: true, only: ['kms-throttles'] });

  test('500 similar keys count as four places, and a different one among them as a fifth', () => {
    const tenants = range(500).map((at) => step(`tenant-${at}`));
    const report = drillAll(tenants.toSpliced(100, 0, step('master')));
    expect(report.rows.map(({ hit }) => hit[0]!.key)).toEqual([
      'master',
      'tenant-0',
      'tenant-1',
      'tenant-250',
      'tenant-499',
    ]);
    expect(report.places).toMatchObject({ tried: 5, grouped: [{ count: 500, places: 4 }] });
    expect(formatUntried(report)).toContain('most of the similar keys or processes of Encrypt');
  });

  test('names that differ in a word are not of one kind, whatever numbers they have', () => {
    const words = range(11).map((at) => `${'ghijklmnopq'[at]}data`);
    const steps = words.flatMap((word) => [step(`eu-west-1-${word}`), step(`${word}1`)]);
    expect(drillAll(steps).rows).toHaveLength(22);
  });

  test.each([
    [10, 10],
    [11, 4],
  ])('%d processes count as %d places', (processes, places) => {
    expect(drillAll(range(processes).map((at) => step('orders', at))).rows).toHaveLength(places);
  });

  test('calls beyond the limit of sites stay untried', () => {
    const { untried } = drillAll(range(5_001).map((at) => step(`tenant-${at}`)));
    expect(untried).toEqual([{ failure: 'kms-throttles', call: 'kms:Encrypt', reason: 'unseen' }]);
  });
});

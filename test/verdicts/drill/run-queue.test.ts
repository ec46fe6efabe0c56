// The runs that a drill makes for a program that is broken at some of its places.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RunQueue } from '../../../src/verdicts/drill/places/run-queue.js';

const SEED = Number(process.env['FUZZ_SEED'] ?? 1);

interface Program {
  /** whether it is broken at each place */
  readonly broken: readonly boolean[];
  /** whether it ends at the first of those */
  readonly stops: boolean;
  /** how many failures it survives in one run */
  readonly patience: number;
}

function drill({ broken, stops, patience }: Program) {
  const queue = new RunQueue([{ failure: 'any', places: [...broken.keys()], isShared: true }]);
  const results = new Map<number, boolean>();
  let runs = 0;
  for (let batch = queue.take(); batch; batch = queue.take()) {
    runs += 1;
    const end = batch.places.findIndex((place, at) => at >= patience || (stops && broken[place]));
    const hit = batch.places.slice(0, end < 0 ? undefined : end + 1);
    const hasFailed = end >= 0 || hit.some((place) => broken[place]);
    if (hasFailed && hit.length > 1) {
      queue.split(batch, hit);
      continue;
    }
    for (const place of hit) results.set(place, hasFailed);
    queue.noteRow(batch, hit, { hasFailed });
  }
  return { runs, failed: [...broken.keys()].map((place) => results.get(place)) };
}

test('exactly the broken places fail, in fewer than two runs for each place', async () => {
  const programs = fc.record({
    broken: fc.array(fc.boolean(), { minLength: 1, maxLength: 40 }),
    stops: fc.boolean(),
    patience: fc.constantFrom(1, 3, Infinity),
  });
  await fc.assert(
    fc.property(programs, (program) => {
      const { runs, failed } = drill(program);
      expect(failed).toEqual(program.broken);
      expect(runs).toBeLessThan(2 * program.broken.length);
    }),
    { seed: SEED },
  );
});

test.each([
  [undefined, 1],
  [17, 11],
])('of 32 places, a broken one at %s takes %d runs', (place, runs) => {
  const broken = Array.from({ length: 32 }, (_, at) => at === place);
  expect(drill({ broken, stops: false, patience: Infinity }).runs).toBe(runs);
});

test('each failure gets a run, and a suspect its split, before the others take turns', () => {
  const queue = new RunQueue([
    { failure: 'single', places: [1, 2, 3], isShared: false },
    { failure: 'shared', places: [1, 2], isShared: true },
  ]);
  const first = [queue.take()!, queue.take()!];
  queue.split(first[1]!, [1, 2]);
  const order = [...first, queue.take(), queue.take(), queue.take()];
  expect(order.map((batch) => batch?.failure).join()).toBe('single,shared,shared,shared,single');
});

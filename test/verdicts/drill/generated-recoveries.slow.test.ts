import { expect, test } from 'vitest';
import { judgeRecovery } from '../../../src/verdicts/drill/recovery.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { findTruth, sampleDrills } from '../../support/verdicts/server-designs.js';
import { serve } from '../../support/verdicts/server.mjs';
import { SimulatedToken } from '../../support/verdicts/simulated-token.js';

const COUNT = 2_000 * Number(process.env['FUZZ_SCALE'] ?? 1);

test('the verdict on a server agrees with the requests that it answered at the end', async () => {
  const outcomes = (await sampleDrills(COUNT, fuzzSeed())).map(([design, name]) => {
    const normal = new SimulatedToken();
    serve(design, normal.call);
    const struck = new SimulatedToken({ name, nth: Math.ceil(design.requests / 4) });
    const answers = serve(design, struck.call);
    const recovery = judgeRecovery(struck.observation, normal.observation, {
      outageMs: name === 'hsms-away' ? 2_000 : undefined,
    });
    const lost = answers.flatMap((isAnswered, at) => (isAnswered ? [] : at)).join();
    return { truth: findTruth(answers), recovery, name, design, lost };
  });
  const wrong = outcomes.filter(({ truth, recovery }) => truth === !recovery?.recovered);
  expect(wrong.slice(0, 3)).toEqual([]);
  const share = (test: (one: (typeof outcomes)[0]) => unknown) =>
    outcomes.filter(test).length / COUNT;
  // the generator must produce each kind of server, and few that it cannot decide
  expect(share(({ truth }) => truth === undefined)).toBeLessThan(0.02);
  expect(share(({ truth }) => truth)).toBeGreaterThan(0.2);
  expect(share(({ truth, recovery }) => truth && recovery?.lastingError)).toBeGreaterThan(0.01);
  expect(share(({ truth, recovery }) => !truth && recovery?.shortfall)).toBeGreaterThan(0.05);
});

// Tells the denials that a command expects from the permissions that its role lacks.
import { REPETITION, UNRESTRICTED } from './learn.js';
import type { RecordedRun, RecordedRuns } from './recorded-runs.js';

export const RESTRICTED = { purpose: 'with its own policies' };

interface Denials {
  /** the actions that must be denied for the command to pass */
  readonly expectedDenials: readonly string[];
  /** two runs in which all other actions were allowed, or none if the role lacks nothing */
  readonly widened: readonly RecordedRun[];
}

const allowAllBut = (NotAction: readonly string[]) => ({
  purpose: `with every permission added except ${NotAction.join(', ')}`,
  policy: JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', NotAction, Resource: '*' }],
  }),
});

/** @param real the run with the role's own policies */
export async function examineDenials(runs: RecordedRuns, real: RecordedRun): Promise<Denials> {
  if (real.missed.length === 0) return { expectedDenials: [], widened: [] };
  // a denial usually stops the command, and so hides what else it needs
  const wide = await runs.run(UNRESTRICTED);
  const needsDenial = real.code === 0 && wide.code !== 0;
  // the command may simply fail whenever it runs a second time
  if (needsDenial && (await runs.run(RESTRICTED)).code === 0) return await tryEach(runs, real);
  return { expectedDenials: [], widened: [wide, await runs.run(REPETITION)] };
}

/** Allows the denied actions one by one, because a command may expect one and ignore another. */
async function tryEach(runs: RecordedRuns, { missed }: RecordedRun): Promise<Denials> {
  let expectedDenials = missed;
  let widest: RecordedRun | undefined;
  for (const action of missed) {
    const others = expectedDenials.filter((one) => one !== action);
    if (others.length === 0) break;
    const run = await runs.run(allowAllBut(others));
    // a request that also needs one of the others is still denied, and so shows nothing
    const wasUsed = run.uses.some(
      (use) => use.action === action && use.source === 'added' && use.hasSucceeded,
    );
    if (run.code !== 0 || !wasUsed) continue;
    expectedDenials = others;
    widest = run;
  }
  if (!widest) return { expectedDenials, widened: [] };
  const repeated = await runs.run({ ...allowAllBut(expectedDenials), purpose: REPETITION.purpose });
  return { expectedDenials, widened: [widest, repeated] };
}

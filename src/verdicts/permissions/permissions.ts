import type { ExitStatus } from '../../installation/child.js';
import { validatePlan, type RunPlan } from '../runner/plan.js';
import { Runner } from '../runner/runner.js';
import { compareWithRole } from './compare.js';
import { learnPolicy } from './learn.js';
import { RecordedRuns } from './recorded-runs.js';

/** `keyspan permissions` */
export async function runPermissions(
  run: RunPlan,
  plan: { readonly json?: boolean | undefined },
): Promise<ExitStatus> {
  validatePlan(run, { hasRole: true });
  await using runner = await Runner.prepare({
    ...run,
    settings: { ...run.settings, faults: true },
  });
  runner.refuseNesting();
  const runs = new RecordedRuns(runner);
  return { code: await (run.as === undefined ? learnPolicy(runs) : compareWithRole(runs, plan)) };
}

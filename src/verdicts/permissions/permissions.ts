import type { ExitStatus } from '../../installation/child.js';
import { refuse, validatePlan, type RunPlan } from '../runner/plan.js';
import { Runner } from '../runner/runner.js';
import { compareWithRole } from './compare.js';
import { learnPolicy } from './learn.js';
import { RecordedRuns } from './recorded-runs.js';

/** `keyspan permissions` */
export async function runPermissions(
  run: RunPlan,
  plan: { readonly json?: boolean | undefined; readonly expectErrors?: boolean | undefined },
): Promise<ExitStatus> {
  validatePlan(run, { hasRole: true });
  if (run.outerCommands.role !== undefined)
    refuse('keyspan permissions cannot run inside another, or inside a command with --as.');
  await using runner = await Runner.prepare({
    ...run,
    settings: { ...run.settings, faults: true },
  });
  const runs = new RecordedRuns(runner, plan);
  return { code: await (run.as === undefined ? learnPolicy(runs) : compareWithRole(runs, plan)) };
}

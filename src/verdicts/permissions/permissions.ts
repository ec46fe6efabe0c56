import type { ExitStatus } from '../../installation/child.js';
import { compareWithRole } from './compare.js';
import { learnPolicy } from './learn.js';
import { RecordedRuns, type RunsOptions } from './recorded-runs.js';

/** `keyspan permissions` */
export async function runPermissions(
  options: RunsOptions & { readonly json?: boolean | undefined },
): Promise<ExitStatus> {
  await using runs = new RecordedRuns(options);
  return {
    code: await (options.as === undefined ? learnPolicy(runs) : compareWithRole(runs, options)),
  };
}

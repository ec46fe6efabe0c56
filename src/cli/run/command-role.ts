// `--as` for a command that runs once.
import { shortenArn } from '../../core/arn.js';
import type { Home } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { ExitStatus } from '../../installation/child.js';
import { findOuterRole, startRole, type StartedRole } from '../../installation/role-variables.js';
import { explainLostDaemon } from '../../verdicts/runner/lost-daemon.js';
import { explainIdleRole, warnOfOtherCallers } from '../../verdicts/runner/role-report.js';
import { EXIT, note } from '../../terminal/output.js';

/** @returns undefined without `--as`, or if the surrounding command has already chosen a role */
export async function beginRole(
  home: Home,
  as: string | undefined,
): Promise<StartedRole | undefined> {
  if (as === undefined) return undefined;
  const outer = findOuterRole();
  if (outer?.home !== home.root) return await startRole(home, { principal: as });
  const name = shortenArn(outer.arn);
  if (as !== outer.arn && as !== name && `user/${as}` !== name) {
    note(line`Warning: the surrounding keyspan command runs this as ${name}, and not as ${as}.`);
  }
  return undefined;
}

/** Fails a command that has passed without using the role. */
export async function endRole(role: StartedRole, ended: ExitStatus): Promise<ExitStatus> {
  let problem: string | undefined;
  try {
    const observation = await role.finish();
    const warning = warnOfOtherCallers(observation);
    if (warning) note(warning);
    problem = explainIdleRole(observation);
  } catch (error) {
    problem = `The run shows nothing about --as, because ${explainLostDaemon(error)}.`;
  }
  if (problem === undefined || ended.code !== 0) return ended;
  note(problem);
  return { code: EXIT.failed };
}

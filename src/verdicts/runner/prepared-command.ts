// What the runner finds out before it starts an installation, so that none is started in vain.
import { delimiter } from 'node:path';
import { isClientTool } from '../../cloudhsm-client/layout.js';
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { findCacheInUse } from '../../core/pkcs11-libraries/module-profile.js';
import type { RunningInstallation } from '../../installation/joining.js';
import { redirectVariables } from '../../native-files/redirect-variables.js';
import { CAN_WATCH } from '../../native-files/watch-support.js';
import type { InnerKind } from '../../installation/nested-runs/nesting-rule.js';
import { planNesting } from '../../installation/nested-runs/nesting.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import { note } from '../../terminal/output.js';
import { directoryFor } from './kept-logs.js';
import type { RunPlan } from './plan.js';
import { findProgram } from './program-search.js';

/** A plan with the project's settings, and with absolute paths. */
export interface PreparedCommand extends RunPlan {
  /** the program that the command's first word names */
  readonly path: string;
  /** the surrounding installation, if the command must run on that */
  readonly joins: RunningInstallation | undefined;
  /** whether the user has asked for `--softhsm`, and so may expect nothing else to change */
  readonly isForSoftHsm: boolean;
  /** false if only the surrounding command wants a library to be watched */
  readonly watchesLibrary: boolean;
  /** whether an option besides `--cloudhsm` is only of use for PKCS #11 calls */
  readonly expectsCalls: boolean;
  /** whether it has asked for AWS's client, which has the library, but also the operators' tools */
  readonly isForClient: boolean;
}

/** @throws CommandNotFound, KeyspanError */
export async function prepareCommand(plan: RunPlan, kind: InnerKind): Promise<PreparedCommand> {
  const { command, home, keepLogs, watchesSoftHsm } = plan;
  const { options, joins } = await planNesting(plan.settings, plan.outerCommands, { kind, home });
  const settings = { ...options };
  offerCachedUtil();
  const [name = ''] = command;
  // the client's tools will be on the PATH only once it is installed
  const path = settings.cloudhsm && isClientTool(name) ? name : findProgram(name);
  // what it has only inherited says nothing about this command
  const { softhsm, module, cloudhsm, token } = options.inheritance ? plan.settings : options;
  const watchesLibrary = watchesSoftHsm || Boolean(softhsm || module);
  const isForSoftHsm = softhsm ?? !watchesSoftHsm;
  const expectsCalls = Boolean(softhsm || module || token?.length);
  if (watchesSoftHsm && !settings.module && settings.cluster !== false)
    settings.softhsm ??= await canRedirect();
  const logs = keepLogs === undefined ? undefined : directoryFor(keepLogs);
  return {
    ...plan,
    settings,
    keepLogs: logs,
    path,
    joins,
    isForSoftHsm,
    watchesLibrary,
    expectsCalls,
    isForClient: Boolean(cloudhsm),
  };
}

/** Whether the options say that the command makes PKCS #11 calls. */
export function isForPkcs11(plan: PreparedCommand, record: RunRecord | undefined): boolean {
  // a runbook needs the client only for cloudhsm-cli
  return plan.expectsCalls || (plan.isForClient && !record?.hasCreatedHsm);
}

async function canRedirect(): Promise<boolean> {
  try {
    await redirectVariables(findHome());
    return true;
  } catch (error) {
    if (!(error instanceof KeyspanError)) throw error;
    // the verdict would pass on the AWS requests alone
    if (CAN_WATCH) {
      const advice = 'If the command does not load SoftHSM2, add --no-softhsm.';
      const message = `The calls of programs that load SoftHSM2 would go unseen. ${error.message}`;
      throw new KeyspanError('KeyspanConfig', `${message}\n${advice}`);
    }
    note('Warning: programs that load SoftHSM2 will not be seen. Watching them needs Linux.');
    return false;
  }
}

/** Adds the `softhsm2-util` of an uninstalled copy to the PATH of this process and its children. */
function offerCachedUtil(): void {
  const cache = findCacheInUse();
  const path = readVariable('PATH');
  if (cache && path !== undefined) process.env['PATH'] = `${path}${delimiter}${cache.programs}`;
}

import { Option, type Command } from 'commander';
import { ServiceError } from '../../client/service-error.js';
import { rewordError } from '../../core/errors.js';
import { findHome } from '../../home/find-home.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { suggestOtherClusters } from '../../installation/other-clusters.js';

/** The `--cluster` option of commands that would otherwise use the default cluster. */
export class DefaultClusterOption extends Option {
  constructor(what = 'the cluster') {
    super('--cluster <id>', `${what}; if omitted, the default cluster`);
  }
}

/** Names the other clusters in the daemon's refusal, if the command fell back to the default. */
export async function explainDefaultCluster(error: unknown, command: Command): Promise<unknown> {
  if (!(error instanceof ServiceError) || !usesDefaultCluster(command)) return error;
  const { home } = command.optsWithGlobals<ClusterOptions>();
  const hint = await suggestOtherClusters(findHome(home), '--cluster');
  if (hint) rewordError(error, (message) => `${message.replace(/(?<![.?])$/, '.')} ${hint}`);
  return error;
}

/** An option that rules out `--cluster` means that the command is not about a cluster. */
function usesDefaultCluster(command: Command): boolean {
  const option = command.options.find((candidate) => candidate instanceof DefaultClusterOption);
  if (!option) return false;
  const { conflictsWith } = option as typeof option & { readonly conflictsWith: readonly string[] };
  const given = command.optsWithGlobals();
  return ['cluster', ...conflictsWith].every((name) => given[name] === undefined);
}

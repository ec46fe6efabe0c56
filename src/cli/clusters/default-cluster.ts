import type { Command } from 'commander';
import { ServiceError } from '../../client/service-error.js';
import { findHome } from '../../core/system/home.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { suggestOtherClusters } from '../../installation/other-clusters.js';

/** Names the other clusters in the daemon's refusal, if the command fell back to the default. */
export async function explainDefaultCluster(error: unknown, command: Command): Promise<unknown> {
  const { home, cluster } = command.optsWithGlobals<ClusterOptions>();
  const hasDefault = command.options.some(
    ({ long, description }) => long === '--cluster' && description.endsWith('the default cluster'),
  );
  if (!(error instanceof ServiceError) || !hasDefault || cluster !== undefined) return error;
  const hint = await suggestOtherClusters(findHome(home), '--cluster');
  if (hint) error.message = `${error.message.replace(/\.?$/, '.')} ${hint}`;
  return error;
}

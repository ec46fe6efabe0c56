import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { ClusterStatus } from '../../protocol/keyspan/operator.js';
import { callOperator } from '../../installation/operator-client.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, note, print, printJson, table } from '../../terminal/output.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { addHome } from '../../terminal/advised-home.js';

const EMPTY = `There are no clusters yet. Create one with:
  keyspan cluster create --initialize`;

const describeUse = (keyStoreName: string | undefined): string =>
  keyStoreName === undefined ? '' : `For the key store ${keyStoreName}.`;

export async function printClusters(options: SharedOptions): Promise<number> {
  const status = await callOperator(findHome(options.home), 'Status');
  const clusters = listClusters(status).map((cluster) => {
    const store = status.keyStores?.find((candidate) => candidate.cluster === cluster.id);
    const own = cluster === status.cluster;
    return { ...cluster, own, keyStore: store?.id, keyStoreName: store?.name };
  });
  const rows = clusters.map(({ id, state, region, account, hsms, own, nextStep, keyStoreName }) => [
    id,
    state,
    `${hsms.filter((hsm) => hsm.state === 'ACTIVE').length}/${hsms.length}`,
    region,
    account,
    own ? 'The default cluster, for KMS.' : (nextStep?.text ?? describeUse(keyStoreName)),
  ]);
  if (options.json) printJson(clusters);
  else if (rows.length === 0) note(addHome(EMPTY));
  else print(table(['CLUSTER', 'STATE', 'HSMS', 'REGION', 'ACCOUNT', 'NOTE'], rows));
  return EXIT.ok;
}

/** Prints the next steps on standard error, so that scripts read the same status as before. */
export function noteNextSteps(clusters: readonly ClusterStatus[]): void {
  for (const { id, nextStep } of clusters) {
    if (!nextStep) continue;
    const commands = nextStep.commands.map((command) => line`  ${addHome(command)}`);
    note(['', line`Next step for ${id}: ${addHome(nextStep.text)}`, ...commands].join('\n'));
  }
}

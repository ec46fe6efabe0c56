// A running daemon may work without some parts of its home, but the next one could not start.
import { join } from 'node:path';
import { isMissing } from '../../core/files/file-identity.js';
import { listTokens } from '../../core/files/token-folders.js';
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import type { ClusterStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import { warning, wrong, type Finding } from '../finding.js';

const RECOVERY =
  'Otherwise, only the keys in a backup can be recovered. Decrypt what you still can, and then ' +
  'run `keyspan down` and `keyspan up --recover`.';

function findMissingKey({ installationKey }: Home): Finding[] {
  const advice = 'Put it back before you stop the daemon, or all keys and backups are lost.';
  return isMissing(installationKey) ? [warning(line`${installationKey} is missing`, advice)] : [];
}

/** A folder that cannot be examined may still have its token. */
const lacksToken = (directory: string): Promise<boolean> =>
  listTokens(directory).then(
    (tokens) => tokens.length === 0,
    () => false,
  );

/** Whether the cluster still serves, although its keys are only in its HSMs' memory. */
async function servesWithoutTokens(home: Home, { state, hsms }: ClusterStatus): Promise<boolean> {
  if (state !== 'ACTIVE' || !hsms.some((hsm) => hsm.state === 'ACTIVE')) return false;
  const lacking = await Promise.all(hsms.map(({ id }) => lacksToken(join(home.hsms, id))));
  return lacking.every(Boolean);
}

async function findMissingTokens(home: Home, status: InstallationStatus): Promise<Finding[]> {
  const clusters = [status.cluster, ...status.clusters].flatMap((cluster) =>
    cluster?.hsms.length ? [cluster] : [],
  );
  // with several machines, this home has only some of the HSMs
  if (clusters.length === 0 || status.machine !== undefined) return [];
  if (isMissing(home.hsms)) {
    const advice = `It holds the HSMs' keys, so put it back. ${RECOVERY}`;
    return [wrong(line`${home.hsms} is missing`, advice)];
  }
  const findings: Finding[] = [];
  for (const cluster of clusters) {
    if (!(await servesWithoutTokens(home, cluster))) continue;
    const advice = `The tokens hold its keys, so put them back. ${RECOVERY}`;
    findings.push(wrong(line`no HSM of ${cluster.id} has a token in ${home.hsms}`, advice));
  }
  return findings;
}

export async function findMissingParts(home: Home, status: InstallationStatus): Promise<Finding[]> {
  if (status.ephemeral || status.homeChange || status.state === 'STARTING') return [];
  return [...findMissingKey(home), ...(await findMissingTokens(home, status))];
}

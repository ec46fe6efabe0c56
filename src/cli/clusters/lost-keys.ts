// `keyspan cluster recover-lost` and `discard-lost`.
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { formatOptions, sh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { isUsable } from '../../protocol/cloudhsm/usable-states.js';
import { nameBackup, type LostKey, type Recovery } from '../../protocol/keyspan/repair-actions.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { EXIT, note, printError, printResult } from '../../terminal/output.js';
import { adviseOnLost, nameLostKey, nameWithBackup } from './check-advice.js';

export async function recoverLost(
  options: ClusterOptions & { readonly backup?: string },
): Promise<number> {
  const { cluster, backup } = options;
  const home = findHome(options.home);
  const outcome = await callLongRunning(home, 'ClusterRecoverLost', { cluster, backup });
  const lines = describeRecovery(outcome, cluster);
  printResult(options, outcome, lines.join('\n') || 'Nothing is lost.');
  return outcome.lost.length > 0 ? EXIT.failed : EXIT.ok;
}

/**
 * For `keyspan up --recover`, whose standard output has the status.
 * @returns the exit code
 */
export async function recoverAllClusters(home: Home): Promise<number> {
  const clusters = listClusters(await callOperator(home, 'Status')).filter(
    ({ state, hsms }) => isUsable(state) && hsms.length > 0,
  );
  let code: number = EXIT.ok;
  for (const { id: cluster } of clusters) {
    try {
      const outcome = await callLongRunning(home, 'ClusterRecoverLost', { cluster });
      for (const text of describeRecovery(outcome, cluster)) note(text);
      if (outcome.lost.length > 0) code = EXIT.failed;
      else note(line`${cluster} has all its keys.`);
    } catch (error) {
      printError(error);
      code = EXIT.failed;
    }
  }
  return code;
}

function describeRecovery(outcome: Recovery, cluster: string | undefined): string[] {
  const { recovered, lost, unreadable, unasked } = outcome;
  const nameSource = ({ backup }: LostKey): string => (backup ? line`, from ${backup.id}` : '');
  const lines = [
    ...recovered.map((key) => `recovered ${nameLostKey(key)}${nameSource(key)}`),
    ...lost.map((key) => `still lost: ${nameWithBackup(key)}`),
    ...unreadable.map((id) => line`${id} is damaged, and was skipped.`),
  ];
  if (lost.length === 0) return lines;
  if (unasked.length === 0) return [...lines, ...adviseOnLost(lost, cluster)];
  return [...lines, line`Start ${unasked.join(' and ')}, which may have what is still lost.`];
}

export async function discardLost(options: ClusterOptions): Promise<number> {
  const params = { cluster: options.cluster };
  const home = findHome(options.home);
  const outcome = await callLongRunning(home, 'ClusterDiscardLost', params);
  const lines = outcome.discarded.map((key) => `discarded ${nameLostKey(key)}`);
  if (!options.json) {
    noteBackups(outcome.discarded);
    await noteKeptMaterial(options);
  }
  return printResult(options, outcome, lines.join('\n') || 'Nothing was discarded.');
}

/** A discarded key counts as deleted, so it can return only in another cluster. */
function noteBackups(discarded: readonly LostKey[]): void {
  const backups = new Map(discarded.flatMap(({ backup }) => (backup ? [[backup.id, backup]] : [])));
  for (const backup of backups.values()) {
    const restore = sh`keyspan cluster create --from-backup ${backup.id}`;
    note(line`${nameBackup(backup)} still has discarded keys. To use them elsewhere: ${restore}`);
  }
}

async function noteKeptMaterial({ home, cluster }: ClusterOptions): Promise<void> {
  const check = await callLongRunning(findHome(home), 'ClusterCheck', { cluster, repair: false });
  const kept = check.lostKeys?.filter(({ kind }) => kind === 'kms-material') ?? [];
  if (kept.length === 0) return;
  for (const key of kept) note(`kept ${nameWithBackup(key)}`);
  if (kept.some(({ backup }) => backup)) {
    note(`Bring it back with: ${sh`keyspan cluster recover-lost`}${formatOptions({ cluster })}`);
  } else {
    note('Lost material stays listed until its KMS key is deleted. Back up with --skip-lost.');
  }
}

// `keyspan cluster recover-lost` and `discard-lost`.
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { formatOptions, sh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { isUsable } from '../../protocol/cloudhsm/usable-states.js';
import type { KeyTrouble } from '../../protocol/keyspan/key-actions.js';
import {
  nameBackup,
  type HoldingBackup,
  type LostKey,
  type Recovery,
} from '../../protocol/keyspan/repair-actions.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { EXIT, note, printError, printResult } from '../../terminal/output.js';
import { formatTrouble } from '../kms/trouble-text.js';
import {
  adviseOnLost,
  adviseRestart,
  nameLostKey,
  nameWholeToken,
  nameWithBackup,
} from './check-advice.js';
import { addHome } from '../../terminal/advised-home.js';

const REPEAT_CHANGES =
  'The old PINs and attributes of the earlier versions are back. Repeat your later changes.';

export async function recoverLost(
  options: ClusterOptions & { readonly backup?: string; readonly earlierVersions?: boolean },
): Promise<number> {
  const { cluster, backup, earlierVersions } = options;
  const home = findHome(options.home);
  const params = { cluster, backup, earlierVersions };
  const outcome = await callLongRunning(home, 'ClusterRecoverLost', params);
  const troubles = await listLossesOfKms(home);
  const { lines, isComplete } = describeRecovery(outcome, troubles, cluster);
  if (outcome.recovered.some(({ earlierIn }) => earlierIn)) lines.push(REPEAT_CHANGES);
  printResult(options, outcome, lines.join('\n'));
  const others = new Set(troubles.flatMap((trouble) => trouble.cluster ?? []));
  for (const other of others) {
    if (other === outcome.cluster || options.json) continue;
    note(
      `${other} has lost keys too: ${addHome(sh`keyspan cluster recover-lost --cluster ${other}`)}`,
    );
  }
  return isComplete ? EXIT.ok : EXIT.failed;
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
  for (const { id: cluster, recovery } of clusters) {
    // the daemon has just said why it could not restore this cluster's HSMs
    if (recovery) {
      code = EXIT.failed;
      continue;
    }
    try {
      const outcome = await callLongRunning(home, 'ClusterRecoverLost', { cluster });
      const { lines, isComplete } = describeRecovery(outcome, await listLossesOfKms(home), cluster);
      for (const text of lines) note(text);
      if (!isComplete) code = EXIT.failed;
    } catch (error) {
      printError(error);
      code = EXIT.failed;
    }
  }
  return code;
}

async function listLossesOfKms(home: Home): Promise<KeyTrouble[]> {
  const { keyTroubles = [] } = await callOperator(home, 'Status');
  return keyTroubles.filter(({ cause }) => cause === 'material-lost');
}

/** @param cluster the option `--cluster`, for the commands in the advice */
function describeRecovery(
  outcome: Recovery,
  troubles: readonly KeyTrouble[],
  cluster: string | undefined,
): { lines: string[]; isComplete: boolean } {
  const { recovered, lost, unreadable, damagedHsms } = outcome;
  const done = [
    ...recovered.map((key) => `recovered ${nameLostKey(key)}${nameSource(key)}`),
    ...warnOfDeletions(recovered),
    ...unreadable.map((id) => line`${id} cannot be read, and was skipped.`),
  ];
  // the ledger does not miss the material that kmsuser has deleted
  const inStores = troubles.filter(
    (trouble) => trouble.cluster === outcome.cluster && trouble.keyStore !== undefined,
  );
  const left = [
    ...lost.map((key) => `still lost: ${nameWithBackup(key)}`),
    ...(outcome.plan && lost.length > 0 ? adviseOnLost(lost, cluster, outcome.plan) : []),
    ...damagedHsms.flatMap((hsm) => adviseRestart(hsm, cluster)),
    ...inStores.map(formatTrouble),
  ];
  if (left.length > 0) return { lines: [...done, ...left], isComplete: false };
  return { lines: [...done, line`${outcome.cluster} has all its keys.`], isComplete: true };
}

/** The operator may have given a key up before it was found. */
function warnOfDeletions(recovered: readonly LostKey[]): string[] {
  const arns = new Set(recovered.flatMap(({ pendingDeletion = [] }) => pendingDeletion));
  return [...arns].map((arn) => {
    const cancel = addHome(sh`keyspan key delete ${arn} --cancel`);
    return `A recovered key is still scheduled for deletion. To keep it: ${cancel}`;
  });
}

function nameSource({ backup, folder, earlierIn }: LostKey): string {
  if (folder) return line`, from ${folder}`;
  if (earlierIn) return line`, as it was in ${earlierIn.id}`;
  return backup ? line`, from ${backup.id}` : '';
}

export async function discardLost(
  options: ClusterOptions & { readonly keyVersion?: string },
): Promise<number> {
  const params = { cluster: options.cluster, keyVersion: options.keyVersion };
  const home = findHome(options.home);
  const outcome = await callLongRunning(home, 'ClusterDiscardLost', params);
  const tokens = outcome.discarded.filter(({ kind }) => kind === 'token');
  const lines = [
    ...outcome.discarded.map((key) => `discarded ${nameLostKey(key)}`),
    ...tokens.map((token) => `deleted ${nameWholeToken(token)}`),
  ];
  if (!options.json) {
    noteBackups(outcome.discarded);
    await noteKeptMaterial(options);
  }
  return printResult(options, outcome, lines.join('\n') || 'Nothing was discarded.');
}

/**
 * A discarded key counts as deleted, so it can return only in another cluster. That is no way back
 * for tokens, because applications see only those of one cluster.
 */
function noteBackups(discarded: readonly LostKey[]): void {
  for (const backup of listHolders(discarded.filter(({ token }) => !token))) {
    const restore = addHome(sh`keyspan cluster create --from-backup ${backup.id}`);
    note(line`${nameBackup(backup)} still has discarded keys. To use them elsewhere: ${restore}`);
  }
  for (const backup of listHolders(discarded.filter(({ token }) => token))) {
    const name = nameBackup(backup);
    note(line`${name} still has discarded tokens or objects, but they can no longer be recovered.`);
  }
}

function listHolders(keys: readonly LostKey[]): HoldingBackup[] {
  const holders = keys.flatMap(({ backup, earlierIn }) => backup ?? earlierIn ?? []);
  return [...new Map(holders.map((backup) => [backup.id, backup])).values()];
}

async function noteKeptMaterial({ home, cluster }: ClusterOptions): Promise<void> {
  const check = await callLongRunning(findHome(home), 'ClusterCheck', { cluster, repair: false });
  const kept = check.lostKeys?.filter(({ kind }) => kind === 'kms-material') ?? [];
  if (kept.length === 0 || !check.plan) return;
  for (const key of kept) note(`kept ${nameWithBackup(key)}`);
  if (check.plan.step === 'copy-keys') {
    const recover = addHome(sh`keyspan cluster recover-lost` + formatOptions({ cluster }));
    note(`Bring it back with: ${recover}`);
    return;
  }
  for (const text of adviseOnLost(kept, cluster, check.plan)) note(text);
  note('While material is lost, back up with --skip-lost.');
}

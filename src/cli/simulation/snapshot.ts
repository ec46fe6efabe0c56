import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { EXIT, print, printJson, printResult, note } from '../../terminal/output.js';
import { listRestoreWarnings } from '../../terminal/restore-warnings.js';

interface OneSnapshot extends SharedOptions {
  readonly id: string;
}

export function define(program: Command): void {
  const snapshot = program.add(
    'snapshot',
    "undo a test's changes to keys, policies, users and time",
  );
  snapshot
    .add('take', "save the current state and print the snapshot's id")
    .argument(
      '[name]',
      "a name to use as the snapshot's id; it can contain letters, digits, _, . and -",
    )
    .handle(takeSnapshot);
  snapshot
    .add('restore', 'restore the state that a snapshot saved, including deleted keys')
    .argument('<id>', "the snapshot's name, or its generated id (snapshot-…)")
    .handle(restoreSnapshot);
  snapshot
    .add('list', 'list the snapshots, which last until the daemon stops')
    .handle(listSnapshots);
  snapshot
    .add('delete', 'delete a snapshot and free its memory')
    .argument('<id>', "the snapshot's name, or its generated id (snapshot-…)")
    .handle(deleteSnapshot);
}

/** Takes a snapshot and prints only its id, so that a shell can capture it. */
async function takeSnapshot({
  name,
  ...options
}: SharedOptions & { readonly name?: string | undefined }): Promise<number> {
  const taken = await callLongRunning(findHome(options.home), 'SnapshotTake', { name });
  return printResult(options, taken, line`${taken.id}`);
}

async function listSnapshots(options: SharedOptions): Promise<number> {
  const { snapshots } = await callOperator(findHome(options.home), 'SnapshotList');
  if (options.json) printJson(snapshots);
  for (const { id, created } of options.json ? [] : snapshots) print(line`${id}  ${created}`);
  return EXIT.ok;
}

async function restoreSnapshot({ id, ...options }: OneSnapshot): Promise<number> {
  const restored = await callLongRunning(findHome(options.home), 'SnapshotRestore', { id });
  const code = printResult(options, restored, line`Restored ${id}.`);
  for (const { accessKeyId, principal } of options.json ? [] : (restored.revivedAccessKeys ?? [])) {
    note(line`Warning: the withdrawn access key ${accessKeyId} of ${principal} works again.`);
  }
  if (!options.json) for (const warning of listRestoreWarnings(restored)) note(warning);
  return code;
}

async function deleteSnapshot({ id, ...options }: OneSnapshot): Promise<number> {
  const deleted = await callOperator(findHome(options.home), 'SnapshotDelete', { id });
  return printResult(options, deleted, line`Deleted ${id}.`);
}

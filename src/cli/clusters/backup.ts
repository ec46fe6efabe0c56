import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { ServiceError } from '../../client/service-error.js';
import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { sh } from '../../core/text/shell-words.js';
import { findHome } from '../../home/find-home.js';
import { readChunks } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { describeChanges, type BackupStatus } from '../../protocol/keyspan/backup-actions.js';
import { callOperator, callLongRunning } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import { DaemonFile } from '../../installation/daemon-file.js';
import {
  findOutput,
  reachesStandardInput,
  reachesStandardOutput,
  requireDistinct,
} from '../../terminal/file-target.js';
import type { ClusterOptions, SharedOptions } from '../../terminal/global-options.js';
import { writeOutput } from '../../terminal/file-stream.js';
import { clusterOption } from '../shared-options.js';
import { checked } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson, table, printResult } from '../../terminal/output.js';
import { knownPassphrases, newPassphrase } from '../../terminal/passphrase.js';
import { nameLostKey } from './check-advice.js';
import { addHome } from '../../terminal/advised-home.js';

export interface FileOptions extends SharedOptions {
  /** file whose first line is the passphrase; without it, the command prompts */
  readonly passphraseFile?: string;
}

const KMS_WARNING =
  'The file alone cannot restore KMS keys, because their records are in the store. ' +
  'To keep them, save the whole home: see docs/guides/operate-clusters.md, ' +
  '"Save and restore a home".';

export function define(program: Command): void {
  const backup = program.add('backup', 'backups of clusters');
  backup.addHelpText('after', '\nTo restore one: keyspan cluster create --from-backup ID');
  const file = '--passphrase-file <file>';
  const fromFile = 'file whose first line is the passphrase; prompted for by default';
  backup.add('list', 'list the backups of all clusters').handle(listBackups);
  backup
    .add(
      'show',
      'show what a backup holds, and what was added or changed in the cluster after the backup',
    )
    .argument('<id>', "the backup's id (backup-…)")
    .handle(showBackup);
  backup
    .add('create', 'back up a cluster now (AWS has no such action)')
    .addOption(clusterOption())
    .option(
      '--skip-lost',
      'if keys are lost from all HSMs, list them and back up the rest, instead of failing',
    )
    .handle(createBackup);
  backup
    .add('export', 'write a backup to a file, encrypted with a passphrase')
    .argument('<id>', "the backup's id (backup-…)")
    .requiredOption('-o, --out <file>', 'output file; - is standard output')
    .option(file, fromFile)
    .handle(exportBackup);
  backup
    .add('import', 'add an exported backup to this installation')
    .argument('<file>', 'file written by `backup export`; - is standard input')
    .option('--region <region>', 'the region to import it into', checked(isRegion, 'a region'))
    .option(file, fromFile)
    .handle(importBackup);
}

async function listBackups(options: SharedOptions): Promise<number> {
  const { backups } = await callOperator(findHome(options.home), 'BackupList');
  if (options.json) {
    printJson(backups);
    return EXIT.ok;
  }
  const rows = backups.map(({ id, state, created, cluster, region }) => [
    id,
    state,
    created,
    cluster,
    region,
  ]);
  print(table(['BACKUP', 'STATE', 'CREATED', 'CLUSTER', 'REGION'], rows));
  return EXIT.ok;
}

async function showBackup(options: SharedOptions & { readonly id: string }): Promise<number> {
  const backup = await callLongRunning(findHome(options.home), 'BackupShow', { id: options.id });
  const { id, state, cluster, region, created, keys, users, gains, changes } = backup;
  const join = (names: readonly string[] | undefined): string =>
    names === undefined ? 'unknown' : names.toSorted().join(', ') || 'none';
  const since = gains
    ? [
        'Since then, the cluster has gained:',
        line`  users: ${join(gains.users)}`,
        `  keys: ${gains.keys.length}`,
        'A restore would also undo:',
        ...Object.entries(describeChanges(changes)).map(
          ([kind, items]) => line`  ${kind}: ${join(items)}`,
        ),
      ]
    : ['Its cluster is not in this installation, so nothing was compared.'];
  const text = [
    line`${id} is ${state} in ${region}. It was taken of ${cluster} at ${created}, and has:`,
    line`  users: ${join(users)}`,
    `  keys: ${keys}, including the cluster's own`,
    ...since,
  ];
  if (gains?.lost) {
    const check = addHome(sh`keyspan cluster check --cluster ${cluster}`);
    text.push(`The backup also lacks lost keys: ${gains.lost}. For the names, run: ${check}`);
  }
  if (changes?.unknownPasswords.length) {
    text.push(line`These users' passwords cannot be compared: ${join(changes.unknownPasswords)}.`);
  }
  return printResult(options, backup, text.join('\n'));
}

async function createBackup(
  options: ClusterOptions & { readonly skipLost?: boolean },
): Promise<number> {
  const params = { cluster: options.cluster, skipLost: options.skipLost };
  const backup = await callLongRunning(findHome(options.home), 'BackupCreate', params);
  const { lost = 0, lostKeys = [] } = backup;
  if (!options.json) {
    for (const key of lostKeys) note(`left out: ${nameLostKey(key)}`);
    if (lost > lostKeys.length) note(`left out: ${lost - lostKeys.length} more`);
  }
  const text = line`Created ${backup.id} of ${backup.cluster}; it is ${backup.state}.`;
  return printResult(options, backup, process.stdout.isTTY ? text : line`${backup.id}`);
}

async function exportBackup(
  options: FileOptions & { readonly id: string; readonly out: string },
): Promise<number> {
  const { id, out } = options;
  requireDistinct([out], [options.passphraseFile ?? '/dev/stdin']);
  const passphrase = await newPassphrase(options.passphraseFile);
  const home = findHome(options.home);
  const path = findExportPath(out);
  using file = new DaemonFile(out, path);
  const params = { id, path: file.path, passphrase };
  const backup = await file.during(callLongRunning(home, 'BackupExport', params));
  if (path === undefined) await writeOutput(readChunks(file.path), out);
  const access = 'Anyone with the passphrase can use its keys.';
  if (reachesStandardOutput(out)) {
    // after 2>&1, the warning would become part of the backup and damage it
    if (!reachesStandardOutput('/dev/stderr')) {
      note(line`${backup.id} was written to standard output. ${access} ${KMS_WARNING}`);
    }
    return EXIT.ok;
  }
  return printWithWarning(options, backup, line`${backup.id} was written to ${out}. ${access}`);
}

function printWithWarning(options: SharedOptions, backup: BackupStatus, text: string): number {
  return printResult(options, { ...backup, warning: KMS_WARNING }, `${text} ${KMS_WARNING}`);
}

/** The regular file that the daemon replaces; undefined for output that this process writes. */
function findExportPath(out: string): string | undefined {
  const target = findOutput(out, { isSecret: true });
  return target.kind === 'file' ? target.path : undefined;
}

async function importBackup(
  options: FileOptions & { readonly file: string; readonly region?: string },
): Promise<number> {
  const { file, region, passphraseFile } = options;
  if (file === '-') requireFreeStandardInput(passphraseFile);
  const passphrases = await knownPassphrases(passphraseFile);
  using input = file === '-' ? await copyStandardInput() : openBackupFile(file);
  const params = { path: input.path, region };
  const backup = await input.during(
    importWithPassphrases(findHome(options.home), params, passphrases),
  );
  const text = line`Imported ${backup.id} of ${backup.cluster}, created ${backup.created}.`;
  return printWithWarning(options, backup, text);
}

/** The daemon reports a missing file, with its own error code. */
const openBackupFile = (file: string): DaemonFile =>
  existsSync(file)
    ? DaemonFile.forInput(file, LIMITS.backup_file_max_bytes)
    : new DaemonFile(file, resolve(file));

const unusableInput = (problem: string): KeyspanError =>
  new KeyspanError('KeyspanUsage', `${problem} To import a file named -, write ./-`);

function requireFreeStandardInput(passphraseFile: string | undefined): void {
  if (process.stdin.isTTY) throw unusableInput('Standard input is a terminal. Pipe the backup in.');
  if (passphraseFile !== undefined && !reachesStandardInput(passphraseFile)) return;
  throw unusableInput(
    'Standard input cannot carry both the backup and its passphrase. ' +
      'Use --passphrase-file with another file.',
  );
}

/** Opening /dev/stdin instead would fail for a socket, which is what Node.js gives a child. */
async function copyStandardInput(): Promise<DaemonFile> {
  const max = LIMITS.backup_file_max_bytes;
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > max) throw unusableInput(`Standard input has more than ${max} bytes.`);
    chunks.push(chunk);
  }
  if (length === 0) throw unusableInput('Standard input is empty.');
  return DaemonFile.withContent('/dev/stdin', Buffer.concat(chunks));
}

/** Tries the passphrases in order. */
async function importWithPassphrases(
  home: Home,
  params: { readonly path: string; readonly region: string | undefined },
  passphrases: readonly string[],
): Promise<BackupStatus> {
  const [passphrase = '', ...others] = passphrases;
  try {
    return await callLongRunning(home, 'BackupImport', { ...params, passphrase });
  } catch (error) {
    const isSealed = error instanceof ServiceError && error.code === 'KeyspanBackupRefused';
    if (!isSealed || others.length === 0) throw error;
    return await importWithPassphrases(home, params, others);
  }
}

// The part of `keyspan up` that only `--recover` needs.
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { LIMITS } from '../../core/limits.js';
import { printable } from '../../core/text/printable-text.js';
import { isHome } from '../../home/home-contents.js';
import { listClusters } from '../../installation/cluster-selection.js';
import { DaemonFile } from '../../installation/daemon-file.js';
import { callLongRunning } from '../../installation/operator-client.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import type { ExportedBackup } from '../../protocol/keyspan/repair-actions.js';
import { note } from '../../terminal/output.js';
import { knownPassphrases } from '../../terminal/passphrase.js';
import { addHomeToMessage } from '../../terminal/advised-home.js';

export interface BackupFileOptions {
  readonly backupFile?: string;
  readonly passphraseFile?: string;
}

export interface OpenBackupFile extends Disposable {
  readonly request: ExportedBackup;
}

/** @throws KeyspanError KeyspanUsage, KeyspanRefused; FileError */
export async function openBackupFile(
  home: Home,
  { recover, backupFile, passphraseFile }: BackupFileOptions & { readonly recover?: boolean },
): Promise<OpenBackupFile> {
  if (backupFile === undefined) {
    throw new KeyspanError('KeyspanUsage', '--passphrase-file needs --backup-file.');
  }
  if (!recover) throw new KeyspanError('KeyspanUsage', '--backup-file needs --recover.');
  if (!isHome(home)) {
    const message =
      `${home.root} has no installation to recover, and a backup alone cannot restore KMS keys. ` +
      "Restore a copy of the home. For the HSM users' keys only, run `keyspan up`, and then " +
      '`keyspan backup import`.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  const passphrases = await knownPassphrases(passphraseFile);
  const file = DaemonFile.forInput(backupFile, LIMITS.backup_file_max_bytes);
  return {
    request: { path: file.path, passphrases },
    [Symbol.dispose]: () => file[Symbol.dispose](),
  };
}

/** Has a running daemon do what a start with `--recover` does. */
export async function recoverHsms(
  home: Home,
  status: InstallationStatus,
  backupFile: ExportedBackup | undefined,
): Promise<void> {
  const isAnyDown = listClusters(status).some(
    ({ hsms }) => hsms.length > 0 && hsms.every(({ state }) => state !== 'ACTIVE'),
  );
  if (!isAnyDown && !backupFile) return;
  const { messages } = await callLongRunning(home, 'ClusterRecoverHsms', { backupFile });
  for (const message of messages) note(printable(addHomeToMessage(message)));
}

// `--keep-logs`
import { accessSync, constants, copyFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { toFileError } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import { printError } from '../../terminal/output.js';

/**
 * Creates the log directory up front, so that no cluster is started in vain.
 * @throws KeyspanError KeyspanUsage
 */
export function directoryFor(path: string): string {
  try {
    mkdirSync(path, { recursive: true });
    accessSync(path, constants.W_OK | constants.X_OK);
    return resolve(path);
  } catch (cause) {
    const reason = toFileError(cause, path, 'written')?.reason ?? '';
    const message = line`The logs cannot be kept in ${path}: ${reason}`;
    throw new KeyspanError('KeyspanUsage', message, { cause });
  }
}

/** Copies the logs of the daemon and all HSMs, and the audit logs. */
export async function copyLogs(home: Home, directory: string): Promise<void> {
  const { logs, audit } = home;
  // the daemon answers once it has written its pending records, unless the command has stopped it
  await callOperator(home, 'AuditHead').catch(() => undefined);
  try {
    for (const folder of [logs, audit].filter((path) => existsSync(path))) {
      for (const name of readdirSync(folder))
        copyFileSync(join(folder, name), join(directory, name));
    }
  } catch (error) {
    // only report the error, and keep the command's exit code
    printError(error);
  }
}

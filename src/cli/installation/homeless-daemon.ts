// A daemon whose home was deleted, replaced or renamed still answers on the old path's sockets.
import { newHome, type Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import { hasDatabase } from '../../home/home-contents.js';
import { findDaemon } from '../../home/home-processes.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';

export type HomeReport = Pick<InstallationStatus, 'pid' | 'homeChange' | 'homeRenamedTo'>;

/** Whether the daemon no longer serves the folder at this path. */
export function isHomeless(home: Home, report: HomeReport): boolean {
  // under its new name, a renamed home still has its daemon
  const isNewName = report.homeChange === 'renamed' && findDaemon(home)?.pid === report.pid;
  return report.homeChange !== undefined && !isNewName;
}

/** Advises on an ephemeral installation whose home was renamed, which a restart cannot help. */
export function adviseOnRenamedEphemeral({ home, homeRenamedTo }: InstallationStatus): string {
  const down = sh`keyspan down --home ${homeRenamedTo ?? home}`;
  return (
    'It is ephemeral, so its keys end with its daemon. To keep them, give the folder its old ' +
    line`name again. To stop the daemon and lose them, run: ${down}`
  );
}

export function describeStop({ pid, homeChange, homeRenamedTo }: HomeReport): string {
  const name = homeRenamedTo === undefined ? '' : line` to ${homeRenamedTo}`;
  const keys = homeRenamedTo === undefined ? '' : ` ${describeKeys(newHome(homeRenamedTo))}`;
  const reason = `whose home had been ${homeChange}${name}`;
  return `Stopped the old daemon (process ${pid}), ${reason}.${keys}`;
}

/** Only a persistent installation has a database. */
const describeKeys = (renamed: Home): string =>
  hasDatabase(renamed) ? 'Its keys remain there.' : 'It was ephemeral, so its keys are gone.';

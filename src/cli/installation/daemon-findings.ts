// What `up`, `status` and `doctor` say about a daemon whose home, disk or program is in trouble.
import type { Home } from '../../core/home-paths.js';
import { readVersion } from '../../core/package-file.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import { adviseRestart } from '../../installation/daemon-version.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { warning, wrong, type Finding } from '../finding.js';
import { adviseOnRenamedEphemeral } from './homeless-daemon.js';

export const judgeDaemon = async (home: Home, status: InstallationStatus): Promise<Finding[]> => [
  ...judgeHome(status),
  ...judgeDisk(status),
  ...(await judgeProgram(home, status)),
];

export function withWarnings(
  status: InstallationStatus,
  findings: readonly Finding[],
): InstallationStatus {
  if (findings.length === 0) return status;
  const added = findings.map(({ what, advice }) => line`Warning: ${what}. ${advice ?? ''}`);
  return { ...status, warnings: [...(status.warnings ?? []), ...added] };
}

function judgeHome(status: InstallationStatus): Finding[] {
  const { home, homeChange, homeRenamedTo, machine } = status;
  if (homeChange === undefined) return [];
  if (homeChange === 'renamed') {
    const name = homeRenamedTo === undefined ? '' : line` to ${homeRenamedTo}`;
    const what = line`${home} was renamed${name}, so the daemon cannot use its HSMs' files`;
    if (status.ephemeral) return [warning(what, adviseOnRenamedEphemeral(status))];
    const restart = sh`keyspan restart --home ${homeRenamedTo ?? 'NEW_PATH'}`;
    return [warning(what, `Run: ${restart}`)];
  }
  const what = line`${home} was ${homeChange}, at least in part, so the daemon saves nothing`;
  const advice =
    'Keys that it has used recently may still work, and it may have their only copy. ' +
    (machine === undefined
      ? 'To end it, and start what is in the folder now, run: keyspan restart'
      : 'The records are safe in etcd. To end this daemon, run: keyspan down');
  return [wrong(what, advice)];
}

function judgeDisk({ home, diskError }: InstallationStatus): Finding[] {
  if (!diskError) return [];
  const what = line`the disk of ${home} refuses to undo a change, so the store fails`;
  return [wrong(what, 'Repair the disk, or free space on it. Keyspan then recovers by itself.')];
}

async function judgeProgram(home: Home, status: InstallationStatus): Promise<Finding[]> {
  const { version, programChange, homeChange } = status;
  const own = readVersion();
  if (version === own && programChange === undefined) return [];
  // the advice for the home includes a restart
  const advice = homeChange ? 'A restart repairs this too.' : await adviseRestart(home, status);
  const versions = line`the daemon has version ${version}, and this command ${own}`;
  if (programChange === 'missing') {
    const gone = "the daemon's program files are gone, so some of its services will fail";
    return [wrong(version === own ? gone : `${gone} (${versions})`, advice)];
  }
  if (version !== own) return [warning(`${versions}, so most commands refuse it`, advice)];
  return [warning("the daemon's program files have changed since it started", advice)];
}

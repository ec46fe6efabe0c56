import type { Home } from '../../core/home-paths.js';
import { readVersion } from '../../core/package-file.js';
import { findHome } from '../../home/find-home.js';
import { explainKilledDaemon } from '../../home/killed-daemon.js';
import { line } from '../../core/text/printable-text.js';
import { findService, suggestStart } from '../../home/service.js';
import { sh } from '../../core/text/shell-words.js';
import { findAnyStatus } from '../../installation/operator-client.js';
import { judgeClusterCertificates, judgeValidity } from '../clusters/certificate-findings.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { noteNextSteps } from '../clusters/cluster-list.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { refreshHealth } from '../../installation/proxy-health.js';
import { statusText } from '../status-text.js';
import { EXIT, note, print, printJson, printResult } from '../../terminal/output.js';
import { describeVersion } from '../version-text.js';
import { findMissingParts } from './missing-parts.js';
import { warnOfExpiringClients, warnOfReadableSecret } from './upkeep.js';
import { addHome } from '../../terminal/advised-home.js';
import { judgeDaemon, withWarnings } from './daemon-findings.js';

export function define(program: Command): void {
  program.add('status', 'show what is running; exit code 3 if nothing is').handle(status);
  program.add('version', 'print the version').handle((options: SharedOptions) => {
    const { fields, text } = describeVersion();
    return printResult(options, fields, text);
  });
}

function describeStopped(home: Home): string {
  const start = addHome(suggestStart(home));
  const stopped = line`Nothing is running on ${home.root}. Start it with: ${start}`;
  const service = findService(home);
  if (service === undefined) return stopped;
  return `${stopped}\nIf that fails, see why with: ${sh`journalctl --unit ${service}`}`;
}

async function addWarnings(home: Home, found: InstallationStatus): Promise<InstallationStatus> {
  // a daemon that is starting, or has lost its leader, would keep the status waiting
  const certificates =
    found.state === 'READY'
      ? [judgeClusterCertificates(home, found, judgeValidity), warnOfExpiringClients(home)]
      : [];
  const upkeep = await Promise.all([...certificates, warnOfReadableSecret(home)]);
  const missing = await findMissingParts(home, found);
  const findings = [...(await judgeDaemon(home, found)), ...missing, ...upkeep.flat()];
  return withWarnings(found, findings);
}

async function status(options: SharedOptions): Promise<number> {
  const home = findHome(options.home);
  const last = await findAnyStatus(home);
  if (!last) {
    if (options.json) printJson({ state: 'STOPPED' });
    else print(describeStopped(home));
    const cause = explainKilledDaemon(home);
    if (cause) note(cause);
    return EXIT.notRunning;
  }
  const fresh = last.version === readVersion() ? await refreshHealth(home, last) : last;
  const found = await addWarnings(home, fresh);
  if (options.json) printJson(found);
  else {
    print(statusText(found));
    noteNextSteps(found.clusters);
  }
  return EXIT.ok;
}

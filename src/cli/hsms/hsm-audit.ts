import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { hsmAuditPath } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { isHsmId } from '../../core/ids.js';
import { LogFiles } from '../../core/logs/log-files.js';
import { listHsmAuditPaths } from '../../core/logs/log-paths.js';
import { formatAuditEntry, readAuditLine, type HsmAuditEntry } from '../../protocol/hsm/audit.js';
import { OtherMachines } from '../audit/other-machines.js';
import type { ClusterOptions } from '../../terminal/global-options.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { resolveHsm } from '../../installation/cluster-selection.js';

/**
 * Prints an HSM's audit log, oldest entry first. It reads the files in the home, so it works
 * without a daemon, and for removed HSMs.
 */
export async function printHsmAudit(
  options: ClusterOptions & { readonly id: string },
): Promise<number> {
  const id = await resolveHsm(options, options.id);
  if (!isHsmId(id)) throw new KeyspanError('KeyspanUsage', `${id} is not an HSM id`);
  const home = findHome(options.home);
  const path = hsmAuditPath(home, id);
  const others = new OtherMachines(home);
  const chunk = existsSync(path) ? undefined : (await others.read(id)).find(({ text }) => text);
  if (chunk?.isCut) others.noteCut(chunk);
  const { entries, damaged } = await readAuditLog(path, chunk?.text);
  if (options.json) printJson(entries);
  else if (entries.length > 0) print(entries.map(formatAuditEntry).join('\n\n'));
  if (damaged === 0) return EXIT.ok;
  note(`keyspan: ${damaged} ${damaged === 1 ? 'line' : 'lines'} cannot be read`);
  return EXIT.failed;
}

interface Read {
  readonly entries: readonly HsmAuditEntry[];
  readonly damaged: number;
}

/**
 * @param remote the log, if it is on another machine
 * @throws KeyspanError KeyspanUsage when there is no such log
 */
async function readAuditLog(path: string, remote: string | undefined): Promise<Read> {
  await using log = await LogFiles.open(listHsmAuditPaths(path));
  if (!log.exists && remote === undefined) {
    throw new KeyspanError('KeyspanUsage', `there is no audit log ${path}`);
  }
  const lines = new Set(remote?.split('\n').slice(0, -1));
  for await (const line of log.readText(0, 'forward')) lines.add(line);
  const entries = [...lines].map(readAuditLine).filter((entry) => entry !== undefined);
  return { entries, damaged: lines.size - entries.length };
}

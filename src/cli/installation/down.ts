import { existsSync, lstatSync, readlinkSync } from 'node:fs';
import { dirname, parse, resolve } from 'node:path';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import {
  flushRemoval,
  listLinks,
  listUnrelatedEntries,
  isHome,
  removeHome,
} from '../../home/home-contents.js';
import { homeDirectory, isEphemeral, type Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { findService } from '../../home/service.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import type { Command } from '../command.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { confirm } from '../../terminal/prompt.js';
import { listOuterCommands } from '../../home/run-state/run-folder.js';
import { HomeLock, waitForRestart, waitForStart } from '../../home/home-lock.js';
import { stop, stopTimeoutMs, type StopOptions } from './daemon-stop.js';

/** how long a deletion lets a start go on, before it stops that start's daemon */
const START_PATIENCE_MS = 5_000;

export interface DownOptions extends StopOptions {
  readonly delete?: boolean;
  readonly yes?: boolean;
}

export function define(program: Command): void {
  program
    .add('down', 'stop the installation')
    .option('--delete', 'also delete the home directory, including every key')
    .asksFirst()
    .option(
      '--timeout <seconds>',
      'how long to wait for the installation to stop; 600 by default',
      integer(1, 3600),
    )
    .handle(down);
}

/**
 * Stops the installation. It succeeds even if nothing is running, so that scripts can always call
 * it for cleanup.
 */
async function down(options: DownOptions): Promise<number> {
  const home = findHome(options.home);
  // a script that starts and stops the default home has got the outer command's instead
  const outer = listOuterCommands().find((command) => command.home === home.root);
  if (outer) {
    const { leaveOuter } = await import('../../installation/nested-runs/nested-up.js');
    await leaveOuter(outer, { isDeleted: options.delete });
    note('The surrounding keyspan command will stop this installation.');
    if (options.json) printJson({ state: 'STOPPED' });
    return EXIT.ok;
  }
  if (options.delete) {
    checkDeletable(home);
    if (!options.yes && !(await confirm(`Delete ${home.root} with every key in it?`))) {
      note('Nothing was changed.');
      return EXIT.failed;
    }
  }
  const service = findService(home);
  const links = options.delete ? listLinks(home) : [];
  const isTemporary = isEphemeral(home);
  const { stopped, isDeleted, left } = await (options.delete ? stopAndDelete : stopOnly)(options);
  if (isDeleted && !isTemporary) flushRemoval(home);
  if (options.json) printJson({ state: 'STOPPED', ...(isDeleted && { deleted: true }) });
  else if (isDeleted) {
    const extent = links.length > 0 ? 'without what it had linked' : 'with all its keys';
    print(line`${stopped ? 'Stopped and deleted' : 'Deleted'} ${home.root}, ${extent}.`);
  } else print(line`${stopped ? 'Stopped' : 'Nothing was running on'} ${home.root}.`);
  for (const { path, target } of links)
    note(line`${path} was a link. ${target} was kept, because others may use it.`);
  if (service !== undefined) note(describeService(service, stopped));
  if (left.length > 0) note(line`It still contains other files: ${left.join(', ')}.`);
  return EXIT.ok;
}

interface DownResult {
  readonly stopped: boolean;
  readonly isDeleted: boolean;
  /** the names of the user's files in a home that was deleted */
  readonly left: readonly string[];
}

async function stopOnly(options: DownOptions): Promise<DownResult> {
  await waitForRestart(findHome(options.home), deadlineIn(stopTimeoutMs(options)));
  // a restart may have moved the sockets
  const outcome = await stop(findHome(options.home), options);
  return { stopped: outcome !== 'not running', isDeleted: false, left: [] };
}

/** Holds the home's lock from the stop to the end of the deletion, so no start comes between. */
async function stopAndDelete(options: DownOptions): Promise<DownResult> {
  const timeoutMs = stopTimeoutMs(options);
  // the lock would create the folder, and its parents
  if (!existsSync(findHome(options.home).root)) {
    const outcome = await stop(findHome(options.home), options);
    const result = { stopped: outcome !== 'not running', isDeleted: outcome === 'stopped' };
    if (!existsSync(findHome(options.home).root)) return { ...result, left: [] };
  }
  await endHungStart(options);
  using _lock = await HomeLock.take(findHome(options.home), 'deleting', { timeoutMs });
  // the previous holder may have moved the sockets
  const home = findHome(options.home);
  const outcome = await stop(home, options);
  const stopped = outcome !== 'not running';
  const isDeleted = outcome === 'stopped' || isHome(home);
  return { stopped, isDeleted, left: removeHome(home) };
}

/** A script that cleans up after a start that hangs must not wait for that start's time limit. */
async function endHungStart(options: DownOptions): Promise<void> {
  const patienceMs = Math.min(START_PATIENCE_MS, stopTimeoutMs(options) / 2);
  if (await waitForStart(findHome(options.home), deadlineIn(patienceMs))) return;
  await stop(findHome(options.home), options);
}

function describeService(service: string, hasStopped: boolean): string {
  // systemd may be waiting to start it again after a failure
  if (!hasStopped)
    return line`To keep systemd from starting it, run: ${sh`systemctl stop ${service}`}`;
  const disable = sh`systemctl disable ${service}`;
  return line`${service} stays stopped until the next boot. To keep it off, run: ${disable}`;
}

/**
 * Refuses to delete anything but a Keyspan home. The folder must contain Keyspan's files and must
 * not be a parent of the user's home directory.
 * @throws KeyspanError (KeyspanRefused)
 */
export function checkDeletable(home: Home): void {
  // `cp -a` of a link makes another link, which looks like a copy
  if (lstatSync(home.root, { throwIfNoEntry: false })?.isSymbolicLink()) {
    const target = resolve(dirname(home.root), readlinkSync(home.root));
    const message = line`${home.root} is a link to ${target}. To delete that, name it with --home.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const { root } = home;
  if (!existsSync(root)) return;
  const user = homeDirectory();
  const broad = root === parse(root).root || `${user ?? ''}/`.startsWith(`${root}/`);
  if (!broad && (isHome(home) || listUnrelatedEntries(home).length === 0)) return;
  throw new KeyspanError('KeyspanRefused', `${root} does not look like a Keyspan home`);
}

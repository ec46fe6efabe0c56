import { existsSync, writeFileSync } from 'node:fs';
import { KeyspanError, rewordError } from '../../../core/errors.js';
import { hasDatabase, isHome } from '../../../home/home-contents.js';
import type { Home } from '../../../core/home-paths.js';
import { findHome } from '../../../home/find-home.js';
import { findService } from '../../../home/service.js';
import { line } from '../../../core/text/printable-text.js';
import { sh } from '../../../core/text/shell-words.js';
import type { InstallationStatus, StartSettings } from '../../../protocol/keyspan/operator.js';
import type { TokenSpec } from '../../../protocol/keyspan/token-specs.js';
import { FLAGS_WITHOUT_RECOVERY, type DaemonOptions } from '../../../settings/flags.js';
import { describeStart } from '../../../settings/last-start.js';
import { ALL_SETTINGS } from '../../../settings/settings.js';
import type { Command } from '../../command.js';
import {
  openSeed,
  startDaemon,
  startTimeoutMs,
  startWithin,
} from '../../../installation/daemon-process.js';
import { DaemonFile } from '../../../installation/daemon-file.js';
import { requireOwnHome } from '../../../home/home-owner.js';
import {
  callAnyVersion,
  callOperator,
  findAnyStatus,
} from '../../../installation/operator-client.js';
import { checkRequirements } from '../../../installation/requirements.js';
import { createTokens } from '../../../installation/softhsm/create-tokens.js';
import { parseTokens, selectProfile } from '../../../installation/softhsm/token-option.js';
import { listTrialArguments } from './trial-arguments.js';
import { withStartOptions } from '../../start-options.js';
import { EXIT, getExitCode, note, printError } from '../../../terminal/output.js';
import { stop } from '../daemon-stop.js';
import { HomeLock } from '../../../home/home-lock.js';
import { addSeed, up, type UpOptions } from '../up.js';
import { listWanted } from '../../../installation/wanted-settings.js';
import { readFileSettings } from '../../../settings/read-settings.js';
import { findLastStart } from '../last-options.js';
import { inheritForRestart } from './restart-options.js';
import { requireChangeable } from '../unmet-settings.js';
import { addHome } from '../../../terminal/advised-home.js';
import { isHomeless } from '../homeless-daemon.js';

export function define(program: Command): void {
  const command = program
    .add('restart', 'restart the installation, with the same settings and any that you add')
    .option(
      '-d, --detach',
      'has no effect: a restarted installation always runs in the background',
    );
  const flags = FLAGS_WITHOUT_RECOVERY.filter(
    ({ name }) => name !== 'ephemeral' && name !== 'join',
  );
  withStartOptions(command, flags).handle(restart);
}

async function restart(flags: UpOptions): Promise<number> {
  const before = findHome(flags.home);
  refuseService(before);
  requireOwnHome(before);
  const timeoutMs = startTimeoutMs(flags);
  using heldLock = await HomeLock.take(before, 'restarting', { timeoutMs });
  const given = { ...addSeed(flags), heldLock, detach: true };
  // the previous holder may have moved the sockets
  const home = findHome(given.home);
  const status = await findAnyStatus(home);
  if (!status) return await startAgain(home, given);
  const replace = isHomeless(home, status) ? replaceHomelessDaemon : replaceDaemon;
  return await replace(home, status, given);
}

/** Starts whatever is in the folder now. The old daemon could not be brought back. */
async function replaceHomelessDaemon(
  home: Home,
  status: InstallationStatus,
  given: UpOptions,
): Promise<number> {
  const last = describeStart(status, await callAnyVersion(home, 'StartSettings'));
  const hsms = isHome(home) ? undefined : status.cluster?.hsms.length;
  // it reads its seed and tokens before it ends the old daemon
  return await up({ ...(hsms && { hsms }), ...(await inheritForRestart(home, last, given)) });
}

/** A daemon that this command started would run outside the service, and block it. */
function refuseService(home: Home): void {
  const service = findService(home);
  if (service === undefined) return;
  const command = sh`systemctl restart ${service}`;
  const message = line`systemd runs this installation. Put settings into ${home.config}, and run: `;
  throw new KeyspanError('KeyspanRefused', message + command);
}

/** Starts a daemon that has crashed or was stopped. */
async function startAgain(home: Home, given: UpOptions): Promise<number> {
  if (existsSync(home.ephemeralMark) && !hasDatabase(home)) {
    const message = 'The installation was ephemeral, so its keys are gone. Use `keyspan up`.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  const last = findLastStart(home);
  if (!last) {
    note('Nothing was running, and there are no earlier options to keep.');
    const isNew = !isHome(home);
    const code = await up(given);
    if (isNew && code === EXIT.ok) {
      const undo = sh`keyspan down --delete --home ${home.root}`;
      note(line`Created a new installation in ${home.root}, where there was none.`);
      note(line`If you meant another home, remove this one: ${undo}`);
    }
    return code;
  }
  note('Nothing was running. Starting it with the options of its last start.');
  if (last.options.pkcs11Profile === 'softhsm' && given.token === undefined) {
    note(addHome('PINs are not saved. For `keyspan env` to print one, add --token LABEL:PIN.'));
  }
  return await up(await inheritForRestart(home, last, given));
}

/**
 * Checks what it can before it stops the daemon. If the new start fails even so, it brings the
 * daemon back as it was.
 */
async function replaceDaemon(
  home: Home,
  status: InstallationStatus,
  given: UpOptions,
): Promise<number> {
  const previous = await callAnyVersion(home, 'StartSettings');
  requireRestartable(status, previous);
  const last = describeStart(status, previous);
  using seed = openSeed(given);
  const wanted = {
    ...(await inheritForRestart(home, last, given)),
    ...(seed && { seed: seed.path }),
  };
  const options = { ...wanted, ...(await selectProfile(parseTokens(given), home, wanted)) };
  const trial = checkStart(home, options, status);
  await (seed?.during(trial) ?? trial);
  const tokens = await findKnownTokens(home, status);

  if ('seed' in previous.flags && !seed) note('To apply the seed again, add --seed FILE.');
  await stop(home, given);
  const code = await up(options).catch((error: unknown) => {
    printError(error);
    return getExitCode(error);
  });
  if (code !== EXIT.ok) await startAsBefore(home, last.options, previous, given.heldLock);
  await nameTokenAgain(findHome(given.home), tokens);
  return code;
}

/** @throws KeyspanError KeyspanRefused */
function requireRestartable(status: InstallationStatus, { isDetached }: StartSettings): void {
  const refuse = (message: string): KeyspanError => new KeyspanError('KeyspanRefused', message);
  if (status.ephemeral)
    throw refuse(
      'The installation is ephemeral, like those of run and check: stopping it would delete it.',
    );
  if (!isDetached) {
    throw refuse(
      'The installation runs in the foreground of a terminal, a container or a service, ' +
        'which would end with it. Restart it there.',
    );
  }
  if (status.state === 'STARTING' || status.state === 'STOPPING') {
    throw refuse(`The installation is ${status.state}. Try again when it has finished.`);
  }
  if (status.machine && status.state === 'UNAVAILABLE') {
    throw refuse('This machine is UNAVAILABLE, and may not start again. See `keyspan status`.');
  }
}

/** Has a second daemon read the settings, the passphrase and the files, and then exit. */
async function checkStart(
  home: Home,
  options: UpOptions,
  status: InstallationStatus,
): Promise<void> {
  try {
    requireChangeable(listWanted(options, await readFileSettings(home)), status);
    await checkRequirements(home);
    const args = listTrialArguments(status);
    const { ready } = startDaemon(home, options, { detached: false, args });
    await startWithin(ready, startTimeoutMs(options));
  } catch (error) {
    throw rewordError(error, (message) => `${message} The installation was left running.`);
  }
}

/** `keyspan.yaml` may be what has changed, so the daemon gets a copy of its earlier values. */
async function startAsBefore(
  home: Home,
  kept: DaemonOptions,
  { file, variables }: StartSettings,
  lock: HomeLock | undefined,
): Promise<void> {
  using settings = new DaemonFile(home.config);
  writeFileSync(settings.path, JSON.stringify(file));
  // a new variable may be what has stopped the start
  for (const { variable = '', secret } of ALL_SETTINGS) if (!secret) delete process.env[variable];
  Object.assign(process.env, variables);
  const args = ['--settings', settings.path];
  const { child, ready } = startDaemon(home, kept, { detached: true, args, lock });
  child.unref();
  await startWithin(ready, startTimeoutMs({}));
  note('The installation is running again with its previous settings.');
}

/** The token and PIN that `keyspan env` prints, which a daemon has only in memory. */
async function findKnownTokens(home: Home, status: InstallationStatus): Promise<TokenSpec[]> {
  const { token } = status.tokens ? await callAnyVersion(home, 'TokenDefault') : {};
  return token?.pin ? [{ label: token.label, pin: token.pin }] : [];
}

/** Does nothing if the profile has changed, or the new start has named a token of its own. */
async function nameTokenAgain(home: Home, tokens: readonly TokenSpec[]): Promise<void> {
  if (tokens.length === 0) return;
  const { token } = await callOperator(home, 'TokenDefault');
  if (token?.pin === '') await createTokens(tokens, home);
}

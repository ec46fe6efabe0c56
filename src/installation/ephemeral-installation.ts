import type { ChildProcess } from 'node:child_process';
import { existsSync, readdirSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { removeRuntime } from '../core/files/runtime-folder.js';
import { newHome, type Home } from '../core/home-paths.js';
import { findHome } from '../home/find-home.js';
import { isHome, removeHome } from '../home/home-contents.js';
import { HomeLock } from '../home/home-lock.js';
import { findHolder } from '../home/lock-file.js';
import { LIMITS } from '../core/limits.js';
import { readIdentity, signalUnlessGone } from '../core/processes/process-identity.js';
import { removeWatchFolder } from '../core/pkcs11-libraries/softhsm-library.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { readVariables } from './client-variables.js';
import type { DaemonFile } from './daemon-file.js';
import {
  checkEphemeral,
  openSeed,
  startDaemon,
  startTimeoutMs,
  startWithin,
  stopDaemon,
  type StartOptions,
} from './daemon-process.js';
import {
  createProgramFolder,
  createTemporaryFolder,
  findAbandonedFolders,
} from '../home/temporary-folder.js';
import { addPostponedSeed, POSTPONE_SEED, type RunningInstallation } from './joining.js';
import { answersForSoftHsm, findGivenLibrary } from '../native-files/redirect-variables.js';
import { writeSettings, type ProjectOptions } from './project-settings.js';
import { checkRequirements } from './requirements.js';
import { createTokens } from './softhsm/create-tokens.js';
import { parseTokens, selectProfile } from './softhsm/token-option.js';
import { createWrapperFolder, wrapSofthsmUtil } from './softhsm/util-wrapper.js';
import { warnOfFipsMode } from './softhsm/fips-warning.js';
import { warnOnce } from '../terminal/warn-once.js';
import { findDaemon, findHsmProcess } from '../home/home-processes.js';

export interface EphemeralOptions extends StartOptions, ProjectOptions {
  /** @internal */
  readonly inheritance?: Inheritance;
  /**
   * requires waits unless a setting says otherwise. Unlike a flag, it gives way to a time scale
   * @internal
   */
  readonly waitsByDefault?: boolean;
}

/**
 * How an installation inside a check takes over keys, a seed and a role from the check's own.
 * @internal
 */
export interface Inheritance {
  /** the outer command's `--seed` and `--token` */
  readonly seed: string | undefined;
  readonly token: readonly string[] | undefined;
  beforeStart(home: Home): Promise<void>;
  /** @param hsms how many HSMs the new installation has asked for */
  afterStart(installation: RunningInstallation, hsms: number | undefined): Promise<void>;
}

/**
 * An installation owned by this process. It is stopped and deleted when it is disposed or when this
 * process exits, even by `kill -9`. Several can run concurrently.
 */
export class EphemeralInstallation implements AsyncDisposable {
  readonly home: Home;
  readonly #isTemporary: boolean;
  #child: ChildProcess | undefined;
  #lifeline: Socket | undefined;
  #stopping: Promise<void> | undefined;
  readonly #stopRequest = new AbortController();
  #lock: HomeLock | undefined;
  #wrapsUtil = false;
  #wrapperFolder: string | undefined;
  /** the library of `--module` */
  library: string | undefined;
  #isRedirecting = false;
  #hasTokens = false;
  #clientPrefix: string | undefined;

  private constructor(given: string | undefined) {
    this.#isTemporary = given === undefined;
    this.home = newHome(given ?? createTemporaryFolder());
  }

  /**
   * Prepares the home and checks the machine. Leaves nothing behind if it throws.
   * @param home by default a new folder in the temporary directory
   * @throws KeyspanError KeyspanConfig, KeyspanRefused, KeyspanUsage
   */
  static async prepare(home?: string): Promise<EphemeralInstallation> {
    if (home === undefined) removeAbandoned();
    const installation = new EphemeralInstallation(home);
    try {
      await checkUnused(installation.home);
      await checkRequirements(installation.home);
      return installation;
    } catch (error) {
      if (home === undefined) rmSync(installation.home.root, { recursive: true, force: true });
      throw error;
    }
  }

  /**
   * Starts it on a free port, unless one is given.
   * @param opened the seed, if the caller has opened it
   * @throws KeyspanError the daemon's; nothing but the logs is left after `stop`
   */
  async start(
    { projectSettings, inheritance, waitsByDefault, ...given }: EphemeralOptions,
    opened?: DaemonFile,
  ): Promise<InstallationStatus> {
    using own = opened ? undefined : openSeed(given);
    const seed = opened ?? own;
    const tokens = parseTokens(given);
    const options = {
      port: 0,
      ...given,
      ...(await selectProfile(tokens, this.home, given)),
      ...(seed && { seed: seed.path }),
      ephemeral: true,
    };
    using lock = await this.#takeLock(options);
    await inheritance?.beforeStart(this.home);
    using file = projectSettings && (await writeSettings(this.home, projectSettings));
    // a signal may have stopped it in the meantime
    if (this.#stopping) throw new KeyspanError('KeyspanNotRunning');
    const settings = {
      detached: true,
      lifeline: true,
      lock,
      args: [
        ...(file ? ['--settings', file.path] : []),
        ...(waitsByDefault ? ['--waits-by-default'] : []),
        ...(inheritance ? [POSTPONE_SEED] : []),
      ],
    };
    const { child, ready, lifeline } = startDaemon(this.home, options, settings);
    this.#child = child;
    this.#lifeline = lifeline;
    const status = await startWithin(seed?.during(ready) ?? ready, startTimeoutMs(options));
    if (status.settings?.['cloudhsm'] === true) this.#clientPrefix = createClientFolder();
    if (inheritance) {
      await inheritance.afterStart({ home: this.home, status }, given.hsms);
      const adding = addPostponedSeed({ home: this.home, status });
      await (seed?.during(adding) ?? adding);
    }
    await createTokens(tokens, this.home);
    warnOnce(warnOfFipsMode(status));
    this.#isRedirecting = answersForSoftHsm(status);
    this.library = findGivenLibrary(status);
    this.#hasTokens = tokens.length > 0;
    this.#wrapsUtil = status.tokens !== undefined && !this.#isRedirecting;
    // let this process exit even while the installation is running
    child.unref();
    lifeline?.unref();
    return status;
  }

  /** A temporary home needs no lock, because no other command knows it yet. */
  async #takeLock(options: StartOptions): Promise<HomeLock | undefined> {
    if (this.#isTemporary) return undefined;
    const limits = { timeoutMs: startTimeoutMs(options), signal: this.#stopRequest.signal };
    this.#lock = await HomeLock.take(this.home, 'starting', limits);
    return this.#lock;
  }

  /** whether programs that load SoftHSM2 get this installation */
  get isRedirecting(): boolean {
    return this.#isRedirecting;
  }

  /** whether it was started with `--token` */
  get hasTokens(): boolean {
    return this.#hasTokens;
  }

  /** The environment variables for the command of `keyspan run`. Call it only once. */
  async variables(): Promise<Readonly<Record<string, string>>> {
    const { variables } = await readVariables(this.home);
    if (!this.#wrapsUtil) return variables;
    this.#wrapperFolder = createWrapperFolder();
    return { ...variables, PATH: await wrapSofthsmUtil(this.home, this.#wrapperFolder) };
  }

  /** an empty folder for AWS's client, if `start` was asked for one */
  get clientPrefix(): string | undefined {
    return this.#clientPrefix;
  }

  /** Continues the daemon, which a command may have left paused. */
  wake(): void {
    this.#child?.kill('SIGCONT');
  }

  /** Stops the daemon and deletes the home. It is safe to call more than once. */
  async stop(): Promise<void> {
    await (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    this.#stopRequest.abort(new KeyspanError('KeyspanNotRunning'));
    const child = this.#child;
    child?.ref();
    this.#lifeline?.destroy();
    if (child) await stopDaemon(child, LIMITS.ephemeral_stop_timeout_ms);
    this.#lock?.[Symbol.dispose]();
    killHsms(this.home);
    this.#remove(child?.pid);
    for (const folder of [this.#clientPrefix, this.#wrapperFolder]) {
      if (folder) rmSync(folder, { recursive: true, force: true });
    }
  }

  /** Deletes the daemon's files, unless another daemon has taken over the home in the meantime. */
  #remove(pid: number | undefined): void {
    const mark = readIdentity(this.home.ephemeralMark);
    if (mark ? mark.pid !== pid : isHome(this.home)) return;
    // another command may have begun a start, of which there is no other trace yet
    if (!mark && !this.#isTemporary && findHolder(this.home)) return;
    removeHome(this.home);
    removeWatchFolder(this.home);
    removeRuntime(this.home);
    if (this.#isTemporary) rmSync(this.home.root, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

function createClientFolder(): string {
  const folder = createProgramFolder();
  const place = resolve(dirname(folder));
  // `prepare` has searched only the temporary directory
  if (place !== resolve(tmpdir())) removeAbandoned(place);
  return folder;
}

/**
 * Removes the leftovers of installations whose daemon was killed together with its owning process.
 */
function removeAbandoned(place?: string): void {
  try {
    for (const path of findAbandonedFolders(place)) {
      const home = findHome(path);
      killHsms(home);
      removeWatchFolder(home);
      removeRuntime(home);
      rmSync(path, { recursive: true, force: true });
    }
  } catch {
    // another process is removing it, or a later run will
  }
}

/** @throws KeyspanError KeyspanRefused if the home is persistent or a daemon is running in it */
async function checkUnused(home: Home): Promise<void> {
  await checkEphemeral(home);
  const found = findHome(home.root);
  if (!findDaemon(found)) return;
  const { root } = found;
  const message = `Another installation is running on ${root}. Choose another --home, or omit it.`;
  throw new KeyspanError('KeyspanRefused', message);
}

/** Kills the HSMs of a killed daemon, because paused ones would otherwise never exit. */
function killHsms({ hsms }: Home): void {
  if (!existsSync(hsms)) return;
  for (const name of readdirSync(hsms)) {
    const left = findHsmProcess(join(hsms, name));
    if (left) signalUnlessGone(left.pid, 'SIGKILL');
  }
}

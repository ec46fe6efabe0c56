import type { ChildProcess } from 'node:child_process';
import { existsSync, lstatSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { findHome, HSM_PID_FILE, newHome, ownUserId, type Home } from '../../core/system/home.js';
import { isHome, removeHome } from '../../core/system/home-contents.js';
import { LIMITS } from '../../core/limits.js';
import { findRunning, isRunning, readIdentity } from '../../core/system/process-identity.js';
import { FileError } from '../../core/text/input-file.js';
import type { InstallationStatus } from '../../protocol/keyspan/admin.js';
import { readVariables } from '../commands/env.js';
import {
  checkEphemeral,
  startDaemon,
  startTimeoutMs,
  startWithin,
  stopDaemon,
  withSeed,
  type StartOptions,
} from '../daemon-process.js';
import { checkRequirements } from '../requirements.js';

const PREFIX = 'keyspan-run-';
/** after this time, a home without the mark of a daemon belongs to nobody */
const ABANDONED_MS = 3_600_000;

/**
 * An installation that belongs to this process: it stops and is deleted when it is disposed, and
 * also when this process ends, even by `kill -9`. Several can run at once.
 */
export class EphemeralInstallation implements AsyncDisposable {
  readonly home: Home;
  readonly #isTemporary: boolean;
  #child: ChildProcess | undefined;
  #lifeline: Socket | undefined;
  #stopping: Promise<void> | undefined;

  private constructor(given: string | undefined) {
    this.#isTemporary = given === undefined;
    this.home = newHome(given ?? temporaryHome());
  }

  /**
   * Prepares the home, and checks the machine. Nothing is left if it throws.
   * @param home by default a new folder in the temporary directory
   * @throws KeyspanError KeyspanConfig, KeyspanRefused, KeyspanUsage
   */
  static async prepare(home?: string): Promise<EphemeralInstallation> {
    if (home === undefined) removeAbandoned();
    const installation = new EphemeralInstallation(home);
    try {
      await checkUnused(installation.home);
      checkRequirements(installation.home);
      return installation;
    } catch (error) {
      if (home === undefined) rmSync(installation.home.root, { recursive: true, force: true });
      throw error;
    }
  }

  /**
   * Starts it on a free port, unless one is given.
   * @throws KeyspanError the daemon's; nothing but the logs is left after `stop`
   */
  async start(given: StartOptions): Promise<InstallationStatus> {
    const options = withSeed({ port: 0, ...given, ephemeral: true });
    const settings = { detached: true, lifeline: true };
    const { child, ready, lifeline } = startDaemon(this.home, options, settings);
    this.#child = child;
    this.#lifeline = lifeline;
    const status = await startWithin(ready, startTimeoutMs(options));
    // this process may end while the installation runs
    child.unref();
    lifeline?.unref();
    return status;
  }

  /** The variables for its clients. */
  async variables(): Promise<Readonly<Record<string, string>>> {
    return (await readVariables(this.home)).variables;
  }

  /** Stops the daemon and deletes the home. It can be repeated. */
  async stop(): Promise<void> {
    await (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    const child = this.#child;
    child?.ref();
    this.#lifeline?.destroy();
    if (child) await stopDaemon(child, LIMITS.down_timeout_ms);
    endHsms(this.home);
    this.#remove(child?.pid);
  }

  /** Deletes what the daemon left, but no home that another daemon has taken meanwhile. */
  #remove(pid: number | undefined): void {
    const mark = readIdentity(this.home.ephemeralMark);
    if (mark ? mark.pid !== pid : isHome(this.home)) return;
    removeHome(this.home);
    rmSync(this.home.runtime, { recursive: true, force: true });
    if (this.#isTemporary) rmSync(this.home.root, { recursive: true, force: true });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }
}

/** Removes what is left of installations whose daemon was killed together with its owner. */
function removeAbandoned(): void {
  try {
    const names = readdirSync(tmpdir()).filter((name) => name.startsWith(PREFIX));
    for (const path of names.map((name) => join(tmpdir(), name)).filter(isAbandoned)) {
      const home = findHome(path);
      endHsms(home);
      for (const folder of [home.runtime, path]) rmSync(folder, { recursive: true, force: true });
    }
  } catch {
    // another process removes it, or the next one does
  }
}

/** A daemon marks its home at once, and removes the mark last. */
function isAbandoned(path: string): boolean {
  const status = lstatSync(path, { throwIfNoEntry: false });
  if (!status?.isDirectory() || status.uid !== ownUserId()) return false;
  const mark = readIdentity(findHome(path).ephemeralMark);
  return mark ? !isRunning(mark) : Date.now() - status.mtimeMs > ABANDONED_MS;
}

/** @throws FileError when the temporary directory cannot be used */
function temporaryHome(): string {
  const place = tmpdir();
  try {
    return mkdtempSync(join(place, PREFIX));
  } catch (error) {
    throw new FileError(place, 'written', (error as NodeJS.ErrnoException).code ?? '', error);
  }
}

/** @throws KeyspanError KeyspanRefused when the home is permanent, or a daemon runs there */
async function checkUnused(home: Home): Promise<void> {
  await checkEphemeral(home);
  const { daemonRecord, root } = findHome(home.root);
  if (!findRunning(daemonRecord)) return;
  const sentence = `Another installation is running on ${root}. Choose another --home, or none.`;
  throw new KeyspanError('KeyspanRefused', sentence);
}

/** Ends the HSMs of a killed daemon: those that are paused would stay for ever. */
function endHsms({ hsms }: Home): void {
  if (!existsSync(hsms)) return;
  for (const name of readdirSync(hsms)) {
    const left = findRunning(join(hsms, name, HSM_PID_FILE));
    if (left) process.kill(left.pid, 'SIGKILL');
  }
}

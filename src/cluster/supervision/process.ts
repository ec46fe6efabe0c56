import type { ChildProcess } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Readable } from 'node:stream';
import { monotonic } from '../../core/clock.js';
import { pause, type Deadline, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { MemoryKillWatch } from '../../core/processes/memory-kills.js';
import { isRunning } from '../../core/processes/process-identity.js';
import { HSM_PID_FILE } from '../../core/home-paths.js';
import { accept } from '../../protocol/schema.js';
import {
  HEARTBEAT_FD,
  failed,
  listening,
  STAGE_MARK,
  type Launch,
  type Launched,
  type Notice,
} from '../../protocol/hsm-launch.js';
import { takeProcess } from './process-pool.js';
import { HeartbeatMonitor, type Beat, type Environment } from './heartbeat-monitor.js';
import { countTokenFiles, ProgressWatch } from './progress-watch.js';
import { RegularChecks } from './regular-checks.js';
import { isStarved } from './hang-detection.js';
import {
  countReads,
  readCpuMs,
  readProcessState,
  ProcessObserver,
} from '../../core/processes/process-state.js';
import { isHomeInPlace } from '../../core/files/home-guard.js';
import { describeProcess, findHomeOfHsm, findHsmProcess } from '../../home/home-processes.js';

export interface ProcessEvents {
  /** the process is listening, or reported why it cannot start */
  readonly launched: (line: Launched) => void;
  /** @param how describes an unexpected exit; undefined after a normal one */
  readonly exited: (how?: string) => void;
  /** the process hangs, and other HSMs can take over */
  readonly silent: () => void;
  /** the process has hung too long and no other HSM can take over, so it must be restarted */
  readonly lost: () => void;
  /** a heartbeat arrived after a silence */
  readonly heard: () => void;
}

const KILL_TRIES_MAX = 500;
/** the heartbeat bytes that an HSM sends */
const BEATS: Readonly<Record<string, Beat>> = { a: 'turned', b: 'busy', c: 'beginning' };

const NO_PROGRESS = { at: -Infinity, cpuMs: 0 };

const running = new Set<HsmProcess>();

/** Has every HSM of this daemon open its socket again, in this directory. */
export function reopenHsmSockets(directory: string): void {
  for (const each of running) each.reopenSocket(directory);
}

export function tellHsmsOfLostHome(): void {
  for (const each of running) each.tellOfLostHome();
}

/** The daemon's view of an HSM's operating-system process. */
export class HsmProcess {
  readonly #child: ChildProcess;
  readonly #events: ProcessEvents;
  readonly #environment: Environment;
  readonly #exit: Promise<void>;
  readonly #checks: RegularChecks;
  readonly #memoryKills = new MemoryKillWatch();
  #wasKilledByDaemon = false;
  #launch: Launch;
  /** replaced whenever the main thread's event loop has run */
  #progressWatch = this.#watchProgress();
  /** the time of the last progress, and the CPU time that the process had used by then */
  #progress = NO_PROGRESS;
  #isWatchingHeartbeat = false;
  #heartbeats = new HeartbeatMonitor(monotonic());

  /** @param options.hasOther whether another HSM is in service and sending heartbeats */
  constructor(options: { launch: Launch; events: ProcessEvents; hasOther: () => boolean }) {
    const { launch, events, hasOther } = options;
    const observer = new ProcessObserver();
    const isWorking = (): boolean => this.isWorking;
    this.#environment = {
      get isWorking() {
        return isWorking();
      },
      get hasOther() {
        return hasOther();
      },
      processState: () => (this.pid === undefined ? undefined : observer.sample(this.pid)),
    };
    this.#launch = launch;
    this.#events = events;
    mkdirSync(launch.directory, { recursive: true, mode: 0o700 });
    this.#child = takeProcess();
    try {
      this.#writePidFile();
    } catch (error) {
      // without the pid file, the next daemon could not find a leftover process
      this.#child.once('error', () => undefined).kill('SIGKILL');
      throw error;
    }
    this.#exit = new Promise((resolve) => this.#child.once('exit', () => resolve()));
    this.#child.once('error', ({ message }) => this.#ended(message));
    this.#child.once('exit', (code, signal) => {
      this.#ended(this.wasKilledForMemory ? KILLED_FOR_MEMORY : describeExit(code, signal));
    });
    this.#listen();
    this.#child.stdin?.on('error', () => undefined);
    this.#send(launch);
    this.#checks = new RegularChecks({
      check: () => this.#check(),
      rest: () => this.#heartbeats.rest(),
      resume: () => this.#heartbeats.resume(monotonic()),
    });
    running.add(this);
  }

  /** The launch line, with the socket's current path. */
  get launch(): Launch {
    return this.#launch;
  }

  reopenSocket(directory: string): void {
    const socket = join(directory, basename(this.#launch.socket));
    this.#launch = { ...this.#launch, socket };
    this.#send({ socket });
  }

  tellOfLostHome(): void {
    this.#send({ isHomeLost: true });
  }

  #send(line: Launch | Notice): void {
    this.#child.stdin?.write(`${JSON.stringify(line)}\n`);
  }

  get pid(): number | undefined {
    return this.#child.exitCode === null && this.#child.signalCode === null
      ? this.#child.pid
      : undefined;
  }

  signal(name: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT'): void {
    if (this.pid === undefined) return;
    if (name === 'SIGKILL') this.#wasKilledByDaemon = true;
    this.#child.kill(name);
  }

  /**
   * Sends SIGTERM, then SIGKILL after the deadline. A process that is making progress or waiting
   * for a CPU gets more time, because a clean stop makes its next start faster.
   */
  async stop(deadline: Deadline): Promise<void> {
    this.signal('SIGTERM');
    const { hsm_stop_timeout_ms, hsm_stop_busy_max_ms } = LIMITS;
    const mayGoOn = (pid: number): boolean => {
      const due = Math.max(deadline, this.#progress.at + hsm_stop_timeout_ms);
      if (!hasPassed(due)) return true;
      const last = due + hsm_stop_busy_max_ms - hsm_stop_timeout_ms;
      return !hasPassed(last) && readProcessState(pid) === 'waiting';
    };
    while (this.pid !== undefined && mayGoOn(this.pid)) {
      await Promise.race([this.#exit, pause(20)]);
    }
    this.signal('SIGKILL');
    if (this.pid !== undefined) await this.#exit;
  }

  /** Whether the process sends heartbeats and could take over from another HSM. */
  get isHealthy(): boolean {
    return this.pid !== undefined && this.#heartbeats.isHealthy(monotonic());
  }

  /** Whether the process missed heartbeats, for any reason. Other HSMs are then preferred. */
  get isLate(): boolean {
    return this.#heartbeats.isLate;
  }

  /** Milliseconds since its last heartbeat. */
  get silentMs(): number {
    return this.#heartbeats.silentMs(monotonic());
  }

  /** Whether the process is slow to start because the machine is busy. */
  get isStarved(): boolean {
    const { pid } = this;
    if (pid === undefined) return false;
    const cpuMs = (readCpuMs(pid) ?? Infinity) - this.#progress.cpuMs;
    return isStarved({ processState: readProcessState(pid), cpuMs });
  }

  /** Milliseconds since it last made progress in a long piece of work; Infinity if it never has. */
  get stalledMs(): number {
    return monotonic() - this.#progress.at;
  }

  /** Whether it has recently made progress in a long piece of work. */
  get isWorking(): boolean {
    return this.stalledMs < LIMITS.hung_restart_ms;
  }

  #watchProgress(): ProgressWatch {
    const source = {
      countReads: () => this.pid && countReads(this.pid),
      countFiles: () => countTokenFiles(this.#launch.directory),
    };
    return new ProgressWatch(source, monotonic());
  }

  #noteProgress(): void {
    if (this.pid === undefined) return;
    this.#progress = { at: monotonic(), cpuMs: readCpuMs(this.pid) ?? 0 };
  }

  /** Starts monitoring heartbeats. */
  watchHeartbeat(): void {
    if (this.pid === undefined) return;
    this.#heartbeats = new HeartbeatMonitor(monotonic());
    this.#isWatchingHeartbeat = true;
    RegularChecks.resume();
  }

  #writePidFile(): void {
    const { pid } = this.#child;
    if (pid === undefined) return;
    const line = JSON.stringify(describeProcess(findHomeOfHsm(this.#launch.directory), pid));
    writeFileSync(join(this.#launch.directory, HSM_PID_FILE), line, { mode: 0o600 });
  }

  /** Whether the process ended on its own, as opposed to being stopped or killed. */
  get hasCrashed(): boolean {
    const { exitCode, signalCode } = this.#child;
    return signalCode === null ? exitCode !== null && exitCode > 1 : CRASHES.has(signalCode);
  }

  /** Whether it got a SIGKILL that the daemon did not send, while its cgroup lacked memory. */
  get wasKilledForMemory(): boolean {
    if (this.#child.signalCode !== 'SIGKILL' || this.#wasKilledByDaemon) return false;
    return this.#memoryKills.hasKilled;
  }

  #ended(how?: string): void {
    running.delete(this);
    this.#checks.end();
    try {
      if (isHomeInPlace()) rmSync(join(this.#launch.directory, HSM_PID_FILE), { force: true });
    } catch {
      // the directory may be read-only; a stale pid file is recognized by its start time
    }
    this.#events.exited(how);
  }

  #listen(): void {
    let text = '';
    const stdout = this.#child.stdout as Readable;
    stdout.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      if (!text.includes('\n')) return;
      const line = parseLine(text.slice(0, text.indexOf('\n')));
      text = '';
      if (!line) return;
      // the progress of the start excuses no later silence
      this.#progress = NO_PROGRESS;
      this.#events.launched(line);
    });
    const beats = this.#child.stdio[HEARTBEAT_FD] as Readable;
    beats.on('data', (marks: Buffer) => this.#beat(marks));
    beats.on('error', () => undefined);
  }

  #beat(marks: Buffer): void {
    this.#memoryKills.noteAlive(monotonic());
    const mark = String.fromCharCode(marks.at(-1) ?? 0);
    if (mark === STAGE_MARK) return this.#noteProgress();
    const beat = BEATS[mark] ?? 'turned';
    if (beat !== 'busy') {
      this.#progressWatch = this.#watchProgress();
      this.#checks.noteHeartbeat();
    }
    if (this.#heartbeats.beat(monotonic(), beat)) this.#events.heard();
  }

  /** @returns whether the process is well */
  #check(): boolean {
    if (this.#progressWatch.hasAdvanced(monotonic())) this.#noteProgress();
    if (!this.#isWatchingHeartbeat) return false;
    const verdict = this.#heartbeats.check(monotonic(), this.#environment);
    if (verdict === 'hung') this.#events.silent();
    if (verdict === 'lost') this.#events.lost();
    return this.#heartbeats.mayRest;
  }
}

const KILLED_FOR_MEMORY =
  'the kernel killed its process for lack of memory; raise the memory limit, or use fewer HSMs';

/** Describes an unexpected exit. */
function describeExit(code: number | null, signal: string | null): string | undefined {
  if (signal !== null) return `its process was killed by ${signal}`;
  return code === 0 ? undefined : `its process exited with code ${code}`;
}

const CRASHES: ReadonlySet<string> = new Set(['SIGSEGV', 'SIGBUS', 'SIGABRT', 'SIGFPE', 'SIGILL']);

function parseLine(text: string): Launched | undefined {
  try {
    const line: unknown = JSON.parse(text);
    return accept(listening, line) ?? accept(failed, line);
  } catch {
    return undefined;
  }
}

async function killUntilEnded(pid: number, alive: () => boolean): Promise<void> {
  for (let tries = 0; alive(); tries += 1) {
    if (tries === KILL_TRIES_MAX) {
      throw new KeyspanError(
        'HsmDeviceError',
        `process ${pid} uses the token and cannot be killed`,
      );
    }
    killQuietly(pid);
    await pause(10);
  }
}

function killQuietly(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // it has already exited
  }
}

/**
 * Kills any process that an earlier daemon left running on the token in `directory`, even a stopped
 * one, because only one process may use a token.
 * @returns whether there was such a process
 * @throws KeyspanError HsmDeviceError if it cannot be killed
 */
export async function killLeftover(directory: string): Promise<boolean> {
  const left = findHsmProcess(directory);
  const found = left !== undefined && left.pid > 1;
  if (found) await killUntilEnded(left.pid, () => isRunning(left));
  rmSync(join(directory, HSM_PID_FILE), { force: true });
  return found;
}

import type { ChildProcess } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { monotonic } from '../../core/clock.js';
import { pause, type Deadline, hasPassed } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { identify, isRunning, readIdentity } from '../../core/system/process-identity.js';
import { HSM_PID_FILE } from '../../core/system/home.js';
import { accept } from '../../protocol/form.js';
import { HEARTBEAT_FD, failed, listening, type Launch, type Launched } from './launch.js';
import { takeProcess } from './process-pool.js';
import { HeartbeatMonitor, type Beat, type Environment } from './heartbeat-monitor.js';
import { checkRegularly } from './regular-checks.js';
import { isStarved } from './silence.js';
import { cpuMsOf, processStateOf, ProcessObserver } from './process-state.js';

export interface ProcessEvents {
  /** the process listens, or reports why it cannot */
  readonly launched: (line: Launched) => void;
  /** @param how undefined after a normal exit */
  readonly exited: (how?: string) => void;
  /** it hangs, and other HSMs can replace it */
  readonly silent: () => void;
  /** it has hung for so long, without another HSM to replace it, that it must be restarted */
  readonly lost: () => void;
  /** a heartbeat after a silence */
  readonly heard: () => void;
}

const KILL_TRIES_MAX = 500;
/** the bytes that an HSM sends */
const BEATS: Readonly<Record<string, Beat>> = { a: 'turned', b: 'busy', c: 'beginning' };

/** The daemon's view of an HSM's operating-system process. */
export class HsmProcess {
  readonly #child: ChildProcess;
  readonly #directory: string;
  readonly #events: ProcessEvents;
  readonly #environment: Environment;
  readonly #exit: Promise<void>;
  #endWatch: (() => void) | undefined;
  #heartbeats = new HeartbeatMonitor(monotonic());

  /** @param options.hasOther whether another HSM serves and sends heartbeats */
  constructor(options: { launch: Launch; events: ProcessEvents; hasOther: () => boolean }) {
    const { launch, events, hasOther } = options;
    const observer = new ProcessObserver();
    this.#environment = {
      get hasOther() {
        return hasOther();
      },
      processState: () => (this.pid === undefined ? undefined : observer.stateOf(this.pid)),
    };
    this.#directory = launch.directory;
    this.#events = events;
    mkdirSync(launch.directory, { recursive: true, mode: 0o700 });
    this.#child = takeProcess();
    try {
      this.#remember();
    } catch (error) {
      // without the pid file, the next daemon could not find a leftover process
      this.#child.once('error', () => undefined).kill('SIGKILL');
      throw error;
    }
    this.#exit = new Promise((resolve) => this.#child.once('exit', () => resolve()));
    this.#child.once('error', ({ message }) => this.#ended(message));
    this.#child.once('exit', (code, signal) => this.#ended(endOf(code, signal)));
    this.#listen();
    const stdin = this.#child.stdin as Writable;
    stdin.on('error', () => undefined);
    stdin.write(`${JSON.stringify(launch)}\n`);
  }

  get pid(): number | undefined {
    return this.#child.exitCode === null && this.#child.signalCode === null
      ? this.#child.pid
      : undefined;
  }

  signal(name: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT'): void {
    if (this.pid !== undefined) this.#child.kill(name);
  }

  /**
   * Sends SIGTERM, then SIGKILL after the deadline. A process that waits for the processor gets
   * longer, because a clean stop makes its next start faster.
   */
  async stop(deadline: Deadline): Promise<void> {
    this.signal('SIGTERM');
    const last = deadline + LIMITS.hsm_stop_busy_max_ms - LIMITS.hsm_stop_timeout_ms;
    const isBusy = (): boolean =>
      !hasPassed(last) && this.pid !== undefined && processStateOf(this.pid) === 'waiting';
    while (this.pid !== undefined && (!hasPassed(deadline) || isBusy())) {
      await Promise.race([this.#exit, pause(20)]);
    }
    this.signal('SIGKILL');
    if (this.pid !== undefined) await this.#exit;
  }

  /** It sends heartbeats, and could replace another HSM. */
  get isHealthy(): boolean {
    return this.pid !== undefined && this.#heartbeats.isHealthy(monotonic());
  }

  /** It missed heartbeats, for any reason, so other HSMs are preferred. */
  get isLate(): boolean {
    return this.#heartbeats.isLate;
  }

  /** Milliseconds since its last heartbeat. */
  get silentMs(): number {
    return this.#heartbeats.silentMs(monotonic());
  }

  /** Its start is slow because the machine is busy. */
  get isStarved(): boolean {
    const { pid } = this;
    return (
      pid !== undefined && isStarved({ processState: processStateOf(pid), cpuMs: cpuMsOf(pid) })
    );
  }

  /** Starts monitoring heartbeats. */
  watchHeartbeat(): void {
    if (this.pid === undefined) return;
    this.#heartbeats = new HeartbeatMonitor(monotonic());
    this.#endWatch ??= checkRegularly(() => this.#checkHeartbeat());
  }

  #remember(): void {
    const { pid } = this.#child;
    if (pid === undefined) return;
    const line = JSON.stringify(identify(pid));
    writeFileSync(join(this.#directory, HSM_PID_FILE), line, { mode: 0o600 });
  }

  #ended(how?: string): void {
    this.#endWatch?.();
    try {
      rmSync(join(this.#directory, HSM_PID_FILE), { force: true });
    } catch {
      // the directory may be read-only; the start time shows that the pid file is stale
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
      if (line) this.#events.launched(line);
    });
    const beats = this.#child.stdio[HEARTBEAT_FD] as Readable;
    beats.on('data', (marks: Buffer) => this.#beat(marks));
    beats.on('error', () => undefined);
  }

  #beat(marks: Buffer): void {
    const mark = String.fromCharCode(marks.at(-1) ?? 0);
    if (this.#heartbeats.beat(monotonic(), BEATS[mark] ?? 'turned')) this.#events.heard();
  }

  #checkHeartbeat(): void {
    const verdict = this.#heartbeats.check(monotonic(), this.#environment);
    if (verdict === 'hung') this.#events.silent();
    if (verdict === 'lost') this.#events.lost();
  }
}

/** Describes an unexpected exit. */
function endOf(code: number | null, signal: string | null): string | undefined {
  if (signal !== null) return `its process was ended by ${signal}`;
  return code === 0 ? undefined : `its process ended with ${code}`;
}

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
    // it has already ended
  }
}

/**
 * Kills the process that an earlier daemon left on the token in `directory`, even if it is stopped,
 * because only one process may use a token.
 * @returns whether there was one
 * @throws KeyspanError HsmDeviceError when it cannot be killed
 */
export async function endLeftover(directory: string): Promise<boolean> {
  const file = join(directory, HSM_PID_FILE);
  const left = readIdentity(file);
  const found = left !== undefined && left.pid > 1 && isRunning(left);
  if (found) await killUntilEnded(left.pid, () => isRunning(left));
  rmSync(file, { force: true });
  return found;
}

import { once } from 'node:events';
import type { WatchedHsm } from '../../cluster/startup/hsm-host.js';
import { deadlineIn, pause, type Deadline } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import type { BootId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { Channel } from '../../cluster/supervision/channel.js';
import { backoffMs, type Intent } from '../../cluster/supervision/lifecycle.js';
import type { HsmSupervisor } from '../../cluster/supervision/supervisor.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import type { Roster } from '../records/roster.js';
import type { HsmAccess } from './hsm-access.js';
import type { ProcessStatus } from './hsm-processes.js';

export interface LinkOptions<Hsm extends WatchedHsm = WatchedHsm> {
  readonly hsm: Hsm;
  readonly access: HsmAccess;
  readonly roster: Roster;
  /** the leader's term, or 0 for a follower */
  readonly term: number;
  /** see `Channel` */
  readonly maySend?: () => boolean;
  /** the end of this machine's lease; without it, applications get no direct use of the HSM */
  readonly validUntil?: () => Deadline;
}

const RESTING: Readonly<Record<Exclude<Intent, 'run'>, HsmState>> = {
  stop: 'STOPPED',
  kill: 'KILLED',
  pause: 'PAUSED',
};

/** as many failures as make a start stop waiting for the HSM */
const UNREACHABLE_FAILURES = 3;

/**
 * Stands in for the supervisor of an HSM whose process `HsmProcesses` runs, on this machine or
 * another. It keeps a channel to the HSM open. An HSM that cannot be reached may well be running.
 */
export abstract class HsmLink<Hsm extends WatchedHsm = WatchedHsm> implements HsmSupervisor {
  protected readonly options: LinkOptions<Hsm>;
  readonly #closing = new AbortController();
  #intent: Intent;
  #process: ProcessStatus | undefined;
  #connected: Channel | undefined;
  #prepared: Channel | undefined;
  /** why the last attempts failed, and how many did */
  #failure: { readonly reason: string; readonly count: number } | undefined;
  #requested = 0;
  #direct: { readonly boot?: BootId | undefined; readonly count: number } = { count: 0 };
  /** how many of `requestCount` were direct calls */
  directCount = 0;
  #shown: HsmState | undefined;
  #isStarted = false;
  #wasUnreachable = false;

  constructor(options: LinkOptions<Hsm>) {
    this.options = options;
    this.#intent = options.hsm.intent;
  }

  /** the id of the HSM's machine, once it is known */
  abstract get machine(): string | undefined;

  /** Whether to connect to a process that is running. */
  protected abstract isWanted(): boolean;

  /** Runs before each attempt to connect. */
  protected abstract place(): Promise<void>;

  /** Makes a new channel ready for requests. */
  protected abstract prepare(channel: Channel, process: ProcessStatus): Promise<void>;

  /** the channel that `prepare` has finished with */
  protected get prepared(): Channel | undefined {
    return this.#prepared;
  }

  get channel(): Channel | undefined {
    return this.#prepared;
  }

  get intent(): Intent {
    return this.#intent;
  }

  get state(): HsmState {
    if (this.#intent !== 'run') return RESTING[this.#intent];
    if (this.channel) return 'ACTIVE';
    if (this.#process?.state === 'HUNG') return 'HUNG';
    if (this.#process?.state !== 'ACTIVE') return this.failures > 0 ? 'FAILED' : 'STARTING';
    return this.options.hsm.joined() ? 'CATCHING_UP' : 'JOINING';
  }

  get pid(): number | undefined {
    return this.#intent === 'run' || this.#intent === 'pause' ? this.#process?.pid : undefined;
  }

  get reason(): string | undefined {
    if (this.#intent !== 'run' || this.#prepared) return undefined;
    return this.#process?.reason ?? this.#failure?.reason;
  }

  get lacksProgram(): boolean {
    return this.state === 'FAILED' && this.#process?.lacksProgram === true;
  }

  get failures(): number {
    return this.#prepared ? 0 : (this.#failure?.count ?? 0) + (this.#process?.failures ?? 0);
  }

  get crashes(): number {
    return this.#process?.crashes ?? 0;
  }

  get restarts(): number {
    return this.#process?.restarts ?? 0;
  }

  get requestCount(): number {
    return this.#requested + (this.#connected?.requestCount ?? 0);
  }

  get isExpected(): boolean {
    const { machine } = this;
    if (this.#closing.signal.aborted || this.#intent !== 'run') return false;
    if (this.#prepared) return true;
    const isDown = machine !== undefined && !this.options.roster.presence(machine);
    return !isDown && this.failures === 0;
  }

  get host(): string | undefined {
    return this.options.roster.presence(this.machine ?? '')?.host;
  }

  get isLate(): boolean {
    const { machine } = this;
    return machine === undefined || this.options.access.isLate(machine);
  }

  get isHealthy(): boolean {
    return this.channel !== undefined && !this.isLate;
  }

  noteDirect(boot: BootId | undefined, count: number): void {
    const added = this.#direct.boot === boot ? count - this.#direct.count : count;
    this.#requested += added;
    this.directCount += added;
    this.#direct = { boot, count };
  }

  start(): void {
    if (!this.#isStarted) void this.#run();
    this.#isStarted = true;
  }

  /** The HSM's machine reads the intent from the store. */
  setIntent(intent: Intent): void {
    this.#intent = intent;
    this.#failure = undefined;
    if (intent !== 'run') this.disconnect();
    this.announce();
  }

  protected disconnect(): void {
    this.#connected?.close();
  }

  /** Reports the state if it has changed. */
  protected announce(): void {
    const { state } = this;
    if (state === this.#shown || this.#closing.signal.aborted) return;
    this.#shown = state;
    this.options.hsm.changed(state);
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      try {
        await this.#attempt();
      } catch (error) {
        const count = (this.#failure?.count ?? 0) + 1;
        this.#failure = { reason: (error as Error).message, count };
        this.options.hsm.log.debug({ err: error, hsm: this.options.hsm.id }, 'no HSM connection');
      }
      this.announce();
      const isIdle = this.#intent !== 'run' || this.#failure !== undefined;
      await pause(isIdle ? LIMITS.machine_retry_ms * 2 : LIMITS.hsm_recheck_ms, signal);
    }
  }

  async #attempt(): Promise<void> {
    await this.place();
    const { machine } = this;
    if (machine === undefined) return;
    const process = await this.#readStatus(machine);
    if (process?.state !== 'ACTIVE' || !this.#shouldConnect()) return;
    const channel = await this.#connect(machine).catch((error: unknown) => {
      // after any other error the process has probably just ended, which the next status shows
      if (!isKeyspanError(error, 'KeyspanDeadlineExceeded')) return;
      this.#failure = { reason: 'it does not answer', count: UNREACHABLE_FAILURES };
    });
    if (channel) await this.#use(channel, process);
  }

  #shouldConnect(): boolean {
    return this.#intent === 'run' && !this.#closing.signal.aborted && this.isWanted();
  }

  async #readStatus(machine: string): Promise<ProcessStatus | undefined> {
    const { access, hsm, roster } = this.options;
    try {
      this.#process = await access.status(machine, hsm.id);
      if (this.#wasUnreachable) this.#failure = undefined;
      this.#wasUnreachable = false;
    } catch {
      const problem = roster.presence(machine) ? 'cannot be reached' : 'is down';
      const reason = `machine ${roster.label(machine)} ${problem}`;
      this.#process = undefined;
      this.#failure = { reason, count: UNREACHABLE_FAILURES };
      this.#wasUnreachable = true;
    }
    return this.#process;
  }

  async #connect(machine: string): Promise<Channel> {
    const { access, hsm, term, maySend, validUntil } = this.options;
    const direct =
      validUntil && access.isHere(machine)
        ? { socket: access.getSocket(hsm.id), validUntil }
        : undefined;
    const stream = await access.connect(machine, { hsm: hsm.id, term });
    const deadline = deadlineIn(LIMITS.frame_hello_timeout_ms);
    return await Channel.connect({
      stream,
      term,
      maySend,
      direct,
      hsm: hsm.id,
      cluster: hsm.family,
      deadline,
    });
  }

  /** Prepares a channel and keeps it until it closes. */
  async #use(channel: Channel, process: ProcessStatus): Promise<void> {
    const { closed } = channel;
    this.#connected = channel;
    closed.addEventListener('abort', () => {
      this.#requested += channel.requestCount;
      this.#connected = this.#prepared = undefined;
      this.announce();
    });
    try {
      if (!this.#shouldConnect()) return;
      this.announce();
      await this.prepare(channel, process);
      if (closed.aborted) return;
      [this.#prepared, this.#failure] = [channel, undefined];
      this.announce();
      await once(closed, 'abort');
    } catch (error) {
      if (closed.aborted) return;
      channel.close();
      await pause(backoffMs(this.#failure?.count ?? 0), this.#closing.signal);
      throw error;
    } finally {
      channel.close();
    }
  }

  /** The process goes on running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    this.disconnect();
  }
}

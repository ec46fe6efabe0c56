import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { BootId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { describeTimeout } from '../../core/limits/timeouts.js';
import type { Logger } from '../../core/logs/log.js';
import type { HsmOperation } from '../../protocol/hsm/frames.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import { Channel } from './channel.js';
import { hasHsmProgram } from './hsm-program.js';
import {
  newLife,
  toHsmState,
  step,
  type Effect,
  type Intent,
  type Life,
  type LifeEvent,
  startTimeoutMs,
} from './lifecycle.js';
import type { Launch, Launched } from '../../protocol/hsm-launch.js';
import { HsmProcess, killLeftover } from './process.js';

export interface SupervisorOptions {
  readonly id: HsmId;
  readonly intent: Intent;
  readonly log: Logger;
  /** builds the launch line for each start */
  launch(): Promise<Launch>;
  /** stores the serial number of the process's token, before the token is used */
  tokenCreated(serial: string): Promise<void>;
  /** brings the HSM up to date, after which it goes into service */
  prepare(channel: Channel): Promise<void>;
  /** whether the HSM was ever a member */
  joined(): boolean;
  changed(state: HsmState): void;
  /** whether another HSM can take over from this one */
  hasOther(): boolean;
}

/** What a cluster knows of an HSM's supervisor, which may stand in for one on another machine. */
export interface HsmSupervisor extends Omit<Supervisor, 'id' | 'crash'> {
  /** the id of the HSM's machine, if there are several */
  readonly machine?: string | undefined;
  /** that machine's address, while it is up */
  readonly host?: string | undefined;
  /** whether the HSM is on another machine, in which case those on this one are preferred */
  readonly isFar?: boolean;
  /**
   * The channel, even if the HSM may have missed changes to users and key records. KMS can use it,
   * because it authorizes its requests from the store.
   */
  readonly laggingChannel?: Channel | undefined;
}

/** A silence of at least this length is shown to users. */
const SILENCE_SHOWN_MS = 1_000;

/** The daemon's own requests, which wait beyond their deadline for an HSM that makes progress. */
const MAINTENANCE: ReadonlySet<HsmOperation> = new Set<HsmOperation>([
  'backup',
  'backup-keys',
  'discard',
  'handover',
  'hide',
  'inventory',
  'store-seen',
  'token-check',
  'users-apply',
  'users-extract',
  'users-restore',
]);

/** Keeps an HSM's process in the state that the operator wants. */
export class Supervisor {
  readonly id: HsmId;
  readonly #options: SupervisorOptions;
  readonly #log: Logger;
  #life: Life;
  #process: HsmProcess | undefined;
  #channel: Channel | undefined;
  /** the number of process starts */
  #starts = 0;
  /** the number of requests sent over earlier channels */
  #requested = 0;
  #timer: NodeJS.Timeout | undefined;
  #shown: HsmState;
  /** identifies the current attempt, so that results of older ones are ignored */
  #attempt = 0;
  #disposed = false;
  /** why the last attempt to bring the HSM into service failed */
  #reason: string | undefined;
  /** the arguments of the last `noteDirect` call */
  #direct: { readonly boot?: BootId | undefined; readonly count: number } = { count: 0 };
  /** how many of `requestCount` were direct calls */
  directCount = 0;
  /** the number of the start that `#reason` refers to */
  #explained = 0;
  #crashes = 0;

  constructor(options: SupervisorOptions) {
    this.id = options.id;
    this.#options = options;
    this.#log = options.log.child({ hsm: options.id });
    this.#life = newLife(options.intent);
    this.#shown = this.state;
  }

  get state(): HsmState {
    return toHsmState(this.#life, this.#options.joined());
  }

  get intent(): Intent {
    return this.#life.intent;
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  /** The channel, if the HSM is in service. */
  get channel(): Channel | undefined {
    return this.#life.phase === 'active' ? this.#channel : undefined;
  }

  /** Whether the HSM missed heartbeats. It stays in service, but other HSMs are preferred. */
  get isLate(): boolean {
    return this.#process?.isLate === true;
  }

  /** Whether the HSM is in service and could take over from another one. */
  get isHealthy(): boolean {
    return this.#life.phase === 'active' && this.#process?.isHealthy === true;
  }

  /** Why the HSM is not in service although it should be. */
  get reason(): string | undefined {
    const { phase, failures, intent } = this.#life;
    if (intent !== 'run') return undefined;
    if (phase === 'active' || phase === 'hung') return this.#silence();
    return failures === 0 ? undefined : this.#reason;
  }

  /** Whether the HSM cannot start until the daemon is restarted, whatever its token's condition. */
  get lacksProgram(): boolean {
    return this.state === 'FAILED' && !hasHsmProgram();
  }

  #silence(): string | undefined {
    const silentMs = this.#process?.silentMs ?? 0;
    if (silentMs < SILENCE_SHOWN_MS) return undefined;
    return `no sign of life for ${Math.floor(silentMs / 1_000)} s`;
  }

  /** the number of restarts */
  get restarts(): number {
    return Math.max(0, this.#starts - 1);
  }

  /**
   * the number of operations on this HSM: the daemon's requests plus the direct calls from
   * `noteDirect`
   */
  get requestCount(): number {
    return this.#requested + (this.#channel?.requestCount ?? 0);
  }

  /**
   * Records how many direct calls, bypassing the daemon, the HSM's process has handled since it
   * started.
   */
  noteDirect(boot: BootId | undefined, count: number): void {
    const added = this.#direct.boot === boot ? count - this.#direct.count : count;
    this.#requested += added;
    this.directCount += added;
    this.#direct = { boot, count };
  }

  /** Whether the HSM should be running and has not failed since it was last in service. */
  get isExpected(): boolean {
    return !this.#disposed && this.#life.intent === 'run' && this.#life.failures === 0;
  }

  /** consecutive starts that failed to reach service */
  get failures(): number {
    return this.#life.failures;
  }

  /** how many of its processes have crashed; those that were killed do not count */
  get crashes(): number {
    return this.#crashes;
  }

  start(): void {
    if (this.#life.intent === 'run') this.#dispatch({ type: 'intent-changed', intent: 'run' });
  }

  setIntent(intent: Intent): void {
    this.#dispatch({ type: 'intent-changed', intent });
  }

  crash(): void {
    this.#dispatch({ type: 'crash-requested' });
  }

  /** Stops the process cleanly. The operator's intent does not change. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#disposed = true;
    clearTimeout(this.#timer);
    this.#isolate();
    // a stopped process cannot exit by itself
    if (this.#life.phase === 'hung' && !this.#process?.isWorking) this.#process?.signal('SIGKILL');
    await this.#process?.stop(deadlineIn(LIMITS.hsm_stop_timeout_ms));
  }

  #dispatch(event: LifeEvent): void {
    if (this.#disposed) return;
    const [life, effects] = step(this.#life, event);
    if (life.phase !== this.#life.phase) clearTimeout(this.#timer);
    this.#life = life;
    for (const effect of effects) this.#execute(effect);
    const { state } = this;
    if (state === this.#shown) return;
    this.#log.info({ event: event.type, from: this.#shown, to: state }, 'the HSM changed state');
    this.#shown = state;
    this.#options.changed(state);
  }

  #execute(effect: Effect): void {
    switch (effect.do) {
      case 'spawn':
        void this.#spawn();
        return;
      case 'kill':
        return this.#process?.signal('SIGKILL');
      case 'terminate':
        void this.#process?.stop(deadlineIn(LIMITS.hsm_stop_timeout_ms));
        return;
      case 'sigstop':
        return this.#process?.signal('SIGSTOP');
      case 'sigcont':
        this.#process?.signal('SIGCONT');
        return this.#process?.watchHeartbeat();
      case 'isolate':
        return this.#isolate();
      case 'prepare':
        void this.#prepare();
        return;
      case 'timer':
        clearTimeout(this.#timer);
        this.#timer = setTimeout(() => this.#timerFired(), effect.ms);
    }
  }

  /** How much longer a starting or silent process may live, counted from its last progress. */
  #remainingMs(): number {
    const { phase, intent } = this.#life;
    if (intent !== 'run' || this.#process?.pid === undefined) return 0;
    if (phase === 'starting') return startTimeoutMs(this.#life) - this.#process.stalledMs;
    return phase === 'hung' ? LIMITS.hung_restart_ms - this.#process.stalledMs : 0;
  }

  #timerFired(): void {
    const ms = this.#remainingMs();
    if (ms > 0) return this.#execute({ do: 'timer', ms });
    const isStarting = this.#life.phase === 'starting' && this.#life.intent === 'run';
    const isStarved = isStarting && this.#process?.isStarved === true;
    if (isStarting && !isStarved) {
      this.#log.warn(describeTimeout('the HSM did not start', startTimeoutMs(this.#life)));
    }
    this.#dispatch({ type: 'timer', isStarved });
  }

  #isolate(): void {
    this.#attempt += 1;
    const channel = this.#channel;
    // cleared before closing, so that it does not count as a lost channel
    this.#channel = undefined;
    this.#requested += channel?.requestCount ?? 0;
    channel?.close();
  }

  async #spawn(): Promise<void> {
    try {
      const launch = await this.#options.launch();
      if (await killLeftover(launch.directory)) {
        this.#log.warn('a leftover process of an earlier daemon was killed');
      }
      if (this.#disposed) return;
      const { phase, intent } = this.#life;
      // the operator has changed the intent
      if (phase !== 'starting' || intent !== 'run') return this.#dispatch({ type: 'exited' });
      const child = new HsmProcess({
        launch,
        hasOther: () => this.#options.hasOther(),
        events: {
          launched: (line) => void this.#launched(child, line),
          exited: (how) => this.#exited(how),
          silent: () => this.#dispatch({ type: 'silent' }),
          lost: () => this.#dispatch({ type: 'lost' }),
          heard: () => this.#dispatch({ type: 'heard' }),
        },
      });
      this.#process = child;
      this.#starts += 1;
    } catch (error) {
      // it has been removed meanwhile, and its secrets with it
      if (this.#disposed) return;
      this.#setReason(error instanceof Error ? error.message : 'unknown');
      this.#log.error({ err: error }, 'the HSM cannot be started');
      this.#dispatch({ type: 'exited' });
    }
  }

  #setReason(reason: string): void {
    this.#reason = reason;
    this.#explained = this.#starts;
  }

  /** @param how describes the exit; ignored if the process already reported a reason */
  #exited(how?: string): void {
    if (this.#process?.hasCrashed) this.#crashes += 1;
    // an HSM that was in service restarts at once, and then only the log has the reason
    if (this.#process?.wasKilledForMemory) this.#log.warn(`the HSM has exited: ${how}`);
    if (how !== undefined && this.#explained !== this.#starts) this.#setReason(how);
    this.#dispatch({ type: 'exited' });
  }

  async #launched(child: HsmProcess, line: Launched): Promise<void> {
    if ('failed' in line) {
      this.#setReason(line.message);
      this.#log.error(line, 'the HSM reports that it cannot start');
      return;
    }
    try {
      await this.#options.tokenCreated(line.serial);
      if (child.pid === undefined || child !== this.#process) return;
      child.watchHeartbeat();
      this.#dispatch({ type: 'listening' });
    } catch (error) {
      this.#log.error({ err: error }, "the serial number of the HSM's token could not be stored");
      child.signal('SIGKILL');
    }
  }

  async #prepare(): Promise<void> {
    this.#isolate();
    const attempt = this.#attempt;
    try {
      const channel = await this.#connect();
      if (attempt !== this.#attempt) return channel.close();
      this.#channel = channel;
      channel.closed.addEventListener('abort', () => {
        if (this.#channel === channel) this.#dispatch({ type: 'channel-lost' });
      });
      await this.#options.prepare(channel);
      if (attempt === this.#attempt) this.#dispatch({ type: 'prepared' });
    } catch (error) {
      if (attempt !== this.#attempt) return;
      // it was too busy to accept the connection
      if (!this.#channel && this.#process?.isWorking)
        return this.#dispatch({ type: 'channel-lost' });
      this.#setReason(error instanceof Error ? error.message : 'unknown');
      this.#log.warn({ err: error }, 'the HSM could not be brought into service');
      this.#dispatch({ type: 'prepare-failed' });
    }
  }

  async #connect(): Promise<Channel> {
    if (!this.#process) throw new KeyspanError('KeyspanConnection');
    const { hsm, cluster, socket: path } = this.#process.launch;
    const deadline = deadlineIn(LIMITS.frame_hello_timeout_ms);
    const traced = this.#log.isLevelEnabled('debug');
    const mayOverrun = (operation: HsmOperation): boolean =>
      this.#process?.isWorking === true &&
      (this.#life.phase === 'preparing' || MAINTENANCE.has(operation));
    return await Channel.connect({ path, hsm, cluster, deadline, traced, mayOverrun });
  }
}

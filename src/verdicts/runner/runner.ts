import { join } from 'node:path';
import { shortenArn } from '../../core/arn.js';
import type { Home } from '../../core/system/home.js';
import { findProcesses } from '../../core/system/marked-processes.js';
import { line } from '../../core/text/printable-text.js';
import { superviseChild, type ExitStatus } from '../../installation/child.js';
import type { DaemonFile } from '../../installation/daemon-file.js';
import { openSeed } from '../../installation/daemon-process.js';
import { EphemeralInstallation } from '../../installation/ephemeral-installation.js';
import { findOuterRole } from '../../installation/role-variables.js';
import { note } from '../../terminal/output.js';
import { runCommand, type CaptureOptions, type CommandRun } from './command-run.js';
import { rememberState } from './first-state.js';
import { copyLogs, directoryFor } from './kept-logs.js';
import { prepareLaunch, type Installation, type Launch } from './launch.js';
import { refuse, type RunPlan } from './plan.js';
import { prepareCommand, type PreparedCommand } from './prepared-command.js';
import { RunRecording, type Recorded, type RecordRequest } from './run-recording.js';
import { holdSignals, Interruption } from './signals.js';

/** A run on the terminal. It has a record or a loss only if it was recorded. */
export interface AttachedRun extends Partial<Pick<Recorded, 'record' | 'loss'>> {
  readonly ended: ExitStatus;
}

export type CapturedRun = CommandRun & Recorded;

interface Opened {
  readonly home: Home;
  readonly launch: Launch;
}

/** Runs a command on a temporary installation, once or several times. */
export class Runner implements AsyncDisposable {
  readonly plan: PreparedCommand;
  readonly #seed: DaemonFile | undefined;
  readonly #stopping = new AbortController();
  readonly #signals: Disposable;
  #installation: Installation | undefined;
  /** present while the installation can be used for another run */
  #reusable: (Opened & { readonly restore: () => Promise<boolean> }) | undefined;

  private constructor(plan: PreparedCommand) {
    this.plan = plan;
    // reading a pipe can block, so signals must still end this process
    this.#seed = openSeed(plan.settings);
    this.#signals = holdSignals((name) => this.#stopping.abort(new Interruption(name)));
  }

  /** @throws the errors of `prepareCommand` and `openSeed` */
  static async prepare(plan: RunPlan): Promise<Runner> {
    return new Runner(await prepareCommand(plan));
  }

  /** that of the latest run */
  get installation(): Installation | undefined {
    return this.#installation;
  }

  /** aborted by a signal. It stops captured runs, whose command has no terminal */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** @throws KeyspanError KeyspanUsage inside another check or drill */
  refuseNesting(): void {
    if (!this.plan.outer) return;
    refuse(
      'A check or drill cannot run inside another, which would then miss its calls. ' +
        'The same holds for permissions, and inside run --as. Use keyspan run instead.',
    );
  }

  /** Runs the command with this process's streams, and passes signals on to it. */
  async runAttached(request?: RecordRequest): Promise<AttachedRun> {
    const { home, launch } = await this.#open();
    const whole = this.#addRole(request);
    using recording = whole && new RunRecording(home);
    const variables = whole && (await recording?.start(whole));
    this.signal.throwIfAborted();
    const stdio = ['inherit', 'inherit', 'inherit'] as const;
    const ended = await superviseChild(() => launch({ stdio }, variables ?? {}));
    this.#installation?.wake();
    if (!recording) return { ended };
    const { record, loss } = await recording.finish();
    // a process can have two names: the kernel's has at most 15 characters
    const isNew = (name: string): boolean =>
      !record?.running.some((one) => one.slice(0, 15) === name);
    const left = [...findProcesses(recording.folder).values()].filter(isNew);
    const running = [...new Set([...(record?.running ?? []), ...left])];
    return { ended, loss, record: record && { ...record, running } };
  }

  /**
   * Runs the command from the installation's first state, and keeps its output.
   * @throws Interruption
   */
  async runCaptured(request: RecordRequest, options: CaptureOptions): Promise<CapturedRun> {
    const { home, launch } = await this.#reset();
    using recording = new RunRecording(home);
    const added = await recording.start(this.#addRole(request) ?? request);
    const launchRecorded: Launch = (how, variables) => launch(how, { ...variables, ...added });
    const run = await runCommand(launchRecorded, { ...options, signal: this.signal });
    this.#installation?.wake();
    const recorded = await recording.finish();
    if (recorded.record?.hasLastingChange) this.#reusable = undefined;
    return { ...run, ...recorded };
  }

  /**
   * Copies the installation's logs, if the plan says so.
   * @param name of a subfolder, for one of several runs
   * @returns the folder that has them
   */
  async keepLogs(name = ''): Promise<string | undefined> {
    const { keepLogs } = this.plan;
    if (keepLogs === undefined || !this.#installation) return undefined;
    const folder = directoryFor(join(keepLogs, name));
    await copyLogs(this.#installation.home, folder);
    return folder;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    using _signals = this.#signals;
    using _seed = this.#seed;
    await this.#installation?.[Symbol.asyncDispose]();
  }

  async #open(): Promise<Opened> {
    const { outer, home, settings } = this.plan;
    const installation = outer ?? (await EphemeralInstallation.prepare(home));
    this.#installation = installation;
    this.signal.throwIfAborted();
    const start = (): Promise<unknown> => installation.start(settings, this.#seed);
    return { home: installation.home, launch: await prepareLaunch(installation, this.plan, start) };
  }

  /** Restoring a snapshot takes a fraction of the time that a new installation needs. */
  async #reset(): Promise<Opened> {
    if (this.#reusable && (await this.#reusable.restore())) return this.#reusable;
    await this.#installation?.[Symbol.asyncDispose]();
    const opened = await this.#open();
    this.#reusable = { ...opened, restore: await rememberState(opened.home) };
    return opened;
  }

  /** Adds the role of `--as`, unless the surrounding command has already chosen one. */
  #addRole(request: RecordRequest | undefined): RecordRequest | undefined {
    const { as } = this.plan;
    if (as === undefined) return request;
    const outer = findOuterRole();
    if (!outer) return { ...request, role: { ...request?.role, principal: as } };
    const name = shortenArn(outer.arn);
    if (as !== outer.arn && as !== name && `user/${as}` !== name) {
      note(line`Warning: the surrounding keyspan command runs this as ${name}, and not as ${as}.`);
    }
    return request;
  }
}

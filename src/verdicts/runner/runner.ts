import { join } from 'node:path';
import { shortenArn } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { packageFile } from '../../core/package-file.js';
import type { Home } from '../../core/home-paths.js';
import { endProcesses, waitForProcesses } from '../../core/processes/marked-processes.js';
import { line } from '../../core/text/printable-text.js';
import { superviseChild, type ExitStatus } from '../../installation/child.js';
import type { DaemonFile } from '../../installation/daemon-file.js';
import { openSeed } from '../../installation/daemon-process.js';
import { EphemeralInstallation } from '../../installation/ephemeral-installation.js';
import { announceTests } from '../../home/run-state/chosen-tests.js';
import type { OuterCommand } from '../../home/run-state/run-folder.js';
import { JoinedInstallation } from '../../installation/joining.js';
import type { InnerKind } from '../../installation/nested-runs/nesting-rule.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import { findEvidence } from '../analysis/evidence.js';
import { note } from '../../terminal/output.js';
import { warnOnce } from '../../terminal/warn-once.js';
import { runCommand, type CaptureOptions, type CommandRun } from './command-run.js';
import { rememberState } from '../../installation/first-state.js';
import { copyLogs, directoryFor } from './kept-logs.js';
import { prepareLaunch, type Installation, type Launch } from './launch.js';
import type { RunPlan } from './plan.js';
import { prepareCommand, type PreparedCommand } from './prepared-command.js';
import { RunRecording, type Recorded, type RecordRequest } from './run-recording.js';
import { holdSignals, Interruption } from './signals.js';

/** A run on the terminal. It has a record or a loss only if it was recorded. */
export interface AttachedRun extends Partial<Pick<Recorded, 'record' | 'loss'>> {
  readonly ended: ExitStatus;
}

export type CapturedRun = CommandRun & Recorded;

interface RepeatOptions extends Pick<CaptureOptions, 'limitMs' | 'echoes'> {
  /** is asked at the time limit, and again each second for as long as it returns true */
  readonly isBusy?: ((records: readonly RunRecord[]) => boolean) | undefined;
  /** the only tests that a kit is to run */
  readonly tests?: readonly string[] | undefined;
  /** see `CaptureOptions` */
  readonly drive?: ((server: RunningServer) => Promise<void>) | undefined;
}

export interface RunningServer {
  /** aborted when it exits, or when this process is interrupted */
  readonly ended: AbortSignal;
  readonly peek: () => Promise<readonly RunRecord[]>;
}

interface Opened {
  readonly home: Home;
  readonly launch: Launch;
}

const CONTAINER_TOOLS = /\b(?:docker|podman|nerdctl)\b/;
const IN_CONTAINER =
  "A container gets neither Keyspan's variables nor its loopback address.\n" +
  `See "Wrapping containers" in ${packageFile('docs/guides/verdicts-without-wrapping.md')}`;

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
  static async prepare(plan: RunPlan, kind: InnerKind = 'separate'): Promise<Runner> {
    return new Runner(await prepareCommand(plan, kind));
  }

  /** that of the latest run */
  get installation(): Installation | undefined {
    return this.#installation;
  }

  /** aborted by a signal. It stops captured runs, whose command has no terminal */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /**
   * Runs the command with this process's streams, and passes signals on to it.
   * @param request without it, the command may leave processes running, as it could under `env`
   */
  async runAttached(request?: RecordRequest): Promise<AttachedRun> {
    const { home, launch } = await this.#open();
    const whole = this.#addRole(request);
    using recording = whole && new RunRecording(home);
    const variables = whole && (await recording?.start(whole, this.#setUp));
    this.signal.throwIfAborted();
    const stdio = ['inherit', 'inherit', 'inherit'] as const;
    const ended = await superviseChild(() => launch({ stdio }, variables ?? {}));
    this.#installation?.wake();
    if (!recording) return { ended };
    await recording.finishOthers();
    await recording.stopOthers({ isSparing: !request });
    const left = request ? await waitForProcesses(recording.folder, LIMITS.leftover_wait_ms) : [];
    const { record, loss } = await recording.finish();
    this.#adviseOnSilence(record);
    if (left.length > 0) await endProcesses(recording.folder);
    return { ended, loss, record: record && addRunning(record, left) };
  }

  /**
   * Runs the command from the installation's first state, and keeps its output.
   * @throws Interruption
   */
  async runCaptured(
    request: RecordRequest,
    { isBusy, drive, tests, ...options }: RepeatOptions,
  ): Promise<CapturedRun> {
    const { home, launch } = await this.#reset();
    using recording = new RunRecording(home);
    const added = {
      ...(await recording.start(this.#addRole(request) ?? request, this.#setUp)),
      ...(tests && announceTests(recording.folder, tests)),
    };
    let recorded: Recorded | undefined;
    const run = await runCommand((how, variables) => launch(how, { ...variables, ...added }), {
      ...options,
      signal: this.signal,
      mark: recording.folder,
      isBusy: isBusy && (async () => isBusy(await recording.peek())),
      drive: drive && ((ended) => drive({ ended, peek: () => recording.peek() })),
      beforeKill: async () => {
        this.#installation?.wake();
        await recording.finishOthers();
        await recording.stopOthers();
        // the calls that a server makes while it shuts down must not count
        if (drive) recorded = await recording.finish();
      },
    });
    recorded ??= await recording.finish();
    this.#adviseOnSilence(recorded.record);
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

  #adviseOnSilence(record: RunRecord | undefined): void {
    const isSilent = record && record.callCount === 0 && !findEvidence(record).hasRequests;
    if (isSilent && CONTAINER_TOOLS.test(this.plan.command.join(' '))) warnOnce(IN_CONTAINER);
  }

  /** what inner installations may inherit */
  get #setUp(): Pick<OuterCommand, 'seed' | 'tokens'> {
    const { token, inheritance } = this.plan.settings;
    const tokens = token === undefined ? inheritance?.token : [token].flat();
    return { seed: this.#seed?.path ?? inheritance?.seed, tokens };
  }

  async #open(): Promise<Opened> {
    const { joins, home, settings } = this.plan;
    const installation = joins
      ? new JoinedInstallation(joins)
      : await EphemeralInstallation.prepare(home);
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
    const { as, includeTestKey: includesKits } = this.plan;
    const withRole = { ...request, role: { ...request?.role, principal: as, includesKits } };
    if (as === undefined) return request?.role ? withRole : request;
    const { role: arn } = this.plan.outerCommands;
    if (arn === undefined) return withRole;
    const name = shortenArn(arn);
    if (as !== arn && as !== name && `user/${as}` !== name) {
      note(line`Warning: the surrounding keyspan command runs this as ${name}, and not as ${as}.`);
    }
    return request;
  }
}

/** A process can have two names: the kernel's has at most 15 characters. */
function addRunning(record: RunRecord, names: readonly string[]): RunRecord {
  const others = names.filter((name) => !record.running.some((one) => one.slice(0, 15) === name));
  return { ...record, running: [...new Set([...record.running, ...others])] };
}

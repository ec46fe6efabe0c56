import type { Home } from '../../core/system/home.js';
import type { PlannedFailure, RunObservation } from '../../protocol/keyspan/drill.js';
import { callLongRunning, callOperator } from '../../installation/operator-client.js';
import { explainLostDaemon, UNANSWERED } from './lost-daemon.js';
import { runCommand, type CommandRun, type Launch } from './command-run.js';
import { startRole, type RoleRequest } from '../../installation/role-variables.js';
import type { RoleObservation } from '../../protocol/keyspan/role-actions.js';

/** A running installation, and the way to start the command against it. */
export interface Venue extends AsyncDisposable {
  readonly home: Home;
  readonly launch: Launch;
  readonly isRedirecting: boolean;
  /** the library of `--module` */
  readonly library?: string | undefined;
  /** Continues a daemon that the command has left paused. */
  readonly wake: () => void;
}

export interface ObservedRun extends CommandRun, RunObservation {
  /** why the run shows nothing, if the daemon has failed during it */
  readonly loss?: string;
  readonly role?: RoleObservation | undefined;
}

const NOTHING: RunObservation = {
  calls: {},
  completed: {},
  jceCalls: [],
  hasContinued: false,
  later: [],
};

interface Opened {
  readonly venue: Venue;
  /** absent if none could be taken */
  readonly snapshot: string | undefined;
  readonly hsms: string;
}

/**
 * Gives each run of a drill an installation in its first state. Restoring a snapshot takes a
 * fraction of the time that a new installation needs, so that is only the fallback.
 */
export class Stage implements AsyncDisposable {
  readonly #open: () => Promise<Venue>;
  readonly #signal: AbortSignal;
  readonly #programs: readonly string[] | undefined;
  #opened: Opened | undefined;
  #venue: Venue | undefined;
  #previous: RunObservation | undefined;

  /** @param programs the only ones whose calls count and can fail */
  constructor(open: () => Promise<Venue>, signal: AbortSignal, programs?: readonly string[]) {
    this.#programs = programs;
    this.#open = open;
    this.#signal = signal;
  }

  /** that of the latest run */
  get venue(): Venue | undefined {
    return this.#venue;
  }

  /** @param as whom the command runs as, if not as the root */
  async run(
    failure: PlannedFailure | undefined,
    limitMs?: number,
    as?: RoleRequest,
  ): Promise<ObservedRun> {
    const { home, launch, wake } = await this.#prepare();
    const started = as && (await startRole(home, as));
    const launchAs: Launch = (options, variables) =>
      launch(options, { ...variables, ...started?.variables });
    await callOperator(home, 'DrillStart', { failure, programs: this.#programs });
    const run = await runCommand(launchAs, { limitMs, signal: this.#signal });
    wake();
    try {
      this.#previous = await callLongRunning(home, 'DrillFinish', {});
      const { unanswered } = await callOperator(home, 'Pkcs11Refusals');
      const role = await started?.finish();
      return { ...run, ...this.#previous, role, ...(unanswered && { loss: UNANSWERED }) };
    } catch (error) {
      return { ...run, ...NOTHING, loss: explainLostDaemon(error) };
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#venue?.[Symbol.asyncDispose]();
  }

  async #prepare(): Promise<Venue> {
    if (this.#opened && (await this.#restore(this.#opened))) return this.#opened.venue;
    await this[Symbol.asyncDispose]();
    this.#signal.throwIfAborted();
    const venue = (this.#venue = await this.#open());
    const taken = await callLongRunning(venue.home, 'SnapshotTake', {}).catch(() => undefined);
    this.#opened = { venue, snapshot: taken?.id, hsms: await describeHsms(venue.home) };
    return venue;
  }

  /** @returns whether the installation is in its first state again */
  async #restore({ venue: { home }, snapshot: id, hsms }: Opened): Promise<boolean> {
    if (id === undefined || this.#previous?.hasLastingChange) return false;
    try {
      if ((await describeHsms(home)) !== hsms) return false;
      await callOperator(home, 'FaultClear');
      await callLongRunning(home, 'SnapshotRestore', { id });
      return true;
    } catch {
      return false;
    }
  }
}

/** The command may have added, removed or stopped HSMs with `keyspan`. */
async function describeHsms(home: Home): Promise<string> {
  const { cluster, clusters } = await callOperator(home, 'Status');
  const hsms = [cluster, ...clusters].flatMap((one) => one?.hsms ?? []);
  return hsms.map(({ id, state }) => `${id} ${state}`).join();
}

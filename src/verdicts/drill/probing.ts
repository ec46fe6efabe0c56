// `drill --probe`: asks a server whether it works, instead of judging that by its calls.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { sumCounts, type Counts } from '../../core/counts.js';
import { deadlineIn, hasPassed, pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { signalUnlessGone } from '../../core/system/process-identity.js';
import { waitForExit } from '../../installation/child.js';
import type { DrillObservation, PlannedFailure } from '../../protocol/keyspan/drill.js';
import { OutputLog } from '../runner/output-log.js';
import type { RunningServer as Server } from '../runner/runner.js';
import type { DrillPlan } from './plan.js';

/** What the probes of one run have shown. */
export interface Probes {
  /** these two leave out the probes before the first one that passed */
  sent: number;
  failed: number;
  /** the end of the last failed probe's output */
  lastFailure?: string;
  ending: 'passed' | 'never ready' | 'not reached' | 'not recovered' | 'server exited';
  /** the calls until the first probe had passed */
  startUpCalls: Counts;
}

/** A probe that fails at once must not keep the server from starting or recovering. */
const RETRY_PAUSE_MS = 50;
/** A process that has left the probe's group may hold its pipes open. */
const LAST_OUTPUT_MS = 200;

/** @returns its output, if it has failed */
async function runProbe(command: string, limitMs: number, ended: AbortSignal) {
  const child = spawn('sh', ['-c', command], { detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  const [log, streams, closed] = [
    new OutputLog(),
    [child.stdout, child.stderr],
    new AbortController(),
  ];
  for (const stream of streams) stream.on('data', (chunk: Buffer) => log.add(chunk));
  child.once('close', () => closed.abort());
  const limit = AbortSignal.any([ended, AbortSignal.timeout(limitMs)]);
  const exit = waitForExit(child);
  const code = await once(child, 'exit', { signal: limit }).then(
    async () => (await exit).code,
    () => undefined,
  );
  if (child.pid !== undefined) signalUnlessGone(-child.pid, 'SIGKILL');
  await exit;
  await pause(LAST_OUTPUT_MS, closed.signal);
  for (const stream of streams) stream.destroy();
  if (code === 0) return undefined;
  const how = code === undefined ? `no end within ${limitMs / 1_000} s` : `exit code ${code}`;
  return `${log.end.trimEnd()}\n(${how})`.trimStart();
}

/** Probes one run of the server, one request after another. */
export class Prober {
  readonly result: Probes = { sent: 0, failed: 0, ending: 'never ready', startUpCalls: {} };
  readonly #plan: DrillPlan;
  readonly #failure: PlannedFailure | undefined;

  /** @param failure undefined for the normal run, in which every probe must pass */
  constructor(plan: DrillPlan, failure: PlannedFailure | undefined) {
    this.#plan = plan;
    this.#failure = failure;
  }

  async drive(server: Server): Promise<void> {
    const ending = await this.#probeThrough(server);
    this.result.ending = server.ended.aborted ? 'server exited' : ending;
  }

  get #needed(): number {
    return this.#plan.probes ?? LIMITS.drill_probes;
  }

  async #probeThrough(server: Server): Promise<Probes['ending']> {
    const { timeout = LIMITS.drill_ready_s, recoverWithin = LIMITS.drill_recovery_s } = this.#plan;
    const failure = this.#failure;
    // a failure at the first use of a key may strike while the server starts
    const deadline = deadlineIn(timeout * 1_000 + (failure?.ms ?? 0));
    while (!(await this.#probe(server)))
      if (server.ended.aborted || hasPassed(deadline)) return 'never ready';
    const startUpCalls = sumCounts((await observe(server)).map(({ calls }) => calls));
    Object.assign(this.result, { sent: 0, failed: 0, lastFailure: undefined, startUpCalls });
    if (!failure) return await this.#awaitStreak(server, 0);
    if (!(await this.#awaitEnd(server, failure))) return 'not reached';
    return await this.#awaitStreak(server, recoverWithin * 1_000);
  }

  /** @returns false if the failure never strikes, although it has had as many probes as usual */
  async #awaitEnd(server: Server, { ms = 0 }: PlannedFailure): Promise<boolean> {
    while (!server.ended.aborted) {
      const { firedAtMs, unansweredRequest = 'waiting' } =
        (await observe(server)).find(({ fired }) => fired) ?? {};
      if (firedAtMs === undefined && this.result.sent >= this.#needed) return false;
      if (Date.now() >= (firedAtMs ?? Infinity) + ms || unansweredRequest !== 'waiting')
        return true;
      await this.#probe(server);
    }
    return true;
  }

  /** Only the start of the streak has a time limit, so a slow machine fails no correct server. */
  async #awaitStreak(server: Server, limitMs: number): Promise<Probes['ending']> {
    const deadline = deadlineIn(limitMs);
    for (let streak = 0; streak < this.#needed;) {
      if (await this.#probe(server)) streak += 1;
      else if (server.ended.aborted || hasPassed(deadline)) return 'not recovered';
      else streak = 0;
    }
    return 'passed';
  }

  async #probe({ ended }: Server): Promise<boolean> {
    const { probe = '', probeTimeout = LIMITS.drill_probe_s } = this.#plan;
    const output = await runProbe(probe, probeTimeout * 1_000, ended);
    this.result.sent += 1;
    if (output === undefined) return true;
    this.result.failed += 1;
    if (!ended.aborted) this.result.lastFailure = output;
    await pause(RETRY_PAUSE_MS, ended);
    return false;
  }
}

const observe = async ({ peek }: Server): Promise<DrillObservation[]> =>
  (await peek()).flatMap(({ drill }) => drill ?? []);

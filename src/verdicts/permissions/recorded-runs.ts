import type { Home } from '../../core/system/home.js';
import { assert } from '../../core/assert.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { Stage, type Venue } from '../runner/stage.js';
import type { Recording, RoleObservation } from '../../protocol/keyspan/role-actions.js';
import { describeAwsRefusals } from '../runner/aws-refusals.js';
import { explainIdleRole, warnOfOtherCallers } from '../runner/role-report.js';
import { note } from '../../terminal/output.js';
import { printClosingLine } from '../../reports/closing-line.js';

export interface RunsOptions {
  /** the role or user of `--as` */
  readonly as: string | undefined;
  readonly open: () => Promise<Venue>;
  /** is told about each failed run, while its installation exists */
  readonly keepLogs: (home: Home, name: string) => Promise<unknown>;
  readonly signal: AbortSignal;
}

export interface RecordedRun extends Recording, Pick<RoleObservation, 'arn'> {
  /** the command's exit code, or 1 if it succeeded without any request as the role */
  readonly code: number;
  /** explains the requests that were refused */
  readonly refusals: readonly string[];
  /** lists the requests that were made with other credentials, and so not recorded for the role */
  readonly warnings: readonly string[];
}

const TRUNCATED =
  `The command used more than ${LIMITS.recorded_permissions_max} combinations of an action and ` +
  'a resource, which is more than Keyspan records. Run fewer tests at a time.';

/** Runs a command several times from the same state, and records its permissions each time. */
export class RecordedRuns implements AsyncDisposable {
  readonly #options: RunsOptions;
  readonly #stage: Stage;
  #count = 0;

  constructor(options: RunsOptions) {
    this.#options = options;
    this.#stage = new Stage(async () => withOutput(await options.open()), options.signal);
  }

  /** @param policy what the role may do in addition to its own policies */
  async run({
    purpose,
    policy,
  }: {
    purpose: string;
    policy?: string | undefined;
  }): Promise<RecordedRun> {
    const { as: principal, keepLogs } = this.#options;
    this.#count += 1;
    note(`Run ${this.#count}, ${purpose}:`);
    const run = await this.#stage.run(undefined, undefined, { principal, policy, record: true });
    const { role, loss } = run;
    const home = this.#stage.venue?.home;
    if (home && (run.code !== 0 || loss)) await keepLogs(home, `run-${this.#count}`);
    if (loss) throw new KeyspanError('KeyspanRefused', `The run shows nothing, because ${loss}.`);
    assert(home && role?.recording, 'a finished run has a recording');
    if (role.recording.isTruncated) throw new KeyspanError('KeyspanRefused', TRUNCATED);
    const others = warnOfOtherCallers(role);
    const idle = run.code === 0 && explainIdleRole(role);
    if (idle) note(idle);
    if (this.#count === 1) await printClosingLine(home);
    const refusals = await describeAwsRefusals(home);
    const code = idle ? 1 : run.code;
    return {
      ...role.recording,
      arn: role.arn,
      code,
      refusals: refusals ? [refusals] : [],
      warnings: others ? [others] : [],
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stage[Symbol.asyncDispose]();
  }
}

/** Copies the command's output to standard error, because standard output is for the result. */
const withOutput = (venue: Venue): Venue => ({
  ...venue,
  launch: (options, variables) => {
    const child = venue.launch(options, variables);
    for (const stream of [child.stdout, child.stderr]) {
      stream?.on('data', (chunk: Buffer) => process.stderr.write(chunk));
    }
    return child;
  },
});

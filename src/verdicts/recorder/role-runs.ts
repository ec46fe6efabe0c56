import type { Events } from '../../audit/events.js';
import type { Callers } from '../../auth/callers.js';
import { seedPrincipals, TRUSTS_NOBODY } from '../../auth/directory/seed.js';
import { parsePolicy } from '../../auth/policies/policy-document.js';
import { actingAs, type Principal } from '../../auth/principal.js';
import { rootArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { requirePrincipal } from '../../operator/operator-caller.js';
import type { OperatorHandlers } from '../../operator/server.js';
import type { ROLE_ACTIONS, RoleResults } from '../../protocol/keyspan/role-actions.js';
import type { Infer } from '../../protocol/schema.js';
import type { Recorder } from './permission-log.js';
import { RoleRun } from './role-run.js';

interface RoleParts {
  readonly callers: Callers;
  readonly account: string;
  readonly events: Events;
  /** simulated time, in milliseconds since 1970 */
  readonly simulated: () => number;
  /** whether the installation exists only for a command or for tests */
  readonly isEphemeral: boolean;
}

/** The role as which `keyspan permissions` learns. A root could not assume other roles. */
const LEARNER = 'keyspan-permissions';
/** The part of an audit record that tells one failure from another. */
const FAILURE = /"errorCode":.*?,"requestParameters":/;

/** The commands that are running as a role or a user, and the requests that have failed. */
export class RoleRuns {
  readonly #parts: RoleParts;
  /** there are several if a check's command starts them */
  readonly #runs = new Map<number, RoleRun>();
  readonly #failures = new BoundedMap<string>(LIMITS.aws_failures_kept_max);
  #lastId = 0;

  constructor(parts: RoleParts) {
    this.#parts = parts;
    if (parts.isEphemeral) parts.events.watchFailures((record) => this.#noteFailure(record));
  }

  handlers(): Pick<OperatorHandlers, keyof RoleResults> {
    const { callers, events } = this.#parts;
    return {
      RoleKey: async ({ principal: given, account = this.#parts.account }) => {
        const { principal, id } = this.#find(given ?? rootArn(account), account);
        const caller = actingAs(principal).arn;
        events.operatorEvent({ action: 'credentials issue', target: caller });
        return { caller, ...callers.roleKeys.issue(principal, id) };
      },
      RoleStart: (params) => this.#start(params),
      RoleFinish: async ({ id }) => this.#finish(id),
      AwsRefusals: async () => ({ records: [...this.#failures.values()] }),
    };
  }

  #find(given: string, account = this.#parts.account): { principal: Principal; id: string } {
    const found = requirePrincipal({ callers: this.#parts.callers, account }, given);
    if (found.principal.type !== 'AssumedRole') return found;
    throw new KeyspanError('KeyspanUsage', 'Name the role itself, and not one of its sessions.');
  }

  async #start(params: Infer<typeof ROLE_ACTIONS.RoleStart>): Promise<RoleResults['RoleStart']> {
    if (!this.#parts.isEphemeral) {
      throw new KeyspanError('KeyspanRefused', 'This needs a temporary installation.');
    }
    if (this.#runs.size >= LIMITS.role_runs_max) {
      throw new KeyspanError('KeyspanRefused', 'Too many commands are running with --as.');
    }
    const { principal, id } = this.#find(params.principal ?? (await this.#createLearner()));
    if (principal.type === 'Account') {
      throw new KeyspanError('KeyspanUsage', '--as needs a role or a user, and not a root.');
    }
    const { roleKeys } = this.#parts.callers;
    const caller = roleKeys.find(roleKeys.issue(principal, id).accessKeyId)?.principal;
    const recorder = params.record ? await this.#record(principal, params.policy) : undefined;
    this.#lastId += 1;
    this.#runs.set(this.#lastId, new RoleRun({ arn: principal.arn, caller }, recorder));
    this.#connect();
    return { id: this.#lastId, arn: principal.arn };
  }

  async #createLearner(): Promise<string> {
    const { callers, account, simulated } = this.#parts;
    const roles = [{ account, name: LEARNER, trust: TRUSTS_NOBODY }];
    await seedPrincipals(callers.directory, { roles }, Math.floor(simulated() / 1_000));
    return `role/${LEARNER}`;
  }

  async #record(principal: Principal, policy: string | undefined): Promise<Recorder> {
    const { Recorder } = await import('./permission-log.js');
    const { directory } = this.#parts.callers;
    const added = policy === undefined ? undefined : parsePolicy(policy, 'identity');
    const { arn } = principal;
    const recorder = new Recorder({ arn, own: directory.of(principal).policies, added });
    directory.observe(recorder, added && { arn, document: added });
    this.#failures.clear();
    return recorder;
  }

  #finish(id: number): RoleResults['RoleFinish'] {
    const run = this.#runs.get(id);
    if (!run) throw new KeyspanError('KeyspanRefused', 'Keyspan was restarted during the run.');
    this.#runs.delete(id);
    if (run.recorder) this.#parts.callers.directory.observe(undefined);
    this.#connect();
    return run.finish();
  }

  /** Without a run, nothing watches the requests. */
  #connect(): void {
    const runs = [...this.#runs.values()];
    const { callers, events } = this.#parts;
    callers.roleKeys.fallback = runs.at(-1)?.caller;
    callers.directory.isUnderTest = runs.length > 0;
    events.watchCalls(
      runs.length > 0 ? (call) => runs.forEach((run) => run.note(call)) : undefined,
    );
  }

  #noteFailure(record: string): void {
    const [failure] = FAILURE.exec(record) ?? [];
    if (failure === undefined) return;
    this.#failures.delete(failure);
    this.#failures.set(failure, record);
  }
}

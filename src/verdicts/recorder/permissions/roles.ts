import type { Events } from '../../../audit/events.js';
import type { Callers } from '../../../auth/callers.js';
import { KIT_ID } from '../../../auth/callers/role-keys.js';
import { seedPrincipals } from '../../../auth/directory/seed.js';
import type { PolicyDocument } from '../../../auth/policies/policy-document.js';
import { actingAs, parsePrincipal, type Principal } from '../../../auth/principal.js';
import { checkUnsentPolicy } from '../../../auth/rules/identity-policies.js';
import { rootArn } from '../../../core/arn.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { requirePrincipal } from '../../../operator/operator-caller.js';
import type { OperatorHandlers } from '../../../operator/server.js';
import type { RoleRequest } from '../../../protocol/keyspan/role-actions.js';
import { isDrillsRefusal } from '../../../protocol/keyspan/drill/drill-errors.js';
import { isHarmlessProbe } from '../aws-probes.js';
import { PermissionLog, type RecordedRole } from './permission-log.js';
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

/** The role as which `keyspan permissions` learns. On AWS, a root cannot assume roles. */
const LEARNER = 'keyspan-permissions';

const TWO_ROLES =
  'Another run has joined this installation with another role, and --auth any could not tell ' +
  'their requests apart. Give the surrounding command no fixed port, so that each run gets an ' +
  'installation of its own.';

const listServed = async (): Promise<readonly string[]> =>
  (await import('./served-permissions.js')).SERVED_PERMISSIONS;

/** The commands that are running as a role or a user, and the requests that have failed. */
export class Roles {
  readonly #parts: RoleParts;
  /** there are several if inner runs have joined this installation */
  readonly #runs = new Map<RoleRun, () => void>();
  readonly #failures = new BoundedMap<string>(LIMITS.aws_failures_kept_max);

  constructor(parts: RoleParts) {
    this.#parts = parts;
    parts.events.watchFailures((record, event) => {
      if ((event && isHarmlessProbe(event)) || isDrillsRefusal(record)) return;
      const detail = event?.detail;
      // a command's hint has the reason why a proxy or a key has failed, in any installation
      const isForHint = detail?.kind === 'proxy-failure' || detail?.kind === 'unusable-key';
      if (parts.isEphemeral || isForHint) this.#noteFailure(record, event?.reason);
    });
  }

  handlers() {
    const { callers, events } = this.#parts;
    return {
      RoleKey: async ({ principal: given, account = this.#parts.account }) => {
        const { principal, id } = this.#find(given ?? rootArn(account), account);
        const caller = actingAs(principal).arn;
        events.operatorEvent({ action: 'credentials issue', target: caller });
        const temporary = callers.roleKeys.issueTemporary(principal, id);
        return { caller, ...callers.roleKeys.issue(principal, id), temporary };
      },
      KitKey: async ({ account = this.#parts.account }) => {
        const root = parsePrincipal(rootArn(account));
        events.operatorEvent({ action: 'credentials issue', target: root.arn });
        return callers.roleKeys.issue(root, KIT_ID);
      },
      AwsRefusals: async () => ({ records: [...this.#failures.values()] }),
    } satisfies Partial<OperatorHandlers>;
  }

  #find(given: string, account = this.#parts.account): { principal: Principal; id: string } {
    const found = requirePrincipal({ callers: this.#parts.callers, account }, given);
    if (found.principal.type !== 'AssumedRole') return found;
    throw new KeyspanError('KeyspanUsage', 'Name the role itself, and not one of its sessions.');
  }

  /** @throws KeyspanError KeyspanRefused, or KeyspanUsage if there is no such role or user */
  async start(params: RoleRequest): Promise<RoleRun> {
    const { principal, id } = this.#find(params.principal ?? (await this.#createLearner()));
    if (principal.type === 'Account') {
      throw new KeyspanError('KeyspanUsage', '--as needs a role or a user, and not a root.');
    }
    const { roleKeys, acceptsAny, directory } = this.#parts.callers;
    const added = params.policy === undefined ? undefined : this.#validate(params.policy);
    const served = params.record && params.principal !== undefined ? await listServed() : [];
    if (acceptsAny && [...this.#runs.keys()].some(({ arn }) => arn !== principal.arn)) {
      throw new KeyspanError('KeyspanRefused', TWO_ROLES);
    }
    const caller = roleKeys.find(roleKeys.issue(principal, id).accessKeyId)?.principal;
    const role = { added, served, isLearner: params.principal === undefined };
    const permissions = params.record ? this.#record(principal, role) : undefined;
    const run = new RoleRun({ arn: principal.arn, caller, permissions }, () =>
      directory.of(principal).policies.filter((policy) => policy !== added),
    );
    this.#runs.set(run, this.#parts.events.watchCalls(run));
    this.#applyRuns();
    return run;
  }

  end(run: RoleRun): void {
    this.#runs.get(run)?.();
    this.#runs.delete(run);
    if (run.permissions) this.#parts.callers.directory.observe(undefined);
    this.#applyRuns();
  }

  async #createLearner(): Promise<string> {
    const { callers, account, simulated } = this.#parts;
    const roles = [{ account, name: LEARNER }];
    await seedPrincipals(callers.directory, { roles }, Math.floor(simulated() / 1_000));
    return `role/${LEARNER}`;
  }

  /** A policy that IAM would not save has proved nothing. */
  #validate(text: string): PolicyDocument {
    const { callers, account } = this.#parts;
    const request = { caller: { principal: parsePrincipal(rootArn(account)) }, call: {} };
    return checkUnsentPolicy(callers, request, text);
  }

  #record(principal: Principal, role: Omit<RecordedRole, 'arn' | 'own'>): PermissionLog {
    const { directory } = this.#parts.callers;
    const { arn } = principal;
    const log = new PermissionLog({ ...role, arn, own: directory.of(principal).policies });
    directory.observe(log, role.added && { arn, document: role.added });
    this.#failures.clear();
    return log;
  }

  #applyRuns(): void {
    const { roleKeys, directory } = this.#parts.callers;
    const callers = new Map([...this.#runs.keys()].map(({ arn, caller }) => [arn, caller]));
    roleKeys.running = [...callers.values()].filter((caller) => caller !== undefined);
    directory.isUnderTest = this.#runs.size > 0;
  }

  #noteFailure(record: string, reason: string | undefined): void {
    const { eventName, errorCode, errorMessage } = JSON.parse(record) as Record<string, unknown>;
    if (errorCode === undefined) return;
    const failure = JSON.stringify([eventName, errorCode, errorMessage, reason]);
    this.#failures.delete(failure);
    this.#failures.set(failure, record);
  }
}

import type { Events } from '../../audit/events.js';
import {
  APPLICATION,
  DroppedResponse,
  isPkcs11Call,
  type ApplicationAction,
  type ApplicationCall,
  type ApplicationFault,
  type ApplicationFaults,
  type ApplicationRule,
  type KeyConditions,
  type KmsArguments,
  type KmsKeyNames,
  type ListConditions,
} from '../../core/faults/application-faults.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { CountingDrill } from '../../core/faults/counting-drill.js';
import { FaultRules } from '../../core/faults/fault-rules.js';
import { formatInjection } from '../../core/faults/fault-text.js';
import { LIMITS } from '../../core/limits.js';
import { describeEffect, inject, type Injection } from './injection.js';

interface CallFaultsOptions {
  readonly events: Pick<Events, 'faultEvent'>;
  /** whether the daemon is one of several, and so passes all services but KMS on unread */
  readonly isFollower: boolean;
  readonly isForTests: boolean;
  /** whether the daemon has `--softhsm` or `--module` */
  readonly isWatching?: boolean;
}

/** One call during a drill. */
export interface DrillStep {
  readonly injection: Injection | undefined;
  /** Runs the call, and notes its result. */
  observe<T>(run: () => T | Promise<T>): Promise<T>;
}

/** One run of a drill (src/verdicts/recorder/drills/drill-run.ts). */
export interface Drill extends CountingDrill<ApplicationCall>, ListConditions {
  readonly keys: KeyConditions;
  begin(call: ApplicationCall): DrillStep;
  /** the newest of those in progress */
  findS3Request(): ApplicationCall | undefined;
}

/** The faults of `--call` and `--action`, and those of a drill. */
export class CallFaults implements ApplicationFaults {
  readonly onArmed: (() => void)[] = [];
  readonly isForTests: boolean;
  /** set once KMS has started */
  kmsKeys: KmsKeyNames | undefined;
  #drill: Drill | undefined;
  readonly #options: CallFaultsOptions;
  readonly #rules = new FaultRules<ApplicationAction>();

  constructor(options: CallFaultsOptions) {
    this.#options = options;
    this.isForTests = options.isForTests;
  }

  /** the run of a drill that is in progress */
  get drill(): Drill | undefined {
    return this.#drill;
  }

  set drill(run: Drill | undefined) {
    this.#drill = run;
    this.#announce();
  }

  get isArmed(): boolean {
    return this.#drill !== undefined || this.#rules.isArmed;
  }

  get needsEveryCall(): boolean {
    return this.drill !== undefined || this.#rules.some(({ operation }) => isPkcs11Call(operation));
  }

  concerns(name: string): boolean {
    return this.drill !== undefined || this.#rules.some(({ operation }) => operation === name);
  }

  get keys(): KeyConditions | undefined {
    return this.drill?.keys;
  }

  get lists(): ListConditions | undefined {
    return this.drill;
  }

  async add(rule: ApplicationRule): Promise<number> {
    // it loads the tables of all services
    const { checkRule } = await import('./check-rule.js');
    await checkRule(rule, this.#options);
    if (this.#rules.list().length >= LIMITS.faults_max) {
      throw new KeyspanError('LimitExceededException', `At most ${LIMITS.faults_max} faults wait.`);
    }
    const id = this.#rules.add(rule);
    this.#announce();
    if (this.isForTests || !isPkcs11Call(rule.operation)) return id;
    // running programs have been told that there are no faults, and a permit may be on its way
    await pause(LIMITS.p11_no_faults_trusted_ms);
    this.#announce();
    return id;
  }

  #announce(): void {
    for (const listener of this.onArmed) listener();
  }

  list(): ApplicationFault[] {
    return this.#rules.listAll().map((fault) => ({ ...fault, hsm: APPLICATION }));
  }

  clear(test?: number): void {
    this.#rules.clear(test);
  }

  remove(id: number): void {
    this.#rules.remove(id);
  }

  /** Not async, because a call without a fault must keep its place among the others. */
  perform<T>(call: ApplicationCall, work: () => T | Promise<T>): T | Promise<T> {
    const step = this.drill?.begin(call);
    const injection = step?.injection ?? this.#take(call);
    const run = injection ? () => this.#inject(call, injection, work) : work;
    return step ? step.observe(run) : run();
  }

  async performForS3<T>(action: string, kms: KmsArguments, work: () => Promise<T>): Promise<T> {
    const { drill } = this;
    const s3Request = drill?.findS3Request();
    if (!drill || !s3Request) return await work();
    const call = { name: `kms:${action}`, kms, socket: s3Request.socket, s3Request };
    const step = drill.begin(call);
    const { injection } = step;
    try {
      return await step.observe(injection ? () => this.#inject(call, injection, work) : work);
    } catch (cause) {
      if (!(cause instanceof DroppedResponse)) throw cause;
      throw new KeyspanError('DependencyTimeoutException', 'KMS did not respond.');
    }
  }

  /** Both kinds of rules count a call on arrival, so that their numbers agree. */
  #take({ name }: ApplicationCall): Injection | undefined {
    const due = this.#rules.takeRule(name);
    return due && { origin: `fault ${due.id}`, when: due.when, action: due.action };
  }

  #inject<T>(call: ApplicationCall, injection: Injection, work: () => T | Promise<T>): Promise<T> {
    const { origin } = injection;
    const effect = describeEffect(injection);
    call.fault = formatInjection(origin, effect);
    const { name: action, requestId } = call;
    this.#options.events.faultEvent({ action, origin, effect, requestId });
    return inject(injection, work);
  }
}

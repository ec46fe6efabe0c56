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
  type KmsResources,
  type ListConditions,
  type RunningDrill,
} from '../../core/faults/application-faults.js';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { findFailedState, findInjectedState } from '../../core/faults/failed-states.js';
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
export interface Drill extends RunningDrill, ListConditions {
  readonly keys: KeyConditions;
  mayFail(name: string): boolean;
  /** @param options whether a fault of the command's own is about to hit the call */
  begin(call: ApplicationCall, options?: { readonly hasOwnFault: boolean }): DrillStep;
  /** the newest of those in progress */
  findS3Request(): ApplicationCall | undefined;
}

/** The faults of `--call` and `--action`, and those of a drill. */
export class CallFaults implements ApplicationFaults {
  readonly onArmed: (() => void)[] = [];
  readonly isForTests: boolean;
  /** set once KMS has started */
  kmsResources: KmsResources | undefined;
  #drill: Drill | undefined;
  readonly #options: CallFaultsOptions;
  readonly #rules = new FaultRules<ApplicationAction>();
  /** the requests in progress whose slow operations are to fail, by their ids */
  readonly #failingLater = new Map<string, ApplicationCall>();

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
    return this.drill !== undefined || this.mayFail(name);
  }

  mayFail(name: string): boolean {
    return this.drill?.mayFail(name) || this.#rules.some(({ operation }) => operation === name);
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
    const step = this.drill?.begin(call, { hasOwnFault: this.#rules.isDue(call.name) });
    // its failure may have ended here, or may now hit other calls too
    if (step?.injection) this.#announce();
    const injection = step?.injection ?? this.#take(call);
    const run = injection ? () => this.#inject(call, injection, work) : work;
    return step ? step.observe(run) : run();
  }

  failsLater(requestId: string): boolean {
    const call = this.#failingLater.get(requestId);
    const state = call && findFailedState(call.name);
    if (!call || state === undefined) return false;
    call.failedState = state;
    return true;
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
    const state = findInjectedState(call.name, injection.action);
    const effect = state === undefined ? describeEffect(injection) : `ends as ${state}`;
    call.fault = formatInjection(origin, effect);
    const { name: action, requestId } = call;
    const isFailure = injection.action.do === 'error' || injection.action.do === 'drop';
    const failsCall = (isFailure && state === undefined) || undefined;
    this.#options.events.faultEvent({ action, origin, effect, failsCall, requestId });
    return state === undefined ? inject(injection, work) : this.#failLater(call, work);
  }

  async #failLater<T>(call: ApplicationCall, work: () => T | Promise<T>): Promise<T> {
    const { requestId = '' } = call;
    this.#failingLater.set(requestId, call);
    try {
      return await work();
    } finally {
      this.#failingLater.delete(requestId);
    }
  }
}

import { LIMITS } from '../limits.js';

/** What an injected fault does to an operation. */
export type FaultAction =
  | { readonly do: 'delay'; readonly ms: number }
  /** `ckr`: the name of a PKCS#11 return value, as if the token had returned it */
  | { readonly do: 'error'; readonly ckr: string }
  /** the operation never gets a response */
  | { readonly do: 'drop' }
  /** the process is killed with SIGKILL */
  | { readonly do: 'crash' };

export interface FaultRule<Action = FaultAction> {
  /** the operation that it matches, `kms:*` for those of a service, or `*` for any */
  readonly operation: string;
  /** before the work, or between the token's work and the reply */
  readonly when: 'before' | 'after';
  /** the first match that triggers it, counting from 1 */
  readonly nth: number;
  /** how many times it triggers */
  readonly times: number;
  readonly action: Action;
  /** the running test whose end removes it */
  readonly test?: number | undefined;
  /** whether that test may pass although it has never fired */
  readonly isOptional?: boolean | undefined;
}

/** Whether a rule stays when one test's rules are cleared. Without a test, none stays. */
export const outlives = ({ test }: FaultRule<unknown>, ended: number | undefined): boolean =>
  ended !== undefined && test !== ended;

interface Armed<Action> {
  readonly id: number;
  readonly rule: FaultRule<Action>;
  seen: number;
  fired: number;
}

export interface Listed<Action> extends FaultRule<Action> {
  readonly id: number;
  /** how many operations it has matched */
  readonly seen: number;
  readonly fired: number;
}

export type ListedFault = Listed<FaultAction>;

export const isUsedUp = ({ fired, times }: Listed<unknown>): boolean => fired >= times;

const toListed = <Action>({ rule, ...counts }: Armed<Action>): Listed<Action> => ({
  ...rule,
  ...counts,
});

/** The faults of one process. This class only matches and counts; the caller carries them out. */
export class FaultRules<Action = FaultAction> {
  #armed: Armed<Action>[] = [];
  /** the latest of the rules that are used up */
  #spent: Armed<Action>[] = [];
  #nextId = 1;
  readonly #isForClient: (operation: string) => boolean;

  /** @param isForClient whether `*` matches an operation. The others must be named */
  constructor(isForClient = (_operation: string): boolean => true) {
    this.#isForClient = isForClient;
  }

  add(rule: FaultRule<Action>): number {
    const id = this.#nextId;
    this.#nextId += 1;
    this.#armed.push({ id, rule, seen: 0, fired: 0 });
    return id;
  }

  get isArmed(): boolean {
    return this.#armed.length > 0;
  }

  /** Lists the pending rules. */
  list(): Listed<Action>[] {
    return this.#armed.map(toListed);
  }

  /** Also lists those that are used up. */
  listAll(): Listed<Action>[] {
    return [...this.#spent, ...this.#armed].sort((a, b) => a.id - b.id).map(toListed);
  }

  /** Whether a pending rule passes the test. */
  some(test: (rule: FaultRule<Action>) => boolean): boolean {
    return this.#armed.some(({ rule }) => test(rule));
  }

  /** Whether `takeRule` would return a rule for this operation. */
  isDue(operation: string): boolean {
    return this.#armed.some(
      ({ rule, seen }) => this.#matches(rule.operation, operation) && seen + 1 >= rule.nth,
    );
  }

  /** Removes the rules of one test, or else all. */
  clear(test?: number): void {
    this.#armed = this.#armed.filter(({ rule }) => outlives(rule, test));
    this.#spent = this.#spent.filter(({ rule }) => outlives(rule, test));
  }

  /** Removes one rule, if it exists. */
  remove(id: number): void {
    this.#armed = this.#armed.filter((one) => one.id !== id);
    this.#spent = this.#spent.filter((one) => one.id !== id);
  }

  /** Returns the fault for this operation, if any, and removes the rule once it is used up. */
  take(operation: string, when: FaultRule['when']): Action | undefined {
    return this.takeRule(operation, when)?.action;
  }

  /**
   * Like `take`, but returns the whole rule.
   * @param when if absent, rules of both kinds match
   */
  takeRule(operation: string, when?: FaultRule['when']): Listed<Action> | undefined {
    let match: Armed<Action> | undefined;
    for (const armed of this.#armed) {
      const { rule } = armed;
      if (when !== undefined && rule.when !== when) continue;
      if (!this.#matches(rule.operation, operation)) continue;
      armed.seen += 1;
      if (armed.seen >= rule.nth) match ??= armed;
    }
    if (!match) return undefined;
    // count only the rule that fires, so that one shadowed by an earlier rule still triggers
    // `times` times
    match.fired += 1;
    if (match.fired >= match.rule.times) {
      this.#armed = this.#armed.filter((other) => other !== match);
      this.#spent = [...this.#spent, match].slice(-LIMITS.faults_max);
    }
    return toListed(match);
  }

  #matches(pattern: string, operation: string): boolean {
    if (!pattern.endsWith('*')) return pattern === operation;
    return operation.startsWith(pattern.slice(0, -1)) && this.#isForClient(operation);
  }
}

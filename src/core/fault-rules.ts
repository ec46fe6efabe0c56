/** What an injected fault does to an operation. */
export type FaultAction =
  | { readonly do: 'delay'; readonly ms: number }
  /** `ckr`: the name of a PKCS#11 return value, as if the token had returned it */
  | { readonly do: 'error'; readonly ckr: string }
  /** the operation never gets a response */
  | { readonly do: 'drop' }
  /** the process is killed with SIGKILL */
  | { readonly do: 'crash' };

export interface FaultRule {
  /** the operation that it matches, or `*` for any */
  readonly operation: string;
  /** before the work, or between the token's work and the reply */
  readonly when: 'before' | 'after';
  /** the first match that triggers it, counting from 1 */
  readonly nth: number;
  /** how many times it triggers */
  readonly times: number;
  readonly action: FaultAction;
}

interface Armed {
  readonly id: number;
  readonly rule: FaultRule;
  seen: number;
  triggered: number;
}

export interface ListedFault extends FaultRule {
  readonly id: number;
  /** how many operations it has matched */
  readonly seen: number;
}

/**
 * The pending faults of one process. This class only matches and counts; the caller carries out the
 * action.
 */
export class FaultRules {
  #armed: Armed[] = [];
  #nextId = 1;

  add(rule: FaultRule): number {
    const id = this.#nextId;
    this.#nextId += 1;
    this.#armed.push({ id, rule, seen: 0, triggered: 0 });
    return id;
  }

  list(): ListedFault[] {
    return this.#armed.map(({ id, rule, seen }) => ({ ...rule, id, seen }));
  }

  clear(): void {
    this.#armed = [];
  }

  /** Returns the fault for this operation, if any, and removes the rule once it is used up. */
  take(operation: string, when: FaultRule['when']): FaultAction | undefined {
    let match: Armed | undefined;
    for (const armed of this.#armed) {
      const { rule } = armed;
      if (rule.when !== when || (rule.operation !== '*' && rule.operation !== operation)) continue;
      armed.seen += 1;
      if (armed.seen >= rule.nth) match ??= armed;
    }
    if (!match) return undefined;
    // count only the rule that fires, so that one shadowed by an earlier rule still triggers
    // `times` times
    match.triggered += 1;
    const { rule, triggered } = match;
    if (triggered >= rule.times) this.#armed = this.#armed.filter((other) => other !== match);
    return rule.action;
  }
}

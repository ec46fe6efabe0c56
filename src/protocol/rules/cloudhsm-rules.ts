// All of CloudHSM's rules. The profile, the check and docs/reference/cloudhsm-rules.md are made
// from them.
import { CALL_RULES, FIPS_RULES, MECHANISM_RULES, UNCERTAIN_RULES } from './call-rules.js';
import { SIZE_RULES, TEMPLATE_RULES } from './object-rules.js';
import type { Client, LiftingOption, Rule } from './rule.js';

const TABLE = {
  ...TEMPLATE_RULES,
  ...SIZE_RULES,
  ...MECHANISM_RULES,
  ...CALL_RULES,
  ...FIPS_RULES,
  ...UNCERTAIN_RULES,
};

/** Reports contain these ids, so they must not change. */
export type RuleId = keyof typeof TABLE;
export const RULES: Readonly<Record<RuleId, Rule>> = TABLE;

/** What a call did to break a rule, and whatever it has to say more precisely than the rule. */
export interface Detail extends Partial<
  Pick<Rule, 'kind' | 'rv' | 'reason' | 'advice' | 'adviceNeeds'>
> {
  /** by default the rule's title. Baselines match it, so its spelling must not change */
  readonly subject?: string;
  /** the attribute at fault, if the call could succeed without it */
  readonly attribute?: number;
}

export interface Breach extends Detail {
  readonly rule: RuleId;
}

/** Completes a breach with its rule's defaults. */
export function describeBreach(breach: Breach): Rule & Breach & { readonly subject: string } {
  const rule = RULES[breach.rule];
  // the needs of the rule's advice do not apply to advice that replaces it
  const adviceNeeds = breach.advice === undefined ? rule.adviceNeeds : undefined;
  return { ...rule, subject: rule.title, adviceNeeds, ...breach };
}

/** For each rule, a pure function that says how an input breaks it. `true` needs no detail. */
export type Detectors<T> = {
  readonly [Id in RuleId]?: (input: T) => Detail | readonly Detail[] | boolean | undefined;
};

export interface RuleScope {
  /** absent for a client that is not one of AWS's, to which no rule applies */
  readonly client: Client | undefined;
  readonly isFips: boolean;
  readonly options?: { readonly [O in LiftingOption]?: boolean | undefined } | undefined;
}

/** The rules that apply to one client of one cluster. */
export class RuleSet {
  readonly #ids: ReadonlySet<string>;

  constructor({ client, isFips, options }: RuleScope) {
    const applies = ({ clients, isFipsOnly, liftedBy }: Rule): boolean =>
      clients.some((one) => one === client) &&
      (isFips || !isFipsOnly) &&
      !(liftedBy && options?.[liftedBy]);
    this.#ids = new Set(Object.entries(RULES).flatMap(([id, rule]) => (applies(rule) ? id : [])));
  }

  has(id: RuleId): boolean {
    return this.#ids.has(id);
  }

  /** Lists how an input breaks these rules, in the order of the detectors. */
  find<T>(detectors: Detectors<T>, input: T): Breach[] {
    const breaches: Breach[] = [];
    for (const rule of Object.keys(detectors) as RuleId[]) {
      const found = this.has(rule) && detectors[rule]?.(input);
      if (!found) continue;
      for (const detail of found === true ? [{}] : [found].flat())
        breaches.push({ rule, ...detail });
    }
    return breaches;
  }
}

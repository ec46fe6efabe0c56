// Runs a clause, and turns its outcome into what a report says of it.
import { XksFailure } from '../../protocol/xks/failure.js';
import { CAUSES } from './advice/causes.js';
import { VALID_REQUESTS } from './advice/valid-requests.js';
import type { Clause } from './clause.js';
import { diagnose } from './diagnosis.js';
import { describeExchange, summarizeExchange, type ReportedExchange } from './exchange.js';
import { decrypt, findSample } from './kms-calls.js';
import { Denied, NotApplicable, Untested, Violation, type Advice } from './outcomes.js';
import type { Probe } from './probe.js';
import { findRequestingOption } from './requested-clauses.js';
import { hideSecrets } from '../../protocol/xks/secrets.js';

interface Pass extends Pick<Clause, 'id' | 'rule'> {
  readonly passed: true;
  /** the clause's last exchange */
  readonly exchange: ReportedExchange | undefined;
}

export interface Failure extends Pick<Clause, 'id' | 'rule'>, Advice {
  readonly passed: false;
  readonly reason: string;
  /** shows what the proxy did wrong */
  readonly exchange: ReportedExchange | undefined;
  readonly expected: string;
  /** an earlier clause whose failure explains this one too */
  readonly groupedWith?: string;
  /** an earlier clause that got the same wrong answer, but needs another fix */
  readonly resembles?: string;
}

/** The result of a clause that was tested. */
export type Finding = Pass | Failure;

export interface UntestedClause extends Pick<Clause, 'id' | 'rule'> {
  readonly reason: string;
  /** no option would let the check test it, so it fails no check */
  readonly notApplicable?: true;
  /** the given option that asks for the clause, so that the check cannot pass without it */
  readonly requestedBy?: string;
  /** what the policy must allow, if it has kept a requested clause from being tested */
  readonly fix?: string;
}

/** The advice of these clauses is about state already, and their failures need not repeat. */
const STATE_CLAUSES = new Set(['later-decrypt', 'overlapping-requests', 'earlier-ciphertexts']);
const REPEATS = 2;

/** @returns how the check has ended, unless it has passed */
async function attempt(check: () => Promise<unknown> | void): Promise<Error | undefined> {
  try {
    await check();
    return undefined;
  } catch (error) {
    if (error instanceof Violation || error instanceof Untested || error instanceof XksFailure)
      return error;
    throw error;
  }
}

function refusesCiphertext(error: Error | undefined): boolean {
  const observed = error instanceof Violation ? error.evidence.observed : undefined;
  return observed?.kind === 'refused' && observed.errorName === 'InvalidCiphertextException';
}

/** Remembers the failures, so that a report can explain each cause once. */
export class Judge {
  readonly #probe: Probe;
  /** the failures with each symptom, without those that are grouped with another */
  readonly #symptoms = new Map<string, Failure[]>();
  /** for each clause that has not passed, the first one in its chain of needs that has not */
  readonly #causes = new Map<string, string>();

  constructor(probe: Probe) {
    this.#probe = probe;
  }

  async judge(clause: Clause): Promise<Finding | UntestedClause> {
    const { id, rule, needs = [], check } = clause;
    const probe = this.#probe;
    const [cause] = needs.flatMap((need) => this.#causes.get(need) ?? []);
    this.#causes.set(id, cause ?? id);
    if (cause !== undefined) return this.skip(clause, new Untested(`it needs the clause ${cause}`));
    probe.last = undefined;
    try {
      await check(probe);
    } catch (error) {
      if (error instanceof Untested) return this.skip(clause, error);
      const violation = await this.#noticeOutage(this.#toViolation(error));
      return this.fail(clause, await this.#confirmSubject(clause, violation));
    }
    this.#causes.delete(id);
    probe.passed.add(id);
    return {
      id,
      rule,
      passed: true,
      exchange: probe.last && summarizeExchange(probe.last, probe.plan),
    };
  }

  skip({ id, rule }: Pick<Clause, 'id' | 'rule'>, cause: Untested): UntestedClause {
    const skipped = { id, rule, reason: cause.message };
    if (cause instanceof NotApplicable) return { ...skipped, notApplicable: true };
    const option = findRequestingOption(this.#probe.plan, id);
    if (!option) return skipped;
    const { name: requestedBy, permission } = option;
    if (!(cause instanceof Denied) || !permission) return { ...skipped, requestedBy };
    return { ...skipped, requestedBy, fix: `The proxy's policy must allow ${permission}.` };
  }

  fail(clause: Clause, violation: Violation): Failure {
    return this.#group(clause, this.#describe(clause, violation), violation);
  }

  #toViolation(error: unknown): Violation {
    if (error instanceof Violation) return error;
    if (!(error instanceof XksFailure)) throw error;
    const isGone = error.fault === 'Unreachable' || error.fault === 'TlsRefused';
    return new Violation(error.message, {
      symptom: isGone ? 'no connection' : error.message,
      exchange: this.#probe.exchanges.get(error),
      expected: 'a complete HTTP response',
      detail: error.detail,
      advice: isGone ? CAUSES.lostConnection : CAUSES.brokenResponse,
    });
  }

  /** A proxy that has lost its key manager must not be blamed for each clause's own fault. */
  async #noticeOutage(violation: Violation): Promise<Violation> {
    const { message, evidence } = violation;
    if (!evidence.observed || !evidence.exchange) return violation;
    if (!(await this.#probe.isOutage(evidence.exchange))) return violation;
    return new Violation(message, { ...evidence, symptom: 'outage', advice: CAUSES.outage });
  }

  /**
   * What is special about a clause's requests is to blame only if they fail again, and if the
   * key is still the same. The clause fails in any case.
   */
  async #confirmSubject({ id, check }: Clause, violation: Violation): Promise<Violation> {
    const { message, evidence } = violation;
    const { observed, advice } = evidence;
    if (advice || !observed || !VALID_REQUESTS[id] || STATE_CLAUSES.has(id)) return violation;
    const probe = this.#probe;
    const blame = (cause: Advice): Violation =>
      new Violation(message, { ...evidence, symptom: cause.title, advice: cause });
    const isWrong = observed.kind !== 'refused' || refusesCiphertext(violation);
    if (refusesCiphertext(violation) && probe.passed.has('later-decrypt')) {
      if (refusesCiphertext(await attempt(() => decrypt(probe, findSample(probe)))))
        return blame(CAUSES.lostKey);
    }
    for (let repeats = 0; repeats < REPEATS; repeats += 1) {
      if (!(await attempt(() => check(probe))))
        return blame(isWrong ? CAUSES.sharedState : CAUSES.occasionalError);
    }
    return violation;
  }

  #describe({ id, rule }: Clause, violation: Violation): Failure {
    const { plan, last } = this.#probe;
    const { exchange = last, expected = rule } = violation.evidence;
    const { title, why, fix } = diagnose(id, violation.evidence);
    return {
      id,
      rule,
      passed: false,
      reason: hideSecrets(violation.message, plan),
      exchange: exchange && describeExchange(exchange, plan),
      title: hideSecrets(title, plan),
      expected,
      why,
      fix,
    };
  }

  #group({ id, impliedBy }: Clause, failure: Failure, { evidence }: Violation): Failure {
    const { symptom = id, observed } = evidence;
    const earlier = this.#symptoms.get(symptom) ?? [];
    const same = earlier.find((other) => other.fix === failure.fix || other.id === impliedBy);
    if (same) return { ...failure, groupedWith: same.id };
    this.#symptoms.set(symptom, [...earlier, failure]);
    const [first] = earlier;
    // only then does the same symptom mean the same operation and the same expected error
    const isComparable = observed?.kind === 'not-refused' && observed.status === 200;
    return first && isComparable ? { ...failure, resembles: first.id } : failure;
  }
}

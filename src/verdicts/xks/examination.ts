// `keyspan xks check`: judges a proxy from outside, clause by clause.
import { XksFailure } from '../../xks/failure.js';
import { AUTHENTICATION_CLAUSES } from './authentication-clauses.js';
import { BASIC_CLAUSES } from './basic-clauses.js';
import { CIPHER_CLAUSES } from './cipher-clauses.js';
import type { Clause } from './clause.js';
import { ERROR_CLAUSES, FORMAT_CLAUSES } from './error-clauses.js';
import { decrypt } from './kms-calls.js';
import { measureLatency, type LatencyReport, type Load } from './latency.js';
import { listNotes } from './notes.js';
import {
  checkEach,
  requireGiven,
  requireThat,
  Untested,
  Violation,
  type Exchange,
} from './outcomes.js';
import type { ProxyPlan } from './plan.js';
import { Probe, type Sample } from './probe.js';
import { REQUEST_CLAUSES } from './request-clauses.js';
import { fingerprint } from './saved-run.js';

/** The result of a clause that was tested. */
export interface Finding extends Pick<Clause, 'id' | 'rule'> {
  readonly passed: boolean;
  /** why it failed */
  readonly reason?: string;
  /** if the clause failed, it shows what the proxy did wrong; otherwise it is the last one */
  readonly exchange: Exchange | undefined;
}

export interface UntestedClause extends Pick<Clause, 'id' | 'rule'> {
  readonly reason: string;
}

export interface ProxyReport {
  readonly version: 1;
  readonly clauses: readonly Finding[];
  readonly latency: LatencyReport;
  readonly untested: readonly UntestedClause[];
  readonly notes: readonly string[];
}

const SAVE_FIRST =
  'run with --save FILE, restart the proxy or rotate the key, and then use --verify FILE';

const LATER_CLAUSES: readonly Clause[] = [
  {
    id: 'earlier-ciphertexts',
    rule: 'the ciphertexts of an earlier run can still be decrypted',
    needs: ['decrypt'],
    check: (proxy) =>
      checkEach(requireGiven(proxy.plan.earlier, SAVE_FIRST).samples, (sample) =>
        decrypt(proxy, sample),
      ),
  },
  {
    id: 'earlier-ivs',
    rule: 'no initialization vector of an earlier run is used again with the same key',
    needs: ['unique-iv'],
    check: ({ plan, samples }) => {
      const earlier = new Set(requireGiven(plan.earlier, SAVE_FIRST).ivs);
      const repeated = samples.flatMap(fingerprint).filter((one) => earlier.has(one)).length;
      requireThat(
        repeated === 0,
        `${repeated} IVs were repeated, as by a counter that starts again`,
      );
    },
  },
];

/** Those that must be refused come last, because they are the likeliest to crash a proxy. */
export const CLAUSES: readonly Clause[] = [
  ...BASIC_CLAUSES,
  ...REQUEST_CLAUSES,
  ...CIPHER_CLAUSES,
  ...LATER_CLAUSES,
  ...AUTHENTICATION_CLAUSES,
  ...ERROR_CLAUSES,
  ...FORMAT_CLAUSES,
];

/** Remembers the failures, so that one cause fails one clause. */
class Judge {
  readonly #probe: Probe;
  /** the clause that failed first with each symptom */
  readonly #symptoms = new Map<string, string>();
  /** for each clause that has not passed, the first one in its chain of needs that has not */
  readonly #causes = new Map<string, string>();

  constructor(probe: Probe) {
    this.#probe = probe;
  }

  async judge({ id, rule, needs = [], check }: Clause): Promise<Finding | UntestedClause> {
    const probe = this.#probe;
    const [cause] = needs.flatMap((one) => this.#causes.get(one) ?? []);
    this.#causes.set(id, cause ?? id);
    if (cause !== undefined) return { id, rule, reason: `it needs the clause ${cause}` };
    probe.last = undefined;
    try {
      await check(probe);
    } catch (error) {
      if (error instanceof Untested) return { id, rule, reason: error.message };
      const { message: reason, evidence } = toViolation(error);
      const { symptom = id, exchange = probe.last } = evidence;
      const first = this.#symptoms.get(symptom);
      if (first !== undefined)
        return { id, rule, reason: `it ends as the clause ${first} does: ${reason}` };
      this.#symptoms.set(symptom, id);
      return { id, rule, passed: false, reason, exchange };
    }
    this.#causes.delete(id);
    probe.passed.add(id);
    return { id, rule, passed: true, exchange: probe.last };
  }
}

function toViolation(error: unknown): Violation {
  if (error instanceof Violation) return error;
  if (!(error instanceof XksFailure)) throw error;
  const isGone = error.fault === 'Unreachable' || error.fault === 'TlsRefused';
  return new Violation(error.message, { symptom: isGone ? 'no connection' : undefined });
}

export const LATENCY = { id: 'latency', rule: '99 % of answers within 250 ms' };

/**
 * @param onResult is told of each clause as soon as it has ended
 * @returns also the ciphertexts that the proxy has been able to decrypt
 */
export async function examine(
  plan: ProxyPlan,
  load: Load,
  onResult: (result: Finding | UntestedClause) => void = () => undefined,
): Promise<{ report: ProxyReport; samples: readonly Sample[] }> {
  using probe = new Probe(plan);
  const judge = new Judge(probe);
  const [clauses, untested]: [Finding[], UntestedClause[]] = [[], []];
  for (const clause of CLAUSES) {
    const result = await judge.judge(clause);
    if ('passed' in result) clauses.push(result);
    else untested.push(result);
    onResult(result);
  }
  const latency = await measureLatency(probe, load);
  if (!latency.passed && latency.reason === undefined) {
    const reason =
      latency.requests > 0
        ? 'the proxy throttles it'
        : 'it needs the clause overlapping-requests, and a proxy that still answers';
    untested.push({ ...LATENCY, reason });
  }
  const report = { version: 1, clauses, latency, untested, notes: listNotes(probe) } as const;
  return { report, samples: probe.passed.has('decrypt') ? probe.samples : [] };
}

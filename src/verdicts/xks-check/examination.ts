// `keyspan xks check`: judges a proxy from outside, clause by clause.
import { AUTHORIZATION } from './clauses/access-clauses.js';
import { AUTHENTICATION_CLAUSES } from './clauses/authentication-clauses.js';
import { BASIC_CLAUSES } from './clauses/basic-clauses.js';
import { CIPHER_CLAUSES } from './clauses/cipher-clauses.js';
import { INTEGRITY_CLAUSES } from './clauses/integrity-clauses.js';
import type { Clause } from './clause.js';
import { ERROR_CLAUSES, FORMAT_CLAUSES } from './clauses/error-clauses.js';
import { Judge, type Finding, type UntestedClause } from './judge.js';
import { decrypt } from './kms-calls.js';
import { reportLatency, type LatencyReport } from './latency.js';
import { applyLoad, type Load } from './load.js';
import { MALFORMED_CLAUSES } from './clauses/malformed-clauses.js';
import { listNotes } from './notes.js';
import { checkEach, requireGiven, requireThat, Untested } from './outcomes.js';
import type { ProxyPlan } from './plan.js';
import { Probe, type Sample } from './probe.js';
import { REQUEST_CLAUSES } from './clauses/request-clauses.js';
import { fingerprint } from './saved-run.js';
import { UNTRIED } from './variations.js';
import { hideSecrets } from '../../protocol/xks/secrets.js';

export interface ProxyReport {
  readonly version: 1;
  readonly strict: boolean;
  readonly clauses: readonly Finding[];
  readonly latency: LatencyReport;
  readonly untested: readonly UntestedClause[];
  /** the kinds of request that no clause sends */
  readonly untried: readonly string[];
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
    check: ({ plan, samples, exchanges }) => {
      const earlier = new Set(requireGiven(plan.earlier, SAVE_FIRST).ivs);
      const repeated = samples.filter((sample) =>
        fingerprint(sample).some((iv) => earlier.has(iv)),
      );
      const [first] = repeated;
      requireThat(
        !first,
        `${repeated.length} IVs were repeated, as by a counter that starts again`,
        {
          exchange: first && exchanges.get(first),
          expected: 'a new initializationVector. The file of --verify already has the one below',
        },
      );
    },
  },
];

/** Those that must be refused come last, because they are the likeliest to crash a proxy. */
export const CLAUSES: readonly Clause[] = [
  ...BASIC_CLAUSES,
  ...REQUEST_CLAUSES,
  ...CIPHER_CLAUSES,
  ...INTEGRITY_CLAUSES,
  ...LATER_CLAUSES,
  ...AUTHENTICATION_CLAUSES,
  AUTHORIZATION,
  ...ERROR_CLAUSES,
  ...MALFORMED_CLAUSES,
  ...FORMAT_CLAUSES,
];

export const LATENCY = { id: 'latency', rule: '99 % of answers within 250 ms' };

/**
 * @param onResult is told of each clause as soon as it has ended. The load may still fail one of
 * the `LOAD_CLAUSES`, which only the report shows
 * @returns also the ciphertexts for `--save`
 */
export async function examine(
  plan: ProxyPlan,
  load: Load,
  onResult: (result: Finding | UntestedClause) => void = () => undefined,
): Promise<{ report: ProxyReport; samples: readonly Sample[] }> {
  using probe = new Probe(plan);
  const judge = new Judge(probe);
  const results = new Map<Clause, Finding | UntestedClause>();
  const samples: Sample[] = [];
  for (const clause of CLAUSES) {
    const made = probe.samples.length;
    const result = await judge.judge(clause);
    results.set(clause, result);
    // the ciphertexts of a failed clause may be damaged, and would fail --verify after a repair
    if (probe.passed.has(clause.id)) samples.push(...probe.samples.slice(made));
    onResult(result);
  }
  const { tally, violations } = await applyLoad(probe, load);
  const clauses: Finding[] = [];
  const untested: UntestedClause[] = [];
  for (const [clause, result] of results) {
    const violation = violations.get(clause.id);
    if (!('passed' in result)) untested.push(result);
    else clauses.push(violation && result.passed ? judge.fail(clause, violation) : result);
  }
  const latency = await reportLatency(probe, load, tally);
  if (!latency.passed && latency.reason === undefined) {
    const reason =
      latency.requests > 0
        ? 'the proxy throttles it'
        : 'it needs the clause overlapping-requests, and a proxy that still answers';
    untested.push(judge.skip(LATENCY, new Untested(reason)));
  }
  const notes = listNotes(probe).map((note) => hideSecrets(note, plan));
  const { strict = false } = plan;
  const report: ProxyReport = {
    version: 1,
    strict,
    clauses,
    latency,
    untested,
    untried: UNTRIED,
    notes,
  };
  return { report, samples: probe.passed.has('decrypt') ? samples : [] };
}

// `keyspan cluster review`: a pure function of what AWS's tools print about a cluster.
import { KeyspanError } from '../../core/errors.js';
import type { EvidenceFile, Review, ReviewedRule } from '../../protocol/cloudhsm/review.js';
import { ALARM_RULES } from './alarms/alarm-rule.js';
import { BACKUP_RULES } from './backup-rules.js';
import { requireFittingCertificates } from './certificates/authorities.js';
import { CLUSTER_RULES } from './cluster-rules.js';
import { Evidence, Unchecked, UnknownValue } from './evidence.js';
import { dismissForeignItems } from './foreign-items.js';
import { KEY_RULES } from './key-rules.js';
import { MTLS_RULES } from './mtls-rules.js';
import { NETWORK_RULES } from './network-rules.js';
import { OUTPUTS, type OutputName } from './outputs.js';
import { DAY_MS, type Case, type NamedCertificates } from './case.js';
import { listFindings, type FoundIssue } from './findings.js';
import { unlessActive, unlessRunning, type Issue, type ReviewRule } from './rule.js';
import { STORE_RULES } from './store-rules.js';
import { summarize } from './summary.js';
import { USER_RULES } from './user-rules.js';
import { failsStrict } from '../../protocol/review-terms.js';

/** Reports and baselines contain these ids, so they must not change. */
export const REVIEW_RULES: Readonly<Record<string, ReviewRule>> = {
  ...CLUSTER_RULES,
  ...BACKUP_RULES,
  ...NETWORK_RULES,
  ...STORE_RULES,
  ...USER_RULES,
  ...MTLS_RULES,
  ...KEY_RULES,
  ...ALARM_RULES,
};

const NEEDED = ['clusters', 'backups', 'users', 'quorums'] as const;

export interface ReviewPlan {
  /** reading a file's text may throw an InputError */
  readonly files: readonly EvidenceFile[];
  /** needed if the files describe several */
  readonly cluster?: string | undefined;
  /** the time by which ages are judged; by default that of the files */
  readonly atMs?: number | undefined;
  readonly nowMs: number;
  readonly production?: boolean | undefined;
  /** whether a rule that was not checked, or a file that was not used, fails the review */
  readonly strict?: boolean | undefined;
  readonly certificates?: NamedCertificates | undefined;
  /** the subjects of a baseline */
  readonly accepted?: ReadonlySet<string> | undefined;
}

interface Judgment extends Pick<ReviewedRule, 'result' | 'reason'> {
  readonly issues: readonly Issue[];
  /** whether an unknown value may hide a finding */
  readonly isInDoubt: boolean;
}

async function judge(rule: ReviewRule, given: Case): Promise<Judgment> {
  const exemption = rule.exempt(given);
  if (exemption)
    return { issues: [], result: 'not applicable', reason: exemption, isInDoubt: false };
  const issues: Issue[] = [];
  let gap: Unchecked | undefined;
  try {
    for await (const issue of rule.judge(given)) issues.push(issue);
  } catch (error) {
    if (!(error instanceof Unchecked)) throw error;
    gap = error;
  }
  const found = issues.some(({ isFault }) => isFault) ? 'fault' : rule.kind;
  const result = issues.length > 0 ? found : gap ? 'not checked' : 'passed';
  return { issues, result, reason: gap?.message, isInDoubt: gap instanceof UnknownValue };
}

/** A rule that has asked about an unread item neither passes nor is exempt. */
async function apply(rule: ReviewRule, given: Case): Promise<Judgment> {
  given.evidence.takeDoubts();
  const judgment = await judge(rule, given);
  const commands = given.evidence.takeDoubts().map((name) => OUTPUTS[name].command);
  if (commands.length === 0) return judgment;
  return {
    issues: judgment.issues,
    result: judgment.issues.length > 0 ? judgment.result : 'not checked',
    reason: `an unknown value in ${commands.join(' and ')} may hide a finding`,
    isInDoubt: true,
  };
}

/** Without these, a review would pass a cluster of which almost nothing is known. */
function listMissing(
  given: Case,
  rules: readonly ReviewedRule[],
  { production }: Pick<Review, 'production'>,
): string[] {
  const { State } = given.cluster;
  if (State === 'UNINITIALIZED') return listMissingCertificates(rules, { production });
  if (unlessActive(given)) return State === 'INITIALIZED' ? [] : [`a cluster that is not ${State}`];
  const { evidence } = given;
  const isLacking = (name: OutputName): boolean =>
    (production && evidence.hasUnread(name)) || (name !== 'clusters' && !evidence.isWhole(name));
  const outputs = (unlessRunning(given) ? (['clusters', 'backups'] as const) : NEEDED)
    .filter(isLacking)
    .map((name) => OUTPUTS[name].command);
  const isPending = rules.some((one) => one.id === 'no-recent-backup' && one.reason !== undefined);
  return production && outputs.length === 0 && isPending ? ['a READY backup'] : outputs;
}

/** People verify the HSM before they sign its CSR, so only `--production` needs both rules. */
function listMissingCertificates(
  rules: readonly ReviewedRule[],
  { production }: Pick<Review, 'production'>,
): string[] {
  const essential = rules.filter(({ id }) => id === 'hsm-identity' || id === 'invalid-claim');
  const unchecked = essential.filter(({ result }) => result === 'not checked');
  if (!production && unchecked.length < essential.length) return [];
  return unchecked.map(({ id, reason }) => `${id}, because ${reason}`);
}

/**
 * @throws KeyspanError KeyspanUsage if the given time is before something that the files describe
 */
function findTime(evidence: Evidence, { atMs, nowMs }: ReviewPlan): number {
  const pages = [...evidence.listPages('clusters'), ...evidence.listPages('backups')];
  const ms = atMs ?? Math.min(...pages.map((page) => page.atMs));
  const isLater = ({ CreateTimestamp = 0 }): boolean => CreateTimestamp > ms + DAY_MS;
  if (!pages.some(({ items }) => items.some(isLater))) return ms;
  // the files have lost their dates, or the clock of an installation has moved back
  if (atMs === undefined) return nowMs;
  throw new KeyspanError('KeyspanUsage', 'The files describe something that is newer than --at.');
}

/** @throws KeyspanError KeyspanUsage if the files do not describe exactly one cluster */
export async function reviewCluster(plan: ReviewPlan): Promise<Review> {
  const { production = false, strict = false, certificates = {}, accepted } = plan;
  const evidence = new Evidence(plan.files);
  const atMs = findTime(evidence, plan);
  const given = { evidence, cluster: evidence.chooseCluster(plan.cluster), atMs, certificates };
  requireFittingCertificates(given);
  const rules: ReviewedRule[] = [];
  const found: FoundIssue[] = [];
  const inDoubt: string[] = [];
  dismissForeignItems(given);
  for (const [id, rule] of Object.entries(REVIEW_RULES)) {
    const { issues, result, reason, isInDoubt } = await apply(rule, given);
    const caveat = result === 'not applicable' ? undefined : rule.caveat?.(given);
    const { title, expectation } = rule;
    const isAccepted = rule.acceptsUnchecked && accepted?.has(id);
    rules.push({ id, title, expectation, result, reason, caveat, accepted: isAccepted });
    const mayFail = production || rule.kind === 'fault' || rule.hasFaults;
    if (isInDoubt && mayFail && !isAccepted) inDoubt.push(id);
    for (const issue of issues) found.push({ ...issue, id, rule });
  }
  const findings = listFindings(given, found, { production, accepted });
  const isTooPartial = strict && (rules.some(failsStrict) || evidence.problems.length > 0);
  const missing = listMissing(given, rules, { production });
  const isSufficient = missing.length === 0 && inDoubt.length === 0 && !isTooPartial;
  return {
    version: 1,
    cluster: given.cluster.ClusterId,
    production,
    strict,
    passed: isSufficient && !findings.some(({ fails }) => fails),
    summary: summarize(given),
    findings,
    rules,
    missing,
    inDoubt,
    problems: evidence.problems,
  };
}

// `keyspan permissions --as`: compares what a command needs with what a role has.
import { shortenArn } from '../../core/arn.js';
import { printable } from '../../core/text/printable-text.js';
import type { HeldPermission } from '../../protocol/keyspan/role-actions.js';
import { EXIT, note, printResult } from '../../terminal/output.js';
import { formatRemark, listRemarks } from '../analysis/record-text.js';
import { examineDenials, RESTRICTED } from './expected-denials.js';
import {
  buildPolicy,
  groupByJson,
  nameUses,
  type LearnedPolicy,
} from '../analysis/learned-policy.js';
import type { RecordedRun, RecordedRuns } from './recorded-runs.js';
import {
  formatCounts,
  listOtherPolicies,
  listUncertain,
  listUnknowns,
  reviewPolicy,
  section,
} from '../analysis/policy-remarks.js';

/** What `--json` prints. */
interface Comparison extends Pick<RecordedRun, 'denials' | 'gaps'> {
  readonly principal: string;
  readonly passed: boolean;
  /** whether the last run passed; if not, the command may need more than it got to use */
  readonly isComplete: boolean;
  readonly lacking: LearnedPolicy['Statement'];
  readonly unmetConditions: readonly string[];
  /** the actions that the role lacks, and that AWS lists for a request but may not need */
  readonly uncertain: readonly string[];
  /** the actions whose denial the command needs in order to pass */
  readonly expectedDenials: readonly string[];
  readonly held: readonly HeldPermission[];
}

/** @returns the exit code */
export async function compareWithRole(
  runs: RecordedRuns,
  options: { readonly json?: boolean | undefined },
): Promise<number> {
  const real = await runs.run(RESTRICTED);
  const { expectedDenials, widened } = await examineDenials(runs, real);
  const isLacking = widened.length > 0;
  const [furthest = real, ...more] = widened;

  const all = nameUses([furthest, ...more].map((run) => run.uses));
  const uses = all.filter(({ holder }) => holder === real.arn);
  const absent = uses.filter(({ source, isOptional }) => source === 'added' && !isOptional);
  const added = absent.filter(({ isUncertain }) => !isUncertain);
  const lacking = added.filter(({ unmetCondition }) => unmetCondition === undefined);
  const policy = buildPolicy(lacking);
  const unmet = groupByJson(
    added.filter((use) => use.unmetCondition),
    (use) => [use.action, use.Resource],
  );
  const comparison: Comparison = {
    principal: real.arn,
    passed: real.code === 0 && !isLacking,
    isComplete: furthest.code === 0,
    lacking: policy.Statement,
    unmetConditions: unmet.flatMap(([use]) => use.unmetCondition ?? []),
    uncertain: listUncertain(absent),
    expectedDenials,
    held: joinHeld(real, furthest),
    denials: real.denials,
    gaps: furthest.gaps,
  };
  const remarks = [
    ...formatCounts(furthest.counts, uses),
    ...listRemarks({ denials: real.denials, gaps: [] }).flatMap(formatRemark),
    ...listOtherPolicies(all.filter(({ holder }) => holder !== real.arn)),
    ...(furthest.code !== 0 || furthest.hasOtherDenials ? furthest.refusals : []),
    ...(isLacking && added.length === 0 ? real.refusals : []),
    ...reviewPolicy(policy, lacking),
    ...listUnknowns(uses, furthest),
    ...furthest.warnings,
  ];
  note(remarks.join('\n'));
  printResult(options, comparison, formatComparison(comparison));
  return comparison.passed ? EXIT.ok : EXIT.failed;
}

/** Both runs began with the same policies, so their lists have the same order. */
const joinHeld = (one: RecordedRun, other: RecordedRun): HeldPermission[] =>
  one.held.map((held, at) => {
    const usedFor = new Set([...held.usedFor, ...(other.held[at]?.usedFor ?? [])]);
    return { ...held, usedFor: [...usedFor].sort() };
  });

function formatComparison(comparison: Comparison): string {
  const { principal, passed, isComplete, lacking, unmetConditions, expectedDenials } = comparison;
  const name = printable(shortenArn(principal));
  return [
    ...section(
      `${name} lacks:`,
      lacking.map((statement) => JSON.stringify(statement)),
    ),
    ...section(`AWS may also need these, which ${name} lacks:`, comparison.uncertain),
    ...section(`Some requests do not meet the conditions of ${name}:`, unmetConditions),
    ...section(
      'The command fails with every permission, so it seems to expect the denial of:',
      expectedDenials,
    ),
    ...(isComplete
      ? formatHeld(name, comparison.held)
      : ['The last run did not pass, so more may be lacking.']),
    ...(passed ? [`The command passed as ${name}.`] : []),
  ].join('\n');
}

function formatHeld(name: string, held: readonly HeldPermission[]): string[] {
  const describe = ({ action, resources }: HeldPermission): string =>
    `${action} on ${resources.join(', ')}`;
  const isUnused = ({ usedFor }: HeldPermission): boolean => usedFor.length === 0;
  const unused = held.filter((one) => one.served === 'all' && isUnused(one));
  const wildcards = held.filter((one) => /[*?]/.test(one.action) && !isUnused(one));
  const describeRest = (one: HeldPermission): string =>
    `${describe(one)}, other than ${one.usedFor.join(', ')}` +
    (one.served === 'all' ? '' : ' (as far as Keyspan serves them)');
  const unseen = held.filter((one) => one.served !== 'all' && isUnused(one));
  const mayBeIndirect = unseen.length > 0 && unused.some(({ action }) => /^kms:/i.test(action));
  return [
    ...section(`${name} has, but the command did not use:`, [
      ...unused.map(describe),
      ...wildcards.map(describeRest),
    ]),
    ...section('Keyspan cannot see the use of:', unseen.map(describe)),
    ...(mayBeIndirect ? ["Those services may also call KMS with the role's permissions."] : []),
  ];
}

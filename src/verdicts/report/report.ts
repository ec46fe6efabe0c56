// `keyspan report`: the verdicts on installations that no command has wrapped.
import { shortenArn } from '../../core/arn.js';
import type { Home } from '../../core/home-paths.js';
import { line } from '../../core/text/printable-text.js';
import { callOperator } from '../../installation/operator-client.js';
import type { Gap, OwnRecord } from '../../protocol/keyspan/record.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { keepEdits, readBaseline } from '../check/baseline.js';
import { writeReports, type CheckPlan } from '../check/check.js';
import { explainEnding, listCauses } from '../check/exit-text.js';
import { formatReport } from '../check/report-text.js';
import { toReport } from '../check/report.js';
import { formatSummary } from '../check/summary-text.js';
import { isClean, judgeRecord, type Verdict } from '../check/verdict.js';
import { section } from '../analysis/policy-remarks.js';
import { refuse } from '../runner/plan.js';
import { describeFatalGaps, formatRemark, listRemarks } from '../analysis/record-text.js';
import { clearReports } from '../runner/report-file.js';
import { isCaller, selectCaller } from './one-caller.js';
import { readFolders, type Folders } from './record-folder.js';
import { RECORD_SUFFIX } from '../analysis/record-file.js';
import { listPolicyRemarks, listUsedPolicies, NOT_PROVED } from '../analysis/used-policies.js';

export interface ReportPlan extends Pick<
  CheckPlan,
  'report' | 'junit' | 'baseline' | 'expectErrors' | 'failOnWaste' | 'all'
> {
  /** the folders of `--reports`, or else a running installation */
  readonly source: Folders | Home;
  readonly as?: string | undefined;
  readonly json?: boolean | undefined;
  /** false accepts slow steps that have ended at once */
  readonly requireWaits?: boolean | undefined;
}

const TRUNCATED =
  'There is no policy, because more permissions were used than Keyspan records. ' +
  'Begin a new record with keyspan report --reset, and run fewer tests.';

/** @returns the exit code */
export async function reportFindings(plan: ReportPlan): Promise<number> {
  // any file with this suffix is read as a record, now or by the next report
  const records = [plan.report, plan.junit].filter((path) => path?.endsWith(RECORD_SUFFIX));
  clearReports(plan, records);
  const baseline = plan.baseline === undefined ? undefined : readBaseline(plan.baseline);
  const { record: whole } = await readRecords(plan);
  const isJudged = ({ kind }: Gap): boolean =>
    kind !== 'unscaled-wait' || plan.requireWaits !== false;
  const record = { ...whole, gaps: whole.gaps.filter(isJudged) };
  const report = keepEdits(toReport(record, plan), baseline);
  const expectsCalls = baseline?.hadCalls === true && plan.as === undefined;
  const { expectErrors, failOnWaste } = plan;
  const verdict = judgeRecord(record, { baseline, expectsCalls, expectErrors, failOnWaste });
  if (plan.json) printJson(report);
  else printVerdict(verdict, plan);
  await writeReports({ report, verdict, ended: { code: EXIT.ok } }, plan);
  return isClean(verdict) ? EXIT.ok : EXIT.failed;
}

/** Scripts search the report, so only a terminal gets the summary. */
function printVerdict(verdict: Verdict, { all }: ReportPlan): void {
  const ending = explainEnding(listCauses(verdict));
  if (all || !process.stdout.isTTY) return print(formatReport(verdict, ending));
  const { text, isWhole } = formatSummary(verdict, ending);
  print(isWhole ? text : `${text}\nAdd --all to see the whole report.`);
}

const hidesRequests = ({ kind }: Gap): boolean =>
  kind === 'other-machine' || kind === 'idle-installation';

/** @returns the exit code */
export async function reportPolicy(plan: ReportPlan): Promise<number> {
  const { record, permissions } = await readRecords(plan);
  const { as } = plan;
  const all = listUsedPolicies(
    permissions.uses.filter(({ holder }) => as === undefined || isCaller(holder, as)),
  );
  const [first, ...others] = all;
  const remarks = listRemarks({
    denials: record.denials,
    gaps: record.gaps.filter(({ kind }) => kind !== 'unrecorded-calls'),
  }).flatMap(formatRemark);
  const unseen = describeFatalGaps({ gaps: record.gaps.filter(hidesRequests) });
  if (unseen) {
    note(`There is no policy, because it could lack permissions. ${unseen}`);
    return EXIT.failed;
  }
  if (!first || permissions.isTruncated) {
    const who = as === undefined ? 'application' : line`caller named ${as}`;
    const why = first ? TRUNCATED : `There is no policy, because no ${who} has used a permission.`;
    note([...remarks, why].join('\n'));
    return EXIT.failed;
  }
  if (first.holder !== 'root' && others.length > 0) {
    refuse(
      line`Choose a caller with --as: ${all.map(({ holder }) => shortenArn(holder)).join(', ')}.`,
    );
  }
  printJson(first.policy);
  note(
    [
      ...listPolicyRemarks(first, permissions),
      ...section(
        'Other callers have policies of their own, which --as prints:',
        others.map((one) => one.holder),
      ),
      ...remarks,
      NOT_PROVED,
    ].join('\n'),
  );
  return EXIT.ok;
}

async function readRecords({ source, as }: ReportPlan): Promise<OwnRecord> {
  const { record, permissions } =
    'root' in source ? await readInstallation(source) : readFolders(source);
  return { record: as === undefined ? record : selectCaller(record, as), permissions };
}

async function readInstallation(home: Home): Promise<OwnRecord> {
  const [{ record, permissions }, { machine, machines = [] }] = await Promise.all([
    callOperator(home, 'OwnRecordRead'),
    callOperator(home, 'Status'),
  ]);
  const others = machines.filter(({ name }) => name !== machine);
  const gaps = others.map(({ name }): Gap => ({ kind: 'other-machine', subject: name, count: 1 }));
  return { record: { ...record, gaps: [...record.gaps, ...gaps] }, permissions };
}

// The rule that somebody is told when an HSM becomes unhealthy.
import { line } from '../../../core/text/printable-text.js';
import { sh } from '../../../core/text/shell-words.js';
import { findOrigin, listDegraded, listZones, parseCertificates, type Case } from '../case.js';
import { Unchecked } from '../evidence.js';
import type { Plan } from '../remedies/plan.js';
import { variable } from '../remedies/shell.js';
import { guide, unlessRunning, type Issue, type ReviewRule } from '../rule.js';
import { assessAlarm, METRIC, NAMESPACE, type Assessment } from './assessment.js';

const ALARMS_NAMED_MAX = 10;

/**
 * Matches the subject of a cluster's certificate, which has an id on Keyspan and a serial number on
 * AWS. The collecting script gives it to `grep -E`.
 */
export const EMULATED_SUBJECT = /HSM:(hsm|cluster)-[a-z0-9]+:PARTN/;

/** Alarms that somebody has added to the evidence of a cluster in Keyspan are judged, as given. */
export function unlessMonitorable({ cluster, evidence }: Case): string | false {
  const [certificate] = parseCertificates(cluster.Certificates?.ClusterCertificate);
  const isEmulated = EMULATED_SUBJECT.test(certificate?.subject ?? '');
  const hasAlarms = evidence.listPages('alarms').length > 0;
  return isEmulated && !hasAlarms && 'untested, because Keyspan has no CloudWatch';
}

type NamedAssessment = Assessment & { readonly name: string };

const listHsms = ({ cluster }: Case): string[] =>
  cluster.Hsms.filter(({ State }) => State !== 'DELETED').map(({ HsmId }) => HsmId);

/** Nothing that is missing or unread can make a good alarm worse. */
function assessKnown(given: Case): NamedAssessment[] {
  const target = {
    cluster: given.cluster.ClusterId,
    hsms: listHsms(given),
    degraded: listDegraded(given.cluster).map(({ HsmId }) => HsmId),
    region: listZones(given.cluster)[0]?.slice(0, -1),
    origin: findOrigin(given),
  };
  return given.evidence
    .listKnown('alarms', () => true)
    .map((alarm) => ({ ...assessAlarm(alarm, target), name: alarm.AlarmName }));
}

function explainAlarms(alarms: readonly NamedAssessment[], kind: 'broken' | 'unknown'): string[] {
  const clauses = alarms.flatMap((alarm) =>
    alarm.kind === kind ? line`${JSON.stringify(alarm.name)} ${alarm.why}` : [],
  );
  const others = clauses.splice(ALARMS_NAMED_MAX).length;
  return others > 0 ? [...clauses, `${others} more are left out`] : clauses;
}

function addAlarm(plan: Plan): void {
  const { clusterId: id } = plan;
  const command = sh`cloudwatch put-metric-alarm --alarm-name ${`${id}-hsm-unhealthy`}
    --namespace ${NAMESPACE} --metric-name ${METRIC} --dimensions Name=ClusterId,Value=${id}
    --statistic Maximum --period 300 --evaluation-periods 1
    --comparison-operator GreaterThanOrEqualToThreshold --threshold 1
    --treat-missing-data breaching --actions-enabled --alarm-actions ${variable('TOPIC_ARN')}`;
  plan.add(
    'Set TOPIC_ARN to an SNS topic that reaches whoever is on call, and create this alarm. It ' +
      'also covers later HSMs, and fires if the whole cluster stops reporting.',
    [plan.aws(command)],
  );
}

function* judgeAlarms(given: Case): Iterable<Issue> {
  const alarms = assessKnown(given);
  const unwatched = listHsms(given).filter(
    (hsm) => !alarms.some((alarm) => alarm.kind === 'good' && (alarm.hsm ?? hsm) === hsm),
  );
  if (unwatched.length === 0) return;
  given.evidence.need('alarms');
  const doubts = explainAlarms(alarms, 'unknown');
  if (doubts.length > 0) throw new Unchecked(`it cannot judge every alarm: ${doubts.join('; ')}`);
  const which = unwatched.length < listHsms(given).length ? unwatched.join(' or ') : 'an HSM';
  const verdict = `No alarm would fire if ${which} became unhealthy`;
  yield { text: `${[verdict, ...explainAlarms(alarms, 'broken')].join('. ')}.`, repair: addAlarm };
}

export const ALARM_RULES = {
  'no-alarm': {
    kind: 'advice',
    acceptsUnchecked: true,
    title: 'no alarm for an unhealthy HSM',
    problem: 'No alarm would fire if an HSM became unhealthy',
    expectation: 'An alarm with an action would fire if any HSM became unhealthy',
    harm: 'Nobody is told that the cluster has lost an HSM, perhaps until the next one fails too.',
    example: 'the only alarm watches `HsmState`, a metric that does not exist.',
    fix: 'Create an alarm on HsmUnhealthy. With another monitor, accept this in a baseline.',
    source: guide('hsm-metrics-cw'),
    exempt: (given) => unlessRunning(given) || unlessMonitorable(given),
    judge: judgeAlarms,
  },
} satisfies Record<string, ReviewRule>;

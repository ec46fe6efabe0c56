// Decides whether one alarm would go from OK to ALARM if an HSM became unhealthy (../DESIGN.md).
import type { Alarm } from './alarm.js';

export const NAMESPACE = 'AWS/CloudHSM';
export const METRIC = 'HsmUnhealthy';
const ANY_SPELLING = /hsm.?unhealthy/i;
const DELAY_MAX_SECONDS = 3_600;
const ID = /^(?:cluster|hsm)-\w+$/;

/** An alarm on one of these has another purpose. */
const OTHER_METRICS = [
  /^Hsm(?:KeysSession|KeysToken|SslCtxs)Occupied$/,
  /^Hsm(?:SessionCount|UsersAvailable|UsersMax|Temperature)$/,
  /^InterfaceEth2/,
];

export interface Target {
  readonly cluster: string;
  readonly hsms: readonly string[];
  readonly degraded: readonly string[];
  readonly region: string | undefined;
  /** the cluster from whose backup it was restored, and on which its alarms may have stayed */
  readonly origin: string | undefined;
}

export type Assessment =
  /** without `hsm`, it watches all HSMs */
  | { readonly kind: 'good'; readonly hsm: string | undefined }
  /** `why` follows the alarm's name in a sentence */
  | { readonly kind: 'broken' | 'unknown'; readonly why: string }
  | { readonly kind: 'unrelated' };

const broken = (why: string): Assessment => ({ kind: 'broken', why });
const unknown = (why: string): Assessment => ({ kind: 'unknown', why });

const COMPARISONS = new Map<string | undefined, (value: number, threshold: number) => boolean>([
  ['GreaterThanOrEqualToThreshold', (value, threshold) => value >= threshold],
  ['GreaterThanThreshold', (value, threshold) => value > threshold],
  ['LessThanOrEqualToThreshold', (value, threshold) => value <= threshold],
  ['LessThanThreshold', (value, threshold) => value < threshold],
]);

const findDimension = ({ Dimensions }: Alarm, name: string): string | undefined =>
  Dimensions.find(({ Name }) => Name === name)?.Value;

/** Also true for a mistaken name, such as that of a metric which does not exist. */
function looksMeant(alarm: Alarm, { cluster, origin, hsms }: Target): boolean {
  const { Namespace = '', MetricName = '', Dimensions } = alarm;
  const isOther = OTHER_METRICS.some((pattern) => pattern.test(MetricName));
  const isInvented = /^AWS\/CloudHSM/i.test(Namespace) && !isOther;
  const ids = Dimensions.map(({ Value }) => Value).filter((value) => ID.test(value));
  const isOwn = ids.length === 0 || ids.some((id) => [cluster, origin, ...hsms].includes(id));
  return (ANY_SPELLING.test(MetricName) || isInvented) && isOwn;
}

/** For metric math, Metrics Insights, anomaly detection and PromQL. */
function assessQueries({ Metrics, EvaluationCriteria }: Alarm, { cluster }: Target): Assessment {
  const queries = EvaluationCriteria ?? Metrics;
  // an AWS CLI drops the fields that are newer than it
  if (queries === undefined) return unknown('shows no metric');
  const isSelective = /cluster-[2-7a-z]{11}/.test(queries) && !/!=|[!=]~/.test(queries);
  const mayConcern = ANY_SPELLING.test(queries) && (queries.includes(cluster) || !isSelective);
  return mayConcern ? unknown('uses a query or metric math') : { kind: 'unrelated' };
}

/** AWS also publishes a series for the whole region, but does not document its dimensions. */
const mayBeRegional = ({ Dimensions }: Alarm): boolean =>
  Dimensions.every(({ Name }) => Name === 'Region');

/** @returns why the alarm gets no data about the cluster's HSMs */
function explainNoData(alarm: Alarm, target: Target): string | undefined {
  const { Namespace, MetricName, Dimensions, AlarmArn } = alarm;
  const region = AlarmArn?.split(':')[3];
  const [cluster, hsm] = [findDimension(alarm, 'ClusterId'), findDimension(alarm, 'HsmId')];
  if (Namespace !== NAMESPACE) return `is not in the namespace ${NAMESPACE}`;
  if (MetricName !== METRIC) return `watches ${MetricName}, which CloudHSM does not publish`;
  if (region && target.region && region !== target.region) return `is in the region ${region}`;
  if (mayBeRegional(alarm)) return undefined;
  if (cluster === undefined || Dimensions.length !== (hsm === undefined ? 1 : 2))
    return 'gets no data, because its dimensions must be ClusterId, or ClusterId and HsmId';
  if (cluster !== target.cluster) return `watches ${cluster}, and not this cluster`;
  if (hsm !== undefined && !target.hsms.includes(hsm))
    return `watches ${hsm}, which the cluster does not have`;
  return undefined;
}

/**
 * A healthy HSM reports 0, and an unhealthy one 1.
 * @param pooled how many HSMs report to the alarm's series
 * @returns undefined if the alarm fires for one unhealthy HSM, and not before
 */
function assessThreshold(alarm: Alarm, pooled: number): Assessment | undefined {
  const { Statistic, ComparisonOperator, Threshold } = alarm;
  const afterFailure = new Map<string | undefined, number>([
    ['Maximum', 1],
    ['Minimum', pooled === 1 ? 1 : 0],
    ['Average', 1 / pooled],
    ['Sum', 1],
  ]).get(Statistic);
  const breaches = COMPARISONS.get(ComparisonOperator);
  if (afterFailure === undefined || !breaches || Threshold === undefined)
    return unknown('has a statistic or comparison that the review cannot compute');
  if (breaches(0, Threshold)) return broken('is in ALARM while all HSMs are healthy');
  if (breaches(afterFailure, Threshold)) return undefined;
  if (Statistic === 'Sum' && breaches(Infinity, Threshold))
    return unknown('depends on how many samples a period has, which AWS does not document');
  return broken(`has a threshold that the ${Statistic} does not cross for one unhealthy HSM`);
}

/** @returns why an alarm with the right metric and threshold may still tell nobody */
function explainDoubt(alarm: Alarm, isOnDegraded: boolean): string | undefined {
  const { Unit = 'None', Period = 0, ActionsEnabled, AlarmActions, StateValue } = alarm;
  const periods = alarm.DatapointsToAlarm ?? alarm.EvaluationPeriods ?? 1;
  if (mayBeRegional(alarm)) return 'names no cluster, and may get no data';
  if (Unit !== 'None') return `asks for the unit ${Unit}, and may get no data`;
  if (Period < 60) return 'has a period of less than a minute';
  if (Period * periods > DELAY_MAX_SECONDS) return 'may need more than an hour to fire';
  if (StateValue === 'ALARM' && !isOnDegraded)
    return 'is already in ALARM without a degraded HSM, and so may not fire again';
  if (!ActionsEnabled || AlarmActions.length === 0)
    return 'has no enabled action, although a composite alarm or EventBridge may use it';
  return undefined;
}

export function assessAlarm(alarm: Alarm, target: Target): Assessment {
  if (!alarm.MetricName) return assessQueries(alarm, target);
  if (!looksMeant(alarm, target)) return { kind: 'unrelated' };
  const noData = explainNoData(alarm, target);
  if (noData !== undefined) return broken(noData);
  const hsm = findDimension(alarm, 'HsmId');
  const flaw = assessThreshold(alarm, hsm === undefined ? target.hsms.length : 1);
  if (flaw) return flaw;
  const isOnDegraded = target.degraded.some((id) => (hsm ?? id) === id);
  const doubt = explainDoubt(alarm, isOnDegraded);
  return doubt === undefined ? { kind: 'good', hsm } : unknown(doubt);
}

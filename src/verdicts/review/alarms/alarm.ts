// What the review reads of an alarm in the output of `aws cloudwatch describe-alarms`.
import { flag, list, number, open, optional, orElse, text } from '../../../protocol/schema.js';

const word = text({ min: 0, max: 1_024 });
const maybe = optional(word);
/** Queries are only searched for names, so they are kept as text. */
const queries = optional((value) => JSON.stringify(value));

export const metricAlarm = open({
  AlarmName: word,
  AlarmArn: maybe,
  StateValue: maybe,
  ActionsEnabled: orElse(flag, true),
  AlarmActions: orElse(list(word, { max: 100 }), []),
  Namespace: maybe,
  MetricName: maybe,
  Dimensions: orElse(list(open({ Name: word, Value: word }), { max: 100 }), []),
  Statistic: maybe,
  Unit: maybe,
  Period: optional(number),
  EvaluationPeriods: optional(number),
  DatapointsToAlarm: optional(number),
  ComparisonOperator: maybe,
  Threshold: optional(number),
  Metrics: queries,
  EvaluationCriteria: queries,
});

export type Alarm = ReturnType<typeof metricAlarm>;

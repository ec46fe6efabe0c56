// Alarms as `aws cloudwatch describe-alarms` prints them, for the cluster of saved-outputs.ts.
import { ID } from './saved-outputs.js';

export const dimensions = (values: Record<string, string>) => ({
  Dimensions: Object.entries(values).map(([Name, Value]) => ({ Name, Value })),
});

/** Without changes, it watches the whole cluster. */
export const alarm = (changes: object = {}) => ({
  AlarmName: 'pager',
  AlarmArn: 'arn:aws:cloudwatch:r-1:1:alarm:pager',
  ActionsEnabled: true,
  AlarmActions: ['arn:aws:sns:r-1:1:pager'],
  Namespace: 'AWS/CloudHSM',
  MetricName: 'HsmUnhealthy',
  ...dimensions({ ClusterId: ID }),
  Statistic: 'Maximum',
  Period: 60,
  ComparisonOperator: 'GreaterThanOrEqualToThreshold',
  Threshold: 1,
  ...changes,
});

export const withAlarms = (...MetricAlarms: object[]) => ({
  alarms: { MetricAlarms, CompositeAlarms: [] },
});

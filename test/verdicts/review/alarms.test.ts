import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readFolder } from '../../../src/cli/clusters/review-evidence.js';
import { packageFile } from '../../../src/core/package-file.js';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { formatJunit, formatReview } from '../../../src/verdicts/review-report.js';
import { reviewCluster } from '../../../src/verdicts/review/review.js';
import { alarm, dimensions, withAlarms } from '../../support/review/alarms.js';
import { BACKUP, hsms, ID, NOW, review, withCluster } from '../../support/review/saved-outputs.js';
import { changeOutputs, STORE } from '../../support/review/whole-outputs.js';

const OTHER = 'cluster-bbbbbbbbbbb';
const findRule = ({ rules }: Review) => rules.find(({ id }) => id === 'no-alarm');
const findText = (result: Review): string | undefined =>
  result.findings.find(({ rule }) => rule === 'no-alarm')?.text ?? findRule(result).reason;

const ofHsm = (HsmId: string) => dimensions({ ClusterId: ID, HsmId });
const above = (Threshold: number) => ({ ComparisonOperator: 'GreaterThanThreshold', Threshold });
const below = (Threshold: number) => ({ ComparisonOperator: 'LessThanThreshold', Threshold });
const NO_METRIC = { Namespace: undefined, MetricName: undefined, Dimensions: [] };
const math = (Metric: object) => ({ ...NO_METRIC, Metrics: [{ MetricStat: { Metric } }] });
const insights = (where: string) => ({
  ...NO_METRIC,
  Metrics: [{ Expression: `SELECT MAX(HsmUnhealthy) FROM "AWS/CloudHSM" ${where}` }],
});
const promQl = (Query: string) => ({
  ...NO_METRIC,
  EvaluationCriteria: { PromQLCriteria: { Query } },
});
const UNNAMED = /^No alarm would fire if an HSM became unhealthy\.$/;

// the cluster has three HSMs
test.each<[object, string, RegExp]>([
  [{}, 'passed', /^$/],
  [above(0), 'passed', /^$/],
  [{ Unit: 'None' }, 'passed', /^$/],
  [{ Statistic: 'Sum' }, 'passed', /^$/],
  [{ Statistic: 'Average', ...above(0.3) }, 'passed', /^$/],
  [{ Statistic: 'Average', ...above(0.4) }, 'advice', /"pager" has a threshold that the Average/],
  [{ Statistic: 'Minimum' }, 'advice', /threshold that the Minimum/],
  [above(1), 'advice', /threshold that the Maximum/],
  [{ Statistic: 'Sum', ...below(0) }, 'advice', /threshold that the Sum/],
  [{ Threshold: 0 }, 'advice', /in ALARM while all HSMs are healthy/],
  [{ ...below(1), AlarmActions: [] }, 'advice', /in ALARM while all HSMs are healthy/],
  [{ MetricName: 'HsmHealth' }, 'advice', /HsmHealth, which CloudHSM does not publish/],
  [{ MetricName: 'HSMUnhealthy' }, 'advice', /does not publish/],
  [{ Namespace: 'AWS/CloudHSMV2' }, 'advice', /not in the namespace/],
  [{ AlarmArn: 'arn:aws:cloudwatch:r-2:1:alarm:pager' }, 'advice', /in the region r-2/],
  [dimensions({ ClusterID: ID }), 'advice', /dimensions must be/],
  [dimensions({ HsmId: 'hsm-0' }), 'advice', /dimensions must be/],
  [dimensions({ ClusterId: ID, Stage: 'live' }), 'advice', /dimensions must be/],
  [dimensions({ ClusterId: 'payments' }), 'advice', /watches payments, and not this cluster/],
  [ofHsm('hsm-gone'), 'advice', /hsm-gone, which the cluster does not have/],
  [ofHsm('hsm-0'), 'advice', /^No alarm would fire if hsm-1 or hsm-2 became/],
  [dimensions({ ClusterId: OTHER }), 'advice', UNNAMED],
  [{ ...dimensions({ ClusterId: OTHER }), AlarmActions: [] }, 'advice', UNNAMED],
  [{ MetricName: 'HsmSessionCount', Period: 10 }, 'advice', UNNAMED],
  [{ Namespace: 'AWS/SQS', MetricName: 'NumberOfMessagesSent' }, 'advice', UNNAMED],
  [math(alarm({ MetricName: 'HsmSessionCount' })), 'advice', UNNAMED],
  [math(alarm(dimensions({ ClusterId: OTHER }))), 'advice', UNNAMED],
  [insights(`WHERE ClusterId = '${OTHER}'`), 'advice', UNNAMED],
  [promQl('up == 0'), 'advice', UNNAMED],
  [math(alarm()), 'not checked', /"pager" uses a query/],
  [insights(''), 'not checked', /uses a query/],
  [insights(`WHERE ClusterId != '${OTHER}'`), 'not checked', /uses a query/],
  [promQl(`max(HsmUnhealthy{ClusterId="${ID}"}) > 0`), 'not checked', /uses a query/],
  [NO_METRIC, 'not checked', /shows no metric/],
  [{ Statistic: undefined, ExtendedStatistic: 'p99' }, 'not checked', /cannot compute/],
  [{ Statistic: 'SampleCount' }, 'not checked', /cannot compute/],
  [{ Statistic: 'Sum', Threshold: 3 }, 'not checked', /how many samples/],
  [{ Dimensions: [] }, 'not checked', /names no cluster/],
  [dimensions({ Region: 'r-1' }), 'not checked', /names no cluster/],
  [{ Unit: 'Count' }, 'not checked', /the unit Count/],
  [{ Period: 30 }, 'not checked', /less than a minute/],
  [{ Period: 300, EvaluationPeriods: 12 }, 'passed', /^$/],
  [{ Period: 300, EvaluationPeriods: 288, DatapointsToAlarm: 1 }, 'passed', /^$/],
  [{ Period: 300, EvaluationPeriods: 13 }, 'not checked', /more than an hour/],
  [{ Period: 86_400, EvaluationPeriods: 7 }, 'not checked', /more than an hour/],
  [{ StateValue: 'ALARM' }, 'not checked', /already in ALARM/],
  [{ ActionsEnabled: false }, 'not checked', /no enabled action/],
  [{ AlarmActions: [] }, 'not checked', /no enabled action/],
  [{ Threshold: 'one' }, 'not checked', /an unknown value/],
])('an alarm with %j: %s', async (changes, result, words) => {
  const alone = await review(withAlarms(alarm(changes)));
  expect(findRule(alone).result).toBe(result);
  expect(findText(alone) ?? '').toMatch(words);
  const besideGood = await review(withAlarms(alarm(changes), alarm({ AlarmName: 'good' })));
  expect(findRule(besideGood).result).toBe('passed');
});

test.each([
  ['hsm-2', 'passed'],
  ['hsm-0', 'not checked'],
])('with hsm-2 degraded, and the alarm of %s in ALARM: %s', async (firing, result) => {
  const alarms = hsms('a', 'b', 'c').map(({ HsmId }) =>
    alarm({ ...ofHsm(HsmId), StateValue: HsmId === firing ? 'ALARM' : 'OK' }),
  );
  const changes = { 'clusters.Clusters.0.Hsms.2.State': 'DEGRADED', ...withAlarms(...alarms) };
  expect(findRule(await review(changeOutputs(changes))).result).toBe(result);
});

test('an alarm for each HSM passes', async () => {
  const alarms = hsms('a', 'b', 'c').map(({ HsmId }) =>
    alarm({ ...ofHsm(HsmId), Statistic: 'Minimum' }),
  );
  expect(findRule(await review(withAlarms(...alarms))).result).toBe('passed');
});

test('an alarm that has stayed on the original of a restored cluster is named', async () => {
  const result = await review({
    ...withCluster({ SourceBackupId: 'old' }),
    backups: { Backups: [BACKUP, { ...BACKUP, BackupId: 'old', ClusterId: OTHER }] },
    ...withAlarms(alarm(dimensions({ ClusterId: OTHER }))),
  });
  expect(findText(result)).toContain(`"pager" watches ${OTHER}`);
});

const page = (MetricAlarms: object[], NextToken?: string) => ({ MetricAlarms, NextToken });
const COMPOSITE = { AlarmName: 'any', AlarmRule: 'ALARM(pager)', AlarmActions: ['topic'] };
const SILENT = alarm({ AlarmActions: [] });

test.each<[string, object, string]>([
  ['no output', {}, 'not checked'],
  ['a first page', { first: page([], 'more') }, 'not checked'],
  ['a first page with a good alarm', { first: page([alarm()], 'more') }, 'passed'],
  ['all pages', { first: page([], 'more'), last: page([]) }, 'advice'],
  ['a file that was cut', { cut: JSON.stringify(page([alarm()])).slice(0, -9) }, 'not checked'],
  ['a composite', { all: { ...page([SILENT]), CompositeAlarms: [COMPOSITE] } }, 'not checked'],
  ['no HSMs', { ...withCluster({ Hsms: [] }), ...withAlarms() }, 'not applicable'],
])('the rule with %s', async (_, files, result) => {
  expect(findRule(await review(files)).result).toBe(result);
});

/** With a trial of the store's keys, every other rule passes. */
const SOUND = changeOutputs({
  collected: { CollectedTrials: [{ CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys: [] }] },
});

test.each<[string, object, boolean]>([
  ['advice', withAlarms(), false],
  ['no output', { alarms: undefined }, true],
  ['an alarm that cannot be judged', withAlarms(SILENT), true],
])('a baseline that accepts the advice accepts %s', async (_, files, passesWithoutStrict) => {
  const { findings } = await review({ ...SOUND, ...withAlarms() });
  const accepted = new Set(findings.map(({ subject }) => subject));
  const outputs = { ...SOUND, ...files };
  expect((await review(outputs)).passed).toBe(passesWithoutStrict);
  expect((await review(outputs, { strict: true })).passed).toBe(false);
  const result = await review(outputs, { strict: true, accepted });
  expect(result.passed).toBe(true);
  expect(formatJunit(result)).not.toContain('<failure');
});

test('a baseline lets no other rule go unchecked', async () => {
  const accepted = new Set(['no-alarm', 'key-exportable', 'trusted-key-decrypts']);
  const result = await review(changeOutputs({ keys: undefined }), { strict: true, accepted });
  const unchecked = result.rules.filter((rule) => rule.result === 'not checked');
  expect(unchecked.map(({ id }) => id)).toContain('key-exportable');
  expect(unchecked.filter((rule) => rule.accepted)).toEqual([]);
});

test.each([below(1), { Period: 10 }])('the names of alarms with %j are tamed', async (changes) => {
  const names = Array.from({ length: 12 }, (_, at) => `${at}\n\u001b[2J\u202e<b>$(id)`);
  const alarms = names.map((AlarmName) => alarm({ ...changes, AlarmName }));
  const result = await review(withAlarms(...alarms));
  const printed = formatReview(result, { steps: true }) + formatJunit(result);
  expect(printed).toContain(String.raw`"9\n\u001b[2J\u202e<b>$(id)"`);
  expect(printed).toContain('2 more are left out');
  for (const raw of ['\u001b', '\u202e']) expect(printed).not.toContain(raw);
  expect(formatJunit(result)).not.toContain('<b>');
  expect(JSON.stringify(result.findings.map(({ steps }) => steps))).not.toContain('$(id)');
});

const SAVED = readdirSync(packageFile('test/vectors'), {
  recursive: true,
  encoding: 'utf8',
}).filter((path) => /^home-[\d.]+\/review$/.test(path));

test.each(SAVED)('the cluster of %s is recognized as one in Keyspan', async (folder) => {
  const files = readFolder(packageFile(`test/vectors/${folder}`));
  const result = await reviewCluster({ files, nowMs: NOW });
  expect(findRule(result).result).toBe('not applicable');
  expect(formatReview(result, { all: true })).toMatch(/^monitoring +untested/m);
  const added = { name: 'alarms.json', text: JSON.stringify(page([])), atMs: NOW };
  const withOutput = await reviewCluster({ files: [...files, added], nowMs: NOW });
  expect(findRule(withOutput).result).toBe('advice');
});

test.each(SAVED)('%s keeps its verdict, also as the folder of a cluster on AWS', async (folder) => {
  const read = (name: string) =>
    JSON.parse(readFileSync(packageFile(`test/vectors/${folder}/../${name}`), 'utf8'));
  const saved: Review = read('review-baseline.json');
  const accepted = new Set(saved.findings.map(({ subject }) => subject));
  const atMs = Date.parse(read('expect.json').reviewedAt);
  const files = readFolder(packageFile(`test/vectors/${folder}`)).map((file) => ({
    ...file,
    text: file.text.replace('"ClusterCertificate"', '"Hidden"'),
  }));
  const result = await reviewCluster({ files, atMs, nowMs: NOW, production: true, accepted });
  expect([result.passed, findRule(result).result]).toEqual([true, 'not checked']);
});

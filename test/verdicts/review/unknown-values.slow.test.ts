// A value that the review does not understand hides nothing, and leads to no pass.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { formatJunit, formatReview } from '../../../src/verdicts/review-report.js';
import { ID, review } from '../../support/review/saved-outputs.js';
import {
  changeOutputs as changeUntried,
  setAt,
  STORE,
} from '../../support/review/whole-outputs.js';
import { sampleSize } from '../../support/sample.js';
import { fuzzSeed } from '../../support/faults/mutation.js';

/** With a trial of the store's keys, every rule can be checked. */
const changeOutputs = (changes: Record<string, unknown>): object =>
  changeUntried({
    collected: { CollectedTrials: [{ CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys: [] }] },
    ...changes,
  });

const KEYS = 'keys.data.matched_keys';
const USERS = 'users.data.users';
const TRUSTED_KEY = Object.fromEntries(
  ['trusted', 'wrap', 'decrypt'].map((name) => [`${KEYS}.0.attributes.${name}`, true]),
);

/** Each of them fails a review for production, and most fail any review. */
const MISTAKES: Record<string, unknown>[] = [
  TRUSTED_KEY,
  { [`${KEYS}.1.attributes.extractable`]: true },
  { [`${KEYS}.1.attributes.wrap`]: 'inconsistent' },
  { [`${KEYS}.1.key-info.key-quorum-values.use-key-quorum-value`]: 2 },
  { [`${USERS}.3.locked`]: 'true' },
  { [`${USERS}.3.cluster-coverage`]: 'inconsistent' },
  { [`${USERS}.4.mfa`]: [{ status: 'enabled' }] },
  { [`${USERS}.1.quorum`]: [], [`${USERS}.2.quorum`]: [] },
  { 'values.data.quorum': 1 },
  { 'values.data.user': 1 },
  { 'enforcement.data.mtls-enforcement-level': 'cluster' },
  { 'clusters.Clusters.0.Hsms.1.State': 'DEGRADED' },
  { 'clusters.Clusters.0.State': 'INITIALIZED' },
  { 'backups.Backups.0.CreateTimestamp': 1 },
  { 'backups.Backups.0.BackupState': 'PENDING_DELETION' },
  { 'copies.Backups.0.BackupState': 'DELETED' },
  { 'groups.SecurityGroups.0.IpPermissions.0.IpRanges': [{ CidrIp: '0.0.0.0/0' }] },
  { 'groups.SecurityGroups.0.IpPermissionsEgress': [] },
  { 'subnets.Subnets.0.AvailableIpAddressCount': 0 },
  { 'tables.RouteTables.0.Routes.0.GatewayId': 'igw-1' },
  { 'stores.CustomKeyStores.0.ConnectionState': 'FAILED' },
];

function listPaths(value: unknown, path: readonly string[] = []): string[][] {
  if (!(value instanceof Object)) return [];
  return Object.entries(value).flatMap(([name, inner]) => [
    [...path, name],
    ...listPaths(inner, [...path, name]),
  ]);
}

/** The items of all lists, and their fields. A damaged list would be a missing input. */
const isInItem = (path: readonly string[]): boolean =>
  path.some((name) => /^\d+$/.test(name)) ||
  (/^(?:values|enforcement)$/.test(path[0]) && path.length > 2);

/** Another id or name is no damage, but describes another cluster. */
const IS_NAME =
  /(?<!\.0\.Group|HsmCluster)Id$|(?:Arn|Cluster|Group|name|reference|Zone|r-1.)$|Pairs/;

/** Elsewhere, null stands for an absent field, as in the JSON of some SDKs. */
const IS_NEVER_NULL = /^(?:users|values|enforcement|keys)\.|(?:GatewayId|CloudHsmClusterId)$/;

function listDamages(outputs: object): [path: string, value: unknown][] {
  return listPaths(outputs)
    .filter(isInItem)
    .flatMap((names) => {
      const path = names.join('.');
      const value = names.reduce((inner, name) => inner[name], outputs);
      const others = [[[]], Number.isNaN(Number(value)) || typeof value === 'boolean' ? 7 : true];
      if (!IS_NAME.test(path)) others.push('unheard-of');
      if (IS_NEVER_NULL.test(path)) others.push(null);
      return others.map((other) => [path, other]);
    });
}

/** Refusing the evidence is no pass either. */
const passes = (outputs: object, production: boolean): Promise<boolean> =>
  review(outputs, { production }).then(
    ({ passed }) => passed,
    (error) => (error.code === 'KeyspanUsage' ? false : Promise.reject(error)),
  );

test('the outputs without a mistake pass every rule', async () => {
  expect(await review(changeOutputs({}), { strict: true })).toMatchObject({ passed: true });
});

test.each(MISTAKES)('damaging one item never makes a review pass with %j', async (mistake) => {
  expect(await passes(changeOutputs(mistake), true)).toBe(false);
  const production = await passes(changeOutputs(mistake), false);
  const damages = listDamages(changeOutputs(mistake));
  const expectFailure = async ([path, value]: [string, unknown]): Promise<void> => {
    const outputs = changeOutputs(mistake);
    setAt(outputs, path, value);
    expect(await passes(outputs, production), `${path} = ${JSON.stringify(value)}`).toBe(false);
  };
  const isOfMistake = ([path]: [string, unknown]): boolean =>
    Object.keys(mistake).some((own) => own.startsWith(path) || path.startsWith(own));
  for (const damage of damages.filter(isOfMistake)) await expectFailure(damage);
  const property = fc.property(fc.constantFrom(...damages), expectFailure);
  await fc.assert(property, { seed: fuzzSeed(110), numRuns: sampleSize(15, 2_000) });
});

test.each(['wrap-with-trusted', 'sign', 'class'])(
  'an inconsistent %s is a finding, and hides nothing about other keys',
  async (name) => {
    const changes = { ...TRUSTED_KEY, [`${KEYS}.1.attributes.${name}`]: 'inconsistent' };
    const { findings, problems } = await review(changeOutputs(changes));
    expect([findings.map(({ subject }) => subject), problems]).toEqual([
      ['inconsistent: the key private-key', 'trusted-key-decrypts: secret-key'],
      [],
    ]);
  },
);

test.each([
  [`${KEYS}.1.attributes.trusted`, ['inconsistent']],
  [`${USERS}.3.mfa`, ['inconsistent']],
  [`${USERS}.4.locked`, ['key-store-unfit', 'inconsistent', 'user-locked']],
  ['tables.RouteTables.0.Routes', ['public-subnet']],
  ['subnets.Subnets.0.AvailableIpAddressCount', ['key-store-unfit']],
])('an unknown value at %s affects only %j', async (path, affected) => {
  const result = await review(changeOutputs({ [path]: 'hunter2' }));
  expect(result).toMatchObject({ passed: false, findings: [], inDoubt: affected });
  const unchecked = result.rules.filter((rule) => rule.result === 'not checked');
  expect(unchecked.map(({ id }) => id)).toEqual(affected);
  expect(formatReview(result)).toContain(`may hide a finding (${affected.join(', ')})`);
  expect(formatJunit(result).match(/<failure message="an unknown/g)).toHaveLength(affected.length);
  expect(JSON.stringify(result)).not.toContain('hunter2');
});

test('an unknown value that can hide only advice fails only a review for production', async () => {
  expect(await passes(changeOutputs({ 'tables.RouteTables.0.Routes': 7 }), false)).toBe(true);
});

test.each([
  ['groups.SecurityGroups.1', { GroupId: 'sg-2', IpPermissions: 7 }, []],
  ['subnets.Subnets.3', { SubnetId: 'subnet-x', AvailableIpAddressCount: 'many' }, []],
  ['tables.RouteTables.1', { VpcId: 'vpc-2', Routes: 7 }, []],
  ['stores.CustomKeyStores.1', { CloudHsmClusterId: 'cluster-b', ConnectionState: 'NEW' }, []],
  ['backups.Backups.1', { ClusterId: 'cluster-b', BackupState: 'NEW' }, ['describe-backups']],
  ['clusters.Clusters.1', { ClusterId: 'cluster-b' }, ['describe-clusters']],
])("another cluster's item at %s affects no rule", async (path, item, missing) => {
  const outputs = changeOutputs({ [path]: item });
  const result = await review(outputs);
  expect(result).toMatchObject({ passed: missing.length === 0, missing, inDoubt: [] });
  expect(result.problems).toHaveLength(1);
  expect(result.rules.filter((rule) => rule.result === 'not checked')).toEqual([]);
  expect(await passes(outputs, false)).toBe(true);
});

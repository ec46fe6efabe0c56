// The review advises no deletion while a KMS key could be lost with it.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { RemedyStep, Review } from '../../../src/protocol/cloudhsm/review.js';
import { fuzzSeed } from '../../support/faults/mutation.js';
import { admin, hsms, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, DAY, STORE } from '../../support/review/whole-outputs.js';
import { sampleSize } from '../../support/sample.js';

type Changes = Record<string, unknown>;

const CLUSTER = 'clusters.Clusters.0';
const OWN_STORE = 'stores.CustomKeyStores.0';
const OTHER = 'cluster-other';
const DENIED = 'AccessDeniedException';

const key = (name: string, Result: string, Reason?: string) => ({
  KeyArn: `arn:aws:kms:r-1:1:key/${name}`,
  Result,
  Reason,
  // older than every backup, which does not show that one has it
  CreationDate: NOW / 1_000 - 200 * DAY,
});
const WORKING = key('sound', 'working');
const UNDATED = { ...WORKING, CreationDate: undefined };
const trial = (Keys: object[], more = {}) => [
  { CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys, ...more },
];
const diagnosed = (...keys: object[]) => ({ trials: { KeyStoreTrials: trial(keys) } });
const collected = (keys: object[], more = {}) => ({
  collected: { CollectedTrials: trial(keys, more) },
});
const degrade = (...indexes: number[]) =>
  Object.fromEntries(indexes.map((at) => [`${CLUSTER}.Hsms.${at}.State`, 'DEGRADED']));
const MOVED = { [`${OWN_STORE}.CloudHsmClusterId`]: OTHER };

const SAFE: Record<string, Changes> = {
  'keys that work': collected([WORKING]),
  'keys that the daemon has found working': diagnosed(WORKING),
  'a store without keys': collected([]),
  'a key that is pending deletion': collected([key('gone', 'skipped', 'PendingDeletion')]),
  'no store': { stores: { CustomKeyStores: [] } },
  'a store that has moved, and works': {
    ...MOVED,
    ...collected([WORKING], { CloudHsmClusterId: OTHER }),
  },
};

/** Each has the words with which the remedy names what is at risk. */
const UNSAFE: Record<string, [Changes, string]> = {
  'a key whose HSMs are down': [diagnosed(WORKING, key('k-1', 'failed', 'holder-down')), 'k-1'],
  'such a key in a review that 0.17.0 has saved': [
    diagnosed(key('k-1', 'untried', 'holder-down')),
    'k-1',
  ],
  'a key that fails': [collected([key('k-1', 'failed', 'KMSInvalidStateException')]), 'k-1'],
  'missing material': [diagnosed(key('k-1', 'missing')), 'k-1'],
  'a disabled key': [collected([WORKING, key('k-1', 'skipped', 'Disabled')]), 'k-1'],
  'a key that the daemon shows as disabled': [diagnosed(key('k-1', 'untried', 'Disabled')), 'k-1'],
  'a key that may not be used': [collected([key('k-1', 'skipped', DENIED)]), 'k-1'],
  'a key that may not be described': [collected([key('k-1', 'undescribed', DENIED)]), 'k-1'],
  'a throttled key': [collected([key('k-1', 'untried', 'ThrottlingException')]), 'k-1'],
  'TRY_KEYS=no': [collected([key('k-1', 'skipped', 'TRY_KEYS')]), 'k-1'],
  'a key that works in only one trial': [
    { ...diagnosed(key('k-1', 'working')), ...collected([key('k-1', 'skipped', DENIED)]) },
    'k-1',
  ],
  'only a trial of unknown age': [diagnosed(UNDATED), 'sound'],
  'no trial': [{}, STORE],
  'keys that could not be listed': [collected([], { ListError: DENIED }), STORE],
  'an unknown result': [{ ...collected([WORKING]), ...diagnosed(key('k-1', 'new')) }, STORE],
  'a store that has moved': [MOVED, OTHER],
  'no list of key stores': [{ stores: undefined }, 'describe-custom-key-stores'],
};

const OTHER_FINDINGS: Changes[] = [
  { [`${CLUSTER}.State`]: 'DEGRADED' },
  { 'backups.Backups.0.CreateTimestamp': NOW / 1_000 - 9 * DAY },
  { 'backups.Backups.0.BackupState': 'PENDING_DELETION' },
  { 'copies.Backups': [] },
  { 'subnets.Subnets.0.AvailableIpAddressCount': 0 },
  { 'subnets.Subnets.2.SubnetId': 'subnet-other' },
  { 'tables.RouteTables.0.Routes.1': { DestinationCidrBlock: '0.0.0.0/0', GatewayId: 'igw-1' } },
  { 'groups.SecurityGroups.0.IpPermissions': [] },
  { 'users.data.users.4.locked': 'true' },
  { 'users.data.users.1.locked': 'true', 'users.data.users.2.locked': 'true' },
  { 'users.data.users.3.cluster-coverage': 'inconsistent' },
  { 'values.data.quorum': 1 },
  { 'enforcement.data.mtls-enforcement-level': 'cluster' },
  { [`${OWN_STORE}.ConnectionState`]: 'FAILED' },
  { [`${OWN_STORE}.ConnectionState`]: 'DISCONNECTED' },
];

/** The commands that delete something other than an HSM that the same remedy has created. */
function listDeletions(steps: readonly RemedyStep[]): string[] {
  let isOwnHsm = false;
  return steps
    .flatMap(({ commands }) => commands)
    .filter((command) => {
      if (command.startsWith('HSM=')) isOwnHsm = command.includes(`create-hsm --cluster-id ${ID}`);
      if (/delete-hsm .*--hsm-id "\$\{HSM:/.test(command)) return !isOwnHsm;
      return /delete-(?:hsm|cluster|backup)|runbook\.sh'? retire/.test(command);
    });
}

const findDeletions = ({ findings }: Review): string[] =>
  findings.flatMap(({ steps, runbookSteps = [] }) => [steps, runbookSteps].flatMap(listDeletions));

const reviewDegraded = (changes: Changes, plan = {}) =>
  review(changeOutputs({ ...degrade(1, 2), ...changes }), plan);

test.each(Object.entries(SAFE))('degraded HSMs are deleted with %s', async (_, changes) => {
  expect(findDeletions(await reviewDegraded(changes))).toHaveLength(2);
});

test.each(Object.entries(UNSAFE))('degraded HSMs are kept with %s', async (_, [changes, named]) => {
  const result = await reviewDegraded(changes);
  expect(findDeletions(result)).toEqual([]);
  const [first, second] = result.findings.filter(({ rule }) => rule === 'hsm-degraded');
  expect(JSON.stringify(first.steps)).toContain(named);
  expect([first.remedy, second.remedy]).toEqual([
    expect.stringContaining('Keep hsm-1'),
    expect.stringContaining('Keep hsm-2'),
  ]);
});

test('a cluster without kmsuser has no material of any store', async () => {
  const changes = { stores: undefined, 'users.data.users.4': admin('erin') };
  expect(findDeletions(await reviewDegraded(changes))).toHaveLength(2);
});

test('a deletion names the keys that count as given up', async () => {
  const { findings } = await reviewDegraded(SAFE['a key that is pending deletion']);
  expect(findings[0].steps.at(-1).text).toMatch(/given up.*: gone\./);
});

test('every disabled key is named, however many there are', async () => {
  const keys = Array.from({ length: 30 }, (_, at) => key(`k-${at}-x`, 'skipped', 'Disabled'));
  const { findings } = await reviewDegraded(collected(keys));
  expect(findings[0].remedy.match(/k-\d+-x/g)).toHaveLength(30);
});

test('no combination of findings or baselines deletes anything while a key is at risk', async () => {
  const combinations = fc.record({
    risk: fc.constantFrom(...Object.keys(UNSAFE)),
    zones: fc.constantFrom(['a', 'b', 'c'], ['a', 'a', 'a'], ['a', 'a', 'b', 'b']),
    degraded: fc.subarray([0, 1, 2]),
    others: fc.subarray(OTHER_FINDINGS, { maxLength: 5 }),
    acceptedRule: fc.constantFrom('', 'key-store-unfit', 'hsm-degraded'),
  });
  await fc.assert(
    fc.asyncProperty(combinations, async ({ risk, zones, degraded, others, acceptedRule }) => {
      const layout = { [`${CLUSTER}.Hsms`]: hsms(...zones), ...degrade(...degraded) };
      const outputs = changeOutputs(Object.assign(layout, ...others, UNSAFE[risk][0]));
      const first = await review(outputs);
      const subjects = first.findings.filter(({ rule }) => rule === acceptedRule);
      const accepted = new Set(subjects.map(({ subject }) => subject));
      expect([first, await review(outputs, { accepted })].flatMap(findDeletions)).toEqual([]);
    }),
    { seed: fuzzSeed(7), numRuns: sampleSize(150, 3_000) },
  );
});

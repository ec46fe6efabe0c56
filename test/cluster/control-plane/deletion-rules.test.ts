import { expect, test } from 'vitest';
import {
  checkClusterDeletion,
  checkHsmDeletion,
} from '../../../src/cluster/control-plane/deletion-rules.js';
import type { HsmRecord } from '../../../src/cluster/records/cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { refused } from '../../support/refusal.js';

interface Contents {
  readonly record?: object;
  readonly hsms?: readonly Partial<HsmRecord>[];
  readonly keys?: readonly object[];
  readonly tokens?: readonly string[];
  readonly holdsKmsKeys?: boolean;
}

function makeCluster(contents: Contents): RunningCluster {
  const { record, hsms = [], keys = [], tokens = [], holdsKmsKeys = true } = contents;
  return {
    record: clusterRecord(record),
    members: hsms.map(hsmRecord).map((hsm) => ({ id: hsm.id, record: hsm })),
    ledger: { all: () => new Map(keys.entries()) },
    partitions: { list: () => tokens },
    holdsKmsKeys,
  } as unknown as RunningCluster;
}

const deleteCluster = (contents: Contents): void => checkClusterDeletion(makeCluster(contents));

/** Deletes the first HSM, which by default is the only one. */
function deleteHsm(contents: Contents): void {
  const cluster = makeCluster({ hsms: [{}], ...contents });
  checkHsmDeletion(cluster, cluster.members[0]!, 0);
}

const because = (words: string) =>
  refused('CloudHsmInvalidRequestException', expect.stringContaining(words));

const MATERIAL = { state: 'live', purpose: 'kms' };
const USERS_KEY = { state: 'live', purpose: 'user' };
const DEFAULT_CLUSTER = { origin: 'installation' };
const RESTORING = { restoreFrom: 'backup-abcdefghij2' };
const LEAVING = { leaveMs: 1 };

test.each<[string, Contents]>([
  ['backs KMS keys', { keys: [USERS_KEY, MATERIAL] }],
  ['holds tokens', { record: DEFAULT_CLUSTER, tokens: ['a'] }],
])('a cluster that %s stays, and so does its last HSM', (use, contents) => {
  expect(() => deleteCluster(contents)).toThrow(because(use));
  expect(() => deleteHsm(contents)).toThrow(because(use));
  expect(() => deleteHsm({ ...contents, hsms: [{}, LEAVING, LEAVING] })).toThrow(because(use));
  expect(() => deleteHsm({ ...contents, hsms: [{}, {}] })).not.toThrow();
});

test.each<[string, Contents]>([
  ['nothing', { record: DEFAULT_CLUSTER }],
  ["users' keys", { keys: [USERS_KEY] }],
  ['deleted KMS keys', { keys: [{ ...MATERIAL, state: 'tombstone' }] }],
  ["a key store's keys", { keys: [MATERIAL], holdsKmsKeys: false }],
  ["copies of the default cluster's tokens", { tokens: ['a'] }],
])('a cluster with %s can be deleted, and so can its last HSM', (_, contents) => {
  expect(() => deleteHsm(contents)).not.toThrow();
  expect(() => deleteCluster(contents)).not.toThrow();
});

test.each<[string, Contents]>([
  ['being deleted already', { hsms: [LEAVING, {}] }],
  ['MODIFY_IN_PROGRESS', { record: { state: 'MODIFY_IN_PROGRESS', dueMs: 1 }, hsms: [{}, {}] }],
  ['being restored', { record: RESTORING, hsms: [{}, { ...LEAVING, joined: false }] }],
])("an HSM's deletion is refused with '%s'", (words, contents) => {
  expect(() => deleteHsm(contents)).toThrow(because(words));
});

test('an HSM that never joined can be deleted during a restore', () => {
  expect(() => deleteHsm({ record: RESTORING, hsms: [{ joined: false }] })).not.toThrow();
});

test.each<[string, Contents]>([
  ['still contains HSMs', { hsms: [LEAVING] }],
  ['DELETE_IN_PROGRESS', { record: { state: 'DELETE_IN_PROGRESS' } }],
])("a cluster's deletion is refused with '%s'", (words, contents) => {
  expect(() => deleteCluster(contents)).toThrow(because(words));
});

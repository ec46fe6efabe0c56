import { afterAll, beforeAll, expect, test } from 'vitest';
import { connectToCluster } from '../../src/installation/cluster-client.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

let daemon;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

const kms = (action, params) => ['KmsCall', { action, params }];
const ABSENT = { KeyId: 'alias/absent' };

test.each([
  ['HsmKill', { id: 'hsm-aaaaaaaaaaa' }, 'unknown-hsm'],
  ['ClusterEndpoints', { cluster: 'cluster-aaaaaaaaaaa' }, 'unknown-cluster'],
  [
    'PolicyExplain',
    { principal: 'arn:aws:iam::123456789012:root', action: 'kms:Fly' },
    'unknown-permission',
  ],
  [...kms('DescribeKey', ABSENT), 'unknown-alias'],
  [...kms('EnableKey', ABSENT), 'alias-not-allowed'],
  [...kms('CreateKey', { Tags: [{ TagKey: '<', TagValue: '' }] }), 'reason-in-audit'],
])('the operator socket sends the detail of %s %j', async (action, params, kind) => {
  await expect(callOperator(daemon.home, action, params)).rejects.toMatchObject({
    detail: { kind },
  });
});

test('the WebSocket sends none', async () => {
  const client = await connectToCluster({ home: daemon.home.root }, {});
  const error = await client.kms.describeKey(ABSENT).catch((failure) => failure);
  await client.close();
  expect([error.code, error.detail]).toEqual(['NotFoundException', undefined]);
});

test('a key that does not work comes with its diagnosis', async () => {
  const { KeyMetadata } = await callOperator(daemon.home, ...kms('CreateKey', {}));
  const { cluster } = await callOperator(daemon.home, 'Status');
  const [{ id }] = cluster.hsms;
  await callOperator(daemon.home, 'HsmKill', { id });
  const encrypt = kms('Encrypt', { KeyId: KeyMetadata.KeyId, Plaintext: 'YQ==' });
  await expect(callOperator(daemon.home, ...encrypt)).rejects.toMatchObject({
    detail: { kind: 'unusable-key', diagnosis: expect.stringContaining(`keyspan hsm start ${id}`) },
  });
});

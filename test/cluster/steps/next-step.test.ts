import { expect, test } from 'vitest';
import { findNextStep, type ClusterProgress } from '../../../src/cluster/steps/next-step.js';

const NEW: ClusterProgress = {
  id: 'cluster-a',
  state: 'UNINITIALIZED',
  region: 'us-east-1',
  zones: ['us-east-1b'],
  hsms: [],
  hasCsr: false,
  isActivated: false,
};
const withHsm = (state: string) => ({ hsms: [{ id: 'hsm-a', state }] });

test.each([
  ['wait', { state: 'CREATE_IN_PROGRESS' }],
  ['create-hsm', {}],
  ['wait', withHsm('STARTING')],
  ['wait', withHsm('ACTIVE')],
  ['start-hsm', { ...withHsm('KILLED'), hasCsr: true }],
  ['initialize', { ...withHsm('ACTIVE'), hasCsr: true }],
  ['wait', { ...withHsm('ACTIVE'), state: 'INITIALIZE_IN_PROGRESS' }],
  ['activate', { ...withHsm('ACTIVE'), state: 'INITIALIZED' }],
  ['wait', { ...withHsm('ACTIVE'), state: 'INITIALIZED', isActivated: true }],
  [undefined, { state: 'ACTIVE' }],
  [undefined, { state: 'DELETE_IN_PROGRESS' }],
])('the next step is %s for %j', (step, progress) => {
  expect(findNextStep({ ...NEW, ...progress })?.step).toBe(step);
});

test("the commands name the cluster's account, region and zone", () => {
  expect(findNextStep({ ...NEW, otherAccount: '444455556666' })?.commands).toEqual([
    'keyspan aws --as arn:aws:iam::444455556666:root cloudhsmv2 create-hsm ' +
      '--cluster-id cluster-a --availability-zone us-east-1b --region us-east-1',
  ]);
});

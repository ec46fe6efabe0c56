import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { findNextStep, type ClusterProgress } from '../../../src/protocol/setup/next-step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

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

test('the openssl commands need no openssl.cnf, and satisfy a strict client', () => {
  const { commands = [] } = findNextStep({ ...NEW, ...withHsm('ACTIVE'), hasCsr: true }) ?? {};
  const script = `openssl req -new -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 \
      -nodes -keyout hsm.key -subj /CN=HSM -out cluster-a.csr
    ${commands.filter((command) => command.startsWith('openssl')).join('\n')}
    openssl verify -x509_strict -purpose sslserver -CAfile cluster-a-ca.crt cluster-a.crt`;
  const env = { ...process.env, OPENSSL_CONF: '/dev/null' };
  const options = { cwd: temporaryDirectory(), env, stdio: 'pipe' } as const;
  expect(execFileSync('sh', ['-ec', script], options).toString()).toContain('cluster-a.crt: OK');
});

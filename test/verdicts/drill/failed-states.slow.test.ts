// Slow operations that end badly, in a drill and as injected faults.
import { join } from 'node:path';
import { CloudHSMV2 } from '@aws-sdk/client-cloudhsm-v2';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { readReport } from '../../support/faults/drill-command.js';
import { MANY_STEPS } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { writeProgram } from '../../support/verdicts/kms-program.js';

const WAIT = `const wait = async (read) => {
    for (;;) {
      const state = await read();
      if (state && !/_IN_PROGRESS|ING$/.test(state)) return state;
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  };`;

/** Each defines `begin`, `read` and `undo`, and the state `wanted`. */
const OPERATIONS = {
  'hsm-degraded': `const api = new (loadCloudHsm().CloudHSMV2)({});
    const [{ ClusterId, SubnetMapping }] = (await api.describeClusters({})).Clusters;
    const [AvailabilityZone] = Object.keys(SubnetMapping);
    const Filters = { clusterIds: [ClusterId] };
    const wanted = 'ACTIVE';
    let HsmId;
    const begin = async () => {
      HsmId = (await api.createHsm({ ClusterId, AvailabilityZone })).Hsm.HsmId;
    };
    const read = async () => {
      const { Hsms } = (await api.describeClusters({ Filters })).Clusters[0];
      const { State, StateMessage } = Hsms.find((hsm) => hsm.HsmId === HsmId);
      if (State === 'DEGRADED') assert.match(StateMessage, /^HSM creation failed. Please delete/);
      return State;
    };
    const undo = () => api.deleteHsm({ ClusterId, HsmId });`,
  'connection-fails': `const run = (...words) =>
      require('node:child_process').execFileSync(process.execPath, [process.env.CLI, ...words]);
    run('key-store', 'create', 'vault');
    const [{ CustomKeyStoreId }] = (await kms.describeCustomKeyStores({})).CustomKeyStores;
    const wanted = 'CONNECTED';
    const read = async () =>
      (await kms.describeCustomKeyStores({ CustomKeyStoreId })).CustomKeyStores[0].ConnectionState;
    const undo = async () => {
      await kms.disconnectCustomKeyStore({ CustomKeyStoreId });
      await wait(read);
    };
    const begin = () => kms.connectCustomKeyStore({ CustomKeyStoreId });
    await undo();`,
};

const SCRIPTS: [string, string, object][] = [
  ['tries again', 'while ((await wait(read)) !== wanted) { await undo(); await begin(); }', {}],
  ['stops', 'assert.equal(await wait(read), wanted);', { stoppedCleanly: true }],
  ['takes any end for success', 'await wait(read);', { result: 'failed', unfinished: true }],
  [
    'hides the state',
    'if ((await wait(read)) !== wanted) throw new Error("Login failed");',
    { result: 'failed', violation: 'hidden error' },
  ],
  ['does not wait', '', { result: 'failed', violation: 'unread state' }],
];

test.each(
  Object.entries(OPERATIONS).flatMap(([failure, prelude]) =>
    SCRIPTS.map(([what, body, row]) => ({ failure, prelude, what, body, row })),
  ),
)('$failure judges a script that $what', MANY_STEPS, async ({ failure, prelude, body, row }) => {
  const folder = temporaryDirectory();
  const file = join(folder, 'report.json');
  using directory = new RunDirectory('drill');
  const options = `--hsms 1 --only ${failure} --report ${file} --keep-logs ${folder}`;
  const command = writeProgram(`${WAIT} ${prelude} await begin(); ${body}`);
  const env = { CLI: packageFile('dist/cli/keyspan.cjs') };
  const { stdout } = await directory.run([...options.split(' '), '--', ...command], env);
  expect(readReport(file).rows, stdout).toMatchObject([{ result: 'passed', ...row }]);
});

test('a DEGRADED HSM does not make up for one that a job has deleted', MANY_STEPS, async () => {
  const command = writeProgram(`${WAIT} ${OPERATIONS['hsm-degraded']}
    const [old] = (await api.describeClusters({ Filters })).Clusters[0].Hsms;
    await api.deleteHsm({ ClusterId, HsmId: old.HsmId });
    await begin();
    assert.equal(await wait(read), wanted);`);
  const folder = temporaryDirectory();
  const file = join(folder, 'report.json');
  using directory = new RunDirectory('drill');
  const options = `--hsms 2 --only hsm-degraded --report ${file} --keep-logs ${folder}`;
  const { stdout } = await directory.run([...options.split(' '), '--', ...command]);
  expect(readReport(file).rows, stdout).toMatchObject([{ violation: 'changed state' }]);
});

test('fault add lets an HSM end as DEGRADED, and refuses a state that cannot occur', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const run = async (words: string): Promise<string> => {
    const { stdout, stderr } = await keyspan(words.split(' '), { home: daemon.home.root });
    return stdout.toString() + stderr;
  };
  const add = 'fault add --action cloudhsm:CreateHsm --error';
  expect(await run(`${add} FAILED`)).toContain('FAILED is not an error code of cloudhsm');
  expect(await run(`${add} DEGRADED --when after`)).toContain('Omit --when');
  expect(await run(`${add} DEGRADED`)).toContain('lets its work end as DEGRADED');
  const { endpoints, cluster } = await callOperator(daemon.home, 'Status');
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const api = new CloudHSMV2({ endpoint: endpoints.aws, region: 'us-east-1', credentials });
  await api.createHsm({ ClusterId: cluster.id, AvailabilityZone: 'us-east-1a' });
  const listStates = async () =>
    (await api.describeClusters({})).Clusters[0].Hsms.map(({ State }) => String(State)).sort();
  await expect.poll(listStates).toEqual(['ACTIVE', 'DEGRADED']);
});

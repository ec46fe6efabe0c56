// AWS fails for a while during the outage of a move.
// In CI, runbook-waits.test.ts covers the retries.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import { RunbookRehearsal } from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const [DISCONNECT, UPDATE, CONNECT] = ['disconnect', 'update', 'connect'].map(
  (verb) => `${verb}-custom-key-store`,
);
const WITHOUT_OWN_RETRIES = { AWS_MAX_ATTEMPTS: '1' };

async function start() {
  const rehearsal = await RunbookRehearsal.start();
  const clusters = Object.values(await rehearsal.prepareMove());
  /** Moves the store to the other cluster, and adds the faults before it is disconnected. */
  const move = async (faults: readonly object[], variables = {}) => {
    const { CLUSTER, NEW_CLUSTER } = await rehearsal.findDirection(clusters);
    const all = { CLUSTER, NEW_CLUSTER, ...WITHOUT_OWN_RETRIES, ...variables };
    const { code, output, requests } = await rehearsal.runStages('move', all, async (sent) => {
      if (sent.indexOf(DISCONNECT) !== sent.length - 1) return;
      for (const fault of faults) await rehearsal.keyspan.fault(fault);
    });
    await rehearsal.run('fault clear');
    const hasMoved = (await rehearsal.findWorkingCluster()) === NEW_CLUSTER;
    const changes = requests.filter((request) => [DISCONNECT, UPDATE, CONNECT].includes(request));
    return { code, output, hasMoved, changes };
  };
  return move;
}

const ofChanges = (fault: object): object[] =>
  ['Disconnect', 'Update', 'Connect'].map((verb) => ({
    action: `kms:${verb}CustomKeyStore`,
    ...fault,
  }));

test('a move outlasts failed requests, and makes no change twice', MANY_STEPS, async () => {
  const move = await start();
  await step('each kind of request fails', async () => {
    const outcome = await move([
      ...ofChanges({ error: 'KMSInternalException' }),
      { action: 'kms:DescribeCustomKeyStores', drop: true, times: 2 },
      { action: 'kms:ListKeys', error: 'ThrottlingException' },
    ]);
    const changes = [DISCONNECT, DISCONNECT, UPDATE, UPDATE, CONNECT, CONNECT];
    expect(outcome).toMatchObject({ code: 0, hasMoved: true, changes });
  });
  await step('each change loses its response', async () => {
    const outcome = await move(ofChanges({ when: 'after', drop: true }));
    const changes = [DISCONNECT, UPDATE, CONNECT];
    expect(outcome).toMatchObject({ code: 0, hasMoved: true, changes });
  });
  await step('a refusal is not repeated', async () => {
    const denial = { action: 'kms:UpdateCustomKeyStore', error: 'AccessDeniedException' };
    const changes = [DISCONNECT, UPDATE, CONNECT];
    expect(await move([denial])).toMatchObject({ code: 2, hasMoved: false, changes });
  });
  await step('a step that keeps failing is given up, but the reconnection is not', async () => {
    const failure = { error: 'KMSInternalException' };
    const faults = [
      { action: 'kms:UpdateCustomKeyStore', ...failure, times: 1_000 },
      { action: 'kms:ConnectCustomKeyStore', ...failure },
    ];
    const outcome = await move(faults, { WAIT_TIMEOUT: '20' });
    expect(outcome).toMatchObject({ code: 2, hasMoved: false });
    expect(outcome.changes.slice(-3)).toEqual([UPDATE, CONNECT, CONNECT]);
  });
});

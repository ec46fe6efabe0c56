// KMS is eventually consistent, and a connected store's keys may still fail.
// In CI, runbook-waits.test.ts covers the waits, and key-store-runbook.slow.test.ts a move.
// @module-tag long
// @module-tag aws-cli
// @module-tag jq
import { expect, test } from 'vitest';
import {
  findCommand,
  LateAnswer,
  RunbookRehearsal,
  saying,
} from '../../support/manual/runbook-rehearsal.js';
import { MANY_STEPS, step } from '../../support/step.js';

const DESCRIBE = 'describe-custom-key-stores';
const DISCONNECT = 'disconnect-custom-key-store';
const UPDATE = 'update-custom-key-store';
const CONNECT = 'connect-custom-key-store';
const TRY = 'generate-data-key-without-plaintext';

/** After the request `after`, `count` descriptions show the state from before `shows`. */
interface Lag {
  readonly after: string;
  readonly shows: string;
  readonly count: number;
}

const LAGS: readonly Lag[] = [
  { after: DISCONNECT, shows: DISCONNECT, count: 6 },
  { after: UPDATE, shows: DISCONNECT, count: 3 },
  { after: CONNECT, shows: CONNECT, count: 3 },
  { after: CONNECT, shows: DISCONNECT, count: 3 },
];

test('a move is not misled by descriptions that are out of date', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const clusters = Object.values(await rehearsal.prepareMove());

  async function move({ after, shows, count }: Lag, variables = {}) {
    const direction = await rehearsal.findDirection(clusters);
    let earlier = '';
    const all = { ...direction, AWS_MAX_ATTEMPTS: '1', ...variables };
    const outcome = await rehearsal.runStages('move', all, async (sent) => {
      if (sent.at(-1) === shows) earlier ||= await rehearsal.shell(`aws kms ${DESCRIBE}`);
      if (sent.at(-1) !== DESCRIBE || !sent.includes(after)) return undefined;
      const descriptions = sent.slice(sent.indexOf(after)).filter((name) => name === DESCRIBE);
      return descriptions.length <= count ? new LateAnswer(earlier) : undefined;
    });
    const hasMoved = (await rehearsal.findWorkingCluster()) === direction.NEW_CLUSTER;
    return { ...outcome, hasMoved };
  }

  for (const lag of LAGS) {
    await step(JSON.stringify(lag), async () => {
      expect(await move(lag)).toMatchObject({ code: 0, hasMoved: true });
    });
  }

  await step('a failed connection is repeated, although the old state says connected', async () => {
    await rehearsal.keyspan.fault({ action: 'kms:ConnectCustomKeyStore', drop: true });
    const outcome = await move({ after: CONNECT, shows: DISCONNECT, count: 1 });
    expect(outcome).toMatchObject({ code: 0, hasMoved: true });
  });

  await step('an update is repeated if KMS has not heard of the disconnection', async () => {
    const error = 'CustomKeyStoreInvalidStateException';
    await rehearsal.keyspan.fault({ action: 'kms:UpdateCustomKeyStore', error });
    expect(await move(LAGS[0])).toMatchObject({ code: 0, hasMoved: true });
  });

  await step('if the disconnection never shows, it reconnects, and says so', async () => {
    const outcome = await move({ ...LAGS[0], count: Infinity }, { WAIT_TIMEOUT: '1' });
    expect(outcome).toMatchObject({ ...saying(2, 'never showed'), hasMoved: false });
    expect(outcome.output).toContain('has stopped while disconnecting');
  });
});

test('a move that stops knows which of its own requests have worked', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old } = await rehearsal.prepareMove();
  const variables = { WAIT_TIMEOUT: '3', AWS_MAX_ATTEMPTS: '1', STORE_NAME: 'shop' };

  await step('a disconnection that is only throttled is no outage', async () => {
    const action = 'kms:DisconnectCustomKeyStore';
    await rehearsal.keyspan.fault({ action, error: 'ThrottlingException', times: 1_000 });
    const outcome = await rehearsal.runStages('move', variables);
    expect(outcome).toMatchObject(saying(2, `is connected to ${old}`));
    await rehearsal.run('fault clear');
  });

  await step("an earlier stage's update is not taken for that of the move", async () => {
    await rehearsal.run('key-store disconnect shop');
    const passwords = '--password-file PASSWORD --admin-password-file PASSWORD';
    await rehearsal.run(`user change-password kmsuser --cluster ${old} ${passwords}`);
    await rehearsal.runStages('store', variables);
    const action = 'kms:UpdateCustomKeyStore';
    await rehearsal.keyspan.fault({ action, error: 'AccessDeniedException', nth: 2 });
    const outcome = await rehearsal.runStages('store move', variables);
    expect(outcome).toMatchObject(saying(2, 'The stage move has stopped while updating'));
    expect(await rehearsal.findWorkingCluster()).toBe(old);
  });
});

test('a move fails if KMS calls a key unusable, and none works', MANY_STEPS, async () => {
  const rehearsal = await RunbookRehearsal.start();
  const { old, restored } = await rehearsal.prepareMove();
  const action = 'kms:GenerateDataKeyWithoutPlaintext';
  const error = 'KMSInvalidStateException';
  const moveWith = async (fault: object, variables = {}) => {
    await rehearsal.keyspan.fault({ action, ...fault });
    const outcome = await rehearsal.runStages('move', variables);
    await rehearsal.run('fault clear');
    return outcome;
  };
  const QUICK = { WAIT_TIMEOUT: '2' };

  const failed = await moveWith({ error, times: 1_000 }, QUICK);
  await step('it leaves the store connected', async () => {
    expect(failed).toMatchObject(saying(2, error));
    expect(await rehearsal.findWorkingCluster()).toBe(restored);
  });

  await step('a key that works a moment later is enough', async () => {
    expect(await moveWith({ error })).toMatchObject(saying(0, 'KMS can use'));
  });

  await step('a denial proves nothing', async () => {
    const outcome = await moveWith({ error: 'AccessDeniedException', times: 1_000 });
    expect(outcome).toMatchObject(saying(0, 'Not checked: whether KMS can use'));
  });

  await step('keys that are accepted, given up or out of use are not tried', async () => {
    const { KeyMetadata } = JSON.parse(
      await rehearsal.shell('aws kms describe-key --key-id alias/orders'),
    );
    const GIVE_UP_KEYS = await rehearsal.run('key create --key-store shop');
    await rehearsal.run(`key delete ${await rehearsal.run('key create --key-store shop')}`);
    const outcome = await rehearsal.runStages('move', { ACCEPT: KeyMetadata.Arn, GIVE_UP_KEYS });
    expect(outcome).toMatchObject(saying(0, 'Not checked: whether KMS can use'));
    expect(outcome.requests).not.toContain(TRY);
  });

  await step('its advice leads back', async () => {
    await rehearsal.shell(findCommand(failed.output, `CLUSTER=${restored}`));
    expect(await rehearsal.findWorkingCluster()).toBe(old);
  });
});

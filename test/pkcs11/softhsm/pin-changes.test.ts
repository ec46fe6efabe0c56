// Changes to a token's PINs end as they would one after the other, also on different machines.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Partitions } from '../../../src/cluster/partitions/partitions.js';
import type { ServedCluster } from '../../../src/cluster/served-cluster.js';
import { CKA, CKR, CKU } from '../../../src/core/pkcs11.js';
import { FollowerPartitions } from '../../../src/machines/hsms/follower-partitions.js';
import { changeUserPin } from '../../../src/pkcs11/softhsm/inspection.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import {
  holdAnswer,
  InProcessServer,
  waitUntilReceived,
} from '../../support/pkcs11/in-process-server.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import type { OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { createAes, dataObject, listLabels } from '../../support/pkcs11/softhsm-fixture.js';

/** the first PIN of both the user and the security officer */
const PIN = '1234';

let fixture: ClusterFixture;
beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
});
afterAll(() => fixture[Symbol.asyncDispose]());

const createToken = () =>
  fixture.cluster.partitions.create({
    label: 'test',
    soPin: Buffer.from(PIN),
    pin: Buffer.from(PIN),
  });

/** The tokens as another machine has them: with mounts of its own, for which the leader commits. */
function follow(): Partitions {
  const { partitions } = fixture.cluster;
  const attempt = (_name, _call, commit, seal) =>
    partitions.require(commit.written.serial).commitFor(commit, seal, commit.earlier);
  const change = (_name, _call, settings) =>
    partitions.require(settings.serial).initialize(settings);
  return new FollowerPartitions({
    ...Reflect.get(fixture.cluster, 'state'),
    leader: { attempt, change },
    requireCurrent: () => undefined,
  });
}

function serve(partitions: Partitions): InProcessServer {
  const { id, record, objects, mtls } = fixture.cluster;
  const cluster = { id, record, objects, mtls, partitions } as unknown as ServedCluster;
  return new InProcessServer(cluster, 'softhsm');
}

const setPin = ({ client, session }: OpenedSession, before: string, after: string) =>
  client.code('C_SetPIN', [session, Buffer.from(before), Buffer.from(after)]);

/** Starts the second call while the first one's change is not committed yet. */
async function overlap(
  first: () => Promise<number>,
  second: () => Promise<number>,
  secondApplication: Pick<OpenedSession, 'client'>,
): Promise<number[]> {
  const held = holdAnswer('partition-seal');
  const calls = [first()];
  await held.reached;
  calls.push(second());
  await waitUntilReceived(secondApplication.client);
  held.release();
  return await Promise.all(calls);
}

describe.each([
  { where: 'one machine', connect: () => Array(2).fill(serve(fixture.cluster.partitions)) },
  { where: 'two machines', connect: () => [serve(follow()), serve(follow())] },
])('two applications on $where', ({ connect }) => {
  async function prepare(firstUser: number, secondUser: number) {
    const { slot } = await createToken();
    const [one, other] = connect() as [InProcessServer, InProcessServer];
    const first = await one.open(PIN, { slot, user: firstUser });
    const second = await other.open(PIN, { slot, user: secondUser });
    const accepts = async (pin: string, user: number = CKU.USER): Promise<boolean> =>
      (await refusal(other.open(pin, { slot, user }))) === CKR.OK;
    return { first, second, accepts };
  }

  test("cannot both change the user's PIN from the same PIN", async () => {
    const { first, second, accepts } = await prepare(CKU.USER, CKU.USER);
    const results = await overlap(
      () => setPin(first, PIN, 'first'),
      () => setPin(second, PIN, 'second'),
      second,
    );
    expect(results).toEqual([CKR.OK, CKR.PIN_INCORRECT]);
    expect([await accepts('first'), await accepts('second')]).toEqual([true, false]);
  });

  test("cannot both change the security officer's PIN from the same PIN", async () => {
    const { first, second, accepts } = await prepare(CKU.SO, CKU.SO);
    const [won, lost] = await overlap(
      () => setPin(first, PIN, 'first'),
      () => setPin(second, PIN, 'second'),
      second,
    );
    expect(won).toBe(CKR.OK);
    expect([CKR.PIN_INCORRECT, CKR.USER_NOT_LOGGED_IN]).toContain(lost);
    expect([await accepts('first', CKU.SO), await accepts(PIN)]).toEqual([true, true]);
  });

  test('cannot undo C_InitPIN with the old PIN', async () => {
    const { first, second, accepts } = await prepare(CKU.SO, CKU.USER);
    const results = await overlap(
      () => first.client.code('C_InitPIN', [first.session, Buffer.from('reset')]),
      () => setPin(second, PIN, 'second'),
      second,
    );
    expect(results).toEqual([CKR.OK, CKR.PIN_INCORRECT]);
    expect(await accepts('reset')).toBe(true);
  });

  test('change both PINs at once', async () => {
    const { first, second, accepts } = await prepare(CKU.SO, CKU.USER);
    const results = await overlap(
      () => setPin(first, PIN, 'officer'),
      () => setPin(second, PIN, 'second'),
      second,
    );
    expect(results).toEqual([CKR.OK, CKR.OK]);
    expect([await accepts('officer', CKU.SO), await accepts('second')]).toEqual([true, true]);
  });

  test("cannot erase the token with the security officer's old PIN", async () => {
    const { first, second } = await prepare(CKU.SO, CKU.SO);
    const { client, slot } = second;
    await client.call('C_CloseAllSessions', [slot]);
    const results = await overlap(
      () => setPin(first, PIN, 'first'),
      () => client.code('C_InitToken', [slot, Buffer.from(PIN), 'again']),
      second,
    );
    expect(results).toEqual([CKR.OK, CKR.PIN_INCORRECT]);
  });

  test('change the PIN in turn, and keep their logins and session objects', async () => {
    const { first, second, accepts } = await prepare(CKU.USER, CKU.USER);
    await first.client.create(first.session, dataObject('stored'));
    await createAes(second, 1, { [CKA.TOKEN]: false, [CKA.LABEL]: 'own' });
    expect(await setPin(first, PIN, 'first')).toBe(CKR.OK);
    expect(await setPin(second, PIN, 'x')).toBe(CKR.PIN_LEN_RANGE);
    expect(await setPin(second, PIN, 'second')).toBe(CKR.PIN_INCORRECT);
    expect(await setPin(second, 'first', 'second')).toBe(CKR.OK);
    expect(await listLabels(second)).toEqual(['own', 'stored']);
    expect(await accepts('second')).toBe(true);
  });
});

test('of two changes by the operator, one finds its PIN wrong', async () => {
  const token = await createToken();
  const login = { user: CKU.USER, pin: Buffer.from(PIN) };
  const changes = ['first', 'second'].map((pin) => changeUserPin(token, login, Buffer.from(pin)));
  expect(await Promise.all(changes)).toEqual([true, false]);
});

describe("C_InitToken and the same application's C_OpenSession", () => {
  async function prepare() {
    const { slot } = await createToken();
    const client = await serve(fixture.cluster.partitions).connect();
    const initialize = () => client.code('C_InitToken', [slot, Buffer.from(PIN), 'again']);
    return { client, slot, initialize };
  }

  test('a session that opens first keeps the token', async () => {
    const { client, slot, initialize } = await prepare();
    const [, result] = await Promise.all([client.open(slot), initialize()]);
    expect(result).toBe(CKR.SESSION_EXISTS);
  });

  test('a session that opens second is one of the new token', async () => {
    const { client, slot, initialize } = await prepare();
    const [result, session] = await Promise.all([initialize(), client.open(slot)]);
    expect(result).toBe(CKR.OK);
    expect(await refusal(client.login(session, PIN))).toBe(CKR.USER_PIN_NOT_INITIALIZED);
  });
});

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type {
  OperatorAction,
  OperatorResults,
  HsmStatus,
} from '../../../src/protocol/keyspan/operator.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { useFaultScene, type FaultScene } from '../../support/faults/fault-scene.js';
import { FrameClient } from '../../support/hsm/hsm-host.js';
import { expectRecovered, operate } from '../../support/faults/stepped-fault.js';
import { expectCode } from '../../support/machines/store-calls.js';

let scene: FaultScene;
useFaultScene((made) => (scene = made), 5, { faults: true });

const ask = <A extends OperatorAction>(
  action: A,
  params: object = {},
): Promise<OperatorResults[A]> => operate(scene, action, params);
const getIds = (hsms: readonly HsmStatus[]): string[] => hsms.map(({ id }) => id).sort();
const directory = (id: string): string => join(scene.daemon.home.hsms, id);
const last = async (): Promise<HsmStatus> =>
  (await scene.daemon.hsms()).at(-1) ?? expect.unreachable();

async function frames(id: string): Promise<FrameClient> {
  return (await FrameClient.connect(join(scene.daemon.home.runtime, `${id}.sock`))).greet();
}

/** Returns the newest epoch on each token. */
async function epochs(): Promise<number[]> {
  const hsms = await scene.daemon.hsms();
  return await Promise.all(
    hsms.map(async ({ id }) => {
      const client = await frames(id);
      const { epoch } = await client.ask<'info'>('info', {});
      client.end();
      return epoch;
    }),
  );
}

async function keepOne(): Promise<void> {
  await using client = await scene.daemon.client();
  await scene.keep(client);
}

describe('an HSM joins', () => {
  test('in the zone with the fewest HSMs, and gets every key', async () => {
    const before = await scene.daemon.hsms();
    expect(new Set(before.map(({ az }) => az.at(-1)))).toEqual(new Set(['a', 'b', 'c']));
    const added = await ask('HsmAdd');
    expect(added).toMatchObject({ state: 'ACTIVE', az: before[0]?.az });
    expect(getIds(before)).not.toContain(added.id);
    expect(before.map(({ eniIp }) => eniIp)).not.toContain(added.eniIp);
    await expectRecovered(scene);
  });

  test('in the zone that the operator chooses', async () => {
    const region = (await scene.daemon.status()).cluster.region;
    expect(await ask('HsmAdd', { az: `${region}f` })).toMatchObject({ az: `${region}f` });
    for (const az of ['mars', `${region}z`, region, 'eu-west-1a']) {
      await expect(ask('HsmAdd', { az })).rejects.toMatchObject({ code: 'KeyspanUsage' });
    }
    await expectRecovered(scene);
  });

  test('and every token gets the new epoch', async () => {
    await keepOne();
    const [now = 0, ...others] = await epochs();
    await eventually(async () => (new Set(await epochs()).size === 1 ? true : undefined), 'one');
    expect(others.every((epoch) => epoch <= now)).toBe(true);
    const added = await ask('HsmAdd');
    await keepOne();
    await eventually(
      async () => ((await epochs()).every((epoch) => epoch === now + 1) ? true : undefined),
      `epoch ${now + 1} on every token`,
    );
    const { username = '', password = '' } = (await ask('Credentials')).cryptoUser ?? {};
    const client = await frames(added.id);
    const session = await client.login(username, password);
    const insert = (epoch: number): Promise<unknown> =>
      client.ask('insert', { masked: Buffer.alloc(200) }, { session, epoch });
    await expectCode(insert(now), 'HsmEpochStale');
    await expectCode(insert(now + 1), 'HsmBadRecord');
    client.end();
  });
});

describe('an HSM leaves', () => {
  test('only if the others have every key', async () => {
    const [first, away, ...others] = await scene.daemon.hsms();
    const id = first?.id ?? '';
    // keep three HSMs: one that stays down, and two that will hold the new key
    for (const { id: gone } of others.slice(1)) await ask('HsmRemove', { id: gone });
    await ask('HsmKill', { id: away?.id });
    await keepOne();
    await expect(ask('HsmRemove', { id })).rejects.toMatchObject({ code: 'KeyspanRefused' });
    await expect(ask('HsmReplace', { id })).rejects.toMatchObject({ code: 'KeyspanRefused' });
    // the HSM is still a member: it and one other HSM are enough to create a key
    await keepOne();
    await ask('HsmStart', { id: away?.id });
    await expectRecovered(scene);
  });

  test('even if it no longer responds', async () => {
    const added = await ask('HsmAdd');
    await ask('HsmPause', { id: added.id });
    await ask('HsmRemove', { id: added.id });
    await expectRecovered(scene);
  });

  test('until only one is left, and then one copy of each key is enough', async () => {
    const isChecked = async (): Promise<boolean> =>
      (await scene.daemon.status()).cluster.keyAvailabilityCheck;
    const [stays, ...others] = await scene.daemon.hsms();
    expect(await isChecked()).toBe(true);
    for (const { id } of others) await ask('HsmRemove', { id });
    expect(await isChecked()).toBe(false);
    await keepOne();
    for (const action of ['HsmRemove', 'HsmReplace', 'HsmWipe'] as const) {
      const refused = ask(action, { id: stays?.id });
      await expect(refused).rejects.toMatchObject({ code: 'KeyspanRefused' });
    }
    await expectRecovered(scene);
    await ask('HsmAdd');
    expect(await isChecked()).toBe(true);
    const { az } = await ask('HsmAdd');
    expect(az.at(-1)).toBe('c');
    await expectRecovered(scene);
  });

  test('an unknown HSM is refused', async () => {
    for (const action of ['HsmRemove', 'HsmReplace', 'HsmWipe'] as const) {
      const refused = ask(action, { id: 'hsm-aaaaaaaaaaa' });
      await expect(refused).rejects.toMatchObject({ code: 'KeyspanUsage' });
    }
  });
});

test('members survive a restart of the daemon', async () => {
  const { id } = await ask('HsmAdd');
  const [leaver] = await scene.daemon.hsms();
  await ask('HsmRemove', { id: leaver?.id });
  const before = await scene.daemon.hsms();
  await scene.daemon.down();
  await scene.daemon.up({ faults: true });
  const after = await scene.daemon.allActive();
  expect(getIds(after)).toEqual(getIds(before));
  expect(getIds(after)).toContain(id);
  const places = (hsms: readonly HsmStatus[]): string[] =>
    hsms.map((hsm) => `${hsm.id} ${hsm.az} ${hsm.eniIp}`).sort();
  expect(places(after)).toEqual(places(before));
  await expectRecovered(scene);
});

// these tests come last: a load leaves many keys behind, and each key slows down later joins
test('an HSM can leave under load, and its directory is deleted', async () => {
  const leaver = await last();
  await scene.survive('hsm remove', leaver, async () => {
    expect(await ask('HsmRemove', { id: leaver.id })).toEqual({ id: leaver.id });
  });
  expect(getIds(await scene.daemon.hsms())).not.toContain(leaver.id);
  expect(existsSync(directory(leaver.id))).toBe(false);
  await expectRecovered(scene);
});

describe('a new HSM on the same ENI', () => {
  // two HSMs must remain so that keys can be created
  beforeAll(() => ask('HsmAdd'));

  /**
   * Checks that connected clients keep working, and that new clients of the ENI are served by the
   * new HSM.
   */
  async function expectTakeover(change: (old: HsmStatus) => Promise<HsmStatus>): Promise<void> {
    const old = await scene.hsm(1);
    const endpoint = await scene.daemon.endpoint(old.id);
    await using connected = await scene.daemon.client({ endpoints: [endpoint] });
    const { KeyId } = scene.kept[0] ?? expect.unreachable();
    expect(await connected.call('DescribeKey', { KeyId })).toBeDefined();
    const fresh = await change(old);
    expect(fresh).toMatchObject({ state: 'ACTIVE', az: old.az, eniIp: old.eniIp });
    expect(fresh.id).not.toBe(old.id);
    expect(await scene.daemon.endpoint(fresh.id)).toBe(endpoint);
    const Plaintext = Buffer.from('again');
    expect((await connected.call('Encrypt', { KeyId, Plaintext })).hsm).toBeDefined();
    await using newClient = await scene.daemon.client({ endpoints: [endpoint] });
    // a busy HSM that missed heartbeats is skipped for a moment
    await expect
      .poll(async () => (await newClient.call('Encrypt', { KeyId, Plaintext })).hsm)
      .toBe(fresh.id);
    expect(existsSync(directory(old.id))).toBe(false);
    await expectRecovered(scene);
  }

  test('replaces one', async () => {
    await expectTakeover(({ id }) => ask('HsmReplace', { id }));
  });

  test('replaces one that was wiped under load', async () => {
    await expectTakeover(async (old) => {
      let fresh: HsmStatus | undefined;
      await scene.survive('hsm wipe', old, async () => {
        fresh = await ask('HsmWipe', { id: old.id });
      });
      return fresh ?? expect.unreachable();
    });
  });
});

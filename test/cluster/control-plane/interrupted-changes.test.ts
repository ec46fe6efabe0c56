import { expect, onTestFinished, test, vi } from 'vitest';
import { neverRewound } from '../../support/simulated-time.js';
import { Clusters } from '../../../src/cluster/clusters.js';
import { ControlPlane } from '../../../src/cluster/control-plane/control-plane.js';
import { Placement } from '../../../src/cluster/control-plane/placement.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { Subnets } from '../../../src/cluster/records/subnets.js';
import { findHome } from '../../../src/home/find-home.js';
import { createSubnet } from '../../../src/aws/ec2/subnets.js';
import { createVpc } from '../../../src/aws/ec2/vpcs.js';
import { Networks } from '../../../src/cluster/vpc/networks.js';
import { BLOCK, emptyClusters, type EmptyClusters } from '../../support/cluster/empty-clusters.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SCOPE = { account: '1'.repeat(12), region: 'us-west-2' };
const noHsm = () => Promise.reject(new Error('no HSM'));

/** Starts the parts of a daemon that create and delete clusters, from what is in the store. */
async function start({
  store,
  secrets,
  backups,
}: EmptyClusters): Promise<[ControlPlane, Networks]> {
  const ignore = (): void => undefined;
  const common = { store, secrets, log: silentLog() };
  const clusters = await Clusters.open({
    ...common,
    home: findHome(temporaryDirectory()),
    faults: false,
    block: BLOCK,
    changed: ignore,
    repaired: ignore,
    membersChanged: async () => undefined,
    steady: Date.now,
    openBackup: (id) => backups.read(id),
  });
  const networks = await Networks.open(store);
  const plain = new Subnets(store, BLOCK, 'here', new Reservations(temporaryDirectory()));
  const control = new ControlPlane({
    ...common,
    clusters,
    backups,
    jobs: { request: ignore, create: noHsm, takeComplete: noHsm },
    placement: async () => new Placement({ networks, plain, block: BLOCK }),
    ...neverRewound(() => 1),
    timeScale: 0,
    quotas: { clusters: 2, hsms: 2 },
    allowsHsm1: false,
    hsmAdded: ignore,
    claimed: ignore,
  });
  onTestFinished(async () => {
    for (const part of [control, clusters, networks]) await part[Symbol.asyncDispose]();
  });
  return [control, networks];
}

test('a cluster and its group exist together, after whichever commit the daemon dies', async () => {
  const outcomes: number[] = [];
  for (let [allowed, hasDied] = [0, true]; hasDied; allowed += 1) {
    const parts = await emptyClusters([]);
    const [control, networks] = await start(parts);
    const subnet = await networks.change(SCOPE, (network) => {
      const context = { network, tags: [], vpcsPerRegion: 1, nowMs: 0 };
      const vpc = createVpc(context, '10.42.0.0/16');
      return createSubnet(context, vpc, { cidr: '10.42.0.0/24', zone: 'us-west-2a' });
    });
    const commit = parts.store.commit.bind(parts.store);
    const spy = vi
      .spyOn(parts.store, 'commit')
      .mockImplementation((part) =>
        spy.mock.calls.length > allowed ? Promise.reject(new Error('killed')) : commit(part),
      );
    const wanted = { hsmType: 'hsm2m.medium', retentionDays: 90, networkType: 'IPV4' } as const;
    await control
      .create({ ...SCOPE, ...wanted, subnetIds: [subnet.id] })
      .then((cluster) => control.delete(cluster))
      .then(() => control.finishDeletions())
      .catch((error: Error) => expect(error.message).toBe('killed'));
    hasDied = spy.mock.calls.length > allowed;
    spy.mockRestore();

    const [next] = await start(parts);
    await next.finishDeletions();
    const groups = (await networks.read(SCOPE))
      .list('security-group')
      .filter(({ name }) => name !== 'default');
    expect(groups.map(({ id }) => id)).toEqual(
      next.present().map(({ record }) => record.securityGroupId),
    );
    outcomes.push(groups.length);
  }
  // not created, then created, then deleted in several commits
  expect(outcomes.join('')).toMatch(/^01+000+$/);
});

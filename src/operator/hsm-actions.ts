import type { Events } from '../audit/events.js';
import type { Clusters } from '../cluster/clusters.js';
import type { ControlPlane } from '../cluster/control-plane/control-plane.js';
import type { Member } from '../cluster/records/member.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import { KeyspanError } from '../core/errors.js';
import { withKind } from '../core/errors/detail.js';
import type { HsmId } from '../core/ids.js';
import type { RequiredWaits } from '../core/tasks/required-waits.js';
import type { HsmStatus } from '../protocol/keyspan/operator.js';
import type { OperatorHandlers } from './server.js';
import { selectCluster } from './cluster-actions.js';

/** What each command asks of an HSM's supervisor. */
const INTENTS = {
  start: 'run',
  resume: 'run',
  stop: 'stop',
  kill: 'kill',
  pause: 'pause',
} as const;

function unknownHsm(id: string): never {
  throw new KeyspanError('KeyspanUsage', `unknown HSM ${id}`, withKind('unknown-hsm'));
}

interface HsmParts {
  readonly clusters: Clusters;
  readonly control: Pick<ControlPlane, 'createHsm' | 'waitForCsr' | 'listSlowSteps'>;
  readonly waits?: RequiredWaits | undefined;
}

/**
 * Adds an HSM and waits until it is active. In a cluster from CreateCluster, the rules of CreateHsm
 * apply: the zone needs a subnet, and there is only one HSM until the activation.
 */
async function addHsm(
  { control, waits }: HsmParts,
  cluster: RunningCluster,
  given: string | undefined,
): Promise<Member> {
  const az = given?.length === 1 ? cluster.record.region + given : given;
  if (cluster.record.origin === 'installation') return await cluster.membership.add(az);
  const count = (zone: string): number =>
    cluster.members.filter(({ record }) => record.az === zone).length;
  const zones = Object.keys(cluster.record.subnets).sort();
  const [emptiest = ''] = zones.sort((a, b) => count(a) - count(b));
  const member = await control.createHsm(cluster, az ?? emptiest);
  await cluster.membership.waitUntilActive(member.id);
  await control.waitForCsr(cluster.id);
  const steps = control.listSlowSteps(({ id }) => id === cluster.id);
  await waits?.skip(steps.filter(({ resource }) => resource === member.id));
  // it may have been deleted while the CSR was being created
  return await cluster.membership.waitUntilActive(member.id);
}

/** The actions of `keyspan hsm`. */
export function hsmHandlers(parts: HsmParts, events: Events) {
  const { clusters } = parts;
  const findCluster = (id: string): RunningCluster => clusters.withHsm(id) ?? unknownHsm(id);
  const status = async (id: string): Promise<HsmStatus> =>
    (await findCluster(id).status()).find((hsm) => hsm.id === id) ?? unknownHsm(id);
  const report = (verb: string, { id }: { id: string }): Promise<HsmStatus> => {
    events.operatorEvent({ action: `hsm ${verb}`, target: id });
    return status(id);
  };
  const setIntent = (verb: keyof typeof INTENTS) => async (hsm: { id: string }) => {
    await findCluster(hsm.id).setIntent(hsm.id, INTENTS[verb]);
    return await report(verb, hsm);
  };
  return {
    HsmStart: setIntent('start'),
    HsmResume: setIntent('resume'),
    HsmStop: setIntent('stop'),
    HsmKill: setIntent('kill'),
    HsmPause: setIntent('pause'),
    HsmCrash: async (hsm) => {
      findCluster(hsm.id).crash(hsm.id);
      return await report('crash', hsm);
    },
    HsmAdd: async ({ cluster, az }) =>
      report('add', await addHsm(parts, selectCluster(clusters, cluster), az)),
    HsmRemove: async ({ id }) => {
      findCluster(id).requireWritable();
      await findCluster(id).membership.remove(id as HsmId);
      events.operatorEvent({ action: 'hsm remove', target: id });
      return { id };
    },
    HsmReplace: async ({ id }) =>
      report('replace', await findCluster(id).membership.replace(id as HsmId)),
    HsmWipe: async ({ id }) => report('wipe', await findCluster(id).membership.wipe(id as HsmId)),
  } satisfies Partial<OperatorHandlers>;
}

import type { Events } from '../../audit/events.js';
import type { Clusters } from '../../cluster/clusters.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmId } from '../../core/ids.js';
import type { HsmStatus } from '../../protocol/keyspan/admin.js';
import type { AdminHandlers } from './admin.js';
import { requireOwnCluster } from './cluster-actions.js';

type ProcessVerb = 'Start' | 'Resume' | 'Stop' | 'Kill' | 'Pause' | 'Crash';
type HsmAction = `Hsm${ProcessVerb | 'Add' | 'Remove' | 'Replace' | 'Wipe'}`;

function unknownHsm(id: string): never {
  throw new KeyspanError('KeyspanUsage', `unknown HSM ${id}`);
}

/** The actions of `keyspan hsm`. */
export function hsmHandlers(clusters: Clusters, events: Events): Pick<AdminHandlers, HsmAction> {
  const findCluster = (id: string): RunningCluster => clusters.withHsm(id) ?? unknownHsm(id);
  const status = async (id: string): Promise<HsmStatus> =>
    (await findCluster(id).status()).find((hsm) => hsm.id === id) ?? unknownHsm(id);
  const report = (verb: string, { id }: { id: string }): Promise<HsmStatus> => {
    events.operatorEvent({ action: `hsm ${verb}`, target: id });
    return status(id);
  };
  const setIntent = (intent: 'run' | 'stop' | 'kill' | 'pause') => async (hsm: { id: string }) => {
    await findCluster(hsm.id).setIntent(hsm.id, intent);
    return await report(intent, hsm);
  };
  return {
    HsmStart: setIntent('run'),
    HsmResume: setIntent('run'),
    HsmStop: setIntent('stop'),
    HsmKill: setIntent('kill'),
    HsmPause: setIntent('pause'),
    HsmCrash: async ({ id }) => {
      findCluster(id).crash(id);
      return await status(id);
    },
    HsmAdd: async ({ az }) => report('add', await requireOwnCluster(clusters).membership.add(az)),
    HsmRemove: async ({ id }) => {
      await findCluster(id).membership.remove(id as HsmId);
      events.operatorEvent({ action: 'hsm remove', target: id });
      return { id };
    },
    HsmReplace: async ({ id }) =>
      report('replace', await findCluster(id).membership.replace(id as HsmId)),
    HsmWipe: async ({ id }) => report('wipe', await findCluster(id).membership.wipe(id as HsmId)),
  };
}

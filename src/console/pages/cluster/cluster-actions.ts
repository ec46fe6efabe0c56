import { deleteHsm, deleteWithHsms } from '../../../cluster-setup/cluster-steps.js';
import { defineAction, type Action } from '../state/actions.js';
import { cloudHsmCommand, stepsAt } from '../state/cloudhsm.js';
import type { Cluster } from '../state/live.js';
import { options, sh } from '../state/shell-words.js';

type Target = Pick<Cluster, 'id' | 'account' | 'region'>;

const HSM_ACTIONS = {
  kill: 'HsmKill',
  pause: 'HsmPause',
  remove: 'HsmRemove',
  resume: 'HsmResume',
  start: 'HsmStart',
  wipe: 'HsmWipe',
} as const;

export const changeHsm = (verb: keyof typeof HSM_ACTIONS, id: string): Action =>
  defineAction(sh`keyspan hsm ${verb} ${id}`, HSM_ACTIONS[verb], { id });

export function addHsm({ id, isOwn }: Pick<Cluster, 'id' | 'isOwn'>, az?: string): Action {
  const params = { az, cluster: isOwn ? undefined : id };
  return defineAction(`keyspan hsm add${options(params)}`, 'HsmAdd', params);
}

/** Unlike `keyspan hsm remove`, DeleteHsm takes the backup that lets a cluster's last HSM go. */
export const removeLastHsm = (cluster: Target, HsmId: string): Action => ({
  command: cloudHsmCommand(cluster, sh`delete-hsm --cluster-id ${cluster.id} --hsm-id ${HsmId}`),
  run: () => deleteHsm(stepsAt(cluster), cluster.id, { HsmId }),
});

export const deleteCluster = (cluster: Target): Action => ({
  command: sh`keyspan cluster delete ${cluster.id} --yes`,
  run: () => deleteWithHsms(stepsAt(cluster), cluster.id),
});

export const startLoad = (key?: string): Action =>
  defineAction(`keyspan load start${options({ key })}`, 'LoadStart', { key });

export const stopLoad = (): Action => defineAction('keyspan load stop', 'LoadStop', {});

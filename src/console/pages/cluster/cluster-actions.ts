import { deleteHsm, deleteWithHsms } from '../../../protocol/setup/cluster-steps.js';
import { defineAction, type Action } from '../state/actions.js';
import { cloudHsmCommand, stepsAt } from '../state/cloudhsm.js';
import type { Cluster } from '../state/live.js';
import { formatOptions, sh } from '../../../core/text/shell-words.js';

type Target = Pick<Cluster, 'id' | 'account' | 'region'>;

const HSM_CHANGES = {
  kill: (id: string) => defineAction(sh`keyspan hsm kill ${id}`, 'HsmKill', { id }),
  pause: (id: string) => defineAction(sh`keyspan hsm pause ${id}`, 'HsmPause', { id }),
  remove: (id: string) => defineAction(sh`keyspan hsm remove ${id}`, 'HsmRemove', { id }),
  resume: (id: string) => defineAction(sh`keyspan hsm resume ${id}`, 'HsmResume', { id }),
  start: (id: string) => defineAction(sh`keyspan hsm start ${id}`, 'HsmStart', { id }),
  wipe: (id: string) => defineAction(sh`keyspan hsm wipe ${id}`, 'HsmWipe', { id }),
};

export const changeHsm = (verb: keyof typeof HSM_CHANGES, id: string): Action =>
  HSM_CHANGES[verb](id);

export function addHsm({ id, isOwn }: Pick<Cluster, 'id' | 'isOwn'>, az?: string): Action {
  const params = { az, cluster: isOwn ? undefined : id };
  return defineAction(
    sh`keyspan hsm add` + formatOptions({ zone: az, cluster: params.cluster }),
    'HsmAdd',
    params,
  );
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
  defineAction(sh`keyspan load start` + formatOptions({ key }), 'LoadStart', { key });

export const stopLoad = (): Action => defineAction('keyspan load stop', 'LoadStop', {});

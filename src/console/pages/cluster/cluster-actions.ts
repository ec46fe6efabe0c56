import { defineAction, type Action, type Request } from '../state/actions.js';
import { cloudHsmCommand } from '../state/cloudhsm.js';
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

export const changeHsm = (verb: keyof typeof HSM_CHANGES, id: string): Request =>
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
export function removeLastHsm({ id, account, region }: Target, hsm: string): Action {
  const words = sh`delete-hsm --cluster-id ${id} --hsm-id ${hsm}`;
  const params = { account, region, cluster: id, hsm };
  return defineAction(cloudHsmCommand(params, words), 'ClusterDelete', params);
}

export const deleteCluster = ({ id, account, region }: Target): Action =>
  defineAction(sh`keyspan cluster delete ${id} --yes`, 'ClusterDelete', {
    account,
    region,
    cluster: id,
  });

export const startLoad = (key?: string): Request =>
  defineAction(sh`keyspan load start` + formatOptions({ key }), 'LoadStart', { key });

export const stopLoad = (): Action => defineAction('keyspan load stop', 'LoadStop', {});

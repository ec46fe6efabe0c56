import { defineAction, type Action } from '../state/actions.js';
import type { Cluster } from '../state/live.js';
import { options, sh } from '../state/shell-words.js';

const HSM_ACTIONS = {
  kill: 'HsmKill',
  pause: 'HsmPause',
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

export const startLoad = (key?: string): Action =>
  defineAction(`keyspan load start${options({ key })}`, 'LoadStart', { key });

export const stopLoad = (): Action => defineAction('keyspan load stop', 'LoadStop', {});

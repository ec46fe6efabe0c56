import { findHome } from '../../core/system/home.js';
import { line } from '../../core/text/printable-text.js';
import type { AdminAction, InstallationStatus } from '../../protocol/keyspan/admin.js';
import { callAdmin, callLongRunning } from '../admin-client.js';
import { printResult } from '../terminal/output.js';
import type { ClusterOptions } from '../global-options.js';
import { hsmTable } from '../status-text.js';
import { findCluster, listClusters, resolveHsm } from './selection.js';

const ACTIONS = {
  start: 'HsmStart',
  stop: 'HsmStop',
  kill: 'HsmKill',
  crash: 'HsmCrash',
  pause: 'HsmPause',
  resume: 'HsmResume',
  replace: 'HsmReplace',
  wipe: 'HsmWipe',
} as const satisfies Record<string, AdminAction>;

export type HsmVerb = keyof typeof ACTIONS;

export async function listHsms(options: ClusterOptions): Promise<number> {
  const status: InstallationStatus = await callAdmin(findHome(options.home), 'Status');
  const { cluster: id } = options;
  const all = id === undefined ? listClusters(status) : [findCluster(status, id)];
  const hsms = all.flatMap((cluster) => cluster.hsms);
  return printResult(options, hsms, hsmTable(hsms));
}

export async function changeHsm(
  options: ClusterOptions & { readonly verb: HsmVerb; readonly id: string },
): Promise<number> {
  const params = { id: await resolveHsm(options, options.id) };
  const hsm = await callLongRunning(findHome(options.home), ACTIONS[options.verb], params);
  return printResult(options, hsm, line`${hsm.id} is ${hsm.state}`);
}

export async function addHsm(options: ClusterOptions & { readonly az?: string }): Promise<number> {
  const params = { cluster: options.cluster, az: options.az };
  const hsm = await callLongRunning(findHome(options.home), 'HsmAdd', params);
  return printResult(options, hsm, line`${hsm.id} is ${hsm.state} at ${hsm.eniIp}`);
}

export async function removeHsm(
  options: ClusterOptions & { readonly id: string },
): Promise<number> {
  const home = findHome(options.home);
  const removed = await callLongRunning(home, 'HsmRemove', {
    id: await resolveHsm(options, options.id),
  });
  return printResult(options, removed, line`${removed.id} has left the cluster`);
}
